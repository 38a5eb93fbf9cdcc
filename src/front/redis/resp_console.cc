// The connection's side of CLIENT PAUSE and MONITOR.
#include <algorithm>
#include <chrono>
#include <string>

#include "front/redis/client_registry.h"
#include "front/redis/console.h"
#include "front/redis/request_log.h"
#include "front/redis/resp_client.h"
#include "front/redis/resp_lookup.h"
#include "front/redis/resp_pins.h"
#include "front/redis/resp_words.h"
#include "front/redis/shown_request.h"
#include "front/session.h"
#include "protocol/redis_commands/command_table.h"

namespace kvferry::front {

using redis::Command;

namespace {

/// Whether `command` may change something at a server, or send something to others.
bool may_change(const Command& command) {
  static const Command* const kOthers[] = {redis::find_command("publish"),
                                           redis::find_command("spublish"),
                                           redis::find_command("pfcount")};
  const bool is_script =
      command.key_rule == redis::KeyRule::Script && (command.flags & redis::kReadonly) == 0;
  return command.is_write() || is_script ||
         std::ranges::find(kOthers, &command) != std::end(kOthers);
}

/// CLIENT PAUSE, CLIENT UNPAUSE: who has stopped all others must be able to let them go on.
bool is_about_pauses(const Command& command) {
  static const Command* const kPause = redis::find_full_name("client|pause");
  static const Command* const kUnpause = redis::find_full_name("client|unpause");
  return &command == kPause || &command == kUnpause;
}

}  // namespace

bool RespClient::waits_for_pause(const resp::RequestRun& run) {
  ClientPause& pause = session_.service_.console().pause;
  net::Loop& loop = session_.service_.context_.loop;
  const ClientPause::Mode mode = pause.mode(loop.now());
  if (mode == ClientPause::Mode::Off || run.args.empty() || session_.is_draining_) {
    return false;
  }
  const Command& command = *look_up_command(options(), run.args, run.arg_count).command;
  if (is_about_pauses(command)) {
    return false;
  }
  // Of a transaction that its server queues nothing is known here.
  const bool is_at_server = pins_ != nullptr && pins_->queueing == RespPins::Queueing::Yes;
  const bool is_exec_of_change =
      &command == &exec_command() && transaction_ != nullptr &&
      (is_at_server || std::ranges::any_of(transaction_->block(version_, database_).commands,
                                           [](const redis::QueuedCommand& one) {
                                             return may_change(*one.command);
                                           }));
  if (mode == ClientPause::Mode::Writes && !may_change(command) && !is_exec_of_change) {
    return false;
  }
  if (pause_timer_ == nullptr) {
    pause_timer_ =
        std::make_unique<net::Timer>(net::Timer::Callback::to<&RespClient::end_pause>(this));
  }
  loop.timers().arm(*pause_timer_, pause.end());
  session_.hold(Session::kPaused);
  return true;
}

/// It may be that another pause holds: the request is looked at again.
void RespClient::end_pause() {
  session_.unhold(Session::kPaused);
}

void RespClient::monitor(Args /*args*/, resp::ReplyWriter& reply) {
  watch::Hub* const hub = session_.service_.context_.watch;
  if (hub != nullptr && session_.watcher_ == nullptr) {
    session_.watcher_ =
        Watcher::start(*hub, mask_of(watch::Stream::RedisCommands), session_.service_.context_.loop,
                       base::Delegate<void()>::to<&Session::pass_watched>(&session_));
  }
  if (session_.watcher_ == nullptr) {
    reply.error("ERR kvferry: too many clients watch already");
    return;
  }
  if (card_ != nullptr) {
    card_->note_monitor(true);
  }
  reply.simple("OK");
}

void RespClient::end_monitor() {
  session_.watcher_.reset();
  if (card_ != nullptr) {
    card_->note_monitor(false);
  }
}

/// Lines that did not fit are told of in the form of a line, which every reader of MONITOR takes.
std::string RespClient::take_monitored() {
  std::uint64_t lost = 0;
  std::string lines = session_.watcher_->take(lost);
  if (lost != 0) {
    session_.service_.console().monitor_lines_lost.fetch_add(lost, std::memory_order_relaxed);
    const std::string count = std::to_string(lost);
    const std::string_view words[] = {"lines", "dropped", count};
    lines.insert(
        0, monitor_line(std::chrono::system_clock::now(), 0, "kvferry:0", ShownRequest(words)));
  }
  return lines;
}

/// Sends a request to the MONITOR clients. The commands of a transaction appear when EXEC runs.
void RespClient::report(const Command& command, Args args) const {
  const RequestLog log = request_log();
  if (&command == &exec_command() && transaction_ != nullptr) {
    log.monitor_transaction(transaction_->block(version_, database_));
  }
  log.monitor(command, args);
}

}  // namespace kvferry::front
