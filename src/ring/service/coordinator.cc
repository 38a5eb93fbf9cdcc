#include "ring/service/coordinator.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <span>
#include <string>
#include <utility>

#include "core/base/check.h"
#include "core/call/wide_get.h"
#include "core/protocol/memcache/base64.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/learned_commands.h"
#include "core/request/redis_answers.h"
#include "proxy/fanout/redis_parts.h"
#include "proxy/fanout/split_get.h"
#include "ring/dynomite/failure.h"
#include "ring/dynomite/memcache_plan.h"

namespace kvferry::ring {

using call::Call;
using redis::Request;

namespace {

constexpr std::string_view kKeylessLine = "ERROR\r\n";
/// The error for a request that arrives in pieces. The listeners of a ring buffer each request
/// completely, so no client should ever see this error.
constexpr std::string_view kStreamedError = "ERR kvferry: a ring does not accept streamed requests";

/// Rejects a command whose keys belong to different nodes. `gives_advice` adds a hint to the error.
/// It is false with `convergence: off`, where the errors must stay exactly as in Dynomite.
void refuse_apart(Call& call, const Request& request, bool gives_advice) {
  const std::string_view whole = gives_advice ? kApartRangesText : request::kApartError;
  if (request.command.key_rule == redis::KeyRule::Script) {
    const std::string_view advice = whole.substr(request::kApartError.size());
    call::fail(call, redis_error(std::string(kApartScriptText).append(advice)),
               call::not_sent(call::FailureKind::Rejected));
  } else {
    request::answer_redis_error(call, whole);
  }
}

Action action_for(RequestPlan::Reach reach) {
  if (reach == RequestPlan::Reach::Owners) {
    return Action::SendByKeys;
  }
  return reach == RequestPlan::Reach::OwnStore ? Action::SendHome : Action::SendToAll;
}

using KeyBuffer = std::array<char, memcache::kDecodedKeyBytesMax>;

/// Returns the request's key, decoded if the client has sent it as base64. Both forms of a key name
/// the same item, so the ring must hash the decoded form.
std::string_view decoded_key(const memcache::Request& request, KeyBuffer& buffer) {
  return request.base64_key ? memcache::decode_base64_key(request.key, buffer).value_or(request.key)
                            : request.key;
}

}  // namespace

/// Receives the single-key parts of one memcached multi-key get, and passes them to the
/// coordinator. While this object exists, Coordinator::is_idle() is false, which keeps the
/// coordinator alive.
class Coordinator::MemcachePart final : public call::Target {
 public:
  using call::Target::send;
  MemcachePart(Coordinator& home, const LevelOverride& wanted) : home_(home), wanted_(wanted) {
    ++home_.open_gets_;
  }
  ~MemcachePart() override { --home_.open_gets_; }
  MemcachePart(const MemcachePart&) = delete;
  MemcachePart& operator=(const MemcachePart&) = delete;

  void send(Call& call, const memcache::Request& request) override {
    home_.send(call, request, wanted_);
  }

