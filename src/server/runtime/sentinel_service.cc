#include "server/runtime/sentinel_service.h"

#include <algorithm>
#include <utility>

#include "core/net/listen_address.h"
#include "proxy/front/session.h"

namespace kvferry::runtime {
namespace {

/// The loss of some ranges affects all nodes alike, so moving clients would not help then.
bool has_quorum(const convergence::Report& report) {
  if (report.ordering.is_fenced || report.replicas.empty()) {
    return false;
  }
  if (report.ranges.empty()) {
    return std::ranges::any_of(report.replicas, [](const ring::ReplicaCount& count) {
      return 2 * count.readable_max > count.racks;
    });
  }
  return std::ranges::any_of(
      report.ranges, [](const convergence::RangeReport& range) { return !range.leader.empty(); });
}

}  // namespace

base::Result<void> SentinelService::prepare(const ring::NodeConfig& node) {
  if (server_ != nullptr || !node.sentinel_listen.is_set()) {
    return {};
  }
  name_ = node.sentinel_name.empty() ? node.name : node.sentinel_name;
  auto server = std::make_unique<ring::SentinelServer>(static_cast<ring::SentinelHost&>(*this),
                                                       ring::SentinelView{.name = name_});
  const auto address =
      net::resolve_listen_address(node.sentinel_listen.host, node.sentinel_listen.port);
  if (const base::Result<void> opened =
          address ? server->listen(*setup_.control.loop, *address) : address.error();
      !opened) {
    return base::Error(opened.error().code(),
                       "pool '" + node.name + "': sentinel_listen: " + opened.error().text());
  }
  server_ = std::move(server);
  setup_.control.loop->timers().arm(timer_, setup_.control.loop->now() + kSentinelReviewInterval);
  return {};
}

void SentinelService::stop_listening() {
  if (server_ != nullptr) {
    server_->stop_listening();
  }
}

net::TlsContextPtr SentinelService::client_tls() {
  const std::vector<ListenerPlan>& listeners = setup_.plans.listeners();
  const auto found = std::ranges::find(listeners, setup_.ring.config()->name, &ListenerPlan::pool);
  return found == listeners.end() ? nullptr : found->service.tls;
}

void SentinelService::review() {
  net::Loop& loop = *setup_.control.loop;
  loop.timers().arm(timer_, loop.now() + kSentinelReviewInterval);
  const convergence::Report report =
      setup_.ring.convergence_report().value_or(convergence::Report());
  if (has_quorum(report)) {
    quorum_at_ = loop.now();
  } else if (quorum_at_ && loop.now() - *quorum_at_ >= kTimeWithoutQuorumMax) {
    quorum_at_.reset();
    close_clients();
  }
  ring::SentinelView view = ring::sentinel_view_of(name_, report);
  if (!quorum_at_) {
    view.primary.reset();
  }
  server_->follow(std::move(view));
}

void SentinelService::close_clients() {
  setup_.control.log->write(
      base::LogLevel::Warning, "ring",
      "this node has no quorum, so it closes its clients' connections and names no primary");
  const auto close = [](front::Session& session) { session.abort("no quorum"); };
  const auto close_all = [close, name = setup_.ring.config()->name](const Worker::Parts& parts) {
    for (const Worker::ServiceSlot& slot : parts.services) {
      if (slot.pool == name) {
        slot.service->for_each_session(close);
      }
    }
  };
  for (const auto& worker : setup_.workers.all()) {
    worker->visit(close_all);
  }
}

}  // namespace kvferry::runtime
