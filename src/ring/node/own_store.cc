#include "ring/node/own_store.h"

#include <type_traits>
#include <utility>

#include "core/call/remote_failure.h"
#include "core/protocol/memcache/effect.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/request.h"
#include "core/request/redis_command_or_block.h"
#include "ring/stores/scripts/script_guard.h"
#include "store/script/ring_form.h"

namespace kvferry::ring {
namespace {

void borrow(request::RouteRequest& kept, const redis::Request& request) {
  kept.borrow(request::RedisCommandOrBlock(request));
}

void borrow(request::RouteRequest& kept, const memcache::Request& request) {
  kept.borrow(request);
}

bool is_write(const redis::Request& request) {
  return redis::changes_data(request);
}

/// The error for a script that reaches an embedded or durable store without passing through the
/// replication engine. Each replica would run that script independently, and no replica would know
/// the ACL rules of the calling user.
constexpr std::string_view kPlainScriptError =
    "ERR kvferry: a ring over embedded or durable stores runs scripts only with convergence, and "
    "only on keys that it versions; see kvferry ring status";

/// Returns whether `request` is a well-formed script call, such as EVAL. A call with a malformed
/// number of keys does not count, so that the store itself reports that error.
bool would_run_script(const redis::Request& request) {
  if (!script::is_evaluation(request.command)) [[likely]] {
    return false;
  }
  redis::KeyPlaces keys;
  return redis::find_keys(request.command, request.args, keys) == redis::KeyOutcome::Found;
}

bool is_write(const memcache::Request& request) {
  return memcache::effect_of(request) != base::Effect::Read;
}

}  // namespace

OwnStoreTarget::OwnStoreTarget(const OwnStore& store)
    : store_(&store.target),
      is_redis_(store.protocol == StoreProtocol::Redis),
      holds_strings_(store.holds_strings) {}

OwnStoreTarget::~OwnStoreTarget() = default;

void OwnStoreTarget::guard_scripts(call::CallPool& calls, convergence::ScriptCatalog& catalog,
                                   std::string_view hash_tag) {
  script_guard_ = std::make_unique<convergence::ScriptGuard>(calls, catalog, *this, hash_tag);
}

/// Sends `request` to the store, and intercepts the reply so that on_reply() can replace the error
/// text if the store is unavailable. A call has room for only one interceptor. If the proxy's
/// routing code has already intercepted the call, that code receives the original error text.
template <typename Request>
void OwnStoreTarget::forward(call::Call& call, const Request& request) {
  if (call.outer_sink == nullptr) {
    call.outer_sink = std::exchange(call.sink, static_cast<call::ReplySink*>(this));
  }
  if constexpr (std::is_same_v<Request, redis::Request>) {
    if (script_guard_ != nullptr) {
      script_guard_->send(*store_, call, request);
      return;
    }
  }
  store_->send(call, request);
}

template <typename Request>
bool OwnStoreTarget::hold(call::Call& call, const Request& request, std::size_t bytes) {
  const Admission admitted =
      state_ == NodeState::Normal ? Admission::Serve : admission_of(state_, is_write(request));
  if (admitted == Admission::Serve) [[likely]] {
    return false;
  }
  if (admitted == Admission::Refuse || backlog_bytes_ + bytes > kBacklogBytesMax) {
    fail_call(call, Failure::Refused, is_redis_);
    return true;
  }
  auto kept = std::make_unique<request::RouteRequest>();
  borrow(*kept, request);
  kept->keep();
  backlog_bytes_ += bytes;
  backlog_.push_back({.call = &call, .request = std::move(kept), .bytes = bytes});
  return true;
}

void OwnStoreTarget::send(call::Call& call, const redis::Request& request) {
  if (holds_strings_ && would_run_script(request)) [[unlikely]] {
    reject_redis(call, kPlainScriptError);
  } else if (!hold(call, request, request.bytes.size())) {
    forward(call, request);
  }
}

void OwnStoreTarget::send(call::Call& call, const memcache::Request& request) {
  if (!hold(call, request, request.size_bytes)) {
    forward(call, request);
  }
}

/// Replaces the error of a store outage with the ring's error text. Only the first part of a reply
/// arrives here, and later parts go straight to the call's own sink.
call::Flow OwnStoreTarget::on_reply(call::Call& call, const call::ReplyPart& part) {
  call.sink = std::exchange(call.outer_sink, nullptr);
  if (part.is_last && (part.failure || memcache::is_error(part.code))) [[unlikely]] {
    // The store may itself be a kvferry proxy that has lost its backend, so also look for an outage
    // in the text of the error reply.
    const call::Failure failure = part.failure ? part.failure : call::remote_failure_of(part.bytes);
    if (is_store_outage(failure, is_redis_)) {
      return fail_call(call, text_of(Failure::NoStore), failure, is_redis_);
    }
  }
  return call.sink->on_reply(call, part);
}

void OwnStoreTarget::set_state(NodeState state) {
  state_ = state;
  if (admission_of(state, true) == Admission::Keep) {
    return;
  }
  const bool is_served = admission_of(state, true) == Admission::Serve;
  for (std::deque<Waiting> waiting = std::exchange(backlog_, {}); !waiting.empty();
       waiting.pop_front()) {
    const Waiting& next = waiting.front();
    if (!is_served) {
      fail_call(*next.call, Failure::Refused, is_redis_);
    } else if (const request::RouteCommand* const command = next.request->redis()) {
      forward(*next.call, *command->ask().request);
    } else {
      forward(*next.call, next.request->wire());
    }
  }
  backlog_bytes_ = 0;
}

void OwnStoreTarget::shut() {
  set_state(NodeState::Standby);
}

}  // namespace kvferry::ring