 private:
  Coordinator& home_;
  LevelOverride wanted_;
};

Coordinator::Coordinator(call::CallPool& calls, RingView view, RingNodes& nodes,
                         const Levels& levels)
    : calls_(calls),
      nodes_(nodes),
      levels_(levels),
      quorum_(calls, std::move(view), nodes, counts_, *this) {}

Coordinator::~Coordinator() {
  KVF_DCHECK(is_idle());
}

Levels Coordinator::levels_at(const KeyOwners& key_owners) const {
  return key_owners.bucket == nullptr ? levels_ : levels_.with(key_owners.bucket->levels);
}

Levels Coordinator::levels_of(std::uint64_t client, const KeyOwners& key_owners) const {
  return client_levels_ == nullptr ? levels_at(key_owners)
                                   : client_levels_->of(client, levels_at(key_owners));
}

Quorum::Options Coordinator::options_at(const Request& request, const KeyOwners& key_owners,
                                        const LevelOverride& wanted) const {
  return plan_request(request, levels_of(request.client_id, key_owners).with(wanted)).options;
}

Coordinator::Destination Coordinator::destination_of(std::string_view key, std::uint64_t client,
                                                     const LevelOverride& wanted) const {
  const KeyOwners key_owners = key_owners_of(key);
  return {key_owners.group, key_owners.bucket, levels_of(client, key_owners).with(wanted)};
}

template <typename AnyRequest>
RoutingDecision Coordinator::place(const AnyRequest& request, const KeyOwners& key_owners,
                                   const Quorum::Options& options) const {
  return {.path = engine_ == nullptr ? Path::Direct
                                     : engine_->path_of(request, options, key_owners.bucket),
          .key_owners = key_owners,
          .options = options};
}

RoutingDecision Coordinator::classify(const Request& request, const LevelOverride& wanted) {
  const std::size_t sole_key = request.command.sole_key;
  const bool has_one_key = sole_key != 0 && sole_key < request.args.size();
  const KeyOwners key_owners = has_one_key ? key_owners_of(request.args[sole_key]) : KeyOwners();
  const RequestPlan plan =
      plan_request(request, levels_of(request.client_id, key_owners).with(wanted));
  RoutingDecision decision{.action = has_one_key ? Action::SendPlaced : action_for(plan.reach),
                           .wanted = wanted,
                           .key_owners = key_owners,
                           .options = plan.options};
  if (engine_ == nullptr) {
    return decision;
  }
  if ((request.command.flags & redis::kPubSub) != 0) {
    // Pub/sub commands never go to a key's owners, even if the command table marks the channel as a
    // key.
    decision.action = Action::Publish;
    return decision;
  }
  decision.path = has_one_key ? engine_->path_of(request, plan.options, key_owners.bucket)
                              : common_path(request, wanted);
  decision.action = engine_->action_of(request, decision.path, decision.action);
  return decision;
}

Path Coordinator::common_path(const Request& request, const LevelOverride& wanted) {
  const auto path_at = [&](const BucketType* bucket) {
    return engine_->path_of(request, options_at(request, {.bucket = bucket}, wanted), bucket);
  };
  if (redis::find_keys(request.command, request.args, request.arg_count, keys_) !=
      redis::KeyOutcome::Found) {
    return Path::Direct;
  }
  if (keys_.is_empty()) {
    // A script without declared keys may still write, so route it as if its key were "".
    const bool is_script = request.command.key_rule == redis::KeyRule::Script;
    return is_script && engine_->has_log(nullptr) ? path_at(nullptr) : Path::Direct;
  }
  const auto path_of = [&](const redis::KeyPlace& key) {
    return path_at(buckets_.find(request.args[key.index]));
  };
  const Path path = path_of(keys_.all().front());
  const auto differs = [&](const redis::KeyPlace& key) { return path_of(key) != path; };
  return !buckets_.all().empty() && std::ranges::any_of(keys_.all(), differs) ? Path::Mixed : path;
}

RoutingDecision Coordinator::classify(const memcache::Request& request,
                                      const LevelOverride& wanted) {
  if (request.key_count == 1 && request.has_complete_value) [[likely]] {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): written before it is read
    KeyBuffer buffer;
    const KeyOwners key_owners = key_owners_of(decoded_key(request, buffer));
    return place(request, key_owners,
                 memcache_options(request, levels_at(key_owners).with(wanted)));
  }
  if (request.key_count > 1 && request.has_complete_value) {
    return {.action = Action::SendByKeys,
            .path = engine_ == nullptr ? Path::Direct : common_path(request, wanted),
            .wanted = wanted};
  }
  return {.action = engine_ != nullptr && engine_->empties_stores(request) ? Action::Flush
                                                                           : Action::SendHome};
}

