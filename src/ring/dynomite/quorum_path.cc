#include "ring/dynomite/quorum_path.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <tuple>
#include <utility>

#include "core/base/check.h"
#include "core/base/prefetch.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/request/route_command.h"
#include "proxy/fanout/redis_parts.h"
#include "ring/dynomite/failure.h"
#include "ring/dynomite/memcache_plan.h"
#include "ring/dynomite/nondeterministic.h"

namespace kvferry::ring {

using call::Call;
using redis::Request;

namespace {

constexpr std::string_view kCasLine =
    "SERVER_ERROR kvferry: a ring does not support the meta flag C; use the cas command\r\n";

bool lacks_quorum(Quorum::Rule rule) {
  return rule == Quorum::Rule::FirstReply || rule == Quorum::Rule::FirstError ||
         rule == Quorum::Rule::NotAgreed;
}

/// Cuts `replicas` down to the first `count`. If the cut falls inside a remote datacenter, that
/// datacenter is kept whole, because the node that receives a write there forwards it to all racks.
void limit_replicas(std::size_t count, std::vector<Replica>& replicas) {
  const std::uint32_t last = replicas[count - 1].datacenter;
  while (last != replicas.front().datacenter && count < replicas.size() &&
         replicas[count].datacenter == last) {
    ++count;
  }
  replicas.erase(replicas.begin() + static_cast<std::ptrdiff_t>(count), replicas.end());
}

}  // namespace

QuorumPath::QuorumPath(call::CallPool& calls, RingView view, RingNodes& nodes, RingCounts& counts,
                       ReleasedTarget& released)
    : calls_(calls), view_(std::move(view)), nodes_(nodes), counts_(counts), released_(released) {}

QuorumPath::~QuorumPath() {
  KVF_DCHECK(is_idle());
}

std::span<const Replica> QuorumPath::choose(std::uint32_t group, std::uint32_t replicas_max,
                                            bool is_write) {
  view_.list_replicas(group, nodes_.failures(is_write), replicas_);
  if (replicas_max != 0 && replicas_max < replicas_.size()) {
    limit_replicas(replicas_max, replicas_);
  }
  return replicas_;
}

bool QuorumPath::passes_through(const Quorum::Options& options) const {
  const bool asks_only_nearest =
      !options.is_write && !options.fails_over && options.level == Consistency::DcOne;
  return (replicas_.size() == 1 || asks_only_nearest) && replicas_.front().failure == Failure::None;
}

void QuorumPath::send(Call& call, const Request& request, const Quorum::Options& options) {
  if (request.version == resp::Version::Two) [[likely]] {
    send_to_replicas(call, request, options, passes_through(options));
    return;
  }
  // Peers answer in RESP2. So this node's own store may use RESP3 only if its reply is not compared
  // with theirs.
  Request plain = request;
  const bool is_own = !options.is_write && options.level == Consistency::DcOne &&
                      replicas_.front().node == view_.self() &&
                      replicas_.front().failure == Failure::None;
  plain.version = is_own ? request.version : resp::Version::Two;
  send_to_replicas(call, plain, options, is_own || passes_through(options));
}

void QuorumPath::send(Call& call, const memcache::Request& request,
                      const Quorum::Options& options) {
  if (request.command != memcache::Command::Cas && counts_on_cas(request)) {
    call::fail(call, kCasLine, call::not_sent(call::FailureKind::Rejected));
  } else if (cas_queue_.wants(request)) [[unlikely]] {
    cas_queue_.send(call, request, options, replicas_);
  } else if (passes_through(options)) {
    nodes_.target(replicas_.front().node, false).send(call, request);
  } else {
    take_ring_call().start(call, request, options, replicas_);
  }
}

void QuorumPath::choose_all(bool is_write, bool skips_own) {
  view_.list_nodes(nodes_.failures(is_write), replicas_);
  if (!skips_own || replicas_.size() == 1) {
    return;
  }
  const auto datacenter_of = [this](std::uint32_t node) {
    return ring().racks()[ring().rack_of(node)].datacenter;
  };
  replicas_.erase(replicas_.begin());
  std::ranges::sort(replicas_, {}, [&](const Replica& one) {
    return std::tuple(one.failure != Failure::None,
                      datacenter_of(one.node) != datacenter_of(view_.self()), one.node);
  });
}

void QuorumPath::send_to_all(Call& call, const Request& request, bool awaits_all, bool skips_own) {
  choose_all(true, skips_own);
  take_ring_call().start(call, request,
                         {.level = Consistency::DcOne, .is_write = true, .awaits_all = awaits_all},
                         replicas_);
}

void QuorumPath::send_to_each(Call& call, const Request& request, bool skips_own) {
  choose_all(true, skips_own);
  std::vector<Replica> all = replicas_;
  const auto is_down = [](const Replica& one) { return one.failure != Failure::None; };
  all.erase(std::remove_if(all.begin() + 1, all.end(), is_down), all.end());
  fanout::RedisParts::start(calls_, call, request, {.way_count = all.size()},
                            [&](std::uint32_t way, Call& child, const Request& part) {
                              nodes_.target(all[way].node, false).send(child, part);
                            });
}

void QuorumPath::send_home(Call& call, const Request& request, bool skips_own) {
  if (skips_own) [[unlikely]] {
    choose_all(false, true);
    send(call, request, {});
    return;
  }
  const Failure failure = nodes_.failures(false)[view_.self()];
  if (failure != Failure::None) {
    call::fail(call, redis_error(text_of(failure)), call::not_sent(to_call_failure(failure).kind));
    return;
  }
  nodes_.target(view_.self(), false).send(call, request);
}

void QuorumPath::send_to_replicas(Call& call, const Request& request,
                                  const Quorum::Options& options, bool is_alone) {
  if (request.database != 0) [[unlikely]] {
    reject_redis(call,
                 "ERR kvferry: a key whose bucket type has an n_val can be only in database 0");
  } else if (options.is_cursor && request.args.size() > kCursorWord) [[unlikely]] {
    send_scan(call, request, options);
  } else if (is_alone) {
    nodes_.target(replicas_.front().node, false).send(call, request);
  } else if (options.is_nondeterministic && replicas_.size() > 1) [[unlikely]] {
    send_nondeterministic(call, request, options);
  } else {
    take_ring_call().start(call, request, options, replicas_);
  }
}

void QuorumPath::send_scan(Call& call, const Request& request, const Quorum::Options& options) {
  const std::string_view cursor = request.args[kCursorWord];
  if (ScanCursors::is_start(cursor)) {
    take_ring_call().start(call, request, options, replicas_);
    return;
  }
  const std::optional<ScanCursors::Position> position = cursors_.decode(cursor, replicas_);
  if (!position) {
    fail_call(call, kForeignCursorText, call::not_sent(call::FailureKind::Rejected), true);
    return;
  }
  std::vector<std::string_view> words(request.args.begin(), request.args.end());
  words[kCursorWord] = position->store_cursor;
  request::RouteCommand page;
  page.assign(words, request::RedisCommandOrBlock(request).session());
  // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): null only for a transaction
  take_ring_call().start(call, *page.ask().request, {.fails_over = false, .is_cursor = true},
                         std::span(replicas_).subspan(position->replica, 1));
}

void QuorumPath::send_nondeterministic(Call& call, const Request& request,
                                       const Quorum::Options& options) {
  if (const std::string_view refusal = divergence_refusal(request); !refusal.empty()) {
    reject_redis(call, refusal);
  } else if (request.command.id == redis::Id::Spop) {
    pop_queue_.pop(call, request, options, replicas_);
  } else {
    take_ring_call().start(call, request, options, replicas_);
  }
}

RingCall& QuorumPath::take_ring_call() {
  RingCall& ring_call = ring_calls_.take_or_make(static_cast<RingCallHome&>(*this));
  if (!ring_calls_.free().empty()) {
    base::prefetch(ring_calls_.free().back(),
                   sizeof(RingCall));  // The next request will use this RingCall.
  }
  ++live_;
  return ring_call;
}

void QuorumPath::on_over(RingCall& call, const Quorum* quorum) {
  if (quorum != nullptr) [[unlikely]] {
    // NOLINTNEXTLINE(bugprone-unchecked-optional-access): a finished Quorum always has an answer
    if (lacks_quorum(quorum->answer()->rule)) {
      ++(quorum->options().is_write ? counts_.writes_not_agreed : counts_.reads_not_agreed);
    }
    counts_.missed_writes += quorum->missed().size();
    counts_.divergent_replies += quorum->divergent_count();
  }
  ring_calls_.put_back(call);
  --live_;
}

}  // namespace kvferry::ring
