#include "store/local/store_hub.h"

#include <deque>
#include <functional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::local::store_hub_test {
namespace {

using call::ChannelKind;

class Listener final : public call::Subscriber {
 public:
  explicit Listener(StoreHub& hub) : hub_(hub) {}
  ~Listener() override { hub_.forget(*this); }
  void subscribe(std::string_view name, ChannelKind kind = ChannelKind::Channel) {
    hub_.subscribe(*this, kind, std::span(&name, 1));
  }
  void unsubscribe(std::string_view name) { hub_.unsubscribe(*this, ChannelKind::Channel, name); }

  void on_message(call::MessageText& message) override {
    // The payload is the last word: "...$1\r\nx\r\n".
    const std::string_view text = message.in(resp::Version::Two);
    heard += text.substr(text.size() - 3, 1);
  }
  void on_joined(const call::Channel& /*channel*/) override { ++joined; }
  void on_subscribed(std::string_view error) override { EXPECT_EQ(error, ""); }
  void on_dropped() override { ADD_FAILURE() << "the store is always there"; }

  std::string heard;
  int joined = 0;

 private:
  StoreHub& hub_;
};

/// Two workers whose loops turn when the test says so.
class StoreHubTest : public testing::Test {
 protected:
  using Work = std::function<void()>;

  std::string run(StoreHub& hub, const std::vector<std::string_view>& words) {
    std::string text;
    resp::ReplyWriter reply(resp::Version::Two, text);
    hub.run(*redis::resolve(words).command, words, reply);
    return text;
  }
  std::string publish(StoreHub& hub, std::string_view channel, std::string_view payload) {
    return run(hub, {"PUBLISH", channel, payload});
  }
  static void turn(std::deque<Work>& posted) {
    while (!posted.empty()) {
      const Work work = std::move(posted.front());
      posted.pop_front();
      work();
    }
  }

  base::MemoryBudget budget_{0};
  StoreExchange exchange_{2, budget_};
  std::deque<Work> posted_a_;
  std::deque<Work> posted_b_;
  StoreHub a_{exchange_, 0, [this](Work work) { posted_a_.push_back(std::move(work)); }};
  StoreHub b_{exchange_, 1, [this](Work work) { posted_b_.push_back(std::move(work)); }};
};

TEST_F(StoreHubTest, PublishCountsAllWhoHearTheMessage) {
  EXPECT_EQ(publish(a_, "news", "0"), ":0\r\n");
  Listener near(a_);
  Listener far(b_);
  near.subscribe("news");
  near.subscribe("n*", ChannelKind::Pattern);
  far.subscribe("news");
  far.subscribe("news", ChannelKind::Shard);
  EXPECT_EQ(publish(a_, "news", "1"), ":3\r\n");
  EXPECT_EQ(near.heard, "11") << "as a channel, and as one of the pattern";
  EXPECT_EQ(far.heard, "") << "its worker has not had its turn";
  turn(posted_b_);
  EXPECT_EQ(far.heard, "1");
  EXPECT_EQ(run(a_, {"SPUBLISH", "news", "2"}), ":1\r\n");
  turn(posted_b_);
  EXPECT_EQ(far.heard, "12");
  EXPECT_EQ(near.heard, "11");
  far.unsubscribe("news");
  EXPECT_EQ(publish(b_, "news", "3"), ":2\r\n");
  turn(posted_a_);
  EXPECT_EQ(near.heard, "1133");
  EXPECT_EQ(budget_.used_bytes(), 0U);
  EXPECT_EQ(run(b_, {"PUBSUB", "NUMSUB", "news"}), "*2\r\n$4\r\nnews\r\n:1\r\n");
  EXPECT_EQ(run(b_, {"PUBSUB", "NUMPAT"}), ":1\r\n");
}

TEST_F(StoreHubTest, AllWorkersHearMessagesInOneOrder) {
  Listener on_a(a_);
  Listener on_b(b_);
  on_a.subscribe("c");
  on_b.subscribe("c");
  publish(a_, "c", "1");
  publish(b_, "c", "2");
  publish(a_, "c", "3");
  publish(b_, "c", "4");
  turn(posted_a_);
  turn(posted_b_);
  EXPECT_EQ(on_a.heard, "1234");
  EXPECT_EQ(on_b.heard, "1234");
}

TEST_F(StoreHubTest, NobodyHearsWhatWasPublishedBeforeTheySubscribed) {
  Listener first(b_);
  first.subscribe("c");
  publish(a_, "c", "1");
  Listener second(b_);
  second.subscribe("c");
  EXPECT_EQ(publish(a_, "c", "2"), ":2\r\n");
  turn(posted_b_);
  EXPECT_EQ(first.heard, "12");
  EXPECT_EQ(second.heard, "2");
}

TEST_F(StoreHubTest, AWorkerThatIsFarBehindStopsThosePublishing) {
  Listener far(b_);
  far.subscribe("c");
  const std::string large(kInboxBytesMax / 4, 'x');
  std::string reply;
  int published = 0;
  while ((reply = publish(a_, "c", large)) == ":1\r\n") {
    ASSERT_LT(++published, 6);
  }
  EXPECT_EQ(reply, "-OVERLOAD kvferry: subscribers are too far behind with messages\r\n");
  EXPECT_EQ(publish(a_, "other", "x"), ":0\r\n");
  turn(posted_b_);
  EXPECT_EQ(far.heard.size(), static_cast<std::size_t>(published));
  EXPECT_EQ(publish(a_, "c", "y"), ":1\r\n");
  turn(posted_b_);
  EXPECT_EQ(budget_.used_bytes(), 0U);
}

}  // namespace
}  // namespace kvferry::local::store_hub_test
