// NodeKeeper: control's side of the node of a ring that this server is: the ring itself, what the
// names of other nodes resolve to, what nodes tell each other, and the port where they connect.
//
//   file --> places --> rings --> NodePlan --> workers
//   gossip --> Membership --^        ^-- answers of the resolver, operators
//   seed provider --> places, or Membership where there is gossip
//
// Threads: control.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/metrics_model.h"
#include "backend/address_search.h"
#include "base/log.h"
#include "base/result.h"
#include "net/dns_tracker.h"
#include "net/loop.h"
#include "net/resolver.h"
#include "net/timer.h"
#include "ring/discovery/provider.h"
#include "ring/membership/gossip.h"
#include "ring/membership/membership.h"
#include "ring/node/node_plan.h"
#include "ring/node/ring_figures.h"
#include "ring/peer/peer_gossip_link.h"

namespace kvferry::ring {

/// Creates a seed provider that the configuration does not describe.
using OpenProvider =
    std::function<std::unique_ptr<Provider>(const ProviderContext&, const NodeConfig&)>;

class NodeKeeper {
 public:
  /// What control lends it; all of it outlives the keeper.
  struct Context {
    net::Loop& loop;
    net::Resolver& resolver;
    base::Log& log;
    std::function<void()> publish;  // Hands plan() to the workers.
    /// Has a worker send gossip to the node at `host`.
    std::function<void(std::string host, std::string payload)> gossip;
    net::TlsMonitor* tls_monitor = nullptr;
    std::shared_ptr<convergence::Hub> convergence{};  // Null with `convergence: off`.
    OpenProvider open_provider{};  // If set, it replaces the configured provider.
  };

  /// Reads keys and certificates, and opens the peer port for `workers`.
  static base::Result<std::unique_ptr<NodeKeeper>> make(const Context& context,
                                                        const NodeConfig& config,
                                                        std::size_t workers);
  ~NodeKeeper();
  NodeKeeper(const NodeKeeper&) = delete;
  NodeKeeper& operator=(const NodeKeeper&) = delete;

  /// Starts looking up names, and telling others of this node where the file wants that.
  void start();
  const std::shared_ptr<const NodePlan>& plan() const { return plan_; }
  const NodeConfig& config() const { return plan_->config; }

  // What workers hear of other nodes.

  void on_gossip(std::string_view payload);
  /// Connections stand to these hosts.
  void on_contacts(const std::vector<std::string>& hosts);
  /// A connection to `peer` has failed. If its host is a name, the name is resolved again, and the
  /// peer moves to another of its addresses when the one in use accepts no connection.
  void on_peer_failed(const PeerPlace& peer);

  /// Leaves the nodes with these convergence ids out of the ring, even if the seeds still name
  /// them.
  void set_departed(const std::vector<std::uint64_t>& ids);

  // What operators change while the server runs.

  /// Takes over a file that was read again (ring::is_reloadable). A level that an operator has
  /// set stays, unless the file has changed that one.
  void reconfigure(const NodeConfig& wanted);
  /// Decides what this node does with requests. With gossip, NORMAL also claims lost tokens again.
  void set_state(NodeState state);
  /// For the requests that follow.
  void set_levels(const Levels& levels);
  void set_tuning(PeerTuning tuning);
  /// Reads them again, for the connections that follow. After an error the old ones stay.
  base::Result<void> reload_certificates();
  /// Nodes at `host`, or `all`, are asked nothing from now on, or may be asked again. False: there
  /// is no such node.
  bool hold_down(std::string_view host, bool is_down);

  /// What worker `index` counts.
  const std::shared_ptr<RingFigures>& figures(std::size_t index) const { return figures_[index]; }
  /// The sum over all workers.
  std::uint64_t sum(RingFigure figure) const;
  /// Adds the figures of the seed provider, where there is one.
  void collect_seeds(admin::MetricsModel& model) const;
  /// The listening socket of worker `index`, once; -1 when there is no peer port.
  int take_socket(std::size_t index);

 private:
  /// A node of the ring, and where it is said to be.
  struct Place {
    RingNode node;
    std::string host;
    std::uint16_t port = 0;
    bool is_self = false;
  };

  /// The host name of another node, and the address that is in use for it.
  struct Name {
    Name(NodeKeeper& keeper, std::string host, std::uint16_t port);

    net::DnsTracker dns;
    net::Address address;                            // Not set until the first answer.
    std::vector<net::Address> addresses;             // Those of the last answer.
    std::unique_ptr<backend::AddressSearch> search;  // Null until a connection fails.
  };

  /// A node whose token another one has. Workers are not connected to it, yet it has to be told.
  struct Outsider {
    std::unique_ptr<PeerGossipLink> link;
    std::uint64_t payloads = 0;
    int idle_rounds = 0;
  };

  /// What nodes tell each other; there where the file wants gossip.
  struct Talk {
    Talk(NodeKeeper& keeper, const NodeConfig& config);

    Membership members;
    Gossip gossip;
    std::map<std::string, Outsider> outsiders;  // By host.
    std::uint64_t version = 0;                  // Of the members that the plan has.
    net::Timer timer;
  };

  explicit NodeKeeper(Context context) : context_(std::move(context)) {}

  base::Result<void> open_secrets(NodePlan& plan) const;
  base::Result<void> open_port(std::size_t workers);
  static std::vector<Place> places_of(const NodeConfig& config);
  static std::vector<Place> places_of(const MembershipSnapshot& known);
  /// Makes the rings of `plan`.
  base::Result<void> set_places(const std::vector<Place>& places, NodePlan& plan);
  void on_round();
  void follow_members();
  /// Publishes both flags of NodePlan if one has changed. NORMAL becomes JOINING while the node is
  /// not a member, and the other states stay.
  void set_membership(bool knows_members, bool has_lost_token);
  void merge_seeds(const std::vector<Seed>& seeds);
  /// Publishes the rings of `places`, unless they are those of the plan.
  void change_places(const std::vector<Place>& places);

  // In node_keeper_gossip.cc.
  void send_round(const GossipRound& round, std::uint64_t random);
  void tell_outsider(const GossipAddress& target, std::string_view payload, std::uint64_t random);

  // In node_keeper_names.cc.
  Name* find_name(const std::string& host, std::uint16_t port) const;
  net::Address find_address(const std::string& host, std::uint16_t port);
  void on_resolved(Name& name, const base::Result<net::Resolution>& answer);
  void on_address_found(Name& name, const net::Address& address);
  void renew_address(const Name& name);

  // In node_keeper_seeds.cc.
  base::Result<void> open_provider(NodePlan& plan);
  void follow_provider(const Peers& peers);
  void forget_unused_names();

  Context context_;
  std::shared_ptr<const NodePlan> plan_;
  std::vector<Place> places_;  // As last reported, including departed nodes.
  std::vector<std::uint64_t> departed_;
  std::vector<std::unique_ptr<Name>> names_;
  std::unique_ptr<Talk> talk_;          // Null: members are those of the file.
  std::unique_ptr<Provider> provider_;  // Null: simple_provider.
  std::vector<int> sockets_;
  std::vector<std::shared_ptr<RingFigures>> figures_;  // By worker.
  bool is_started_ = false;
};

}  // namespace kvferry::ring
