// TransactionCall: turns the commands between MULTI and EXEC into one request for a range's log,
// and composes the reply to EXEC.
//
// Lifetime: From start() on it owns itself, until it has answered its call.
// Threads:  one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/protocol/redis_commands/reply_shapes.h"
#include "ring/service/sessions/session_context.h"

namespace kvferry::convergence {

/// Whether a command of a transaction concerns all nodes, and so runs after the commit.
bool runs_after_commit(const redis::Command& command);

class TransactionCall final : private call::ReplySink {
 public:
  /// Both copy their commands. `stand_in` is a plain key of the transaction's range, if one is
  /// known.
  TransactionCall(const SessionContext& context, call::Call& call, const redis::Block& block,
                  const ring::LevelOverride& wanted, std::optional<std::string> stand_in);
  /// Runs one command on the leader, and answers with its own reply.
  TransactionCall(const SessionContext& context, call::Call& call, const redis::Request& request,
                  const ring::LevelOverride& wanted);

  /// `watched` is as in Transaction.
  static void start(std::unique_ptr<TransactionCall> transaction, std::string_view watched);

 private:
  struct Step {
    bool is_logged = false;
    bool needs_flat_reply = false;
    std::string later_command{};  // It runs after the commit.
    std::string reply{};
  };

  void add(const redis::Request& request);
  void add_part(LogRequest part, std::uint32_t database);
  call::Flow on_reply(call::Call& child, const call::ReplyPart& part) override;
  void on_committed(std::string_view replies);
  void send_later_command(std::uint32_t index);
  void end_child();
  void finish(std::string_view reply);

  const SessionContext& context_;
  call::Call& call_;
  Requester requester_;
  resp::Version version_;
  bool is_single_ = false;
  std::optional<std::string> stand_in_;
  std::vector<Step> steps_;
  std::vector<const redis::ReplyShape*> shapes_;  // Of the steps, for RESP3.
  std::set<std::string, std::less<>> names_;
  std::string parts_;
  std::size_t children_ = 0;  // It is 0 until the commit.
  std::unique_ptr<TransactionCall> self_;
};

}  // namespace kvferry::convergence
