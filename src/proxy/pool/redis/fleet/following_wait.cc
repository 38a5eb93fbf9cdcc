#include "proxy/pool/redis/fleet/following_wait.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/backend/failure_text.h"
#include "proxy/pool/redis/fleet/displacement.h"
#include "proxy/topology/layout.h"

namespace kvferry::pool {

using call::Call;
using call::FailureKind;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyCode;

namespace {

/// The pause between two attempts grows by the first of these, up to the second.
constexpr base::Millis kWaitPauseStep{10};
constexpr base::Millis kWaitPauseMax{200};
/// Once an attempt has stayed blocked on a server for this long, the preceding outage counts as
/// over.
constexpr base::Millis kWaitSettledMin{1000};
constexpr base::Millis kRoleWaitMax{1000};
/// The remaining timeout is at least this, because a server may round a shorter one down to 0,
/// which means for ever.
constexpr base::Millis kRemainingTimeMin{10};

constexpr std::string_view kUnblockedByCommand =
    "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n";
constexpr std::string_view kReplicaRole = "*5\r\n$5\r\nslave\r\n";

ReplyPart whole_reply(std::string_view bytes, ReplyCode code, call::Failure failure = {}) {
  return {.bytes = bytes, .code = code, .is_first = true, .is_last = true, .failure = failure};
}

/// Whether a failover or a restart may end failures of this kind.
bool is_outage(FailureKind kind) {
  return kind != FailureKind::Overload && kind != FailureKind::BadReply &&
         kind != FailureKind::Handshake && kind != FailureKind::Rejected;
}

/// Whether `request`, which has `key_count` keys, reads a stream from its present end.
bool has_relative_id(const redis::Request& request, std::size_t key_count) {
  return request.command.id == redis::Id::Xread &&
         std::ranges::any_of(request.args.last(key_count),
                             [](std::string_view id) { return id == "$" || id == "+"; });
}

/// Returns the primary of a shard if it has `address`, and otherwise null.
RedisBackend* shard_primary_at(const FleetPins::Kept& kept, const net::Address& address) {
  const auto primaries = kept.primaries();
  const auto found = std::ranges::find_if(
      primaries, [&](const auto& backend) { return backend->address() == address; });
  return found == primaries.end() ? nullptr : found->get();
}

/// Returns a cluster's primary without slots if it has `address`, and otherwise null.
RedisBackend* spare_at(const FleetPins::Kept& kept, const net::Address& address) {
  const auto& layout = kept.snapshot().layout;
  for (const auto& backend : kept.list()) {
    const auto is_it = [&](const placement::ServerOptions& spare) {
      return spare.host == backend->server().host && spare.port == backend->server().port;
    };
    if (backend->address() == address && layout != nullptr &&
        std::ranges::any_of(layout->spares, is_it)) {
      return backend.get();
    }
  }
  return nullptr;
}

bool is_of_cluster(const FleetPins::Kept& kept) {
  return kept.options().topology.kind == backend::TopologyKind::Cluster;
}

}  // namespace

FollowingWait::FollowingWait(FleetPins& home, std::vector<std::string> keys)
    : home_(home),
      keys_(std::move(keys)),
      timer_(net::Timer::Callback::to<&FollowingWait::on_timer>(this)) {}

void FollowingWait::send(Call& call, const redis::Request& request) {
  parent_ = &call;
  call.source = this;
  words_.assign(request.args.begin(), request.args.end());
  command_ = &request.command;
  version_ = request.version;
  database_ = request.database;
  waiting_ = redis::waiting_of(request.command, request.args);
  has_relative_id_ = has_relative_id(request, keys_.size());
  // A timeout of a year or more gets no deadline, because it could overflow the clock.
  if (waiting_.time_max && *waiting_.time_max < std::chrono::years(1)) {
    deadline_ = loop().now() + *waiting_.time_max;
  }
  attempt();
}

void FollowingWait::on_timer() {
  if (state_ == State::Leaving) {
    set_error({.kind = FailureKind::Draining,
               .may_have_run = true,
               .detail = "the keys have moved, and their server has not confirmed CLIENT UNBLOCK"});
    note_abandoned();
  }
  drop_pin();
  state_ = State::Pausing;
  const bool has_timed_out = deadline_ && loop().now() >= *deadline_;
  if (has_timed_out || has_lost_position_ || home_.is_retired_ ||
      loop().now() - trouble_since_ >= kOutageWaitMax) {
    give_up(has_timed_out);
  } else {
    attempt();
  }
}

void FollowingWait::attempt() {
  const std::uint32_t shard = home_.shard_of(keys_);
  if (shard == FleetPins::kApart) {
    give_up(false);
    return;
  }
  const std::string redirect = std::exchange(redirect_, {});
  if (RedisBackend* const named = redirect_target(home_.kept_, server_, redirect)) {
    block_on(*named, redirect.starts_with("-ASK "));
    return;
  }
  RedisBackend* const primary =
      shard == placement::kNoServer ? nullptr : home_.kept_.list()[shard].get();
  if (RedisBackend* const doubted = is_doubted_ ? last_primary() : nullptr) {
    probe(*doubted);
  } else if (primary == nullptr || !primary->address().is_set()) {
    if (error_.empty()) {
      set_error({.kind = FailureKind::Down});
    }
    pause();
  } else {
    is_doubted_ = false;
    block_on(*primary, false);
  }
}

/// Returns the last attempt's server if it is still a primary. A cluster lists a replaced, dead
/// primary as one without slots, so such a node counts only if it never had any, like the target of
/// a first migration.
RedisBackend* FollowingWait::last_primary() const {
  return had_shard_ ? shard_primary_at(home_.kept_, address_) : spare_at(home_.kept_, address_);
}

bool FollowingWait::connect(RedisBackend& backend) {
  server_ = backend.server();
  address_ = backend.address();
  had_shard_ = shard_primary_at(home_.kept_, address_) != nullptr;
  asked_at_ = loop().now();
  child_ = &home_.context_.calls.acquire_child(*parent_, *this);
  pool::RedisPin* const pin = home_.acquire(
      backend, *child_,
      {.command = *command_, .args = {}, .bytes = {}, .version = version_, .database = database_},
      call::PinUse::Waiting);
  if (pin != nullptr) {
    pin_ = pin;
  }
  return pin != nullptr;
}

void FollowingWait::write(Call& call, const redis::Command& command,
                          std::span<const std::string_view> words) {
  std::string bytes;
  resp::append_request(words, bytes);
  call.redis_command = command.id;
  pin_->send(call, {.command = command,
                    .args = words,
                    .arg_count = static_cast<std::uint32_t>(words.size()),
                    .bytes = bytes,
                    .version = version_,
                    .database = database_});
}

void FollowingWait::write_asking() {
  constexpr std::array<std::string_view, 1> kAskingWords = {"ASKING"};
  write(home_.make_unheeded_call(), redis::command(redis::Id::Asking), kAskingWords);
}

/// A node sends the same MOVED or CLUSTERDOWN whether it declines a command or ends its wait. A
/// read that does not block, sent just before the command, shows which of the two has happened.
void FollowingWait::check_acceptance(bool is_asking) {
  if (is_asking) {
    write_asking();
  }
  const std::array<std::string_view, 4> words = {"XREAD", "STREAMS", keys_.front(), "$"};
  check_ = &home_.context_.calls.acquire_child(*parent_, *this);
  write(*check_, *command_, words);
}

void FollowingWait::block_on(RedisBackend& backend, bool is_asking) {
  state_ = State::Blocked;
  has_passed_check_ = false;
  if (!connect(backend)) {
    return;
  }
  if (has_relative_id_ && is_of_cluster(home_.kept_)) {
    check_acceptance(is_asking);
  }
  if (is_asking) {
    write_asking();
  }
  std::vector<std::string_view> words(words_.begin(), words_.end());
  std::string time;
  if (setbacks_ != 0 && deadline_ && waiting_.time_index != 0) {
    const auto left = std::chrono::ceil<base::Millis>(*deadline_ - loop().now());
    time = redis::waiting_time_text(*command_, std::max(left, kRemainingTimeMin));
    words[waiting_.time_index] = time;
  }
  write(*child_, *command_, words);
}

void FollowingWait::probe(RedisBackend& backend) {
  constexpr std::array<std::string_view, 1> kRoleWords = {"ROLE"};
  state_ = State::Probing;
  loop().timers().arm(timer_, loop().now() + kRoleWaitMax);
  if (connect(backend)) {
    write(*child_, redis::command(redis::Id::Role), kRoleWords);
  }
}

void FollowingWait::on_probed(const ReplyPart& part) {
  const bool is_primary = !part.failure && !part.bytes.starts_with(kReplicaRole);
  drop_pin();
  if (is_primary) {
    give_up(false);
  } else {
    pause();
  }
}

/// The connection answers a child that is still outstanding, and on_reply() drops that answer.
void FollowingWait::drop_pin() {
  child_ = nullptr;
  if (pin_ != nullptr) {
    std::exchange(pin_, nullptr)->release();
  }
}

bool FollowingWait::can_recover(const ReplyPart& error) {
  const backend::PoolOptions& options = home_.kept_.options();
  const Displacement why = displacement_of(options, error.bytes);
  const bool has_left = state_ == State::Leaving && error.bytes == kUnblockedByCommand;
  const bool is_lost = is_outage(error.failure.kind) ||
                       (error.failure.kind == FailureKind::Handshake && setbacks_ != 0);
  if (error.failure ? !is_lost : why == Displacement::None && !has_left) {
    return false;
  }
  const bool was_received = !error.failure || error.failure.may_have_run;
  if (was_received && loop().now() - asked_at_ >= kWaitSettledMin) {
    setbacks_ = 0;
  }
  if (why != Displacement::None) {
    report_displacement(home_.context_, options, server_, error.bytes);
  }
  redirect_ = why == Displacement::Redirected ? error.bytes : std::string_view();
  const bool is_for_client = error.failure || why == Displacement::Unready;
  error_ = is_for_client ? error.bytes : std::string_view();
  failure_ = error.failure;
  const bool has_waited = error.bytes.starts_with("-UNBLOCKED ") ||
                          (has_passed_check_ && !error.bytes.starts_with("-TRYAGAIN "));
  if (error.failure ? error.failure.may_have_run : has_relative_id_ && has_waited) {
    note_abandoned();
  }
  return true;
}

void FollowingWait::note_abandoned() {
  if (has_relative_id_) {
    has_lost_position_ = true;
    set_error({.kind = FailureKind::Draining,
               .detail = "XREAD with the ID $ or + was interrupted, and would miss entries if it "
                         "were repeated; pass the ID of the last entry"});
  } else if (!redis::is_always_read(*command_)) {
    is_doubted_ = true;
  }
}

void FollowingWait::set_error(const backend::Failure& failure) {
  failure_ = failure.summary();
  error_ = backend::failure_line(home_.kept_.options(), {}, failure);
}

void FollowingWait::pause() {
  const base::SteadyTime now = loop().now();
  if (setbacks_ == 0) {
    trouble_since_ = now;
  }
  state_ = State::Pausing;
  const base::SteadyTime next = now + std::min(kWaitPauseStep * setbacks_++, kWaitPauseMax);
  loop().timers().arm(timer_, deadline_ ? std::min(next, *deadline_) : next);
}

void FollowingWait::give_up(bool has_timed_out) {
  if (error_.empty() && has_timed_out) {
    finish(whole_reply(null_array(version_), ReplyCode::NotFound));
    return;
  }
  if (error_.empty()) {
    set_error({.kind = FailureKind::Draining,
               .detail = "no backend has all keys of the blocking command"});
  }
  const std::string line = std::move(error_);  // The reply may end this object.
  finish(whole_reply(line, ReplyCode::ServerError, failure_));
}

Flow FollowingWait::finish(const ReplyPart& part) {
  Call& parent = *std::exchange(parent_, nullptr);
  timer_.cancel();
  state_ = State::Replying;
  RecentWrites& writes = home_.reads_.writes();
  if (writes.is_on() && !redis::is_always_read(*command_)) {
    // The client has sent nothing while it was blocked, so only the end of the write matters.
    const std::uint32_t shard = home_.shard_of(keys_);
    writes.end(writes.begin(parent.origin.client, shard), loop().now());
  }
  return parent.sink->on_reply(parent, part);
}

Flow FollowingWait::on_reply(Call& call, const ReplyPart& part) {
  const bool is_wanted = &call == child_;
  if (&call == check_ && part.is_last) {
    check_ = nullptr;
    has_passed_check_ = !memcache::is_error(part.code);
  }
  if (part.is_last) {
    home_.context_.calls.release(call);
    child_ = is_wanted ? nullptr : child_;
  }
  if (!is_wanted) {
    return Flow::Continue;
  }
  if (state_ == State::Probing) {
    on_probed(part);
    return Flow::Continue;
  }
  const bool is_error = part.is_first && part.is_last && memcache::is_error(part.code);
  if (is_error && !is_released_ && can_recover(part)) {
    drop_pin();
    pause();
    return Flow::Continue;
  }
  if (part.is_last) {
    return finish(part);
  }
  timer_.cancel();
  state_ = State::Replying;
  return parent_->sink->on_reply(*parent_, part);
}

void FollowingWait::on_blocked(Call& /*call*/) {
  parent_->sink->on_blocked(*parent_);
}

/// A primary of a cluster redirects its blocked clients by itself when it loses their slot. The
/// snapshot may lag behind it, and never names the target of an ASK.
bool FollowingWait::must_leave() {
  return is_of_cluster(home_.kept_) ? last_primary() == nullptr : !home_.is_home(keys_, address_);
}

void FollowingWait::follow() {
  had_shard_ = had_shard_ || shard_primary_at(home_.kept_, address_) != nullptr;
  if (state_ == State::Pausing || state_ == State::Probing) {
    loop().timers().arm(timer_, loop().now());
  } else if (state_ == State::Blocked && !home_.is_retired_ && must_leave()) {
    // Unblock the command first, because closing the connection could lose an element that the
    // server has just popped.
    state_ = State::Leaving;
    error_.clear();
    setbacks_ = 1;
    trouble_since_ = loop().now();
    loop().timers().arm(timer_, loop().now() + kLeaveWaitMax);
    pin_->unblock(home_.make_unheeded_call(), call::Unblocking::Error);
  }
}

void FollowingWait::unblock(Call& asker, call::Unblocking how) {
  if (state_ == State::Blocked) {
    pin_->unblock(asker, how);
    return;
  }
  // A command that is leaving its server is not unblocked, because it may still return an element.
  const bool is_between = state_ == State::Pausing || state_ == State::Probing;
  call::answer(asker, is_between ? ":1\r\n" : ":0\r\n", ReplyCode::Number);
  if (!is_between) {
    return;
  }
  drop_pin();
  if (is_doubted_ || has_lost_position_) {
    give_up(false);
  } else if (how == call::Unblocking::Timeout) {
    finish(whole_reply(null_array(version_), ReplyCode::NotFound));
  } else {
    finish(whole_reply(kUnblockedByCommand, ReplyCode::ServerError));
  }
}

void FollowingWait::execute(Call& call, const redis::Block& /*block*/) {
  call::fail(call, "-ERR kvferry: this connection cannot run a transaction\r\n",
             call::not_sent(FailureKind::Rejected));
}

void FollowingWait::release() {
  is_released_ = true;
  if (state_ == State::Probing) {
    child_ = nullptr;
  }
  if (pool::RedisPin* const pin = std::exchange(pin_, nullptr); pin != nullptr) {
    pin->release();  // It answers an outstanding child, and with that the client's call.
  }
  if (parent_ != nullptr) {
    give_up(false);
  }
  unlink();
  call::RedisPin::release();  // NOLINT(bugprone-parent-virtual-call): it deletes the pin
}

}  // namespace kvferry::pool
