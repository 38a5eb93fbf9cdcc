#include "proxy/pool/redis/redis_wait.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <fmt/format.h>
#include <span>
#include <utility>

#include "core/call/target.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/backend/failure_text.h"
#include "proxy/backend/redirect.h"
#include "proxy/fanout/merge_failure.h"
#include "proxy/fanout/merge_text.h"
#include "proxy/fanout/redis_merge.h"
#include "proxy/placement/key_hash.h"
#include "proxy/pool/redis/fleet/displacement.h"

namespace kvferry::pool {

using call::Call;
using call::PinUse;
using call::WholeReply;
using redis::Request;

namespace {

/// The number of slots of a node in which the marker is tried.
constexpr std::uint32_t kMarkerAttemptsMax = 4;
constexpr std::string_view kMarkerName = "__kvferry__:wait";
/// This many numbers, used as hash tags, reach every slot of a cluster.
constexpr std::uint32_t kMarkerNumbersMax = 110'000;

/// Returns a key in one of the slots of `shard`. The search begins at `next_number`, and moves it.
std::string marker_key(const placement::Placement& placement, std::size_t shard,
                       std::uint32_t& next_number) {
  std::string number;
  for (std::uint32_t i = 0; i < kMarkerNumbersMax; ++i) {
    number = std::to_string(next_number++);
    if (placement.shard_of_slot(placement::cluster_slot(number)) == shard) {
      break;
    }
  }
  return fmt::format("{}:{{{}}}", kMarkerName, number);
}

/// Whether `reply` to WAIT or WAITAOF is zero, and therefore cannot be too high.
bool is_zero_count(std::string_view reply) {
  return reply == ":0\r\n" || reply == "*2\r\n:0\r\n:0\r\n";
}

/// Returns the client's timeout capped at `limit`, as text. An invalid one stays, for the server to
/// refuse.
std::string bounded_time(std::string_view word, base::Millis limit) {
  std::int64_t time = 0;
  if (!resp::read_integer(word, time) || time < 0) {
    return std::string(word);
  }
  return std::to_string(time == 0 ? limit.count() : std::min(time, limit.count()));
}

}  // namespace

call::RedisPinPtr RedisWait::make(const PoolContext& context, const Kept& kept, Call& call,
                                  const Request& request) {
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): RedisPinPtr owns it
  auto* const made = new RedisWait(context, kept);
  call::RedisPinPtr owner(made);
  for (const auto& backend : kept.primaries()) {
    backend::Backend& lane = backend->lane(request.version, request.database);
    backend::Failure why;
    RedisPin* const pin = backend->pins().acquire(context, lane, PinUse::Waiting, why);
    if (pin == nullptr) {
      lane.refuse(call, why);
      return nullptr;
    }
    made->pins_.emplace_back(pin);
  }
  return owner;
}

void RedisWait::send(Call& call, const Request& request) {
  parent_ = &call;
  words_.assign(request.args.begin(), request.args.end());
  words_.back() = bounded_time(request.args.back(), snapshot_->options.redis.wait_max);
  sent_at_ = context_.loop.now();
  version_ = request.version;
  database_ = request.database;
  replies_.resize(pins_.size());
  failures_.resize(pins_.size());
  markers_.resize(pins_.size());
  left_ = 1;
  for (std::size_t i = 0; i < pins_.size(); ++i) {
    ask_count(i);
  }
  end_one();
}

bool RedisWait::is_cluster() const {
  return snapshot_->options.topology.kind == backend::TopologyKind::Cluster;
}

void RedisWait::ask_count(std::size_t index) {
  constexpr std::array<std::string_view, 1> kPingWords = {"PING"};
  std::vector<std::string_view> words(words_.begin(), words_.end());
  std::string time_left;
  if (std::int64_t time = 0;
      markers_[index].attempts != 0 && resp::read_integer(words.back(), time)) {
    const auto used = std::chrono::floor<base::Millis>(context_.loop.now() - sent_at_);
    time_left = std::to_string(std::max<std::int64_t>(time - used.count(), 1));
    words.back() = time_left;
  }
  replies_[index].clear();
  ask(index, nullptr, kPingWords);
  send_marker(index);
  ask(index, &RedisWait::on_count, words);
}

/// A cluster does not replicate messages, so there the marker is a key that expires at once.
void RedisWait::send_marker(std::size_t index) {
  Marker& marker = markers_[index];
  marker.refusal.clear();
  ++marker.attempts;
  if (is_cluster()) {
    const std::string key = marker_key(*snapshot_->placement, index, marker.next_number);
    ask(index, &RedisWait::on_marker, std::array<std::string_view, 5>{"SET", key, "", "PX", "1"});
  } else {
    ask(index, &RedisWait::on_marker, std::array<std::string_view, 3>{"SPUBLISH", kMarkerName, ""});
  }
}

