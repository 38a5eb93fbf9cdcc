#include "proxy/pool/redis/fleet/replica_reads.h"

#include <span>
#include <utility>

#include "proxy/backend/failure_text.h"
#include "proxy/pool/redis/fleet/replica_read.h"
#include "proxy/pool/redis/redis_scripts.h"
#include "proxy/pool/redis/resp3_upgrader.h"

namespace kvferry::pool {

using backend::ReadPolicy;
using call::Call;
using redis::Request;

namespace {

bool suits_replica(const Request& request) {
  return request.command.may_ask_replica && !request.command.name.ends_with("scan") &&
         request.is_complete() && request.bytes.size() < call::kApartBytesMin;
}

bool has_only_primary(const ReadPlan& plan, std::uint32_t shard) {
  const std::span<const ReadCandidate> candidates = plan.of_shard(shard);
  return candidates.size() == 1 && candidates.front().server == shard;
}

}  // namespace

ReplicaReads::ReplicaReads(const PoolContext& context, Kept& kept, Dispatcher& pool,
                           RedisScripts& scripts)
    : context_(context), kept_(kept), pool_(pool), scripts_(scripts) {
  follow();
}

void ReplicaReads::follow() {
  const PoolSnapshot& snapshot = kept_.snapshot();
  const backend::ReadOptions& options = snapshot.options.reads;
  const bool has_policy = options.policy != ReadPolicy::Primary;
  plan_ = ReadPlan(snapshot, options.policy);
  readonly_plan_ = ReadPlan(snapshot, has_policy ? options.policy : ReadPolicy::PreferReplica);
  planned_ = &snapshot;
  writes_->set_window(options.read_your_writes);
  const auto before = std::exchange(placement_, snapshot.placement);
  if (before != nullptr && before != placement_) {
    writes_->note_move(context_.loop.now());
  }
  // A client may send READONLY after a write, so writes are recorded under every policy.
  is_active_ = has_policy || writes_->is_on();
  ++generation_;
}

bool ReplicaReads::may_leave_primary(std::uint32_t shard, const Call& call,
                                     const Request& request) const {
  return suits_replica(request) && !call.origin.needs_primary && !call.origin.is_tracked &&
         is_current() && !has_only_primary(plan_of(call), shard) &&
         !writes_->covers(call.origin.client, shard, context_.loop.now());
}

ReadPolicy ReplicaReads::policy_for(std::uint32_t shard, const Request& request) const {
  return suits_replica(request) && is_current() && !has_only_primary(plan_, shard)
             ? kept_.options().reads.policy
             : ReadPolicy::Primary;
}

void ReplicaReads::read(std::uint32_t shard, Call& call, const Request& request) {
  const ReadCandidate* candidate = choose(shard, call, placement::kNoServer);
  const std::span<const ReadCandidate> all = plan_of(call).of_shard(shard);
  if (candidate == nullptr && all.empty()) {
    backend::answer_no_backend(call, kept_.options());
    return;
  }
  if (candidate == nullptr) {
    // All are down, but try one anyway, because the call may find it healthy again.
    candidate = &all.back();
  }
  ReplicaRead::start(*this, shard, *candidate, call, request);
}

const ReadCandidate* ReplicaReads::choose(std::uint32_t shard, const Call& call,
                                          std::uint32_t excluded) {
  const auto& backends = kept_.list();
  const auto choose_among = [&](bool allows_failures) {
    return choose_candidate(
        plan_of(call).of_shard(shard), kept_.random_state(),
        [&](const ReadCandidate& each) {
          const backend::BackendHealth& health = *backends[each.server]->shared_health();
          return each.server != excluded && !health.is_down() &&
                 (allows_failures || health.failures() == 0);
        },
        [&](const ReadCandidate& each) { return backends[each.server]->stats().inflight.get(); });
  };
  // A fallback is the read's last chance, so it avoids servers that may be about to go down.
  const ReadCandidate* const sound =
      excluded == placement::kNoServer ? nullptr : choose_among(false);
  return sound != nullptr ? sound : choose_among(true);
}

void ReplicaReads::send_to(const ReadCandidate& candidate, Call& call, const Request& request) {
  RedisBackend& backend = *kept_.list()[candidate.server];
  backend.stats().cross_zone_reads.add(candidate.is_remote ? 1 : 0);
  if (candidate.server < kept_.snapshot().shard_count()) {
    // The pool's own path keeps the read in order with the client's writes.
    call.origin.needs_primary = true;
    pool_.dispatch(call, request);
    return;
  }
  backend::Backend& lane = backend.replica_lane(request.version, request.database);
  call.answerer = lane.answerer();
  Call& lifted = Resp3Upgrader::over(context_, lane, call, request);
  if (script_use(request.command) == ScriptUse::EvalSha) {
    scripts_.send(backend, lane, lifted, request);
  } else {
    lane.forward(lifted, request.bytes);
  }
}

}  // namespace kvferry::pool
