#include "proxy/route/tiers/key_mover.h"

#include <algorithm>
#include <fmt/format.h>
#include <set>
#include <span>
#include <utility>

#include "core/base/check.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "core/request/key_effect.h"
#include "proxy/pool/memcache/pool.h"
#include "proxy/pool/redis/redis_pool.h"
#include "proxy/route/tiers/tier_run.h"

namespace kvferry::route {

namespace {

/// A key whose memory is this many times the limit of a reply is not even tried.
constexpr std::uint64_t kDumpShrinkageMax = 16;

/// The ways in which a memcached client has probably written a key. Pools place each one
/// differently.
enum class KeySpelling : std::uint8_t { Plain, Base64, Either };

KeySpelling spelling_of(std::string_view key) {
  if (std::ranges::any_of(key,
                          [](char byte) { return byte == ' ' || byte == '\n' || byte == 0; })) {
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

/// The pool may have lost the server since the round began.
std::string listed_label(const ListedServer& server) {
  const auto& servers = snapshot_of(*server.pool)->options.servers;
  return server.index < servers.size() ? servers[server.index].label : "a former server";
}

}  // namespace

bool KeyMover::Side::is_current() const {
  return placement == snapshot_of(pool)->placement;
}

void KeyMover::Side::assign(const ServerIdentities& identities) {
  const pool::PoolSnapshot& snapshot = *snapshot_of(pool);
  placement = snapshot.placement;
  servers.clear();
  for (const net::Address& address : std::span(snapshot.addresses).first(snapshot.shard_count())) {
    const auto found = identities.find(address.to_string());
    servers.push_back(found == identities.end() ? std::string() : found->second);
  }
}

const std::string& KeyMover::Side::server_of(std::string_view name) const {
  std::uint64_t unused_random_state = 0;
  const std::uint32_t index = placement->select(name, unused_random_state);
  KVF_CHECK(index < servers.size());  // The pools of a resize eject no server.
  return servers[index];
}

KeyMover::KeyMover(const Setup& setup)
    : setup_(setup),
      is_redis_(snapshot_of(setup.warm)->options.protocol == backend::Protocol::Redis),
      step_task_(net::Task::Callback::to<&KeyMover::step>(this)),
      timer_(net::Timer::Callback::to<&KeyMover::on_timer>(this)),
      lister_(
          {.loop = setup.loop,
           .calls = setup.calls,
           .is_redis = is_redis_,
           .is_wanted = base::Delegate<bool(std::string_view)>::to<&KeyMover::may_have_work>(this),
           .on_listed = step_task_}),
      cold_{.pool = setup.cold},
      warm_{.pool = setup.warm} {
  if (is_redis_) {
    tags_.emplace(TagMover::Setup{.loop = setup.loop,
                                  .calls = setup.calls,
                                  .route = setup.route,
                                  .old_pool = setup.warm,
                                  .new_pool = setup.cold});
  }
  wait();
}

void KeyMover::stop() {
  state_ = State::Stopped;
  timer_.cancel();
  lister_.cancel();
  if (tags_) {
    tags_->stop();
  }
}

void KeyMover::wait() {
  state_ = State::Waiting;
  lister_.rewind({}, 0);  // This frees the last batch.
  setup_.loop.timers().arm(timer_, setup_.loop.now() + kMoveOrderInterval);
}

void KeyMover::on_timer() {
  if (!setup_.control->is_present(order_.number)) {
    order_ = setup_.control->order();
    report_ = {.counts = report_.counts, .removed = report_.removed, .moved = report_.moved};
    pause_ = {};
    next_round_at_ = {};
  }
  report_.is_done = report_.is_done && cold_.is_current() && warm_.is_current();
  if (task() == MoveTask::None || report_.is_done || setup_.loop.now() < next_round_at_) {
    wait();
  } else {
    begin_round();
  }
}

void KeyMover::begin_round() {
  cold_.assign(order_.order.identities);
  warm_.assign(order_.order.identities);
  counts_ = {};
  large_keys_.clear();
  found_ = 0;
  is_cut_ = false;
  error_.clear();
  setup_.route.set_keeps_two_values(order_.order.keeps_two_values);
  lister_.rewind(servers_to_list(), order_.order.first_database);
  state_ = State::Working;
  step();
}

/// Only the warm pool's servers have keys to move, but any server can have leftovers.
std::vector<ListedServer> KeyMover::servers_to_list() const {
  std::vector<ListedServer> servers;
  std::set<std::string_view> known;
  const auto add = [&](const Side& side) {
    for (std::uint32_t i = 0; i < side.servers.size(); ++i) {
      const bool is_new = known.insert(side.servers[i]).second;
      for (std::uint32_t slice = 0; is_new && slice < slices_; ++slice) {
        servers.push_back({.pool = &side.pool, .index = i, .slice = slice});
      }
    }
  };
  add(warm_);
  if (task() != MoveTask::Move) {
    add(cold_);
  }
  return servers;
}

std::string_view KeyMover::obstacle() const {
  for (const Side* const side : {&cold_, &warm_}) {
    if (!side->is_current() || std::ranges::any_of(side->servers, &std::string::empty)) {
      return "the servers of a pool have changed";
    }
    if (side->servers.empty()) {
      return "the servers of a pool are not known yet";
    }
  }
  return {};
}

void KeyMover::step() {
  if (state_ != State::Working || is_busy()) {
    return;
  }
  setup_.control->tell(order_.number, report_);
  if (!setup_.control->is_present(order_.number)) {
    wait();
    return;
  }
  if (const std::string_view reason = obstacle(); !reason.empty()) {
    fail(reason);
    end_round();
    return;
  }
  KeyBatch& batch = lister_.batch();
  if (!batch.error.empty()) {
    fail(fmt::format("cannot list the keys of {}: {}", listed_label(batch.server), batch.error));
  }
  is_cut_ = is_cut_ || batch.is_cut;
  if (!large_keys_.empty()) {
    try_to_read(large_keys_.back(), redis::Id::Strlen);
    large_keys_.pop_back();
    return;
  }
  if (batch.keys.empty()) {
    if (!lister_.list_next()) {
      end_round();
    }
    return;
  }
  const std::size_t width = is_counting() ? kMeasuresInFlightMax : kMovesInFlightMax;
  for (std::size_t i = 0; i < width && !batch.keys.empty(); ++i) {
    examine(batch.keys.back());
    batch.keys.pop_back();
  }
  setup_.loop.defer(step_task_);  // No key may have needed a request.
}

void KeyMover::end_round() {
  // The keys that only seem to have work fill a list, so the next round takes fewer at a time.
  slices_ *= is_cut_ && found_ == 0 ? 2 : 1;
  const bool has_failed = !error_.empty();
  pause_ = has_failed ? std::clamp(2 * pause_, kMovePauseMin, kMovePauseMax) : base::Millis(0);
  next_round_at_ = setup_.loop.now() + pause_;
  report_.is_done = !has_failed && !is_cut_ && found_ == 0;
  report_.failed_rounds = has_failed ? report_.failed_rounds + 1 : 0;
  report_.error = error_;
  if (is_counting()) {
    report_.counts = counts_;
  }
  setup_.control->tell(order_.number, report_);
  wait();
}

void KeyMover::fail(std::string_view reason) {
  if (error_.empty()) {
    error_ = reason;
  }
}

void KeyMover::fail_key(std::string_view key, std::string_view error) {
  const KeyBatch& batch = lister_.batch();
  const std::string_view change = task() == MoveTask::Move ? "move" : "remove";
  fail(fmt::format("cannot {} a key of {}: {}", is_counting() ? "read" : change,
                   listed_label(batch.server), error));
  if (error.ends_with(kTwoValuesError) && logged_keys_.size() < kLoggedKeysMax &&
      logged_keys_.insert(std::hash<std::string_view>()(key) + batch.database).second) {
    setup_.log.write(base::LogLevel::Warning, "resize", "a key has two values",
                     {{"key", base::ClientData{key}},
                      {"database", std::to_string(batch.database)},
                      {"old_server", listed_label(batch.server)}});
  }
}

const std::string& KeyMover::listed_server() {
  const ListedServer& server = lister_.batch().server;
  return (server.pool == &warm_.pool ? warm_ : cold_).servers[server.index];
}

bool KeyMover::may_have_work(std::string_view key) {
  if (state_ != State::Working || key.starts_with(kAliasMarkerPrefix) ||
      std::hash<std::string_view>()(key) % slices_ != lister_.batch().server.slice) {
    return false;
  }
  if (is_counting()) {
    return count(key);
  }
  if (is_redis_) {
    return has_work(key, false);
  }
  const KeySpelling spelling = spelling_of(key);
  const std::string encoded = key_in_base64(key);
  // Most printable keys would be leftovers if they were in base64, but few of those could return.
  const bool is_harmless = spelling == KeySpelling::Plain && task() == MoveTask::RemoveLeftovers &&
                           cold_.server_of(encoded) != listed_server();
  return (spelling != KeySpelling::Base64 && has_work(key, false)) ||
         (!is_harmless && has_work(encoded, true));
}

/// While keys move, one that is not on its warm server has already been moved. Before that, it is a
/// leftover.
bool KeyMover::has_work(std::string_view name, bool is_base64) {
  if (!is_redis_ && name.empty()) {
    return false;
  }
  const bool is_placed = warm_.server_of(name) == listed_server();
  if (task() == MoveTask::RemoveLeftovers) {
    return !is_placed;
  }
  return is_placed && cold_.server_of(name) != listed_server() &&
         setup_.route.overlap(
             {.name = name, .is_base64 = is_base64, .database = lister_.batch().database}) !=
             Overlap::Whole;
}

/// It guesses the spelling of a memcached key, because asking would take a request for each.
bool KeyMover::count(std::string_view key) {
  const std::string& here = listed_server();
  const KeySpelling spelling = is_redis_ ? KeySpelling::Plain : spelling_of(key);
  std::string name(key);
  if (!is_redis_ && (spelling == KeySpelling::Base64 || warm_.server_of(key) != here)) {
    std::string encoded = key_in_base64(key);
    const bool is_placed = warm_.server_of(encoded) == here;
    if (is_placed && spelling == KeySpelling::Plain) {
      return false;  // It may as well be a leftover.
    }
    if (is_placed || spelling == KeySpelling::Base64) {
      name = std::move(encoded);
    }
  }
  const bool is_at_cold = cold_.server_of(name) == here;
  if (warm_.server_of(name) != here) {
    ++counts_.unowned;
    counts_.arrived += is_at_cold ? 1 : 0;
    counts_.on_added += lister_.batch().server.pool == &warm_.pool ? 0 : 1;
    return false;
  }
  ++counts_.placed;
  if (is_at_cold) {
    return false;
  }
  ++counts_.to_move;
  KeyFlow& flow = flow_of(name);
  flow.bytes += lister_.item_bytes();
  flow.largest_bytes = std::max(flow.largest_bytes, lister_.item_bytes());
  return is_redis_ && task() == MoveTask::Count;
}

KeyFlow& KeyMover::flow_of(std::string_view name) {
  return counts_.flows[{listed_server(), cold_.server_of(name)}];
}

void KeyMover::measure(const std::string& key) {
  const auto on_reply = [this, key](const call::WholeReply& reply) {
    const std::int64_t bytes = resp::integer_of(reply.bytes).value_or(0);
    KeyFlow& flow = flow_of(key);
    flow.bytes += static_cast<std::uint64_t>(bytes);
    if (std::cmp_greater(bytes, kDumpShrinkageMax * request::kRedisReplyBytesMax)) {
      flow.largest_bytes = std::max(flow.largest_bytes, static_cast<std::uint64_t>(bytes));
    } else if (std::cmp_greater(bytes, request::kRedisReplyBytesMax / 2) ||
               memcache::is_error(reply.code)) {
      large_keys_.push_back(key);
    }
  };
  send_to_listed(make_call(key, on_reply, true), redis::Id::MemoryUsage, {"MEMORY", "USAGE", key});
}

/// Finds the size of the reply that would move `key`, with STRLEN or else with DUMP.
void KeyMover::try_to_read(const std::string& key, redis::CommandId command) {
  const bool is_dump = command == redis::Id::Dump;
  const auto on_reply = [this, key, is_dump](const call::WholeReply& reply) {
    if (const auto length = resp::integer_of(reply.bytes); length || is_dump) {
      std::uint64_t& largest = flow_of(key).largest_bytes;
      largest =
          std::max(largest, length ? static_cast<std::uint64_t>(*length) : reply.bytes.size());
    } else {
      try_to_read(key, redis::Id::Dump);
    }
  };
  send_to_listed(make_call(key, on_reply, !is_dump), command, {is_dump ? "DUMP" : "STRLEN", key});
}

/// A client can send any key in base64, and no key may be moved or deleted on a guess.
void KeyMover::examine(const std::string& key) {
  if (is_counting()) {
    measure(key);
  } else if (is_redis_ || key_in_base64(key).empty()) {
    work_on(key, false);
  } else if (spelling_of(key) == KeySpelling::Base64) {
    work_on(key_in_base64(key), true);
  } else {
    ask_for_spelling(key);
  }
}

/// memcached names an item in base64 if it was stored that way. The question is plain, because from
/// 1.6.46 on `mg` answers any in base64 in base64, and `me` ignores a lone flag b.
void KeyMover::ask_for_spelling(const std::string& key) {
  call::Call& call = make_call(key, [this, key](const call::WholeReply& reply) {
    const bool is_base64 = reply.bytes.starts_with("ME " + key_in_base64(key) + " ");
    const std::string name = is_base64 ? key_in_base64(key) : key;
    if (reply.code == memcache::ReplyCode::MetaMe && obstacle().empty() &&
        has_work(name, is_base64)) {
      work_on(name, is_base64);
    }
  });
  send_to_listed(call, memcache::Command::Me, fmt::format("me {}\r\n", key));
}

void KeyMover::work_on(std::string_view name, bool is_base64) {
  ++found_;
  if (task() == MoveTask::Move) {
    move(name, is_base64);
  } else {
    remove(name, is_base64);
  }
}

/// The clients are served by the warm pool meanwhile, so no request can reach a leftover.
void KeyMover::remove(std::string_view name, bool is_base64) {
  KVF_CHECK(task() == MoveTask::RemoveLeftovers && warm_.server_of(name) != listed_server());
  call::Call& call = make_call(name, [this](const call::WholeReply& reply) {
    report_.removed += reply.code == memcache::ReplyCode::MetaHd || reply.bytes == ":1\r\n" ? 1 : 0;
  });
  if (is_redis_) {
    send_to_listed(call, redis::Id::Del, {"DEL", name});
  } else {
    send_to_listed(call, memcache::Command::Md,
                   fmt::format("md {}{}\r\n", name, is_base64 ? " b" : ""));
  }
}

void KeyMover::send_to_listed(call::Call& call, redis::CommandId command,
                              std::initializer_list<std::string_view> words) {
  const KeyBatch& batch = lister_.batch();
  std::string request;
  resp::append_request(std::span(words.begin(), words.size()), request);
  call.redis_command = command;
  static_cast<pool::RedisPool*>(batch.server.pool)
      ->backends()[batch.server.index]
      ->lane(resp::Version::Two, batch.database)
      .forward(call, request);
}

void KeyMover::send_to_listed(call::Call& call, memcache::Command command, std::string_view line) {
  const ListedServer& server = lister_.batch().server;
  call.command = command;
  call.reply_kind = memcache::reply_kind_of(command);
  static_cast<pool::Pool*>(server.pool)->backends()[server.index]->forward(call, line);
}

/// Sends a request that only asks whether the key exists. TierRun recognizes the mover's client id,
/// and moves the key.
void KeyMover::move(std::string_view name, bool is_base64) {
  request::RouteRequest request;
  if (!is_redis_ && !request.assign(fmt::format("mg {}{}\r\n", name, is_base64 ? " b" : ""), {})) {
    fail("a key is not valid in memcached's text protocol");
    return;
  }
  call::Call& call = make_call(name, [this](const call::WholeReply& reply) {
    report_.moved += reply.code == memcache::ReplyCode::MetaHd || reply.bytes == ":1\r\n" ? 1 : 0;
  });
  if (is_redis_) {
    setup_.route.move_key(call, name, lister_.batch().database);
  } else {
    call.command = memcache::Command::Mg;
    call.reply_kind = memcache::reply_kind_of(call.command);
    setup_.route.send(call, request.wire());
  }
}

/// `on_reply` receives no failure, a server's errors only with `takes_errors`, and nothing after
/// stop().
template <typename OnReply>
call::Call& KeyMover::make_call(std::string_view key, OnReply on_reply, bool takes_errors) {
  ++in_flight_;
  return call::collect_reply(
      setup_.calls, {.started = setup_.loop.now(), .client = setup_.route.mover_client()},
      [this, key = std::string(key), takes_errors,
       on_reply = std::move(on_reply)](const call::WholeReply& reply) {
        if (reply.failure || (memcache::is_error(reply.code) && !takes_errors)) {
          fail_key(key, base::trim(reply.bytes, "-\r\n"));
        } else if (state_ == State::Working) {
          on_reply(reply);
        }
        KVF_CHECK(in_flight_ != 0);
        --in_flight_;
        setup_.loop.defer(step_task_);
      });
}

}  // namespace kvferry::route
