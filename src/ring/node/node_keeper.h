// NodeKeeper is the control thread's part of this ring node. It tracks the members, resolves their
// names, runs gossip, opens the peer port, and publishes the result as a NodePlan.
//
//   file --> places --> rings --> NodePlan --> workers
//   gossip --> Membership --^        ^-- DNS results, operators' commands
//   seed provider --> places, or Membership if gossip is on
//
// A place is a node of the ring together with its address. With `convergence: on`, the discovered
// places are only proposals to the replication engine, and the rings are built from the engine's
// list of members (convergence::Directory) instead.
//
// Threads: Only the control thread uses this code.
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

#include "core/base/log.h"
#include "core/base/result.h"
#include "core/net/dns_tracker.h"
#include "core/net/loop.h"
#include "core/net/resolver.h"
#include "core/net/timer.h"
#include "proxy/backend/address_search.h"
#include "ring/discovery/provider.h"
#include "ring/gossip/gossip.h"
#include "ring/gossip/membership.h"
#include "ring/model/directory.h"
#include "ring/node/node_plan.h"
#include "ring/node/ring_stats.h"
#include "ring/peer/peer_gossip_link.h"

namespace kvferry::ring {

/// A factory for a custom seed provider (a source of the ring's node list), which replaces the
/// provider named in the configuration.
using OpenProvider =
    std::function<std::unique_ptr<Provider>(const ProviderContext&, const NodeConfig&)>;

class NodeKeeper {
 public:
  /// Everything that a Context refers to must outlive the NodeKeeper.
  struct Context {
    net::Loop& loop;
    net::Resolver& resolver;
    base::Log& log;
    std::function<void()> publish;  // Sends the current NodeKeeper::plan() to the workers.
    /// Makes a worker send gossip to the node at `host`.
    std::function<void(std::string host, std::string payload)> gossip;
    net::TlsMonitor* tls_monitor = nullptr;
    /// The state that threads share about the replication engine. Null with `convergence: off`.
    std::shared_ptr<convergence::Hub> convergence{};
    /// If set, this factory's seed provider replaces the configured one.
    OpenProvider open_provider{};
  };

  /// Reads keys and certificates, and opens the port for other nodes (`dyn_listen`) with one
  /// listening socket for each of the `workers` threads.
  static base::Result<std::unique_ptr<NodeKeeper>> make(const Context& context,
                                                        const NodeConfig& config,
                                                        std::size_t workers);
  ~NodeKeeper();
  NodeKeeper(const NodeKeeper&) = delete;
  NodeKeeper& operator=(const NodeKeeper&) = delete;

  /// Starts resolving the peers' names, and starts gossip if the configuration enables it.
  void start();
  const std::shared_ptr<const NodePlan>& plan() const { return plan_; }
  const NodeConfig& config() const { return plan_->config; }

  // The following functions receive reports from the workers.

  /// Merges a gossip message that another node has sent.
  void on_gossip(std::string_view payload);
  /// Reports that a worker has working connections to `hosts`, which gossip takes as a sign of
  /// life.
  void on_contacts(const std::vector<std::string>& hosts);
  /// Reports that a connection to `peer` has failed. If the peer's host is a DNS name, the name is
  /// resolved again. If the address in use accepts no connection, the keeper switches to another
  /// address of that name.
  void on_peer_failed(const PeerPlace& peer);
  /// Reports that a different node than expected has answered at a peer's address. The keeper then
  /// resolves all names again.
  void on_wrong_peer();
  bool has_names() const { return !names_.empty(); }

  /// Applies the replication engine's decisions about membership. `directory` lists the ring's
  /// members. While it is null, the nodes known from the configuration, gossip or a discovery
  /// service are the members. `exclusion` says why this node must refuse all requests, or is empty.
  void follow_engine(std::shared_ptr<const convergence::Directory> directory,
                     std::string_view exclusion);

  // The following functions carry out operators' commands.

  /// Reads the TLS certificates of a reloaded configuration, which must satisfy is_reloadable().
  base::Result<void> prepare_reload(const NodeConfig& wanted);
  /// Applies that configuration, and its certificates to future peer connections. A consistency
  /// level that an operator has set at run time stays, unless the reload changes it in the file.
  void reconfigure(const NodeConfig& wanted);
  /// Sets the node's state, such as NORMAL or STANDBY (membership_states.h). With gossip, setting
  /// NORMAL also reclaims the tokens that this node has lost to another node.
  void set_state(NodeState state);
  /// Sets the node's default consistency levels for future requests.
  void set_levels(const Levels& levels);
  /// Replaces the operator's timeout factor and reconnect requests for the connections to peers.
  void set_tuning(PeerTuning tuning);
  /// Stops or resumes requests to the nodes at `host`, which may be "all". Returns false if there
  /// is no such node.
  bool hold_down(std::string_view host, bool is_down);

