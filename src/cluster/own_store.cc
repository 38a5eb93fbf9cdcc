#include "cluster/own_store.h"

#include <utility>

#include "cluster/memcache_plan.h"
#include "protocol/redis_commands/request.h"
#include "route/redis_ask.h"

namespace kvferry::cluster {
namespace {

void borrow(route::RouteRequest& kept, const redis::Request& request) {
  kept.borrow(route::RedisAsk(request));
}

void borrow(route::RouteRequest& kept, const memcache::Request& request) {
  kept.borrow(request);
}

/// Whether the pool itself says that a server is down, or that one has failed its part of a
/// divided request.
bool is_word_of_pool(const call::ReplyPart& part) {
  if (!memcache::is_error(part.code)) [[likely]] {
    return false;
  }
  constexpr std::string_view kCause = "; first failure: ";
  std::string_view text = part.bytes;
  if (const std::size_t cause = text.find(kCause);
      text.starts_with("-PARTIAL kvferry: ") && cause != std::string_view::npos) {
    text.remove_prefix(cause + kCause.size());
  } else if (text.starts_with('-')) {
    text.remove_prefix(1);
  }
  return text.starts_with("UNAVAIL kvferry: ") || text.starts_with("TIMEOUT kvferry: ") ||
         text.starts_with("SERVER_ERROR kvferry: ");
}

}  // namespace

StoreDoor::StoreDoor(const OwnStore& store, const RequestPlanner& planner)
    : store_(store),
      planner_(planner),
      failure_line_(store.redis != nullptr ? redis_error(text_of(Failure::NoStore))
                                           : memcache_error(text_of(Failure::NoStore))) {}

Admission StoreDoor::admission(const redis::Request& request) const {
  return state_ == NodeState::Normal
             ? Admission::Serve
             : admission_of(state_, planner_.plan(request, Levels()).terms.is_write);
}

Admission StoreDoor::admission(const memcache::Request& request) const {
  return state_ == NodeState::Normal
             ? Admission::Serve
             : admission_of(state_, memcache_terms(request, Levels()).is_write);
}

void StoreDoor::fail(call::Call& call, Failure failure) const {
  const std::string_view text = text_of(failure);
  const std::string line = store_.redis != nullptr ? redis_error(text) : memcache_error(text);
  call.sink->on_reply(call, call::ReplyPart{.bytes = line,
                                            .code = memcache::ReplyCode::ServerError,
                                            .is_first = true,
                                            .is_last = true,
                                            .origin = call::ReplyOrigin::Failure});
}

template <typename Request>
bool StoreDoor::hold(call::Call& call, const Request& request, std::size_t bytes) {
  const Admission admitted = admission(request);
  if (admitted == Admission::Serve) [[likely]] {
    return false;
  }
  if (admitted == Admission::Refuse || backlog_bytes_ + bytes > kBacklogBytesMax) {
    fail(call, Failure::Refused);
    return true;
  }
  auto kept = std::make_unique<route::RouteRequest>();
  borrow(*kept, request);
  kept->keep();
  backlog_bytes_ += bytes;
  backlog_.push_back({.call = &call, .request = std::move(kept), .bytes = bytes});
  return true;
}

void StoreDoor::send(call::Call& call, const redis::Request& request) {
  if (!hold(call, request, request.bytes.size())) {
    forward(call, request);
  }
}

void StoreDoor::send(call::Call& call, const memcache::Request& request) {
  if (!hold(call, request, request.size_bytes)) {
    forward(call, request);
  }
}

/// A call has room for one who hears its reply first. Where a route has taken it, failures come in
/// the words of the pool, which routes know as well.
void StoreDoor::intercept(call::Call& call) {
  if (call.outer_sink == nullptr) {
    call.outer_sink = std::exchange(call.sink, static_cast<call::ReplySink*>(this));
  }
}

void StoreDoor::forward(call::Call& call, const redis::Request& request) {
  intercept(call);
  store_.redis->send(call, request);
}

void StoreDoor::forward(call::Call& call, const memcache::Request& request) {
  intercept(call);
  store_.memcache->send(call, request);
}

/// Hears the first part only: the rest goes straight to whoever waits.
call::Flow StoreDoor::on_reply(call::Call& call, const call::ReplyPart& part) {
  call.sink = std::exchange(call.outer_sink, nullptr);
  call::ReplyPart told = part;
  if (part.is_last && (part.origin == call::ReplyOrigin::Failure || is_word_of_pool(part))) {
    told.bytes = failure_line_;
    told.origin = call::ReplyOrigin::Failure;
  }
  return call.sink->on_reply(call, told);
}

void StoreDoor::set_state(NodeState state) {
  state_ = state;
  if (admission_of(state, true) == Admission::Keep) {
    return;
  }
  const bool is_served = admission_of(state, true) == Admission::Serve;
  for (std::deque<Waiting> waiting = std::exchange(backlog_, {}); !waiting.empty();
       waiting.pop_front()) {
    const Waiting& next = waiting.front();
    if (!is_served) {
      fail(*next.call, Failure::Refused);
    } else if (const route::RouteCommand* const command = next.request->redis()) {
      forward(*next.call, *command->ask().request);
    } else {
      forward(*next.call, next.request->wire());
    }
  }
  backlog_bytes_ = 0;
}

void StoreDoor::shut() {
  set_state(NodeState::Standby);
}

}  // namespace kvferry::cluster
