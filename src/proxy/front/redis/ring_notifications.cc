#include "proxy/front/redis/ring_notifications.h"

#include <algorithm>
#include <array>
#include <utility>

#include "core/base/number_text.h"
#include "core/call/reply_callbacks.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/front/redis/redis_host.h"
#include "proxy/front/redis/resp_connection.h"

namespace kvferry::front {
namespace {

/// Only so many of the oldest waiting events have an EXISTS outstanding.
constexpr std::size_t kChecksMax = 512;
/// A follower needs up to three heartbeats to find out that it has missed a renewal.
constexpr base::Millis kLagNoticeTime{300};

/// The parts of a `message` or `pmessage` push. `key` and `event` may be mixed up without
/// `is_of_key`.
struct Notification {
  explicit Notification(std::string_view message) {
    resp::ReplyCursor cursor(message);
    std::int64_t count = 0;
    std::string_view kind;
    std::string_view channel;
    std::string_view payload;
    cursor.array(count);
    cursor.text(kind);
    cursor.text(subscription);
    is_of_pattern = kind == "pmessage";
    channel = subscription;
    if (is_of_pattern) {
      cursor.text(channel);
    }
    cursor.text(payload);

    const std::string_view suffix = channel.substr(channel.find(':') + 1);
    const bool names_key = channel.starts_with("__keyspace@");
    is_of_key = names_key || channel.starts_with("__keyevent@");
    key = names_key ? suffix : payload;
    event = names_key ? payload : suffix;
    database = is_of_key ? base::leading_number(channel.substr(channel.find('@') + 1)) : 0;
  }

  bool ends_key() const { return is_of_key && (event == "expired" || event == "del"); }
  /// A hash outlives a field that expires, so no EXISTS can confirm this event. The channels that
  /// begin with __subkey have its name after their colon, or at the start of their payload.
  bool ends_fields() const {
    return event.starts_with("hexpired") || (!is_of_key && key.starts_with("hexpired"));
  }

  std::string_view subscription;  // The channel or the pattern that the client has named.
  std::string_view key;
  std::string_view event;
  std::uint64_t database = 0;  // As the store numbers it.
  bool is_of_pattern = false;
  bool is_of_key = false;
};

}  // namespace

RingNotifications::RingNotifications(RespConnection& client, Sink& sink)
    : client_(client),
      sink_(sink),
      task_(net::Task::Callback::to<&RingNotifications::advance>(this)),
      timer_(net::Timer::Callback::to<&RingNotifications::advance>(this)) {}

void RingNotifications::take(call::MessageText& message) {
  const std::string_view bytes = message.in(resp::Version::Two);
  const Notification notification(bytes);
  if (notification.is_of_key && !client_.worker().redis_host->owns_key(notification.key)) {
    return;
  }
  const Stage stage = notification.ends_key()      ? Stage::Unchecked
                      : notification.ends_fields() ? Stage::Doubtful
                                                   : Stage::Confirmed;
  if (stage == Stage::Confirmed && held_.empty()) {
    sink_.deliver(message);
  } else if (sink_.may_hold(held_bytes_ + bytes.size())) {
    const base::SteadyTime now = client_.loop().now();
    held_.push_back({std::string(bytes), now, now + kLagNoticeTime, stage});
    held_bytes_ += bytes.size();
    client_.loop().defer(task_);
  }
}

void RingNotifications::forget(call::ChannelKind kind, std::string_view name) {
  if (kind == call::ChannelKind::Shard) {
    return;
  }
  for (Held& held : held_) {
    const Notification notification(held.message);
    if (notification.subscription == name &&
        notification.is_of_pattern == (kind == call::ChannelKind::Pattern)) {
      held_bytes_ -= std::exchange(held.message, {}).size();
      held.stage = held.stage == Stage::Checking ? Stage::Checking : Stage::Confirmed;
    }
  }
}

void RingNotifications::advance() {
  if (!client_.session().is_open()) {
    return;
  }
  for (; !held_.empty(); held_.pop_front(), visited_ -= std::min<std::size_t>(visited_, 1)) {
    const Held& first = held_.front();
    if (first.stage == Stage::Unchecked || first.stage == Stage::Checking) {
      break;
    }
    if (first.stage == Stage::Doubtful && client_.loop().now() < first.due_at) {
      client_.loop().timers().arm(timer_, first.due_at);
      break;
    }
    held_bytes_ -= first.message.size();
    const bool is_true = first.stage == Stage::Confirmed ||
                         client_.worker().redis_host->has_been_steady_since(first.arrived_at);
    if (is_true && !first.message.empty()) {
      std::string scratch;
      call::MessageText message(first.message, scratch);
      sink_.deliver(message);
    }
  }
  for (; visited_ < std::min(held_.size(), kChecksMax); ++visited_) {
    if (held_[visited_].stage == Stage::Unchecked) {
      check(held_[visited_]);
    }
  }
}

void RingNotifications::check(Held& held) {
  const Notification notification(held.message);
  const std::array<std::string_view, 2> words = {"exists", notification.key};
  std::string bytes;
  resp::append_request(words, bytes);
  // A repair marks the replica before it deletes a key, so a `del` need not wait for that mark.
  const base::Millis delay = notification.event == "del" ? base::Millis{0} : kLagNoticeTime;
  held.stage = Stage::Checking;
  call::Call& call = call::collect_reply(
      client_.worker().calls, {.started = client_.loop().now()},
      [this, &held, delay, is_alive = std::weak_ptr(is_alive_)](const call::WholeReply& reply) {
        if (!is_alive.expired()) {
          held.stage = reply.bytes == "*1\r\n:0\r\n" ? Stage::Confirmed : Stage::Doubtful;
          held.due_at = client_.loop().now() + delay;
          client_.loop().defer(task_);
        }
      });
  call.redis_command = redis::Id::Exec;
  const redis::QueuedCommand queued{.command = &redis::command(redis::Id::Exists),
                                    .arg_count = words.size(),
                                    .size_bytes = bytes.size()};
  const std::uint64_t database =
      notification.database - client_.options().store_db_base.value_or(0);
  // A transaction runs on the leader. A plain read in another datacenter, or at DC_ONE, would ask
  // replicas that may all have missed the same renewal.
  client_.target().execute(
      call,
      {.commands = {&queued, 1}, .bytes = bytes, .database = static_cast<std::uint32_t>(database)});
}

}  // namespace kvferry::front
