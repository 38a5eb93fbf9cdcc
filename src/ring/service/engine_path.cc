#include "ring/service/engine_path.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/fanout/redis_parts.h"
#include "ring/dynomite/failure.h"
#include "ring/dynomite/memcache_plan.h"
#include "ring/dynomite/nondeterministic.h"
#include "ring/engine/state/node_clock.h"
#include "ring/model/key_name.h"
#include "ring/service/keyspace_requests.h"
#include "ring/service/memcache_operation.h"
#include "ring/service/redis_operation.h"
#include "ring/service/store_scripts.h"
#include "ring/stores/ring_time.h"

namespace kvferry::convergence {
namespace {

/// Without versions, each replica would run a script on its own, and their results could differ.
constexpr std::string_view kScriptBeforeVersionsError =
    "ERR kvferry: this ring runs scripts only once it versions its keys; see kvferry ring status";

/// The buffer for rewritten commands (command_) is freed after use if it has grown beyond this
/// size.
constexpr std::size_t kCommandBytesKept = std::size_t{64} << 10;

constexpr std::string_view kOutvotedText =
    "kvferry: this node's ring settings differ from those of the majority; see `kvferry ring "
    "status` on it";

template <typename Request>
Operation::Kind kind_of(const Request& request, const ring::Quorum::Options& options) {
  if (!options.is_write) {
    return Operation::Kind::Read;
  }
  return is_overwrite(request) ? Operation::Kind::Overwrite : Operation::Kind::Update;
}

LogRequest::Kind logged_kind(Operation::Kind kind) {
  if (kind == Operation::Kind::Read) {
    return LogRequest::Kind::Read;
  }
  return kind == Operation::Kind::Update ? LogRequest::Kind::Update : LogRequest::Kind::Overwrite;
}

/// Returns whether `command` sets an absolute expiry time. Such a command must not run together
/// with other commands: the time may have passed on only some replicas, and the commands after it
/// would find the key missing on those replicas only.
bool has_absolute_expiry(std::string_view command) {
  return with_shifted_expiry(command, 1) != command;
}

}  // namespace

std::string_view key_refusal_of(std::span<const std::string_view> keys) {
  return std::ranges::any_of(keys, has_database)
             ? "ERR kvferry: a ring reserves the first bytes of this key; choose another name"
             : std::string_view();
}

/// Receives the single-key parts into which MGET, MSET, DEL and similar commands are split, and
/// adds each part to a batch. The object lives only while the parts are being sent.
class EnginePath::EachKey final : public call::Target {
 public:
  using call::Target::send;
  EachKey(EnginePath& path, const ring::RoutingDecision& decision)
      : path_(path), decision_(decision) {}
  void send(call::Call& call, const redis::Request& request) override {
    path_.request_.keys.assign(1, request.args[1]);
    path_.send_whole(call, request, decision_);
  }