  /// Returns the counters of the worker `index`, which must be below the `workers` given to make().
  const std::shared_ptr<RingStats>& figures(std::size_t index) const { return figures_[index]; }
  /// Returns the sum of one counter or gauge over all workers.
  std::uint64_t sum(RingStat figure) const;
  /// Returns the peers whose names do not exist according to the last DNS answer.
  PeerSet nonexistent_peers() const;
  /// Returns the counters of gossip events, which are all 0 if gossip is off.
  MembershipCounts gossip_counts() const {
    return gossip_state_ == nullptr ? MembershipCounts{} : gossip_state_->members.counts();
  }
  /// Returns the seed provider (the source of the ring's node list), or null with
  /// `simple_provider`, which uses only the seeds in the configuration file.
  const Provider* seed_provider() const noexcept { return provider_.get(); }
  /// Passes ownership of the peer port's listening socket for the worker `index` to the caller.
  /// `index` must be below the `workers` given to make(). Returns -1 on a second call, or if the
  /// node has no peer port.
  int take_socket(std::size_t index);

 private:
  /// A node of the ring and its announced address.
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
    /// The address in use. Unset until DNS has answered for the first time.
    net::Address address;
    /// Looks for a working address among the name's addresses. Null until a connection fails.
    std::unique_ptr<backend::AddressSearch> search;
    /// Whether the last DNS answer said that the name does not exist.
    bool is_nonexistent = false;
    bool has_answer = false;  // Whether a lookup has ended, with or without success.
    /// The address that the name has left at `moved_at`. It is unset if the name has returned.
    net::Address former{};
    base::SteadyTime moved_at{};
    /// Whether `address` has failed, or the wrong node has answered, since the last lookup ended.
    bool has_failed = false;
  };

  /// A gossip connection to a node that has lost its token (its position on the ring), and so is no
  /// member. The worker threads, which normally send the gossip, connect only to members, so
  /// NodeKeeper sends gossip to such a node directly.
  struct Outsider {
    std::unique_ptr<PeerGossipLink> link;
    std::uint64_t payloads = 0;
    int idle_rounds = 0;
  };

  /// The gossip state, which exists only if the file enables gossip.
  struct GossipState {
    GossipState(NodeKeeper& keeper, const NodeConfig& config);

    Membership members;
    Gossip gossip;
    /// The connections to nodes outside the ring, by host.
    std::map<std::string, Outsider> outsiders;
    /// The MembershipSnapshot::version from which the current NodePlan was built.
    std::uint64_t version = 0;
    net::Timer timer;
  };

  explicit NodeKeeper(Context context) : context_(std::move(context)) {}

  base::Result<void> open_secrets(NodePlan& plan) const;
  base::Result<void> open_port(std::size_t workers);
  void on_round();
  void follow_members();
  bool has_lost_token_to_gossip() const;
  /// Stores each argument in the NodePlan field of the same name, and sends the workers a new plan
  /// if any field has changed. The node's state changes from NORMAL to JOINING while the node is
  /// not a member of the ring, and returns to NORMAL afterwards. Other states are unaffected.
  void set_membership(bool knows_members, bool has_lost_token, std::string_view exclusion);
  void merge_seeds(const std::vector<Seed>& seeds);
  void send_round(const GossipRound& round, std::uint64_t random);
  void tell_outsider(const GossipAddress& target, std::string_view payload, std::uint64_t random);
  base::Result<void> open_provider(NodePlan& plan);
  void follow_provider(const Peers& peers);
  void forget_unused_names();

  // The following functions are defined in node_keeper_places.cc.
  static std::vector<Place> places_of(const NodeConfig& config);
  static std::vector<Place> places_of(const MembershipSnapshot& known);
  static Place place_of(const convergence::Destination& destination);
  std::vector<Place> member_places() const;
  PeerPlace peer_place_of(const Place& place, const NodePlan& before);
  /// Builds the hash rings and the peers' addresses in `plan` from the current members
  /// (member_places()).
  base::Result<void> set_places(NodePlan& plan);
  base::Result<void> set_discovered(std::vector<Place> places, NodePlan& plan);
  /// Replaces the list of nodes that gossip or the seed provider has discovered, and publishes a
  /// new plan if that changes anything.
  void change_places(std::vector<Place> places);
  /// Publishes `plan` to the workers, unless `made` is an error or `plan` has the same nodes and
  /// addresses as the current plan.
  void publish_places(std::shared_ptr<NodePlan> plan, const base::Result<void>& made);

  // The following functions are defined in node_keeper_names.cc.
  Name* find_name(const std::string& host, std::uint16_t port) const;
  net::Address find_address(const std::string& host, std::uint16_t port);
  void on_resolved(Name& name, const base::Result<net::Resolution>& answer);
  void on_address_found(Name& name, const net::Address& address);
  void renew_address(const Name& name);

  Context context_;
  std::shared_ptr<const NodePlan> plan_;
  PeerTlsContexts prepared_tls_;
  std::vector<Place> discovered_;
  /// The replication engine's list of members. While null, the discovered nodes form the ring.
  std::shared_ptr<const convergence::Directory> directory_;
  std::vector<std::unique_ptr<Name>> names_;
  std::unique_ptr<GossipState> gossip_state_;  // Null if gossip is off.
  /// The source of the ring's node list. Null with `simple_provider`, which uses the file's seeds.
  std::unique_ptr<Provider> provider_;
  std::vector<int> sockets_;
  /// The counters of each worker, by the worker's index.
  std::vector<std::shared_ptr<RingStats>> figures_;
  bool is_started_ = false;
};

}  // namespace kvferry::ring
