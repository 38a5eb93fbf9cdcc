#include "proxy/backend/dialer.h"

#include <functional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/loop_rig.h"

namespace kvferry::backend::dialer_test {
namespace {

using base::Millis;
using ::testing::ElementsAre;
using Stage = Dialer::Stage;

/// Owns the dialer, and is the server that greets each of its connections.
class DialerTest : public testing::TestWithParam<test::Engine>,
                   public DialerOwner,
                   public net::AcceptHandler {
 protected:
  class Silent final : public net::StreamHandler {
    void on_data(std::string_view /*bytes*/) override {}
    void on_end() override {}
    void on_closed(int /*error*/) override {}
  };

  void on_accepted(net::StreamPtr stream, const net::Address& /*peer*/) override {
    stream->set_handler(silent_);
    stream->write("hello");
    accepted_.push_back(std::move(stream));
  }
  void on_data(std::string_view bytes) override {
    is_open_ = dialer_.feed(bytes, std::ref(consume_));
  }
  void on_closed(int /*error*/) override { events_.emplace_back("closed"); }
  void on_wait_over() override { events_.emplace_back("wait over"); }
  void on_too_slow() override { events_.emplace_back("too slow"); }
  void on_wake() override { events_.emplace_back("wake"); }

  base::Result<void> dial(Millis timeout) {
    return dialer_.dial({listener_->address(), nullptr, {}}, {}, timeout);
  }
  void await_events(std::size_t count) {
    rig_.run_until([&] { return events_.size() >= count; });
  }

  test::LoopRig rig_{GetParam()};
  Silent silent_;
  std::vector<net::StreamPtr> accepted_;
  std::unique_ptr<net::Listener> listener_ =
      rig_.loop->listen(test::LoopRig::loopback(), {}, *this).value();
  Dialer dialer_{*rig_.loop, *this, {Millis(1000), Millis(8000)}};
  std::function<std::size_t(std::string_view)> consume_ = [](std::string_view) { return 0; };
  std::vector<std::string> events_;
  bool is_open_ = true;
};

TEST_P(DialerTest, ItsTimerHasTheMeaningOfItsStage) {
  dialer_.prepare();
  dialer_.wake_after({});
  await_events(1);
  ASSERT_TRUE(dial(Millis(1)));
  await_events(2);
  dialer_.set_up();
  dialer_.wake_after({});
  await_events(3);
  dialer_.check({});
  await_events(4);
  EXPECT_THAT(events_, ElementsAre("wait over", "too slow", "wake", "too slow"));
}

TEST_P(DialerTest, ACheckKeepsTheAgeAndTheProofOfItsConnection) {
  ASSERT_TRUE(dial(Millis(60'000)));
  dialer_.set_up();
  EXPECT_FALSE(dialer_.will_wake());
  const base::SteadyTime connected_at = dialer_.connected_at();
  dialer_.set_proven();
  rig_.run_for(Millis(2));
  dialer_.check(Millis(60'000));
  EXPECT_FALSE(dialer_.is_connected());
  dialer_.set_up();
  EXPECT_EQ(dialer_.connected_at(), connected_at);
  EXPECT_TRUE(dialer_.is_proven());
  dialer_.close();
  EXPECT_FALSE(dialer_.is_proven());
}

TEST_P(DialerTest, RefusesAnAddressThatIsNotKnown) {
  const base::Result<void> dialed = dialer_.dial({net::Address(), nullptr, {}}, {}, Millis(1));
  ASSERT_FALSE(dialed);
  EXPECT_THAT(dialed.error().text(), testing::HasSubstr("the host name has no address"));
  EXPECT_EQ(dialer_.stage(), Stage::Down);
  EXPECT_FALSE(dialer_.will_wake());
}

TEST_P(DialerTest, AConnectionThatClosesDuringADeliveryLeavesNoInputToTheNext) {
  ASSERT_TRUE(dial({}));
  rig_.run_until([&] { return dialer_.unconsumed().size() == 5; });
  EXPECT_FALSE(dialer_.feed({}, [&](std::string_view input) {
    dialer_.close();
    EXPECT_TRUE(dial({}));
    EXPECT_TRUE(dialer_.is_cut());
    EXPECT_EQ(input, "hello");
    return std::size_t{1};
  }));
  EXPECT_TRUE(dialer_.unconsumed().empty());
  rig_.run_until([&] { return !dialer_.unconsumed().empty(); });
  EXPECT_EQ(dialer_.unconsumed().view(), "hello");
  EXPECT_TRUE(is_open_);
}

TEST_P(DialerTest, BacksOffWithinTheGivenLimitsUntilAConnectionIsProven) {
  const auto wait = [&](Millis min, Millis max) {
    dialer_.back_off(0, min, max);
    return dialer_.wakes_at() - rig_.loop->now();
  };
  EXPECT_EQ(wait({}, Millis::max()), Millis(500));
  EXPECT_EQ(wait(Millis(5000), Millis::max()), Millis(5000));
  EXPECT_EQ(wait({}, Millis(700)), Millis(700));
  EXPECT_EQ(wait({}, Millis::max()), Millis(4000));
  dialer_.set_proven();
  EXPECT_EQ(wait({}, Millis::max()), Millis(500));
}

INSTANTIATE_TEST_SUITE_P(Engines, DialerTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::backend::dialer_test
