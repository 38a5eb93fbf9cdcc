#include "ring/service/peer_gate.h"

#include <algorithm>

#include "core/protocol/memcache/effect.h"
#include "core/protocol/redis_commands/effect.h"
#include "ring/dynomite/failure.h"
#include "ring/service/hello.h"
#include "ring/service/memcache_operation.h"
#include "ring/service/redis_operation.h"

namespace kvferry::convergence {
namespace {

bool refuses_plain_writes(const Routing& routing) {
  return routing.phase == Phase::Enforced || routing.refuses_requests;
}

void refuse_plain_write(call::Call& call, const Routing& routing, bool is_redis) {
  ring::fail_call(call,
                  routing.refuses_requests
                      ? "Peer: a replica is waiting for the other members; see kvferry ring status"
                      : kVersionedRingText,
                  call::not_sent(call::FailureKind::Rejected), is_redis);
}

}  // namespace

bool PeerGate::is_versioned(std::string_view key) const {
  const ring::BucketType* const bucket = buckets_.find(key);
  return bucket == nullptr || bucket->replicas_max == 0;
}

bool PeerGate::has_versioned_key(const redis::Request& request) {
  find_distinct_keys(request, places_, keys_);
  return std::ranges::any_of(keys_, [this](std::string_view key) { return is_versioned(key); });
}

void PeerGate::send(call::Call& call, const redis::Request& request) {
  if (request.bytes == kRedisHello) {
    call::answer(call, kRedisWelcome, memcache::ReplyCode::Ok);
    return;
  }
  note_scripts(request, hub_.scripts());
  if (refuses_plain_writes(routing_) && redis::changes_data(request) &&
      (is_flush(request) || has_versioned_key(request))) {
    refuse_plain_write(call, routing_, true);
    return;
  }
  target_.send(call, request);
}

void PeerGate::send(call::Call& call, const memcache::Request& request) {
  if (request.line == kMemcacheHello) {
    call::answer(call, kMemcacheWelcome, memcache::ReplyCode::Number);
  } else if (refuses_plain_writes(routing_) && memcache::effect_of(request) != base::Effect::Read &&
             is_versioned(plain_key(request))) {
    refuse_plain_write(call, routing_, false);
  } else {
    target_.send(call, request);
  }
}

}  // namespace kvferry::convergence
