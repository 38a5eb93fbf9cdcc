// The connection's side of CLIENT PAUSE and MONITOR.
#include <algorithm>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "proxy/front/redis/resp_client.h"
#include "proxy/front/redis/resp_lookup.h"

namespace kvferry::front {

using redis::Command;
using redis::Id;

namespace {

/// Returns true if `command` may change data or publish a message.
bool may_change(const Command& command) {
  const bool is_script =
      command.key_rule == redis::KeyRule::Script && (command.flags & redis::kReadonly) == 0;
  return command.is_write() || is_script || command.has(redis::Trait::Publishes) ||
         command.id == Id::Pfcount;
}

}  // namespace

bool RespClient::waits_for_pause(const resp::RequestRun& run) {
  ClientPause& pause = worker().console->pause;
  const ClientPause::Mode mode = pause.mode(loop().now());
  if (mode == ClientPause::Mode::Off || run.args.empty() || session_.is_draining_) {
    return false;
  }
  const redis::Resolution found = look_up_command(options(), run.args, run.arg_count);
  if (run.args.size() == run.arg_count &&
      !check_name_and_arity(options(), found, run.args, service_.resp_scratch_)) {
    return false;  // A server rejects a malformed command at once too.
  }
  const Command& command = *found.command;
  if (command.id == Id::ClientPause || command.id == Id::ClientUnpause) {
    return false;  // The pause must not block the commands that end it.
  }
  // A transaction that the backend queues is assumed to write.
  const bool is_exec_of_change =
      command.id == Id::Exec && is_in_multi() &&
      (transaction_->is_queued_by_backend() ||
       std::ranges::any_of(transaction_->block().commands, [](const redis::QueuedCommand& one) {
         return may_change(*one.command);
       }));
  if (mode == ClientPause::Mode::Writes && !may_change(command) && !is_exec_of_change) {
    return false;
  }
  if (pause_timer_ == nullptr) {
    pause_timer_ =
        std::make_unique<net::Timer>(net::Timer::Callback::to<&RespClient::end_pause>(this));
  }
  loop().timers().arm(*pause_timer_, pause.end());
  session_.hold(Session::kPaused);
  return true;
}

void RespClient::monitor(resp::ReplyWriter& reply) {
  if (session_.watcher_ == nullptr) {
    session_.watcher_ = Watcher::start_monitor(session_);
  }
  if (session_.watcher_ == nullptr) {
    reply.error("ERR kvferry: too many clients are running MONITOR or watch");
    return;
  }
  session_.watcher_->limit_to(reach());
  client_info_->note_monitor(true);
  reply.simple("OK");
}

}  // namespace kvferry::front