Path Coordinator::common_path(const memcache::Request& request, const LevelOverride& wanted) const {
  const auto path_of = [&](std::string_view key) {
    const KeyOwners key_owners{.bucket = buckets_.find(key)};
    return engine_->path_of(request, memcache_options(request, levels_at(key_owners).with(wanted)),
                            key_owners.bucket);
  };
  const Path path = path_of(request.key);
  if (!buckets_.all().empty()) {
    memcache::KeyWalker keys(request.keys);
    for (std::string_view key = keys.next(); !key.empty(); key = keys.next()) {
      if (path_of(key) != path) {
        return Path::Mixed;
      }
    }
  }
  return path != Path::Unversioned && request.key_count > call::kGetWindowKeys ? Path::Mixed : path;
}

template <typename AnyRequest>
void Coordinator::send_placed(Call& call, const AnyRequest& request,
                              const RoutingDecision& decision) {
  ++(decision.options.is_write ? counts_.writes : counts_.reads);
  if (decision.needs_engine()) {
    KVF_CHECK(engine_ != nullptr);
    engine_->send(call, request, decision, *this);
    return;
  }
  const std::span<const Replica> replicas = quorum_.choose(
      decision.key_owners.group, decision.key_owners.replicas_max(), decision.options.is_write);
  if (engine_ != nullptr && engine_->takes_plain(call, request, decision, replicas)) {
    engine_->send(call, request, decision, *this);
  } else {
    quorum_.send(call, request, decision.options);
  }
}

void Coordinator::compare_with_shadow(std::string_view key, const KeyOwners& key_owners) {
  if (!std::ranges::equal(ring().owners(key_owners.group),
                          shadow_->owners(shadow_->group_of(key)))) {
    ++counts_.shadow_disagreements;
  }
}

void Coordinator::send(Call& call, const Request& request, const LevelOverride& wanted) {
  if (!request.is_complete()) [[unlikely]] {
    reject_redis(call, kStreamedError);
  } else {
    send_in_turn(call, request, classify(request, wanted));
  }
}

void Coordinator::send_in_turn(Call& call, const Request& request,
                               const RoutingDecision& decision) {
  if (quorum_.must_hold(call)) [[unlikely]] {
    quorum_.hold(call, request, decision.wanted);
  } else {
    dispatch(call, request, decision);
  }
}

void Coordinator::send_released(Call& call, const Request& request, const LevelOverride& wanted) {
  dispatch(call, request, classify(request, wanted));
}

void Coordinator::dispatch(Call& call, const Request& request, const RoutingDecision& decision) {
  if (engine_ == nullptr && request.command.id == redis::Id::Publish) {
    nodes_.relay_message(call.origin, request);
  }
  KVF_DCHECK(engine_ != nullptr || decision.action < Action::Publish);
  switch (decision.action) {
    case Action::SendPlaced:
      if (shadow_ != nullptr) {
        compare_with_shadow(request.args[request.command.sole_key], decision.key_owners);
      }
      send_placed(call, request, decision);
      return;
    case Action::SendByKeys:
      if (engine_ != nullptr && decision.path == Path::Unversioned) {
        engine_->note_unversioned_script(request);
      }
      send_by_keys(call, request, decision);
      return;
    case Action::SendHome:
      if (redis::needs_all_keys(request.command) && ring().group_count() > 1) {
        reject_redis(call, redis::kAllKeysError);
      } else {
        quorum_.send_home(call, request, skips_own_store(request));
      }
      return;
    case Action::SendToAll:
      send_to_all(call, request);
      return;
    case Action::Publish:
      nodes_.publish(call, request);
      return;
    case Action::Refuse:
      engine_->refuse(call, request);
      return;
    case Action::QueryKeys: {
      // Use the higher of the read and write levels, so that a scan finds every key whose write was
      // acknowledged at the write level.
      const Levels levels = levels_of(request.client_id, {}).with(decision.wanted);
      engine_->send_query(call, request, std::max(levels.read, levels.write));
      return;
    }
    case Action::Flush:
      engine_->flush(call, request.command.id == redis::Id::Flushall);
      return;
    case Action::FindScripts:
      engine_->find_scripts(call, request);
      return;
    case Action::ChangeLibraries:
      engine_->change_libraries(call, request);
      return;
    case Action::SendAsEval:
      engine_->send_as_eval(call, request,
                            [&](const Request& eval) { send_by_keys(call, eval, decision); });
      return;
  }
}