 private:
  EnginePath& path_;
  const ring::RoutingDecision& decision_;
};

EnginePath::EnginePath(Hub& hub, EnginePort& port, RequestBatcher& batcher,
                       ScriptMessages& messages, const Routing& routing, const ring::Ring& ring)
    : hub_(hub),
      port_(port),
      batcher_(batcher),
      calls_(messages.calls()),
      messages_(messages),
      routing_(routing),
      has_several_racks_(ring.racks().size() > 1) {
  for (const ring::RingNode& node : ring.nodes()) {
    members_sum_ += ids_.emplace_back(id_of(node));
  }
}

bool EnginePath::doubts_nearest(const ring::Quorum::Options& options,
                                std::span<const ring::Replica> replicas) const {
  if (routing_.members_sum != members_sum_) {
    return true;
  }
  if (routing_.incomplete.empty()) {
    return false;
  }
  const auto nearest = std::ranges::find(replicas, ring::Failure::None, &ring::Replica::failure);
  // If the read is going to fail anyway, no stale replica can answer it. That is the case if no
  // replica is reachable, or if the replica in this rack is unreachable with `read_failover: off`.
  if (nearest == replicas.end() || (nearest != replicas.begin() && !options.fails_over)) {
    return false;
  }
  return std::ranges::count(routing_.incomplete, ids_[nearest->node]) != 0;
}

/// A write to a key prefix with `n_val` (a limit on the number of replicas) needs no majority. If
/// only this node's configuration has that setting, the node could therefore acknowledge writes
/// that the rest of the ring never sees. Only this check prevents that.
bool EnginePath::doubts_bucket(const ring::RoutingDecision& decision) const {
  return routing_.is_outvoted && decision.key_owners.replicas_max() != 0;
}

bool EnginePath::has_log(const ring::BucketType* bucket) const {
  return !routing_.log_datacenter.empty() && is_versioned() && may_log(bucket);
}

bool EnginePath::may_log(const ring::BucketType* bucket) const {
  return bucket == nullptr || (bucket->replicas_max == 0 &&
                               std::ranges::count(routing_.unlogged_buckets, bucket->name) == 0);
}

ring::Path EnginePath::path_of(Operation::Kind kind, const ring::Quorum::Options& options,
                               const ring::BucketType* bucket) const {
  if (!is_versioned() || (bucket != nullptr && bucket->replicas_max != 0)) {
    return ring::Path::Unversioned;
  }
  if (options.is_cursor) {
    return ring::Path::Direct;
  }
  if (kind == Operation::Kind::Read && options.level == ring::Consistency::DcOne) {
    return ring::Path::Nearest;
  }
  return has_log(bucket) && needs_log(kind, options.level, routing_.is_in_log_datacenter,
                                      routing_.orders_remote_writes)
             ? ring::Path::Log
             : ring::Path::Engine;
}

ring::Path EnginePath::path_of(const redis::Request& request, const ring::Quorum::Options& options,
                               const ring::BucketType* bucket) const {
  // Testing whether a write is an overwrite (one that does not depend on the old value) is costly,
  // so skip the test in two cases. In the datacenter that has the leaders of the replicated logs,
  // all writes take the same path anyway. Elsewhere, MSET and DEL are split by key, and each part
  // is known to be an overwrite.
  const bool is_like_overwrite =
      options.is_write &&
      (routing_.is_in_log_datacenter || request.command.routing == redis::Routing::SplitKeys);
  const ring::Path path = path_of(
      is_like_overwrite ? Operation::Kind::Overwrite : kind_of(request, options), options, bucket);
  // Send SORT at DC_ONE straight to a store, and never through the replication engine. A store
  // accepts SORT's BY and GET patterns, but the engine would refuse them at DC_ONE.
  return path == ring::Path::Nearest && request.command.key_rule == redis::KeyRule::Sort
             ? ring::Path::Direct
             : path;
}

ring::Path EnginePath::path_of(const memcache::Request& request,
                               const ring::Quorum::Options& options,
                               const ring::BucketType* bucket) const {
  return path_of(kind_of(request, options), options, bucket);
}

bool EnginePath::follows_into_batch(const call::Call& call, const ring::RoutingDecision& decision,
                                    std::span<const ring::Replica> replicas) const {
  if (decision.path == ring::Path::Unversioned || decision.options.is_cursor) {
    return false;
  }
  return RequestBatcher::is_leading(batcher_.backlog_of(call.origin.client)) ||
         doubts_nearest(decision.options, replicas);
}

bool EnginePath::takes_plain(const call::Call& call, const redis::Request& request,
                             const ring::RoutingDecision& decision,
                             std::span<const ring::Replica> replicas) const {
  if (decision.key_owners.replicas_max() != 0) {
    return doubts_bucket(decision);
  }
  const bool is_engine_scan = decision.options.is_cursor && routing_.databases.count != 0;
  // A request that bypasses the replication engine can carry neither a database number nor the ACL
  // user who calls a script. So a request for a database other than 0 must go through the engine,
  // and so must a script for kvferry's own stores.
  return is_engine_scan || request.database != 0 || is_store_script(request, hub_.scripts()) ||
         follows_into_batch(call, decision, replicas);
}

bool EnginePath::takes_plain(const call::Call& call, const memcache::Request& request,
                             const ring::RoutingDecision& decision,
                             std::span<const ring::Replica> replicas) const {
  if (decision.path == ring::Path::Unversioned) {
    return doubts_bucket(decision);
  }
  // A request with a base64 key must go through the replication engine. If it went straight to a
  // pool of memcached servers, the pool would choose the server by the encoded text, whereas the
  // engine has stored the item by the decoded key.
  return returns_cas(request) || request.base64_key || follows_into_batch(call, decision, replicas);
}

std::int64_t EnginePath::unix_ms() const {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return ring_unix_ms(std::chrono::floor<base::Millis>(now).count() + routing_.clock_correction_ms,
                      std::chrono::steady_clock::now(), routing_.clock_anchor_ms);
}

void EnginePath::send(call::Call& call, const redis::Request& request,
                      const ring::RoutingDecision& decision, call::Target& ring) {
  const ring::Quorum::Options& options = decision.options;
  if (doubts_bucket(decision)) [[unlikely]] {
    ring::fail_call(call, kOutvotedText, call::not_sent(call::FailureKind::Rejected), true);
    return;
  }
  if (options.is_cursor && routing_.databases.count != 0) [[unlikely]] {
    send_query(call, request, options.level);
    return;
  }
  const bool is_logged =
      decision.path == ring::Path::Log ||
      (has_log(decision.key_owners.bucket) &&
       batcher_.backlog_of(call.origin.client) == RequestBatcher::Backlog::Logged);
  const bool may_diverge = options.is_nondeterministic && has_several_racks_ && !is_logged;
  find_distinct_keys(request, places_, request_.keys);
  std::string_view refusal =
      may_diverge ? ring::divergence_refusal(request)
                  : refusal_of(request, is_logged && options.level != ring::Consistency::DcOne);
  refusal = refusal.empty() ? key_refusal_of(request_.keys) : refusal;
  if (routing_.phase == Phase::Waiting && is_store_script(request, hub_.scripts())) [[unlikely]] {
    refusal = kScriptBeforeVersionsError;
  }
  if (!refusal.empty()) {
    ring::reject_redis(call, refusal);
    return;
  }
  if (note_scripts(request, hub_.scripts()) && is_logged) [[unlikely]] {
    spread_script(call.origin, request.args[1], ring);
  }
  if (request_.keys.empty()) {
    request_.keys.emplace_back();  // A script without keys is routed as if its key were "".
  }
  const std::size_t key_count = request_.keys.size();
  const auto stride = static_cast<std::size_t>(request.command.key_step);
  // A command that names a key twice is not split by key, because its parts must run in order.
  const bool has_distinct_keys = key_count > 1 && key_count * stride == request.args.size() - 1;
  // A multi-key command stays whole, and thus atomic, only if it is a read through the replicated
  // log, or a write that always uses that log. Any other multi-key write may have to run without a
  // leader. Only a plain write of a single key can do that, so such a command is split by key.
  const bool is_atomic =
      is_logged &&
      (!options.is_write || ((routing_.is_in_log_datacenter || routing_.orders_remote_writes) &&
                             options.level != ring::Consistency::DcOne));
  EachKey each_key(*this, decision);
  if (!has_distinct_keys || is_atomic ||
      !fanout::RedisParts::start_each_key(calls_, call, request, each_key,
                                          fanout::RedisParts::Errors::FirstAndOutcome)) {
    send_whole(call, request, decision);
  }
}

/// Sends SCRIPT LOAD for a new script to all nodes. Only the range's leader runs the EVAL, but the
/// client may afterwards send EVALSHA to any node.
void EnginePath::spread_script(const call::Origin& origin, std::string_view body,
                               call::Target& ring) {
  if (hub_.scripts().last_number() > hub_.scripts().last_loaded_number()) {
    // This node has already sent the maximum number of scripts with SCRIPT LOAD
    // (kLoadedScriptsMax). ScriptExchange copies this script to the other nodes a little later
    // instead.
    return;
  }
  const std::array<std::string_view, 3> words = {"SCRIPT", "LOAD", body};
  std::string bytes;
  resp::append_request(words, bytes);
  const redis::Command& command = *redis::resolve(words).command;
  call::Call& call = calls_.acquire_child(origin, *this);
  call.origin.is_unawaited = true;
  call.redis_command = command.id;
  ring.send(
      call,
      redis::Request{.command = command, .args = words, .arg_count = words.size(), .bytes = bytes});
}

call::Flow EnginePath::on_reply(call::Call& call, const call::ReplyPart& part) {
  if (part.is_last) {
    calls_.release(call);
  }
  return call::Flow::Continue;
}

void EnginePath::send_whole(call::Call& call, const redis::Request& request,
                            const ring::RoutingDecision& decision) {
  const Operation::Kind kind = kind_of(request, decision.options);
  compose(call.origin, request, kind);
  const bool is_script = request.command.key_rule == redis::KeyRule::Script;
  add_to_batch(is_script ? messages_.intercept(call) : call, kind, decision);
}

const LogRequest& EnginePath::describe(const call::Origin& origin, const redis::Request& request,
                                       call::Target& ring) {
  if (note_scripts(request, hub_.scripts()) && request.command.id != redis::Id::ScriptLoad) {
    spread_script(origin, request.args[1], ring);
  }
  find_distinct_keys(request, places_, request_.keys);
  const Operation::Kind kind = kind_of(request, {.is_write = redis::changes_data(request)});
  compose(origin, request, kind);
  request_.kind = logged_kind(kind);
  return request_;
}

void EnginePath::compose(const call::Origin& origin, const redis::Request& request,
                         Operation::Kind kind) {
  request_.wants_resp3 =
      request.version != resp::Version::Two && has_own_reply_types(request.command);
  base::name_keys(request.database, request_.keys, names_);
  if (kind == Operation::Kind::Overwrite) {
    request_.command =
        overwrite_command(request, request.args.size() > 3 ? unix_ms() : 0, command_);
  } else if (is_store_script(request, hub_.scripts())) {
    request_.command = store_script_command(origin, request, hub_.scripts(), command_);
  } else {
    request_.command = self_contained_command(request, hub_.scripts(), command_);
  }
}

void EnginePath::add_to_batch(call::Call& call, Operation::Kind kind,
                              const ring::RoutingDecision& decision, bool runs_alone) {
  const bool may_log = decision.path == ring::Path::Log || has_log(decision.key_owners.bucket);
  // path_of() has assumed that an MSET or DEL is split into single-key writes, which can bypass the
  // replicated log. If the command could not be split, it has the kind Update, and needs the log.
  const ring::Path path =
      may_log && kind == Operation::Kind::Update ? ring::Path::Log : decision.path;
  request_.kind = logged_kind(kind);
  batcher_.add(
      call, request_,
      {.range = decision.key_owners.group,
       .level = decision.options.level,
       .path = path,
       .may_log = may_log,
       .runs_alone = runs_alone || path == ring::Path::Log ||
                     (decision.options.is_write && has_absolute_expiry(request_.command))});
  if (command_.capacity() > kCommandBytesKept) {
    std::string().swap(command_);
  }
}

void EnginePath::send(call::Call& call, const memcache::Request& request,
                      const ring::RoutingDecision& decision, call::Target& /*ring*/) {
  const Operation::Kind kind = kind_of(request, decision.options);
  const std::string_view refusal = doubts_bucket(decision) ? kOutvotedText : refusal_of(request);
  if (!refusal.empty()) {
    ring::fail_call(call, refusal, call::not_sent(call::FailureKind::Rejected), false);
    return;
  }
  const std::string decoded_key = request.base64_key ? plain_key(request) : std::string();
  request_.keys.assign(1, request.base64_key ? decoded_key : request.key);
  request_.command =
      store_command(request, kind == Operation::Kind::Overwrite ? unix_ms() : 0, command_);
  add_to_batch(call, kind, decision, ring::counts_on_cas(request));
}

ring::Action EnginePath::action_of(const redis::Request& request, ring::Path path,
                                   ring::Action plain) const {
  using enum ring::Action;
  const redis::Command& command = request.command;
  if (request.database != 0 && !database_refusal(routing_, request.database).empty()) {
    return Refuse;
  }
  if (command.has(redis::Trait::AllKeys) && is_versioned() &&
      (command.id == redis::Id::Scan || key_query_of(request))) {
    return QueryKeys;
  }
  if (plain == SendPlaced) [[likely]] {
    return plain;
  }
  if (!module_refusal_of(request).empty()) {
    return Refuse;
  }
  if (plain == SendToAll && is_versioned() && is_flush(request)) {
    return Flush;
  }
  const ScriptCatalog& scripts = hub_.scripts();
  if (!scripts.has_servers) {
    return plain;
  }
  if (command.id == redis::Id::ScriptExists) {
    return FindScripts;
  }
  if (scripts.is_active && changes_libraries(command) && !scripts.forbids_listing) {
    return ChangeLibraries;
  }
  const bool is_evalsha = command.id == redis::Id::Evalsha && request.args.size() >= 2;
  return is_evalsha && path == ring::Path::Unversioned && is_versioned() ? SendAsEval : plain;
}

bool EnginePath::empties_stores(const memcache::Request& request) const {
  return is_versioned() && is_flush(request);
}

void EnginePath::refuse(call::Call& call, const redis::Request& request) const {
  const std::string_view refusal = database_refusal(routing_, request.database);
  ring::reject_redis(call, refusal.empty() ? module_refusal_of(request) : refusal);
}

void EnginePath::note_script_command(const redis::Request& request) {
  note_scripts(request, hub_.scripts());
}

void EnginePath::note_unversioned_script(const redis::Request& request) {
  if (hub_.scripts().has_servers) {
    note_script_command(request);
  }
}

void EnginePath::send_as_eval(call::Call& call, const redis::Request& request,
                              base::Callback<void(const redis::Request&)> send) {
  ScriptCatalog& scripts = hub_.scripts();
  const std::optional<redis::ScriptDigest> digest = redis::ScriptDigest::parse(request.args[1]);
  const std::shared_ptr<const std::string> body = digest ? scripts.find(*digest) : nullptr;
  if (body == nullptr) {
    ring::reject_redis(call, "NOSCRIPT No matching script. Please use EVAL.");
    return;
  }
  std::vector<std::string_view> words(request.args.begin(), request.args.end());
  words[0] = "EVAL";
  words[1] = *body;
  std::string bytes;
  resp::append_request(words, bytes);
  send({.command = redis::command(redis::Id::Eval),
        .args = words,
        .arg_count = request.arg_count,
        .bytes = bytes,
        .version = request.version,
        .database = request.database,
        .client_id = request.client_id});
}

void EnginePath::find_scripts(call::Call& call, const redis::Request& request) {
  call::answer(call, script_exists_reply(request, hub_.scripts()),
               call::redis_reply_code('*', '1'));
}

void EnginePath::change_libraries(call::Call& call, const redis::Request& request) {
  port_.run_keyless(call, {.kind = Operation::Kind::Update, .command = std::string(request.bytes)});
}

void EnginePath::send_query(call::Call& call, const redis::Request& request,
                            ring::Consistency level) {
  const std::optional<KeyQuery> query = key_query_of(request);
  if (!query) {
    ring::reject_redis(call, "ERR invalid cursor");
    return;
  }
  const bool is_read = query->kind != KeyQuery::Kind::Flush;
  port_.run_keyless(call, {.kind = is_read ? Operation::Kind::Read : Operation::Kind::Flush,
                           .level = level,
                           .command = encode(*query),
                           .lists_own_slots = is_read && call.origin.lists_own_slots});
}

void EnginePath::flush(call::Call& call, bool is_flushall) {
  port_.run_keyless(call, {.kind = Operation::Kind::Flush, .is_flushall = is_flushall});
}

}  // namespace kvferry::convergence
