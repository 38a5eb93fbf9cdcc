#include "pool/redis/redis_wait.h"

#include <algorithm>
#include <array>
#include <limits>
#include <span>
#include <utility>

#include "backend/failure_text.h"
#include "call/target.h"
#include "fanout/merge_failure.h"
#include "fanout/merge_text.h"
#include "fanout/redis_merge.h"
#include "placement/key_hash.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/integer.h"
#include "protocol/resp/request_writer.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::PinUse;
using call::ReplyPart;
using redis::Request;

namespace {

constexpr std::uint32_t kPingTag = std::numeric_limits<std::uint32_t>::max();
constexpr std::uint32_t kMarkerTag = kPingTag - 1;
constexpr std::string_view kMarkerName = "__kvferry__:wait";
/// So many numbers in a hash tag reach every slot of a cluster.
constexpr std::uint32_t kMarkerNumbersMax = 110'000;

/// Returns a key in one of the slots of `shard`.
std::string marker_key(const placement::Placement& placement, std::uint32_t shard) {
  std::string number;
  for (std::uint32_t i = 0; i < kMarkerNumbersMax; ++i) {
    number = std::to_string(i);
    if (placement.shard_of_slot(placement::cluster_slot(number)) == shard) {
      break;
    }
  }
  return std::string(kMarkerName) + ":{" + number + "}";
}

/// The time that a server may take, as text: what the client has said, but no more than `limit`.
/// What is no time is for the server to refuse.
std::string bounded_time(std::string_view word, base::Millis limit) {
  std::int64_t time = 0;
  if (!resp::read_integer(word, time) || time < 0) {
    return std::string(word);
  }
  return std::to_string(time == 0 ? limit.count() : std::min(time, limit.count()));
}

/// A request of `words`, whose bytes go to `bytes`.
Request request_of(const redis::Command& command, std::span<const std::string_view> words,
                   const Request& like, std::string& bytes) {
  resp::append_request(words, bytes);
  return {.command = command,
          .args = words,
          .arg_count = static_cast<std::uint32_t>(words.size()),
          .bytes = bytes,
          .version = like.version,
          .database = like.database};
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
  static const redis::Command& ping = *redis::find_command("ping");
  constexpr std::array<std::string_view, 1> kPingWords = {"PING"};
  parent_ = &call;
  std::vector<std::string_view> words(request.args.begin(), request.args.end());
  const std::string time = bounded_time(words.back(), kept_.options().redis.wait_max);
  words.back() = time;
  std::string ping_bytes;
  std::string wait_bytes;
  const Request first = request_of(ping, kPingWords, request, ping_bytes);
  const Request second = request_of(request.command, words, request, wait_bytes);
  replies_.resize(pins_.size());
  failures_.resize(pins_.size());
  left_ = 3 * pins_.size() + 1;
  for (std::size_t i = 0; i < pins_.size(); ++i) {
    ask(i, first, kPingTag);
    send_marker(i, request);
    ask(i, second, static_cast<std::uint32_t>(i));
  }
  end_one();
}

/// A cluster does not replicate messages, so there the marker is a key that expires at once.
void RedisWait::send_marker(std::size_t index, const Request& like) {
  const bool is_cluster = kept_.options().topology.kind == backend::TopologyKind::Cluster;
  const std::string name =
      is_cluster ? marker_key(*kept_.snapshot().placement, static_cast<std::uint32_t>(index))
                 : std::string(kMarkerName);
  std::vector<std::string_view> words = {is_cluster ? "SET" : "SPUBLISH", name, ""};
  if (is_cluster) {
    words.insert(words.end(), {"PX", "1"});
  }
  std::string bytes;
  // Servers before Redis 7 lack SPUBLISH, and need no marker.
  ask(index, request_of(*redis::find_command(words.front()), words, like, bytes),
      is_cluster ? kMarkerTag : kPingTag);
}

void RedisWait::ask(std::size_t index, const Request& request, std::uint32_t tag) {
  Call& call = context_.calls.acquire_child(*parent_, *this);
  call.redis_command = parent_->redis_command;
  call.owner_index = tag;
  pins_[index]->send(call, request);
}

Flow RedisWait::on_reply(Call& call, const ReplyPart& part) {
  if (call.owner_index == kMarkerTag) {
    lacks_marker_ = lacks_marker_ || memcache::is_error(part.code);
  } else if (call.owner_index != kPingTag) {
    std::string& reply = replies_[call.owner_index];
    failures_[call.owner_index] = part.is_broken ? fanout::kLostPart : part.failure;
    if (part.is_broken) {
      reply = fanout::lost_part_line(kept_.options());
    } else {
      reply += part.bytes;
    }
  }
  if (part.is_last) {
    context_.calls.release(call);
    end_one();
  }
  return Flow::Continue;
}

/// Answers after the last one; this object may be gone then.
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
  } else if (lacks_marker_) {
    const backend::Failure refused{
        .kind = call::FailureKind::Draining,
        .detail = "WAIT cannot count, because a node has refused SET of a key __kvferry__:wait:*"};
    reply = backend::failure_line(kept_.options(), {}, refused);
    failure = refused.summary();
  } else if (!fanout::merge_replies(redis::Merge::Minimum, replies_, reply)) {
    reply = fanout::bad_part_line(kept_.options());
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
  call::fail(call, "-ERR kvferry: no transaction runs here\r\n",
             call::not_sent(call::FailureKind::Rejected));
}

void RedisWait::unblock(Call& asker, call::Unblocking /*how*/) {
  call::answer(asker, ":0\r\n", memcache::ReplyCode::Number);
}

void RedisWait::release() {
  pins_.clear();  // Answers what is outstanding, and with that the client's call.
  delete this;    // NOLINT(cppcoreguidelines-owning-memory): RedisPinPtr has owned it
}

}  // namespace kvferry::pool
