// The search for a serial order is the judge of the log, so these tests show that it convicts.
#include "tests/sim/convergence/serial_history.h"

#include <deque>
#include <utility>

#include <gtest/gtest.h>

namespace kvferry::convergence::sim::serial_history_test {
namespace {

using Kind = Command::Kind;

class SerialHistory : public ::testing::Test {
 protected:
  /// Executes a request on `store_`, after all earlier ones have ended.
  SerialRequest& ask(Kind kind, std::vector<std::string> keys = {"a"}, Expiry expiry = 0) {
    const auto number = static_cast<Element>(requests_.size() + 1);
    execute(requests_.emplace_back(SerialRequest{
        .command = {kind, std::move(keys), number, expiry}, .began = number, .ended = number}));
    return requests_.back();
  }
  void execute(SerialRequest& request) {
    Execution& execution = executions_.emplace_back(Execution{.unix_ms = unix_ms_});
    for (const std::string& key : request.command.keys) {
      execution.before.push_back(store_[key]);
    }
    execution.after = execution.before;
    run_command(request.command, execution.after);
    for (std::size_t i = 0; i < execution.after.size(); ++i) {
      store_[request.command.keys[i]] = execution.after[i];
    }
    request.executions.push_back(&execution);
  }
  bool is_serial() const { return find_serial_anomaly(requests_, {{"a", {}}, {"b", {}}}).empty(); }

  std::map<std::string, Entry> store_;
  std::int64_t unix_ms_ = 0;
  std::deque<Execution> executions_;
  std::vector<SerialRequest> requests_;
};

TEST_F(SerialHistory, AReadMayMissOnlyAWriteThatHadNotEnded) {
  ask(Kind::Set);
  store_.clear();
  ask(Kind::Get);
  EXPECT_FALSE(is_serial());
  requests_.front().ended = 3;
  EXPECT_TRUE(is_serial());
}

TEST_F(SerialHistory, AWriteThatWasReadDoesNotDisappear) {
  ask(Kind::Set).ended = History::kNever;
  ask(Kind::Get);
  EXPECT_TRUE(is_serial());
  store_.clear();
  ask(Kind::Get);
  EXPECT_FALSE(is_serial());
}

TEST_F(SerialHistory, ADeletionDoesNotFreeTheNextLock) {
  ask(Kind::Create);
  ask(Kind::Delete).ended = History::kNever;
  ask(Kind::Create);
  execute(requests_[1]);
  EXPECT_TRUE(is_serial());
  ask(Kind::Create);
  EXPECT_FALSE(is_serial());
}

TEST_F(SerialHistory, AMoveWithAnUnknownOutcomeIsAtomic) {
  ask(Kind::Append);
  ask(Kind::Move, {"a", "b"}).ended = History::kNever;
  store_.erase("b");
  ask(Kind::Get, {"a"});
  EXPECT_TRUE(is_serial());
  ask(Kind::Get, {"b"});
  EXPECT_FALSE(is_serial());
}

TEST_F(SerialHistory, AKeyExpiresOnlyAtItsRenewedTime) {
  ask(Kind::Set, {"a"}, 100);
  ask(Kind::Renew, {"a"}, 500);
  store_.clear();
  unix_ms_ = 500 - kStoreClockErrorMax.count();
  ask(Kind::Get);
  EXPECT_TRUE(is_serial());
  --executions_.back().unix_ms;
  EXPECT_FALSE(is_serial());
}

TEST_F(SerialHistory, EachReplyComesFromAnExecution) {
  ask(Kind::Get).executions.clear();
  EXPECT_FALSE(is_serial());
}

}  // namespace
}  // namespace kvferry::convergence::sim::serial_history_test