void RedisWait::ask(std::size_t index, Handler handler, std::span<const std::string_view> words) {
  std::string bytes;
  resp::append_request(words, bytes);
  Call& call = call::collect_reply(context_.calls, parent_->origin,
                                   [this, index, handler](const WholeReply& reply) {
                                     if (handler != nullptr) {
                                       (this->*handler)(index, reply);
                                     }
                                     end_one();
                                   });
  call.redis_command = parent_->redis_command;
  ++left_;
  pins_[index]->send(call, {.command = *redis::find_command(words.front()),
                            .args = words,
                            .arg_count = static_cast<std::uint32_t>(words.size()),
                            .bytes = bytes,
                            .version = version_,
                            .database = database_});
}

void RedisWait::on_marker(std::size_t index, const WholeReply& reply) {
  if (!memcache::is_error(reply.code)) {
    return;
  }
  markers_[index].refusal = reply.bytes;
  if (is_cluster() && backend::parse_redirect(reply.bytes).kind == backend::Redirect::Kind::Moved) {
    report_displacement(context_, snapshot_->options, snapshot_->options.servers[index],
                        reply.bytes);
  }
}

void RedisWait::on_count(std::size_t index, const WholeReply& reply) {
  failures_[index] = reply.is_broken ? fanout::kLostPart : reply.failure;
  replies_[index] = reply.is_broken ? fanout::lost_part_line(snapshot_->options) : reply.bytes;
  if (!markers_[index].refusal.empty() && !fanout::is_error_reply(replies_[index]) &&
      !is_zero_count(replies_[index])) {
    // Find out whether the server needs the marker: Redis 7.2, which does, also added WAITAOF.
    // Every user can send this, because a server checks a command's name and arity before the
    // permissions.
    ask(index, &RedisWait::on_version, std::array<std::string_view, 1>{"WAITAOF"});
  }
}

void RedisWait::on_version(std::size_t index, const WholeReply& reply) {
  const Marker& marker = markers_[index];
  if (reply.failure) {
    replies_[index] = reply.is_broken ? fanout::lost_part_line(snapshot_->options) : reply.bytes;
    failures_[index] = reply.failure;
  } else if (reply.bytes.starts_with("-ERR unknown command")) {
    return;
  } else if (is_cluster() && backend::parse_redirect(marker.refusal).names_node() &&
             marker.attempts < kMarkerAttemptsMax) {
    ask_count(index);
  } else {
    fail_for_marker(index);
  }
}

void RedisWait::fail_for_marker(std::size_t index) {
  const backend::PoolOptions& options = snapshot_->options;
  const std::string& label = options.servers[index].label;
  const std::string& refusal = markers_[index].refusal;
  if (refusal.starts_with("-NOPERM ")) {
    replies_[index] =
        "-NOPERM kvferry: to count replicas, the server's user needs the permissions ";
    replies_[index] +=
        is_cluster() ? "+set and ~__kvferry__:wait:*" : "+spublish and &__kvferry__:wait";
    replies_[index] += backend::redis_place(options, label) + "\r\n";
    failures_[index] = call::not_sent(call::FailureKind::Rejected);
    return;
  }
  const std::string detail =
      std::string("cannot count replicas, because the server has answered ") +
      (is_cluster() ? "SET" : "SPUBLISH") + " of the marker with " +
      refusal.substr(1, refusal.find_first_of(" \r") - 1);
  const backend::Failure failure{.kind = call::FailureKind::Draining, .detail = detail};
  replies_[index] = backend::failure_line(options, label, failure);
  failures_[index] = failure.summary();
}

/// Counts one server as done. After the last one it answers the client, which may destroy this
/// object.
void RedisWait::end_one() {
  if (--left_ != 0) {
    return;
  }
  Call& parent = *std::exchange(parent_, nullptr);
  std::string reply;
  call::Failure failure;
  const auto failed = std::ranges::find_if(
      replies_, [](const std::string& each) { return fanout::is_error_reply(each); });
  if (failed != replies_.end()) {
    reply = *failed;
    const auto index = static_cast<std::size_t>(failed - replies_.begin());
    failure = fanout::merged_failure(failures_[index].kind, failures_);
  } else if (!fanout::merge_replies(redis::Merge::Minimum, replies_, reply)) {
    reply = fanout::bad_part_line(snapshot_->options);
    failure = fanout::kBadPart;
  }
  if (failure) {
    call::fail(parent, reply, failure);
    return;
  }
  const memcache::ReplyCode code =
      reply.size() < 2 ? memcache::ReplyCode::Other : call::redis_reply_code(reply[0], reply[1]);
  call::answer(parent, reply, code);
}

void RedisWait::execute(Call& call, const redis::Block& /*block*/) {
  call::fail(call, "-ERR kvferry: this connection cannot run a transaction\r\n",
             call::not_sent(call::FailureKind::Rejected));
}

void RedisWait::unblock(Call& asker, call::Unblocking /*how*/) {
  call::answer(asker, ":0\r\n", memcache::ReplyCode::Number);
}

}  // namespace kvferry::pool
