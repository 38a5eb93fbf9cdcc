// Keys of memcached servers that are down: who serves them, and how long what is written there
// lives.
#include "proxy/pool/memcache/gutter.h"

#include <string>
#include <utility>
#include <vector>

#include "proxy/pool/memcache/pool.h"
#include "tests/unit/proxy/pool/memcache/placed_rig.h"

namespace kvferry::pool::gutter_test {
namespace {

using test::Outcome;

/// Keeps what it is sent, and answers at once.
class Keeper final : public call::Target {
 public:
  using call::Target::send;
  void send(call::Call& call, const memcache::Request& request) override {
    // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the value lies behind the line
    got.emplace_back(request.line.data(), request.size_bytes);
    if (!request.has_complete_value) {
      call::answer(call, "SERVER_ERROR kept the line\r\n", memcache::ReplyCode::ServerError);
      return;
    }
    const bool is_get = memcache::is_retrieval(request.command);
    call::answer(call, is_get ? items : "STORED\r\n",
                 is_get ? memcache::ReplyCode::Value : memcache::ReplyCode::Stored);
  }
  std::vector<std::string> got;
  std::string items = "END\r\n";
};

class GutterTest : public PlacedRig {
 protected:
  ~GutterTest() override {
    if (pool_) {
      pool_->shut();
    }
  }
  /// A pool of two backends of which the second is down.
  void make() {
    start(2);
    auto without = std::make_shared<PoolSnapshot>(*snapshot_);
    without->options.on_down = backend::OnDown::Pool;
    without->options.gutter = {.pool = "other", .ttl = base::Millis(9500)};
    without->placement =
        placement::Placement::make(without->options.placement, without->options.servers,
                                   {true, false}, placement::Placement::Absent::Vacant)
            .value();
    pool_ = std::make_unique<Pool>(context(), without);
    pool_->set_gutter(&keeper_);
  }
  std::string sent(std::string_view bytes) {
    keeper_.got.clear();
    EXPECT_TRUE(sink_.send(*pool_, bytes).is_done);
    return keeper_.got.empty() ? std::string() : keeper_.got.back();
  }

  Keeper keeper_;
  std::unique_ptr<Pool> pool_;
};

TEST_P(GutterTest, GetsTheKeysOfABackendThatIsDown) {
  make();
  EXPECT_EQ(sent("get " + key(1) + "\r\n"), "get " + key(1) + "\r\n");
  EXPECT_EQ(sent("incr " + key(1) + " 2\r\n"), "incr " + key(1) + " 2\r\n");
  Outcome& get = sink_.send(*pool_, "get " + key(0) + "\r\n");
  expect_received(0, "get " + key(0) + "\r\n");
  reply(0, "END\r\n");
  ASSERT_TRUE(wait_for(get));
}

TEST_P(GutterTest, NothingLivesLongerThanItMay) {
  make();
  const std::string k = key(1);
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"set K 5 0 2\r\nab\r\n", "set K 5 10 2\r\nab\r\n"},
      {"set K 5 3 2\r\nab\r\n", "set K 5 3 2\r\nab\r\n"},
      {"set K 5 100 2 noreply\r\nab\r\n", "set K 5 10 2 noreply\r\nab\r\n"},
      {"set K 5 -1 2\r\nab\r\n", "set K 5 -1 2\r\nab\r\n"},
      {"cas K 5 1999999999 0 7\r\n\r\n", "cas K 5 10 0 7\r\n\r\n"},
      {"append K 0 0 1\r\na\r\n", "append K 0 0 1\r\na\r\n"},
      {"touch K 0\r\n", "touch K 10\r\n"},
      {"gat 60 K\r\n", "gat 10 K\r\n"},
      {"ms K 2\r\nab\r\n", "ms K 2 T10\r\nab\r\n"},
      {"ms K 2 T5 c\r\nab\r\n", "ms K 2 T5 c\r\nab\r\n"},
      {"mg K v N0 T90\r\n", "mg K v N10 T10\r\n"},
      {"ma K N60 J13\r\n", "ma K N10 J13\r\n"},
      {"set K 0 0 100000\r\n", "set K 0 10 100000\r\n"}};
  const auto with_key = [&](std::string text) { return text.replace(text.find('K'), 1, k); };
  for (const auto& [asked, got] : cases) {
    EXPECT_EQ(sent(with_key(asked)), with_key(got));
  }
}

TEST_P(GutterTest, ALineWithoutRoomIsRefused) {
  make();
  std::string line = "ms " + key(1) + " 0";
  for (int i = 0; i < 17; ++i) {
    line += " c";
  }
  Outcome& outcome = sink_.send(*pool_, line + "\r\n\r\n");
  EXPECT_TRUE(outcome.bytes.starts_with("SERVER_ERROR kvferry: the line is too long"));
  EXPECT_TRUE(keeper_.got.empty());
}

TEST_P(GutterTest, AGetOfSeveralKeysAsksBoth) {
  make();
  const std::string a = key(0);
  const std::string b = key(1);
  const std::string c = key(1, 1);
  keeper_.items = "VALUE " + b + " 0 1\r\nx\r\nEND\r\n";
  Outcome& get = sink_.send(*pool_, "get " + b + " " + a + " " + c + "\r\n");
  expect_received(0, "get " + a + "\r\n");
  reply(0, "VALUE " + a + " 0 1\r\ny\r\nEND\r\n");
  ASSERT_TRUE(wait_for(get));
  EXPECT_EQ(get.bytes, "VALUE " + b + " 0 1\r\nx\r\nVALUE " + a + " 0 1\r\ny\r\nEND\r\n");
  EXPECT_EQ(keeper_.got, std::vector<std::string>{"get " + b + " " + c + "\r\n"});
  EXPECT_EQ(sent("gat 0 " + b + " " + c + "\r\n"), "gat 10 " + b + " " + c + "\r\n");
}

INSTANTIATE_TEST_SUITE_P(Engines, GutterTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::pool::gutter_test
