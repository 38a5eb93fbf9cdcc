#include "proxy/front/redis/commands/slot_scan.h"

#include <utility>

#include "core/call/reply_callbacks.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::front {

using call::FailureKind;
using call::outcome_unknown;

namespace {

/// The COUNT of each SCAN request.
constexpr std::string_view kStepCount = "1000";
/// This invalid reply replaces one that was cut off.
constexpr std::string_view kCutReply = "*";

}  // namespace

void SlotScan::start(Setup setup, call::Call& call) {
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself until finish()
  auto* const scan = new SlotScan(std::move(setup), call);
  scan->setup_.loop.defer(scan->task_);
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): its task holds it
}

void SlotScan::ask(call::Target& target) {
  const std::string_view words[] = {"scan", cursor_, "count", kStepCount};
  std::string bytes;
  resp::append_request(words, bytes);
  call::Call& call =
      call::collect_reply(setup_.calls, call_.origin, [this](call::WholeReply&& reply) {
        reply_ = reply.is_broken ? std::string(kCutReply) : std::move(reply.bytes);
        failure_ = reply.failure;
        setup_.loop.defer(task_);  // The reply may arrive before ask() returns.
      });
  call.redis_command = redis::Id::Scan;
  target.send(call, redis::Request{.command = redis::command(redis::Id::Scan),
                                   .args = words,
                                   .arg_count = static_cast<std::uint32_t>(std::size(words)),
                                   .bytes = bytes,
                                   .version = resp::Version::Two,
                                   .database = setup_.database});
}

bool SlotScan::take_keys() {
  resp::ReplyCursor reply(reply_);
  std::string_view cursor;
  std::int64_t count = 0;
  if (!reply.array(count) || count != 2 || !reply.text(cursor) || !reply.array(count) ||
      count < 0) {
    return false;
  }
  cursor_ = cursor;
  for (std::string_view key; count > 0 && keys_.size() < setup_.keys_max; --count) {
    if (!reply.text(key)) {
      return false;
    }
    if (setup_.is_wanted(key) && found_.emplace(key).second) {
      keys_.emplace_back(key);
    }
  }
  return true;
}

/// Processes the last reply, if any, and then sends the next SCAN or answers the client.
void SlotScan::go_on() {
  if (setup_.is_ending()) {
    finish("-ERR kvferry: the process is shutting down\r\n",
           outcome_unknown(FailureKind::Rejected));
    return;
  }
  const bool is_first = reply_.empty();
  if (!is_first && !take_keys()) {
    if (reply_.front() == '-') {
      finish(reply_, failure_);
    } else {
      finish("-ERR kvferry: a backend sent an invalid reply to SCAN\r\n",
             failure_ ? failure_ : outcome_unknown(FailureKind::BadReply));
    }
  } else if (keys_.size() >= kSlotKeysMax) {
    finish("-ERR kvferry: the slot has too many keys; use SCAN instead\r\n",
           outcome_unknown(FailureKind::Overload));
  } else if (keys_.size() >= setup_.keys_max || (!is_first && cursor_ == "0")) {
    finish(setup_.compose(keys_));
  } else if (call::Target* const target = setup_.target(); target != nullptr) {
    ask(*target);
  } else {
    finish("-UNAVAIL kvferry: this pool no longer exists\r\n",
           {.kind = FailureKind::Draining, .may_have_run = !is_first});
  }
}

void SlotScan::finish(std::string_view reply, call::Failure failure) {
  const std::string text(reply);
  call::Call& call = call_;
  delete this;  // NOLINT(cppcoreguidelines-owning-memory): see start()
  if (failure) {
    call::fail(call, text, failure);
  } else {
    call::answer(call, text, call::redis_reply_code(text[0], text[1]));
  }
}

}  // namespace kvferry::front