/// Whether other nodes must serve a request without keys, because this node's store is down.
/// Commands such as INFO describe the node itself, so no other node can answer them.
bool Coordinator::skips_own_store(const Request& request) const {
  return engine_ != nullptr && !engine_->is_store_ready() &&
         request.command.routing != redis::Routing::Local;
}

/// Sends a command to the store of every node. A write is answered only after the nodes have
/// replied, because the client's next request may reach any node by another path, and must see the
/// write. Most SCRIPT commands are answered without that wait, as in Dynomite, because clients
/// recover from NOSCRIPT.
void Coordinator::send_to_all(Call& call, const Request& request) {
  if (engine_ == nullptr) {
    quorum_.send_to_all(call, request, request.command.is_write(), false);
    return;
  }
  engine_->note_script_command(request);
  // A script runs only on the leader of its keys' range, which may be any node. So SCRIPT KILL
  // succeeds if it succeeds on any node, and SCRIPT FLUSH is answered only after it has reached all
  // nodes.
  if (request.command.merge == redis::Merge::FirstSuccess) {
    quorum_.send_to_each(call, request, skips_own_store(request));
  } else {
    quorum_.send_to_all(call, request,
                        request.command.is_write() || request.command.id == redis::Id::ScriptFlush,
                        skips_own_store(request));
  }
}

void Coordinator::send_by_keys(Call& call, const Request& request,
                               const RoutingDecision& decision) {
  const auto send_whole = [&](const KeyOwners& key_owners) {
    send_placed(call, request,
                {.path = decision.path,
                 .key_owners = key_owners,
                 .options = options_at(request, key_owners, decision.wanted)});
  };
  const redis::KeyOutcome outcome =
      redis::find_keys(request.command, request.args, request.arg_count, keys_);
  if (outcome != redis::KeyOutcome::Found || keys_.is_empty()) {
    if (decision.path == Path::Direct) {
      // The request has no keys, or is malformed. The local store can answer it in either case.
      quorum_.send_home(call, request, skips_own_store(request));
    } else {
      send_whole({.group = ring().group_of("")});
    }
    return;
  }
  key_owners_.clear();
  for (const redis::KeyPlace& key : keys_.all()) {
    key_owners_.push_back(key_owners_of(request.args[key.index]));
    if (shadow_ != nullptr) {
      compare_with_shadow(request.args[key.index], key_owners_.back());
    }
  }
  note_split_risk(request);
  const KeyOwners first = key_owners_.front();
  if (std::ranges::all_of(key_owners_,
                          [&](const KeyOwners& key_owners) { return key_owners == first; })) {
    send_whole(first);
    return;
  }
  const bool have_same_replicas =
      std::ranges::all_of(key_owners_, [&](const KeyOwners& key_owners) {
        return key_owners.group == first.group && key_owners.replicas_max() == first.replicas_max();
      });
  // Do not split a command whose keys all go through the same replicated log. The log runs the
  // whole command atomically, even if the keys' prefixes have different settings (bucket types).
  const bool share_log = have_same_replicas && decision.path == Path::Log;
  if (fanout::is_divisible(request) && !share_log) {
    send_apart(call, request, decision.wanted);
  } else if (have_same_replicas) {
    send_together(call, request, decision.wanted);
  } else {
    refuse_apart(call, request, engine_ != nullptr);
  }
}

