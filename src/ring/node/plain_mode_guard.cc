#include "ring/node/plain_mode_guard.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "core/call/reply_callbacks.h"
#include "core/protocol/memcache/reply.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/request.h"
#include "core/request/redis_command_or_block.h"
#include "ring/dynomite/failure.h"
#include "ring/service/hello.h"

namespace kvferry::ring {
namespace {

constexpr std::string_view kPeerVersionsText =
    "kvferry: this node has no convergence, but another member has, and would lose its writes; set "
    "convergence: on and restart this node, or stop all nodes before you turn convergence off";

}  // namespace

PlainModeGuard::PlainModeGuard(PlainModeHost& host, net::Loop& loop, call::CallPool& calls,
                               call::Target& store, const NodePlan& plan)
    : host_(host),
      loop_(loop),
      calls_(calls),
      store_(store),
      is_redis_(plan.config.protocol == StoreProtocol::Redis),
      greetings_(plan.greetings),
      stage_(plan.config.convergence.is_turned_off ? Stage::Shut : Stage::Open),
      connected_by_(loop.now() + kPlainProbeTimeMax) {}

void PlainModeGuard::send(call::Call& call, const redis::Request& request) {
  if (request.bytes == convergence::kRedisHello) [[unlikely]] {
    greetings_->fetch_add(1, std::memory_order_relaxed);
  }
  store_.send(call, request);
}

void PlainModeGuard::send(call::Call& call, const memcache::Request& request) {
  if (request.line == convergence::kMemcacheHello) [[unlikely]] {
    greetings_->fetch_add(1, std::memory_order_relaxed);
  }
  store_.send(call, request);
}

void PlainModeGuard::hold(call::Call& call, const redis::Request& request,
                          const LevelOverride& wanted) {
  auto kept = std::make_unique<request::RouteRequest>();
  kept->borrow(request::RedisCommandOrBlock(request));
  wait({&call, std::move(kept), wanted});
}

void PlainModeGuard::hold(call::Call& call, const memcache::Request& request,
                          const LevelOverride& wanted) {
  auto kept = std::make_unique<request::RouteRequest>();
  kept->borrow(request);
  wait({&call, std::move(kept), wanted});
}

void PlainModeGuard::wait(Waiting waiting) {
  waiting.request->keep();
  waiting_.push_back(std::move(waiting));
  if (std::exchange(stage_, Stage::Asking) != Stage::Asking) {
    has_asked_ = false;
    loop_.timers().arm(timer_, loop_.now());
  }
}

void PlainModeGuard::on_timer() {
  const auto is_unconnected = [](const std::shared_ptr<PeerTable::Peer>& peer) {
    return peer != nullptr && peer->node->failure() == Failure::NotConnected;
  };
  if (!has_asked_ && (loop_.now() >= connected_by_ ||
                      std::ranges::none_of(host_.present_peers(), is_unconnected))) {
    ask();
  }
  if (has_asked_ && (unanswered_ == 0 || has_versioned_peer_ || loop_.now() >= answered_by_)) {
    finish();
  } else {
    loop_.timers().arm(timer_, loop_.now() + kPlainProbePause);
  }
}

void PlainModeGuard::ask() {
  has_asked_ = true;
  has_versioned_peer_ = false;
  answered_by_ = loop_.now() + kPlainProbeTimeMax;
  seen_greetings_ = greetings_->load(std::memory_order_relaxed);
  for (const std::shared_ptr<PeerTable::Peer>& peer : host_.present_peers()) {
    if (peer != nullptr) {
      probe(*peer->node);
    }
  }
}

void PlainModeGuard::probe(PeerNode& peer) {
  ++unanswered_;
  call::Call& call =
      call::collect_reply(calls_, {.started = loop_.now()}, [this](call::WholeReply&& reply) {
        --unanswered_;
        // A peer of release 0.8.0 gives no other sign than this text.
        if (reply.bytes.find(convergence::kVersionedRingText) != std::string::npos) {
          has_versioned_peer_ = true;
          stage_ = stage_ == Stage::Open ? Stage::Shut : stage_;
        }
      });
  if (is_redis_) {
    const std::array<std::string_view, 2> words = {"DEL", "kvferry:plain:1"};
    call.redis_command = redis::Id::Del;
    peer.target(false).send(call, redis::Request{.command = redis::command(redis::Id::Del),
                                                 .args = words,
                                                 .arg_count = words.size(),
                                                 .bytes = convergence::kRedisPlainProbe});
    return;
  }
  memcache::RequestParser parser({});
  const auto parsed = parser.parse(convergence::kMemcachePlainProbe);
  call.command = parsed.value().command;
  call.reply_kind = memcache::reply_kind_of(call.command);
  peer.target(false).send(call, parsed.value());
}

void PlainModeGuard::finish() {
  if (has_versioned_peer_) {
    shut();
    return;
  }
  // The stage stays Asking meanwhile, so that a request that a reply sets off joins the queue.
  while (!waiting_.empty()) {
    const Waiting next = std::move(waiting_.front());
    waiting_.pop_front();
    host_.send_plain(*next.call, *next.request, next.wanted);
  }
  stage_ = Stage::Open;
}

void PlainModeGuard::shut() {
  timer_.cancel();
  stage_ = Stage::Shut;
  for (const Waiting& waiting : std::exchange(waiting_, {})) {
    fail_call(*waiting.call, has_versioned_peer_ ? kPeerVersionsText : text_of(Failure::Refused),
              call::not_sent(call::FailureKind::Rejected), is_redis_);
  }
}

}  // namespace kvferry::ring
