#include "proxy/pool/redis/redirects/redirector.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "proxy/backend/link/unanswered_requests.h"
#include "proxy/placement/key_hash.h"
#include "proxy/pool/redis/fleet/replica_reads.h"
#include "proxy/pool/redis/redirects/redirect_policy.h"
#include "proxy/pool/redis/redirects/redirected_client.h"

namespace kvferry::pool {

using backend::Redirect;
using backend::UnansweredRequests;
using call::Call;
using redis::Block;
using redis::Request;

namespace {

/// Deadlines and delays are checked at this interval while any queue exists.
constexpr base::Millis kRedirectTick{4};
/// The shortest time between two reports to the control thread.
constexpr base::Millis kFleetReportInterval{20};
constexpr base::Millis kStaticReportInterval{1000};
/// A slot counts as migrating for this long after an ASK or TRYAGAIN.
constexpr base::Millis kMigrationMemory{1000};
/// A command for all servers does not use an older slot map. A node that has joined the cluster
/// since then is too new to have received keys.
constexpr base::Millis kSlotMapAgeMax{500};
/// Such a command uses the current map if the refresh takes longer than this.
constexpr base::Millis kRefreshWaitMax{1000};

}  // namespace

Redirector::Redirector(const PoolContext& context, const Parts& parts, RedisCounts& counts)
    : context_(context),
      kept_(parts.kept),
      scripts_(parts.scripts),
      reads_(parts.reads),
      dispatcher_(parts.dispatcher),
      counts_(counts),
      routes_(parts.kept),
      wake_task_(net::Task::Callback::to<&Redirector::on_wake>(this)),
      tick_timer_(net::Timer::Callback::to<&Redirector::on_tick>(this)) {}

Redirector::~Redirector() = default;

RedirectedClient& Redirector::queue_of(call::ClientId client) {
  std::unique_ptr<RedirectedClient>& queue = queues_[client];
  if (queue == nullptr) {
    queue = std::make_unique<RedirectedClient>(*this);
    update_activity();
  }
  return *queue;
}

RedirectedClient* Redirector::busy_queue(call::ClientId client) const {
  const auto found = queues_.find(client);
  return found != queues_.end() && found->second->is_busy() ? found->second.get() : nullptr;
}

bool Redirector::is_idle() const {
  return std::ranges::none_of(queues_, [](const auto& entry) { return entry.second->is_busy(); });
}

void Redirector::hold_next(call::ClientId client) {
  if (!is_shut_) {
    queue_of(client).request_scan();
  }
}

template <typename Held>
bool Redirector::hold_if_needed(Call& call, const Held& held) {
  const call::ClientId client = call.origin.client;
  if (is_shut_) {
    return false;
  }
  if (awaits_refresh(held, now())) {
    request_refresh();
  } else if (!is_applying_ && busy_queue(client) == nullptr && find_gap(held, &call).empty()) {
    if (may_be_declined_alone(held)) {
      hold_next(client);
    }
    return false;
  }
  if (held_bytes_.used_bytes() >= options().max_queue_bytes) {
    const backend::Failure failure{
        .kind = call::FailureKind::Overload,
        .detail = "too many commands wait for a redirect or failover; the command did not run"};
    call::fail(call, backend::failure_line(options(), {}, failure), failure.summary());
  } else {
    queue_of(client).hold(
        std::make_unique<UnroutedCall>(call, request::RedisCommandOrBlock(held), now()));
  }
  return true;
}

bool Redirector::hold(Call& call, const Request& request) {
  return hold_if_needed(call, request);
}

bool Redirector::hold(Call& call, const Block& block) {
  return hold_if_needed(call, block);
}

std::string Redirector::find_gap(const Request& request, const Call* call) {
  std::string gap;
  if (!has_gaps_) {
    return gap;
  }
  if (routes_.lacks_layout()) {
    return "the pool has not found its servers yet; the command did not run";
  }
  for_each_key(request, keys_, [&](std::string_view key) {
    const std::uint32_t shard = routes_.shard_of(key);
    if (gap.empty() && routes_.primary_of(shard) == nullptr &&
        (call == nullptr || shard == placement::kNoServer ||
         !reads_.may_leave_primary(shard, *call, request))) {
      gap = routes_.is_cluster()
                ? "no known node serves hash slot " + std::to_string(placement::cluster_slot(key))
                : "the primary of the key's shard is unknown";
      gap += "; the command did not run";
    }
  });
  return gap;
}

std::string Redirector::find_gap(const Block& block, const Call* /*call*/) {
  std::string gap;
  if (has_gaps_) {
    redis::for_each_request(block, [&](const Request& request) {
      gap = find_gap(request, nullptr);
      return gap.empty();
    });
  }
  return gap;
}

bool Redirector::awaits_refresh(const redis::Command& command, base::SteadyTime since) const {
  // These commands do not wait: SCRIPT KILL is urgent, and some clients send SCRIPT EXISTS before
  // every pipeline.
  if (command.routing != redis::Routing::Broadcast || !routes_.is_cluster() ||
      (command.flags & (redis::kAllowBusy | redis::kPubSub)) != 0 ||
      command.id == redis::Id::ScriptExists) {
    return false;
  }
  const auto& checked_at = kept_.snapshot().layout_checked_at;
  return checked_at != nullptr && checked_at->load() < since - kSlotMapAgeMax &&
         now() - since < kRefreshWaitMax;
}

bool Redirector::awaits_refresh(const Block& block, base::SteadyTime since) const {
  return std::ranges::any_of(block.commands, [&](const redis::QueuedCommand& queued) {
    return awaits_refresh(*queued.command, since);
  });
}

void Redirector::request_refresh() {
  if (now() >= next_refresh_request_at_) {
    next_refresh_request_at_ = now() + kFleetReportInterval;
    context_.events.on_layout_outdated(options(), options().servers.front(), {});
  }
}

std::size_t Redirector::count_migrating_keys(const Request& request) {
  std::size_t keys = 0;
  for_each_key(request, keys_, [&](std::string_view key) {
    keys += migrating_.count(placement::cluster_slot(key));
  });
  return keys;
}

std::size_t Redirector::count_migrating_keys(const Block& block) {
  std::size_t keys = 0;
  redis::for_each_request(block, [&](const Request& request) {
    keys += count_migrating_keys(request);
    return true;
  });
  return keys;
}

template <typename Use>
void Redirector::scan(RedisBackend& node, Use use) {
  node.for_each_lane([&](resp::Version version, std::uint32_t database, backend::Backend& lane) {
    const LanePlace place{.node = node, .version = version, .database = database};
    lane.for_each_link([&](backend::Link& link) {
      UnansweredRequests requests = link.unanswered();
      while (Call* const call = requests.next()) {
        use(*call, requests, place);
      }
    });
  });
}

void Redirector::report(const placement::ServerOptions& server, std::string_view error) {
  if (now() >= next_report_at_) {
    next_report_at_ =
        now() + (routes_.has_failover() ? kFleetReportInterval : kStaticReportInterval);
    context_.events.on_layout_outdated(options(), server, error.substr(0, error.find('\r')));
  }
}

void Redirector::on_redirect(backend::Backend& backend, Call& call, std::string_view error) {
  const Redirect redirect = backend::parse_redirect(error);
  const bool is_script = redis::command(call.redis_command).key_rule == redis::KeyRule::Script;
  const bool is_of_layout = redirect.kind == Redirect::Kind::Moved ||
                            redirect.kind == Redirect::Kind::ReadOnly ||
                            redirect.kind == Redirect::Kind::ClusterDown;
  const std::string_view refusal = backend::replica_refusal(error);
  if (!refusal.empty()) {
    error = refusal;  // A report has room only for the start of an error.
  }
  if (!routes_.has_failover()) {
    if (!refusal.empty() || ((is_of_layout || redirect.names_node()) && !is_script)) {
      report(backend.server(), error);
    }
    return;
  }
  if (is_of_layout) {
    report(backend.server(), error);
  }
  const bool is_passed_on = redirect.kind == Redirect::Kind::ClusterDown &&
                            options().topology.clusterdown_wait.count() == 0;
  const RedirectedClient* const known = busy_queue(call.origin.client);
  if (is_shut_ || is_passed_on || (known != nullptr && known->tracks(call))) {
    return;
  }
  const bool is_of_replicas =
      redirect.kind == Redirect::Kind::Loading || redirect.kind == Redirect::Kind::MasterDown;
  // Track the client's later calls on this link now, because their replies may follow at once.
  kept_.for_each([&](RedisBackend& node) {
    if (node.shared_stats() != backend.shared_stats() ||
        (is_of_replicas && !routes_.is_replica(node))) {
      return;
    }
    RedirectedClient& queue = queue_of(call.origin.client);
    queue.request_scan();
    scan(node, [&](Call& other, UnansweredRequests& requests, const LanePlace& place) {
      if (other.origin.client == call.origin.client) {
        queue.track(other, requests, place);
      }
    });
  });
}

void Redirector::note_redirect(const Redirect& redirect, const TrackedCall& tracked) {
  if (redirect.names_node()) {
    count(redirect.kind == Redirect::Kind::Moved ? RedisEvent::Moved : RedisEvent::Asked);
  }
  const auto& key = tracked.request.first_key;
  if (key && (redirect.kind == Redirect::Kind::Ask || redirect.kind == Redirect::Kind::TryAgain)) {
    migrating_[placement::cluster_slot(*key)] = now();
  }
  if (redirect.kind == Redirect::Kind::Ask &&
      routes_.node_named(redirect, *tracked.node) == nullptr) {
    report(tracked.node->server(), tracked.error);
  }
}

void Redirector::before_snapshot(const PoolSnapshot& next) {
  is_applying_ = is_active_ = true;
  const std::vector<RouteChange> changes = compare_routes(kept_.snapshot(), next);
  const base::SteadyTime cut_at = now() + replaced_primary_grace(options());
  for (std::size_t shard = 0; shard < changes.size() && !is_shut_; ++shard) {
    const RouteChange& change = changes[shard];
    RedisBackend& node = *kept_.primaries()[shard];
    if (!change.loses_keys) {
      continue;
    }
    scan(node, [&](Call& call, UnansweredRequests& requests, const LanePlace& place) {
      RedirectedClient& queue = queue_of(call.origin.client);
      queue.request_scan();
      TrackedCall& tracked = queue.track(call, requests, place);
      if (change.is_replaced) {
        tracked.cut_at = cut_at;
        tracked.shard = change.successor;
      }
    });
    if (change.is_replaced) {
      node.for_each_lane([](resp::Version /*version*/, std::uint32_t /*database*/,
                            backend::Backend& lane) { lane.stop_sending(); });
    }
  }
}

void Redirector::after_snapshot() {
  is_applying_ = false;
  has_gaps_ = routes_.has_gaps();
  update_activity();
}

void Redirector::shut() {
  is_shut_ = true;
  for (const auto& [client, queue] : queues_) {
    queue->shut();  // No queue is added from now on.
  }
}

void Redirector::wake() {
  context_.loop.defer(wake_task_);
}

void Redirector::advance(bool is_tick) {
  std::vector<RedirectedClient*> queues;
  queues.reserve(queues_.size());
  for (const auto& [client, queue] : queues_) {
    queues.push_back(queue.get());
  }
  if (std::ranges::any_of(queues, &RedirectedClient::wants_scan)) {
    const auto track = [&](Call& call, UnansweredRequests& requests, const LanePlace& place) {
      if (RedirectedClient* const queue = busy_queue(call.origin.client)) {
        queue->track(call, requests, place);
      }
    };
    kept_.for_each([&](RedisBackend& node) { scan(node, track); });
    std::ranges::for_each(queues, &RedirectedClient::on_scanned);
  }
  for (RedirectedClient* const queue : queues) {
    queue->advance(is_tick);
  }
  std::erase_if(queues_, [](const auto& entry) { return !entry.second->is_busy(); });
  if (is_tick) {
    std::erase_if(migrating_,
                  [&](const auto& slot) { return now() - slot.second > kMigrationMemory; });
  }
  update_activity();
}

void Redirector::update_activity() {
  const bool needs_tick = !queues_.empty() || !migrating_.empty();
  is_active_ = needs_tick || has_gaps_ || is_applying_;
  if (needs_tick && !tick_timer_.is_armed()) {
    context_.loop.timers().arm(tick_timer_, now() + kRedirectTick);
  }
}

}  // namespace kvferry::pool