/// Samples a request whose keys (in keys_) must stay in one range.
void Coordinator::note_split_risk(const Request& request) {
  const bool is_sort = request.command.key_rule == redis::KeyRule::Sort;
  if (engine_ == nullptr || (key_owners_.size() < 2 && !is_sort) || fanout::is_divisible(request)) {
    return;
  }
  const base::SteadyTime now = std::chrono::steady_clock::now();
  if (is_sort) {
    const redis::SortPatterns patterns = redis::find_sort_patterns(request.args);
    if (patterns.has_by || patterns.has_get) {
      engine_->split_samples().note_all_keys(now);
    }
  }
  std::array<std::string_view, convergence::kSampledKeysMax> keys;
  const std::size_t count = std::min(keys.size(), keys_.all().size());
  for (std::size_t i = 0; i < count; ++i) {
    keys.at(i) = request.args[keys_.all()[i].index];
  }
  using Kind = convergence::SplitSample::Kind;
  const bool is_script = request.command.key_rule == redis::KeyRule::Script;
  engine_->split_samples().note(is_script ? Kind::Script : Kind::MultiKey, ring(),
                                std::span(keys).first(count), now);
}

/// Sends a command as one request although its keys (in key_owners_) belong to different bucket
/// types, which are key prefixes with their own settings. The command gets the highest consistency
/// level among those bucket types.
void Coordinator::send_together(Call& call, const Request& request, const LevelOverride& wanted) {
  Quorum::Options options = options_at(request, key_owners_.front(), wanted);
  KeyOwners decisive = key_owners_.front();
  for (const KeyOwners& key_owners : key_owners_) {
    // If the settings for any key's prefix (its bucket type) rule out the replicated log, the whole
    // command bypasses the log.
    if (engine_ != nullptr && !engine_->has_log(key_owners.bucket)) {
      decisive = key_owners;
    }
    options.level = std::max(options.level, options_at(request, key_owners, wanted).level);
  }
  send_placed(call, request, place(request, decisive, options));
}

/// Splits a multi-key command, and sends one part for each distinct KeyOwners in key_owners_.
void Coordinator::send_apart(Call& call, const Request& request, const LevelOverride& wanted) {
  // A synchronous reply may cause a nested call of this function while the parts are being sent, so
  // move the reused buffer out of part_owners_ meanwhile.
  std::vector<KeyOwners> sites = std::exchange(part_owners_, {});
  sites.clear();
  part_of_key_.clear();
  for (const KeyOwners& key_owners : key_owners_) {
    const auto found = std::ranges::find(sites, key_owners);
    part_of_key_.push_back(static_cast<std::uint32_t>(found - sites.begin()));
    if (found == sites.end()) {
      sites.push_back(key_owners);
    }
  }
  using Errors = fanout::RedisParts::Errors;
  fanout::RedisParts::start(
      calls_, call, request,
      {.way_count = sites.size(),
       .way_of_key = part_of_key_,
       .errors = engine_ != nullptr ? Errors::FirstAndOutcome : Errors::First},
      [&](std::uint32_t index, Call& child, const Request& part) {
        send_placed(child, part, place(part, sites[index], options_at(part, sites[index], wanted)));
      });
  part_owners_ = std::move(sites);
}

void Coordinator::send(Call& call, const memcache::Request& request, const LevelOverride& wanted) {
  send_in_turn(call, request, classify(request, wanted));
}

void Coordinator::send_in_turn(Call& call, const memcache::Request& request,
                               const RoutingDecision& decision) {
  if (decision.action == Action::SendPlaced) [[likely]] {
    if (shadow_ != nullptr) {
      KeyBuffer buffer{};
      compare_with_shadow(decoded_key(request, buffer), decision.key_owners);
    }
    send_placed(call, request, decision);
  } else if (decision.action == Action::SendByKeys) {
    fanout::SplitGet::start(calls_, call, request,
                            std::make_unique<MemcachePart>(*this, decision.wanted));
  } else if (decision.action == Action::Flush) {
    engine_->flush(call, false);
  } else {
    call::answer(call, kKeylessLine, memcache::ReplyCode::Error);
  }
}

}  // namespace kvferry::ring
