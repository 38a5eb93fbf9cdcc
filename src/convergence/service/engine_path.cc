#include "convergence/service/engine_path.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "convergence/service/memcache_operation.h"
#include "convergence/service/redis_operation.h"
#include "fanout/redis_parts.h"
#include "protocol/redis_commands/command_ids.h"
#include "ring/replication/failure.h"
#include "ring/replication/memcache_plan.h"
#include "ring/replication/nondeterministic.h"

namespace kvferry::convergence {

/// Takes the single-key parts of MGET, MSET, DEL and similar commands while they are sent.
class EnginePath::EachKey final : public call::Target {
 public:
  using call::Target::send;
  EachKey(EnginePath& path, const ring::Quorum::Terms& terms) : path_(path), terms_(terms) {}
  void send(call::Call& call, const redis::Request& request) override {
    path_.execute(call, request, terms_, {std::string(request.args[1])});
  }

 private:
  EnginePath& path_;
  const ring::Quorum::Terms& terms_;
};

EnginePath::EnginePath(Hub& hub, EnginePort& port, call::CallPool& calls, const Routing& routing,
                       const ring::Ring& ring)
    : hub_(hub), port_(port), calls_(calls), routing_(routing) {
  for (const ring::RingNode& node : ring.nodes()) {
    members_sum_ += ids_.emplace_back(id_of(node));
  }
}

bool EnginePath::needs_engine(const ring::Quorum::Terms& terms,
                              std::span<const ring::Replica> replicas) const {
  if (!is_versioned() || terms.is_cursor) {
    return false;
  }
  if (terms.is_write || terms.level != ring::Consistency::DcOne ||
      routing_.members_sum != members_sum_) {
    return true;
  }
  if (routing_.incomplete.empty()) {
    return false;
  }
  const auto nearest = std::ranges::find(replicas, ring::Failure::None, &ring::Replica::failure);
  // With `read_failover: off`, a read fails when the own rack cannot be asked.
  if (nearest == replicas.end() || (nearest != replicas.begin() && !terms.fails_over)) {
    return false;
  }
  return std::ranges::count(routing_.incomplete, ids_[nearest->node]) != 0;
}

std::int64_t EnginePath::unix_ms() const {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::floor<base::Millis>(now).count() + routing_.clock_correction_ms;
}

bool EnginePath::take(call::Call& call, const redis::Request& request,
                      const ring::Quorum::Terms& terms, std::span<const ring::Replica> replicas) {
  if (!needs_engine(terms, replicas)) {
    return false;
  }
  const bool may_diverge = terms.is_nondeterministic && replicas.size() > 1;
  const std::string_view refusal =
      may_diverge ? ring::divergence_refusal(request) : refusal_of(request);
  if (!refusal.empty()) {
    ring::reject_redis(call, refusal);
    return true;
  }
  std::vector<std::string> keys = distinct_keys(request, places_);
  const auto stride = static_cast<std::size_t>(request.command.key_step);
  // A key that is named twice needs its parts in order, so such a command stays whole.
  const bool is_divisible = request.command.routing == redis::Routing::SplitKeys &&
                            keys.size() > 1 && keys.size() * stride == request.args.size() - 1;
  EachKey each_key(*this, terms);
  if (!is_divisible || !fanout::RedisParts::start_each_key(calls_, call, request, each_key, true)) {
    execute(call, request, terms, std::move(keys));
  }
  return true;
}

void EnginePath::execute(call::Call& call, const redis::Request& request,
                         const ring::Quorum::Terms& terms, std::vector<std::string> keys) {
  Operation operation{.level = terms.level, .keys = std::move(keys)};
  if (terms.is_write && is_overwrite(request)) {
    operation.kind = Operation::Kind::Overwrite;
    operation.command = overwrite_command(request, request.args.size() > 3 ? unix_ms() : 0);
  } else {
    operation.kind = terms.is_write ? Operation::Kind::Update : Operation::Kind::Read;
    operation.command = self_contained_command(request, hub_.scripts());
  }
  port_.execute(call, std::move(operation));
}

bool EnginePath::take(call::Call& call, const memcache::Request& request,
                      const ring::Quorum::Terms& terms, std::span<const ring::Replica> replicas) {
  // A pool places a base64 key by its text, and the engine by the key itself.
  const bool is_special = is_versioned() && (returns_cas(request) || request.base64_key);
  if (!is_special && !needs_engine(terms, replicas)) {
    return false;
  }
  if (const std::string_view refusal = refusal_of(request); !refusal.empty()) {
    ring::fail_call(call, refusal, call::not_sent(call::FailureKind::Rejected), false);
    return true;
  }
  Operation operation{.level = terms.level,
                      .keys = {plain_key(request)},
                      .command = store_command(request, unix_ms()),
                      .runs_alone = ring::counts_on_cas(request)};
  if (terms.is_write) {
    operation.kind = is_overwrite(request) ? Operation::Kind::Overwrite : Operation::Kind::Update;
  }
  port_.execute(call, std::move(operation));
  return true;
}

bool EnginePath::take_refused(call::Call& call, const redis::Request& request) {
  const std::string_view refusal = script_refusal_of(request);
  if (!refusal.empty()) {
    ring::reject_redis(call, refusal);
  }
  return !refusal.empty();
}

bool EnginePath::take_flush(call::Call& call, const redis::Request& request) {
  note_scripts(request, hub_.scripts());
  if (!is_versioned() || !is_flush(request)) {
    return false;
  }
  port_.execute(call, {.kind = Operation::Kind::Flush,
                       .is_flushall = request.command.id == redis::Id::Flushall});
  return true;
}

bool EnginePath::take_flush(call::Call& call, const memcache::Request& request) {
  if (!is_versioned() || !is_flush(request)) {
    return false;
  }
  port_.execute(call, {.kind = Operation::Kind::Flush});
  return true;
}

}  // namespace kvferry::convergence
