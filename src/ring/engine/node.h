// Node: assembles the parts of one engine, runs their jobs in a fixed order, and passes the calls
// of each part on to those above it. Only the files of this folder know it.
//
// Threads:  one.
// Lifetime: Everything in Surroundings must outlive the node.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "ring/engine/backup/exports.h"
#include "ring/engine/members_host.h"
#include "ring/engine/ranges/range_parts.h"

namespace kvferry::convergence {

struct Node final : private StateObserver, private RepairHost, private PaxosHost {
  Node(const Surroundings& surroundings, Settings settings, const RingDescription& ring);

  const Routing& routing() const noexcept { return routing_; }
  /// Does the periodic work, and schedules itself again.
  void tick();

  EngineHost& host;
  MembersHost members_host{*this};
  const std::unique_ptr<RequestHandler> handler;

  // Each of these knows only the ones before it.
  SharedState shared;
  RepairParts repair{shared, *this};
  PaxosParts paxos{repair, *this};
  RangeParts ranges;
  Exports exports{ranges};

 private:
  void run_jobs(bool is_full) override;
  void on_store_opened(std::span<const StoredHardState> hard_states,
                       std::vector<Tenure> reloaded) override;
  void on_store_wiped() override;
  void on_peer_greeted(NodeId id) override { repair.anti_entropy.schedule_now(id); }
  void on_peer_replied(NodeId id, base::SteadyTime asked_at) override {
    ranges.fence.on_reply(id, asked_at);
  }
  void on_peer_down(NodeId id) override { ranges.logs.on_node_down(id); }
  Condition condition() const override;
  void extend_status(NodeId receiver, Status& status) override {
    ranges.protocol.extend(receiver, status);
  }
  void absorb_status(NodeId sender, Status& status) override {
    ranges.protocol.absorb(sender, status);
  }

  void on_unordered_write(const std::string& key, const Version& before,
                          const Version& after) override;
  base::Result<void> request_departure() override;
  bool has_logs() const override { return ranges.logs.is_on(); }
  bool are_logs_up_to_date() const override { return ranges.logs.is_up_to_date(); }
  bool leads(const LeaderTerm& term) const override;
  bool follows_log(NodeId owner, const Range& range) const override;
  bool may_install_logged(std::string_view key, RepairCause cause, bool is_recovery) override {
    return ranges.logs.admits(key, cause, is_recovery);
  }
  bool release_logs(const PlaceSet& places) override { return ranges.logs.release(places); }

  const std::string& ordering_datacenter() const override {
    return ranges.failover.ordering().datacenter;
  }
  bool is_copying(NodeId id) const override;
  bool lags_behind_log(const Range& range) const override;
  bool belongs_in_log(const Submit& request, const Range& range) const override;
  void pass_to_log(const Submit& request, Respond<SubmitReply> respond) override;

  Routing routing_;
};

}  // namespace kvferry::convergence
