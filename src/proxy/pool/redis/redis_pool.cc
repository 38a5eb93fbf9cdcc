#include "proxy/pool/redis/redis_pool.h"

#include <algorithm>
#include <set>
#include <string>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_names.h"
#include "core/protocol/redis_commands/learned_commands.h"
#include "core/protocol/redis_commands/waiting.h"
#include "core/pubsub/pubsub_replies.h"
#include "core/request/wait_probe.h"
#include "proxy/backend/failure_text.h"
#include "proxy/pool/redis/database_numbers.h"
#include "proxy/pool/redis/fleet/scan_order.h"
#include "proxy/pool/redis/pubsub/pubsub_merger.h"
#include "proxy/pool/redis/redis_block.h"
#include "proxy/pool/redis/redis_broadcast.h"
#include "proxy/pool/redis/redis_random_key.h"
#include "proxy/pool/redis/redis_scan.h"
#include "proxy/pool/redis/redis_upload.h"
#include "proxy/pool/redis/redis_wait.h"
#include "proxy/pool/redis/resp3_upgrader.h"

namespace kvferry::pool {

using call::Call;
using call::Explanation;
using memcache::ReplyCode;
using redis::Block;
using redis::Request;
using redis::Routing;

namespace {

constexpr std::uint32_t kKeyspaceCategory = redis::category_bit("keyspace");
constexpr std::uint32_t kScripting = redis::category_bit("scripting");

/// Whether `command` is WAIT or WAITAOF.
bool asks_replicas(const redis::Command& command) {
  return command.routing == Routing::Blocked && command.merge == redis::Merge::Minimum &&
         command.key_specs.empty();
}

/// Refuses a request that a Redis server would have accepted.
void reject(Call& call, std::string_view text, const backend::PoolOptions& options) {
  call::fail(call, "-" + std::string(text) + backend::redis_place(options, {}) + "\r\n",
             call::not_sent(call::FailureKind::Rejected));
}

/// Answers with an error that a Redis server would give too. That is a reply, not a failure.
void answer_error(Call& call, std::string_view text) {
  call::answer(call, "-" + std::string(text) + "\r\n", ReplyCode::ServerError);
}

/// The words of the key `read`, in the order of backend::ReadPolicy.
constexpr std::string_view kReadPolicyNames[] = {
    "primary", "prefer_primary", "replica",  "prefer_replica",
    "any",     "zone",           "zone_any", "priority"};
static_assert(std::size(kReadPolicyNames) ==
              static_cast<std::size_t>(backend::ReadPolicy::Priority) + 1);

/// Returns the read policy if it places `request` on any of `shards`, and otherwise "primary".
std::string_view read_policy_name(const ReplicaReads& reads, const std::set<std::uint32_t>& shards,
                                  const Request& request) {
  if (request.command.routing == Routing::Broadcast ||
      redis::waiting_of(request.command, request.args).is_possible) {
    return kReadPolicyNames[0];
  }
  backend::ReadPolicy policy = backend::ReadPolicy::Primary;
  for (const std::uint32_t shard : shards) {
    policy = std::max(policy, reads.policy_for(shard, request));
  }
  return kReadPolicyNames[static_cast<std::size_t>(policy)];
}

}  // namespace

void RedisPool::send(Call& call, const Request& request) {
  if ((redirector_.is_active() || request.command.routing == Routing::Broadcast) &&
      redirector_.hold(call, request)) [[unlikely]] {
    return;
  }
  dispatch(call, request);
}

void RedisPool::dispatch(Call& call, const Request& request) {
  if (!has_database(call, request.database)) [[unlikely]] {
    return;
  }
  if (kept_.snapshot().diversion != nullptr && diverted_.takes(call, request)) [[unlikely]] {
    return;
  }
  if ((request.command.categories & kKeyspaceCategory) != 0 &&
      reaches_other_databases(request.command)) [[unlikely]] {
    send_translated(call, request);
    return;
  }
  route(call, request);
}

/// Translates the database numbers in the request's bytes, but not in its `args`. A gutter pool
/// gets the client's own numbers, because it has a `db_base` of its own.
void RedisPool::send_translated(Call& call, const Request& request) {
  if (placer_.is_cluster() && options().redis.databases == 1 &&
      request.command.id == redis::Id::Move) {
    answer_error(call, "ERR MOVE is not allowed in cluster mode");
    return;
  }
  const bool is_for_gutter = request.command.routing != Routing::Broadcast &&
                             request.args.size() > 1 &&
                             place(request.args[1]) == placement::kNoServer;
  const std::string bytes =
      is_for_gutter ? std::string() : translate_databases(request, options().redis);
  Request translated = request;
  translated.bytes = bytes.empty() ? request.bytes : std::string_view(bytes);
  route(call, translated);
}

void RedisPool::route(Call& call, const Request& request) {
  switch (request.command.routing) {
    case Routing::SingleKey:
      send_single(call, request);
      return;
    case Routing::SplitKeys:
      send_split(call, request);
      return;
    case Routing::SameSlotKeys:
      send_together(call, request);
      return;
    case Routing::Keyless:
      send_keyless(call, request);
      return;
    case Routing::Broadcast:
      send_to_all(call, request);
      return;
    default:
      refuse_command(call, request);
      return;
  }
}

/// A reload may have reduced `databases`. If `database` is out of range, this answers `call` and
/// returns false, so that no lane is created for it.
bool RedisPool::has_database(Call& call, std::uint32_t database) const {
  if (database == 0 || database < options().redis.databases) [[likely]] {
    return true;
  }
  answer_error(call, "ERR DB index is out of range");
  return false;
}

void RedisPool::send_single(Call& call, const Request& request) {
  const std::size_t at = request.command.sole_key;
  if (at != 0 && at < request.args.size()) [[likely]] {
    send_to(place(request.args[at]), call, request);
    return;
  }
  send_together(call, request);
}

ReliableDeletes::Path<Request> RedisPool::delete_path() {
  return {context_.calls, kept_.shared_snapshot(),
          ReliableDeletes::Path<Request>::Send::to<&RedisPool::send_to>(this)};
}

void RedisPool::send_split(Call& call, const Request& request) {
  if (kept_.snapshot().home_placement != nullptr && deletes_.send(delete_path(), call, request)) {
    return;
  }
  const std::size_t stride = RedisSplits::stride_of(request.command);
  if (has_one_shard() && options().redis.split_batch == 0) {
    send_to(place({}), call, request);
  } else if (!request.is_complete()) {
    refuse_large(call);
  } else if (request.args.size() < 2 || (request.args.size() - 1) % stride != 0) {
    send_keyless(call, request);  // Any server can report the wrong number of arguments.
  } else if (const std::uint32_t index = splits_.place(request); index != RedisSplits::kSeveral) {
    send_to(index, call, request);
  } else {
    start_split(call, request, request.command.merge);
  }
}

void RedisPool::start_split(Call& call, const Request& request, redis::Merge merge) {
  const call::ClientId client = call.origin.client;
  // Hold the client's next requests, because with one part per slot, its pipeline could otherwise
  // fill a link.
  if (splits_.start(Resp3Upgrader::over(context_, kept_, call, request), request, merge) ==
      RedisSplits::Load::Crowded) [[unlikely]] {
    redirector_.hold_next(client);
  }
}

void RedisPool::send_together(Call& call, const Request& request) {
  if (has_one_shard()) {
    send_script(place({}), call, request);
    return;
  }
  redis::KeyOutcome outcome = redis::KeyOutcome::Found;
  const std::string_view error = placer_.find_all_keys(request, outcome);
  if (outcome == redis::KeyOutcome::NotHere) {
    refuse_large(call);
    return;
  }
  if (!error.empty()) {
    answer_error(call, error);
    return;
  }
  if (placer_.keys().is_empty() && request.command.key_rule == redis::KeyRule::Script) {
    send_keyless_script(call, request);
    return;
  }
  if (outcome == redis::KeyOutcome::Refused || placer_.keys().is_empty()) {
    send_keyless(call, request);
    return;
  }
  const std::uint32_t index = placer_.place_together(request);
  if (index == KeyPlacer::kSeveral) {
    send_apart(call, request);
    return;
  }
  send_script(index, call, request);
}

/// Handles a command that needs all its keys on one shard, but whose keys are on several.
void RedisPool::send_apart(Call& call, const Request& request) {
  const bool is_split = options().redis.splits_msetnx && request.command.id == redis::Id::Msetnx &&
                        request.args.size() % 2 == 1;
  if (!is_split) {
    answer_error(call, placer_.cross_slot_error(request));
  } else if (const std::uint32_t index = splits_.place(request); index != RedisSplits::kSeveral) {
    // The keys are on one server after all, and only `same_slot: strict` had separated them.
    send_to(index, call, request);
  } else {
    start_split(call, request, redis::Merge::Minimum);
  }
}

/// Every node of a cluster can publish, so another one stands in for an owner that is down.
std::uint32_t RedisPool::place_message(std::string_view channel) {
  const std::uint32_t owner = place(channel);
  const bool needs_other = placer_.is_cluster() && (owner == placement::kNoServer ||
                                                    backends()[owner]->shared_health()->is_down());
  return needs_other ? first_up() : owner;
}

void RedisPool::send_keyless(Call& call, const Request& request) {
  if (KeyPlacer::is_placed_by_channel(request)) {
    send_to(place_message(request.args[1]), call, request);
    return;
  }
  if (request.command.id == redis::Id::Randomkey && shard_count() > 1) {
    RedisRandomKey::start(context_, kept_, Resp3Upgrader::over(context_, kept_, call, request),
                          request);
    return;
  }
  const bool is_query = redis::needs_all_keys(request.command);
  if (is_query && !has_one_shard() && !placer_.is_cluster()) {
    reject(call, redis::kAllKeysError, options());
    return;
  }
  if (is_query || (request.command.categories & kScripting) != 0) {
    // All servers have the same functions. Any node of a cluster gathers the result of a query, but
    // only that node knows the query's cursor.
    send_to(first_up(), call, request);
    return;
  }
  send_to(placer_.next_up(), call, request);
}

void RedisPool::send_keyless_script(Call& call, const Request& request) {
  switch (options().redis.keyless_scripts) {
    case backend::KeylessScripts::First:
      send_script(first_up(), call, request);
      return;
    case backend::KeylessScripts::Any:
      send_script(placer_.next_up(), call, request);
      return;
    case backend::KeylessScripts::All: {
      scripts_.note(request);
      const std::string eval = scripts_.spell_out(request);
      Request spelled = request;
      spelled.bytes = eval.empty() ? request.bytes : std::string_view(eval);
      broadcast(call, spelled, redis::Merge::FirstOfAll);
      return;
    }
    case backend::KeylessScripts::Refuse:
      reject(call, kKeylessError, options());
      return;
  }
}

void RedisPool::send_to_all(Call& call, const Request& request) {
  if (!request.is_complete()) {
    refuse_large(call);
    return;
  }
  if ((request.command.flags & redis::kPubSub) != 0) {
    ask_who_listens(call, request);
    return;
  }
  scripts_.note(request);
  const bool is_urgent = (request.command.flags & redis::kAllowBusy) != 0;
  const bool is_scan = request.command.merge == redis::Merge::Cursor;
  if (has_one_shard() && !is_urgent && !(is_scan && has_server_tags(kept_.snapshot()))) {
    send_to(place({}), call, request);
  } else if (is_scan && !backends().empty()) {
    RedisScan::start(context_, kept_, *shared_, Resp3Upgrader::over(context_, kept_, call, request),
                     request);
  } else {
    broadcast(call, request, request.command.merge);
  }
}

void RedisPool::broadcast(Call& call, const Request& request, redis::Merge merge) {
  const bool is_write = redis::may_change_data(request.command);
  reads_.send_to_primary(RecentWrites::kAllShards, call, is_write, [&](Call& sent) {
    RedisBroadcast::start(context_, kept_, Resp3Upgrader::over(context_, kept_, sent, request),
                          request,
                          {.merge = merge, .expected = RedisScripts::expected_reply(request)});
  });
}

/// Answers PUBSUB. The servers' replies need correcting, because they count our own connections
/// instead of the sessions behind them.
void RedisPool::ask_who_listens(Call& call, const Request& request) {
  if (const std::string error = pubsub::pubsub_error(request.args); !error.empty()) {
    answer_error(call, error);
  } else {
    RedisBroadcast::start(
        context_, kept_, call, request,
        {.merge = request.command.merge, .combine = pubsub_merger(hub_.shared_counts(), request)});
  }
}

void RedisPool::execute(Call& call, const Block& block) {
  // Only the transactions of a cluster with one primary may contain commands for all servers.
  if ((redirector_.is_active() || (placer_.is_cluster() && shard_count() == 1)) &&
      redirector_.hold(call, block)) [[unlikely]] {
    return;
  }
  dispatch(call, block);
}

void RedisPool::dispatch(Call& call, const Block& block) {
  if (!has_database(call, block.database)) {
    return;
  }
  std::uint32_t index = placement::kNoServer;
  if (const std::string_view error = placer_.place_block(block, index); !error.empty()) {
    answer_error(call, "EXECABORT Transaction discarded because of: " + std::string(error));
    return;
  }
  if (kept_.snapshot().diversion != nullptr && diverted_.takes(call, block)) [[unlikely]] {
    return;
  }
  if (kept_.snapshot().home_placement == nullptr ||
      !deletes_.send(delete_path(), call, block,
                     ReliableDeletes::Path<Block>::Send::to<&RedisPool::execute_on>(this))) {
    execute_on(index, call, block);
  }
}

void RedisPool::execute_on(std::uint32_t index, Call& call, const Block& block) {
  if (index == placement::kNoServer && gutter_.is_there()) {
    gutter_.execute(call, block);
  } else if (index == placement::kNoServer) {
    backend::answer_no_backend(call, options());
  } else {
    SpelledBlock spelled;
    Block run = block;
    if (scripts_.spell_out(block, spelled)) {
      run.commands = spelled.commands;
      run.bytes = spelled.bytes;
    }
    backend::Backend& lane = backends()[index]->lane(block.version, block.database);
    call.answerer = lane.answerer();
    reads_.send_to_primary(index, call, true, [&](Call& sent) {
      RedisBlock::start(context_, lane, Resp3Upgrader::over(context_, lane, sent, block), run);
    });
  }
}

call::RedisPinPtr RedisPool::pin(Call& call, const Request& request, call::PinUse use) {
  if (!has_database(call, request.database)) {
    return nullptr;
  }
  if (asks_replicas(request.command)) {
    if (options().redis.serves_wait) {
      return RedisWait::make(context_, kept_, call, request);
    }
    if (!request::answer_wait_probe(call, request)) {
      refuse_command(call, request);
    }
    return nullptr;
  }
  std::uint32_t index = placement::kNoServer;
  if (const std::string_view error = placer_.place_pin(request, index); !error.empty()) {
    answer_error(call, error);
    return nullptr;
  }
  return diverted_.refuses_pin(call, request)
             ? nullptr
             : diverted_.guard(fleet_pins_.make(index, call, request, use));
}

void RedisPool::send_to(std::uint32_t index, Call& call, const Request& request) {
  if (index == placement::kNoServer) [[unlikely]] {
    send_elsewhere(call, request);
  } else if (reads_.is_involved(call)) [[unlikely]] {
    send_by_policy(index, call, request);
  } else {
    send_to_primary(index, call, request);
  }
}

void RedisPool::send_by_policy(std::uint32_t index, Call& call, const Request& request) {
  reads_.send(index, call, request, [&](Call& sent) { send_to_primary(index, sent, request); });
}

inline void RedisPool::send_to_primary(std::uint32_t index, Call& call, const Request& request) {
  backend::Backend& lane = backends()[index]->lane(request.version, request.database);
  // Set it here, because a wrapper call may be forwarded instead of this one.
  call.answerer = lane.answerer();
  if (!request.is_complete() || (request.bytes.size() >= call::kApartBytesMin &&
                                 options().sends_large_apart && !call.origin.is_unawaited))
      [[unlikely]] {
    upload(lane, call, request);
    return;
  }
  lane.forward(Resp3Upgrader::over(context_, lane, call, request), request.bytes);
}

void RedisPool::upload(backend::Backend& lane, Call& call, const Request& request) {
  if (!request.is_complete()) {
    Resp3Upgrader::start_upload(context_, lane, call, request);
    return;
  }
  base::ByteChain bytes;
  bytes.append(context_.loop.blocks(), request.bytes);
  RedisUpload::start(context_, lane, Resp3Upgrader::over(context_, lane, call, request),
                     std::move(bytes));
}

void RedisPool::send_script(std::uint32_t index, Call& call, const Request& request) {
  if (request.command.key_rule != redis::KeyRule::Script || !request.is_complete() ||
      index == placement::kNoServer) {
    send_to(index, call, request);
    return;
  }
  scripts_.note(request);
  if (script_use(request.command) != ScriptUse::EvalSha) {
    send_to(index, call, request);
    return;
  }
  if (request.bytes.size() >= call::kApartBytesMin) {
    const std::string eval = scripts_.spell_out(request);
    Request spelled = request;
    spelled.bytes = eval.empty() ? request.bytes : std::string_view(eval);
    send_to(index, call, spelled);
    return;
  }
  reads_.send(index, call, request, [&](Call& sent) {
    RedisBackend& backend = *backends()[index];
    backend::Backend& lane = backend.lane(request.version, request.database);
    scripts_.send(backend, lane, Resp3Upgrader::over(context_, lane, sent, request), request);
  });
}

void RedisPool::send_elsewhere(Call& call, const Request& request) {
  // Only commands with keys go to the gutter. Messages and keyless commands need this pool's own
  // servers.
  const bool is_for_keys = request.command.routing == Routing::SingleKey ||
                           request.command.routing == Routing::SplitKeys ||
                           request.command.routing == Routing::SameSlotKeys;
  if (gutter_.is_there() && is_for_keys) {
    gutter_.send(call, request);
  } else {
    backend::answer_no_backend(call, options());
  }
}

void RedisPool::refuse_command(Call& call, const Request& request) const {
  reject(call, "ERR kvferry: '" + std::string(request.command.name) + "' is refused by the proxy",
         options());
}

void RedisPool::refuse_large(Call& call) const {
  reject(call,
         "ERR kvferry: cannot route this command: an argument larger than 64 KiB comes before its "
         "keys",
         options());
}

Explanation RedisPool::explain(const Request& request) {
  Explanation told;
  redis::KeyOutcome outcome = redis::KeyOutcome::Found;
  const std::string_view error = placer_.find_all_keys(request, outcome);
  told.error = has_one_shard() ? std::string_view() : error;
  const placement::Placement& placement = *kept_.snapshot().placement;
  std::set<std::string> servers;
  std::set<std::uint32_t> shards;
  for (const redis::KeyPlace& place : placer_.keys().all()) {
    const std::string_view key = request.args[place.index];
    placement::Placement::Explained found = placement.explain(key);
    const bool is_found = found.index != placement::kNoServer;
    told.keys.push_back(
        {.key = std::string(key),
         .hashed = std::string(found.hashed_part),
         .hash = found.hash,
         .server = is_found ? options().servers[found.index].label : std::string("-"),
         .reason = std::move(found.reason)});
    servers.insert(told.keys.back().server);
    if (is_found) {
      shards.insert(found.index);
    }
  }
  for (std::uint32_t shard = 0; placer_.keys().is_empty() && shard < shard_count(); ++shard) {
    shards.insert(shard);
  }
  told.read_from = read_policy_name(reads_, shards, request);
  const bool is_apart = !placer_.keys().is_empty() && !has_one_shard() &&
                        request.command.routing != Routing::SplitKeys &&
                        placer_.place_together(request) == KeyPlacer::kSeveral;
  if (is_apart && told.error.empty()) {
    told.error = placer_.cross_slot_error(request);
  }
  if (servers.size() == 1) {
    told.server = *servers.begin();
    told.reason = "this server owns every key of the command";
  } else if (servers.size() > 1) {
    told.server = std::to_string(servers.size()) + " servers";
    told.reason = "each server receives its own keys, and the replies are merged";
  } else if (request.command.routing == Routing::Broadcast) {
    told.server = "all servers";
    told.reason = "the command applies to all keys, and the replies are merged";
  } else {
    told.server = "any server";
    told.reason = "the command has no key";
  }
  return told;
}

}  // namespace kvferry::pool
