#include "proxy/route/tiers/key_mover.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <span>
#include <utility>

#include "core/base/check.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/request/key_effect.h"
#include "proxy/pool/memcache/pool.h"
#include "proxy/route/tiers/tier_run.h"

namespace kvferry::route {

namespace {

/// The ways in which a memcached client may have written a key. Pools place each one differently.
enum class KeySpelling : std::uint8_t { Plain, Base64, Either };

KeySpelling spelling_of(std::string_view key) {
  if (std::ranges::any_of(key, [](char byte) { return byte == ' ' || byte == '\n'; })) {
    return KeySpelling::Base64;
  }
  const auto is_visible = [](unsigned char byte) { return byte > ' ' && byte < '\x7f'; };
  return std::ranges::all_of(key, is_visible) ? KeySpelling::Plain : KeySpelling::Either;
}

/// Returns an empty text if the result would be too long for a key.
std::string key_in_base64(std::string_view key) {
  request::KeyBuffer buffer;
  return std::string(memcache::encode_base64_key(key, buffer));
}

}  // namespace

KeyMover::KeyMover(const Setup& setup)
    : setup_(setup),
      is_redis_(snapshot_of(setup.warm)->options.protocol == backend::Protocol::Redis),
      cold_name_(snapshot_of(setup.cold)->options.name),
      warm_name_(snapshot_of(setup.warm)->options.name),
      step_task_(net::Task::Callback::to<&KeyMover::step>(this)),
      timer_(net::Timer::Callback::to<&KeyMover::on_timer>(this)),
      lister_({.loop = setup.loop,
               .calls = setup.calls,
               .pool = setup.warm,
               .is_wanted =
                   base::Delegate<bool(std::string_view)>::to<&KeyMover::may_have_to_move>(this),
               .on_listed = step_task_}) {
  set_state(State::Waiting);
  setup_.log.write(base::LogLevel::Notice, "route", "moving keys",
                   {{"from", warm_name_}, {"to", cold_name_}});
}

void KeyMover::stop() {
  if (state_ == State::Waiting || state_ == State::Moving) {
    setup_.log.write(base::LogLevel::Warning, "route",
                     "the move has stopped before all keys were moved; keep its route in the "
                     "configuration until it is complete",
                     {{"from", warm_name_}, {"to", cold_name_}});
  }
  state_ = State::Stopped;  // The counter may belong to a successor, so it is left alone.
  timer_.cancel();
  lister_.cancel();
}

void KeyMover::set_state(State state) {
  state_ = state;
  if (setup_.is_done != nullptr) {
    setup_.is_done->set(state == State::Done ? 1 : 0);
  }
  if (state != State::Moving) {
    setup_.loop.timers().arm(timer_, setup_.loop.now() + pause_);
  }
}

void KeyMover::on_timer() {
  // An ejection or a reload gives keys other servers, so an earlier proof no longer holds.
  const bool has_same_placements = cold_placement_ == snapshot_of(setup_.cold)->placement &&
                                   warm_placement_ == snapshot_of(setup_.warm)->placement;
  if (state_ == State::Done && has_same_placements) {
    set_state(State::Done);
    return;
  }
  cold_placement_ = snapshot_of(setup_.cold)->placement;
  warm_placement_ = snapshot_of(setup_.warm)->placement;
  found_ = 0;
  is_cut_ = false;
  error_.clear();
  lister_.rewind();
  set_state(State::Moving);
  step();
}

std::string_view KeyMover::obstacle() const {
  for (const auto& [target, placement] :
       {std::pair(&setup_.cold, &cold_placement_), std::pair(&setup_.warm, &warm_placement_)}) {
    const pool::PoolSnapshot& pool = *snapshot_of(*target);
    if (pool.placement != *placement) {
      return "the servers of a pool have changed";
    }
    if (pool.shard_count() == 0) {
      return "the servers of a pool are not known yet";
    }
    // The keys of an ejected server have other owners for a while. A server that returns by itself
    // keeps its keys, and stays down until a request succeeds, so the mover must go on trying it.
    const bool keeps_keys = backend::returns_by_itself(pool.options);
    const auto is_out = [keeps_keys](const auto& health) {
      return keeps_keys ? health->order() != backend::BackendHealth::Order::None
                        : health->is_down();
    };
    if (std::ranges::any_of(std::span(pool.health).first(pool.shard_count()), is_out)) {
      return "a server is down";
    }
  }
  return {};
}

void KeyMover::step() {
  if (state_ != State::Moving || !is_idle()) {
    return;
  }
  if (const std::string_view reason = obstacle(); !reason.empty()) {
    fail(reason);
    end_round();
    return;
  }
  KeyBatch& batch = lister_.batch();
  if (!batch.error.empty()) {
    fail(fmt::format("cannot list the keys of {}: {}",
                     snapshot_of(setup_.warm)->options.servers[batch.server].label, batch.error));
  }
  is_cut_ = is_cut_ || batch.is_cut;
  if (batch.keys.empty()) {
    if (!lister_.list_next()) {
      end_round();
    }
    return;
  }
  for (std::size_t i = 0; i < kMovesInFlightMax && !batch.keys.empty(); ++i) {
    examine(batch.keys.back());
    batch.keys.pop_back();
  }
  setup_.loop.defer(step_task_);  // No key may have needed a request.
}

void KeyMover::end_round() {
  lister_.rewind();  // This frees the last batch.
  if (is_cut_ && found_ == 0) {
    fail("a server has too many keys with bytes outside printable ASCII to list them all");
  }
  const std::string moved = std::to_string(moved_);
  pause_ = error_.empty() ? kMovePauseMin : std::min(2 * pause_, kMovePauseMax);
  if (!error_.empty()) {
    setup_.log.write(
        base::LogLevel::Warning, "route", "cannot move all keys; trying again",
        {{"from", warm_name_}, {"to", cold_name_}, {"moved", moved}, {"error", error_}});
  } else if (found_ == 0) {
    setup_.log.write(base::LogLevel::Notice, "route", "all keys are moved",
                     {{"from", warm_name_}, {"to", cold_name_}, {"moved", moved}});
  }
  set_state(error_.empty() && found_ == 0 ? State::Done : State::Waiting);
}

void KeyMover::fail(std::string_view reason) {
  if (error_.empty()) {
    error_ = reason;
  }
}

void KeyMover::fail_key(std::string_view key, std::string_view error) {
  fail(fmt::format("cannot move a key: {}", error));
  if (error.ends_with(kTwoValuesError)) {
    const KeyBatch& batch = lister_.batch();
    setup_.log.write(
        base::LogLevel::Warning, "route", "a key has two values",
        {{"key", base::ClientData{key}},
         {"database", std::to_string(batch.database)},
         {"old_server", snapshot_of(setup_.warm)->options.servers[batch.server].label}});
  }
}

bool KeyMover::may_have_to_move(std::string_view key) {
  if (state_ != State::Moving || key.starts_with(kAliasMarkerPrefix)) {
    return false;
  }
  const KeySpelling spelling = is_redis_ ? KeySpelling::Plain : spelling_of(key);
  return (spelling != KeySpelling::Base64 && has_to_move(key, false)) ||
         (spelling != KeySpelling::Plain && has_to_move(key_in_base64(key), true));
}

/// Returns false for a key on a server that the warm pool does not select for it. Such a key has
/// already been moved there, or does not belong to this pool.
bool KeyMover::has_to_move(std::string_view name, bool is_base64) {
  const KeyBatch& batch = lister_.batch();
  std::uint64_t unused_random_state = 0;
  return (is_redis_ || !name.empty()) &&
         warm_placement_->select(name, unused_random_state) == batch.server &&
         setup_.route.overlap({.name = name, .is_base64 = is_base64, .database = batch.database}) !=
             Overlap::Whole;
}

void KeyMover::examine(const std::string& key) {
  const KeySpelling spelling = is_redis_ ? KeySpelling::Plain : spelling_of(key);
  if (spelling == KeySpelling::Base64) {
    move(key_in_base64(key), true);
  } else if (spelling == KeySpelling::Plain || key_in_base64(key).empty()) {
    move(key, false);
  } else {
    ask_for_spelling(key);
  }
}

/// memcached returns the key of an item in base64 only if it was stored that way.
void KeyMover::ask_for_spelling(const std::string& key) {
  call::Call& call = make_call(key, [this, key](const call::WholeReply& reply) {
    const bool is_base64 = reply.bytes.ends_with(" b\r\n");
    const std::string name = is_base64 ? key_in_base64(key) : key;
    if (reply.code == memcache::ReplyCode::MetaHd && has_to_move(name, is_base64)) {
      move(name, is_base64);
    }
  });
  call.command = memcache::Command::Mg;
  call.reply_kind = memcache::reply_kind_of(call.command);
  static_cast<pool::Pool&>(setup_.warm)
      .backends()[lister_.batch().server]
      ->forward(call, fmt::format("mg {} b k u\r\n", key_in_base64(key)));
}

/// Sends a request that only asks whether the key exists. TierRun recognizes the mover's client id,
/// and moves the key.
void KeyMover::move(std::string_view name, bool is_base64) {
  ++found_;
  request::RouteRequest request;
  if (is_redis_) {
    request.begin_command().assign(std::array<std::string_view, 2>{"EXISTS", name},
                                   {.database = lister_.batch().database});
  } else if (!request.assign(fmt::format("mg {}{}\r\n", name, is_base64 ? " b" : ""), {})) {
    fail("a key is not valid in memcached's text protocol");
    return;
  }
  call::Call& call = make_call(name, [this](const call::WholeReply& reply) {
    if (reply.code == memcache::ReplyCode::MetaHd || reply.bytes == ":1\r\n") {
      ++moved_;
      if (setup_.moved != nullptr) {
        setup_.moved->add(1);
      }
    }
  });
  if (is_redis_) {
    call.redis_command = redis::Id::Exists;
    request.redis()->ask().send(call, setup_.route);
  } else {
    call.command = memcache::Command::Mg;
    call.reply_kind = memcache::reply_kind_of(call.command);
    setup_.route.send(call, request.wire());
  }
}

/// `on_reply` receives only replies that are no errors, and none after stop().
template <typename OnReply>
call::Call& KeyMover::make_call(std::string_view key, OnReply on_reply) {
  ++in_flight_;
  return call::collect_reply(setup_.calls,
                             {.started = setup_.loop.now(), .client = setup_.route.mover_client()},
                             [this, key = std::string(key),
                              on_reply = std::move(on_reply)](const call::WholeReply& reply) {
                               if (reply.failure || memcache::is_error(reply.code)) {
                                 fail_key(key, base::trim(reply.bytes, "-\r\n"));
                               } else if (state_ == State::Moving) {
                                 on_reply(reply);
                               }
                               KVF_CHECK(in_flight_ != 0);
                               --in_flight_;
                               setup_.loop.defer(step_task_);
                             });
}

}  // namespace kvferry::route
