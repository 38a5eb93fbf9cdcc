#include "ring/node/node_keeper.h"

#include <algorithm>
#include <chrono>
#include <random>
#include <string>
#include <unistd.h>
#include <utility>

#include "core/base/check.h"
#include "core/net/listen_address.h"
#include "core/protocol/dnode/session_key.h"
#include "ring/node/peer_tls.h"
#include "ring/peer/throttle.h"

namespace kvferry::ring {

namespace {

/// Nodes that run the original C implementation of Dynomite accept a gossip message only if it is
/// at least this many bytes shorter than their buffer size.
constexpr std::size_t kGossipMargin = 64;

Moment now_of(const net::Loop& loop) {
  return {.steady = loop.now(),
          .wall = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now())};
}

/// Returns `state` unchanged unless it is NORMAL or JOINING. For those two, the result is NORMAL if
/// the node is a member of the ring, and otherwise JOINING.
NodeState shown_state(NodeState state, const NodePlan& plan) {
  if (state != NodeState::Normal && state != NodeState::Joining) {
    return state;
  }
  return plan.is_member() ? NodeState::Normal : NodeState::Joining;
}

base::Result<net::Address> address_of(const NodeAddress& address) {
  return address.path.empty() ? net::resolve_listen_address(address.host, address.port)
                              : net::Address::from_path(address.path);
}

/// A gossip connection to a node outside the ring is closed after this many gossip rounds without
/// use. This also limits the number of those connections, because each round has only a few
/// targets.
constexpr int kOutsiderIdleRoundsMax = 10;

}  // namespace

base::Result<std::unique_ptr<NodeKeeper>> NodeKeeper::make(const Context& context,
                                                           const NodeConfig& config,
                                                           std::size_t workers) {
  std::unique_ptr<NodeKeeper> keeper(new NodeKeeper(context));
  auto plan = std::make_shared<NodePlan>();
  plan->config = config;
  if (config.remote_messages_per_second != 0) {
    plan->remote_rate = std::make_shared<MessageRate>(config.remote_messages_per_second);
  }
  plan->levels = {.read = config.read_consistency,
                  .write = config.write_consistency,
                  .fails_over = config.has_read_failover};
  plan->convergence = context.convergence;
  if (auto made = keeper->set_discovered(places_of(config), *plan); !made) {
    return std::move(made).error();
  }
  if (auto opened = keeper->open_secrets(*plan); !opened) {
    return std::move(opened).error();
  }
  if (auto opened = keeper->open_provider(*plan); !opened) {
    return std::move(opened).error();
  }
  keeper->plan_ = std::move(plan);
  if (auto opened = keeper->open_port(workers); !opened) {
    return std::move(opened).error();
  }
  for (std::size_t index = 0; index < workers; ++index) {
    keeper->figures_.push_back(std::make_shared<RingStats>());
  }
  if (config.has_gossip) {
    keeper->gossip_state_ = std::make_unique<GossipState>(*keeper, config);
  }
  return keeper;
}

std::uint64_t NodeKeeper::sum(RingStat figure) const {
  std::uint64_t sum = 0;
  for (const std::shared_ptr<RingStats>& figures : figures_) {
    sum += figures->get(figure);
  }
  return sum;
}

NodeKeeper::~NodeKeeper() {
  for (const int socket : sockets_) {
    if (socket >= 0) {
      close(socket);
    }
  }
}

base::Result<void> NodeKeeper::open_secrets(NodePlan& plan) const {
  const NodeConfig& config = plan.config;
  if (config.secure != SecureOption::None) {
    auto key = dnode::RingKey::open(config.pem_key_file);
    if (!key) {
      return base::Error(key.error().code(), "pem_key_file: " + key.error().text());
    }
    plan.ring_key = std::make_shared<const dnode::RingKey>(std::move(key).value());
  }
  auto tls = open_peer_tls(config, context_.tls_monitor);
  if (!tls) {
    return std::move(tls).error();
  }
  plan.tls = std::move(tls).value();
  return {};
}

base::Result<void> NodeKeeper::open_port(std::size_t workers) {
  sockets_.assign(workers, -1);
  if (!config().peer_listen.is_set()) {
    return {};
  }
  auto address = address_of(config().peer_listen);
  if (!address) {
    return base::Error(address.error().code(), "dyn_listen: " + address.error().text());
  }
  const net::ListenOptions options{.backlog = static_cast<int>(config().backlog)};
  if (!address->is_unix()) {
    if (auto unused = net::check_unused(*address); !unused) {
      return unused;
    }
  }
  for (std::size_t index = 0; index < workers; ++index) {
    if (index > 0 && address->is_unix()) {
      sockets_[index] = dup(sockets_[0]);
      continue;
    }
    auto socket = net::open_listening_socket(*address, options);
    if (!socket) {
      return std::move(socket).error();
    }
    sockets_[index] = *socket;
  }
  return {};
}

void NodeKeeper::set_state(NodeState state) {
  if (gossip_state_ != nullptr) {
    gossip_state_->members.set_state(state, now_of(context_.loop));
    follow_members();
  }
  auto plan = std::make_shared<NodePlan>(*plan_);
  plan->state = shown_state(state, *plan);
  plan_ = std::move(plan);
  context_.publish();
}

void NodeKeeper::set_membership(bool knows_members, bool has_lost_token,
                                std::string_view exclusion) {
  if (knows_members == plan_->knows_members && has_lost_token == plan_->has_lost_token &&
      exclusion == plan_->exclusion) {
    return;
  }
  auto plan = std::make_shared<NodePlan>(*plan_);
  plan->knows_members = knows_members;
  plan->has_lost_token = has_lost_token;
  plan->exclusion = exclusion;
  plan->state = shown_state(plan->state, *plan);
  plan_ = std::move(plan);
  context_.publish();
}

base::Result<void> NodeKeeper::prepare_reload(const NodeConfig& wanted) {
  auto tls = open_peer_tls(wanted, context_.tls_monitor);
  if (!tls) {
    return std::move(tls).error();
  }
  prepared_tls_ = std::move(tls).value();
  return {};
}

void NodeKeeper::reconfigure(const NodeConfig& wanted) {
  KVF_CHECK(prepared_tls_.listener != nullptr || !wanted.requires_peer_certificates());
  // The searches for a name's working address, and the gossip with nodes outside the ring, would
  // keep connecting with the old certificates.
  for (const std::unique_ptr<Name>& name : names_) {
    name->search.reset();
  }
  if (gossip_state_ != nullptr) {
    for (auto& [host, outsider] : gossip_state_->outsiders) {
      outsider.link.reset();
    }
  }
  auto plan = std::make_shared<NodePlan>(*plan_);
  plan->tls = std::exchange(prepared_tls_, {});
  if (wanted.read_consistency != config().read_consistency) {
    plan->levels.read = wanted.read_consistency;
  }
  if (wanted.write_consistency != config().write_consistency) {
    plan->levels.write = wanted.write_consistency;
  }
  plan->config = wanted;
  plan_ = std::move(plan);
  context_.publish();
}

void NodeKeeper::set_levels(const Levels& levels) {
  auto plan = std::make_shared<NodePlan>(*plan_);
  plan->levels = levels;
  plan_ = std::move(plan);
  context_.publish();
}

void NodeKeeper::set_tuning(PeerTuning tuning) {
  auto plan = std::make_shared<NodePlan>(*plan_);
  plan->tuning = std::move(tuning);
  plan_ = std::move(plan);
  context_.publish();
}

bool NodeKeeper::hold_down(std::string_view host, bool is_down) {
  auto plan = std::make_shared<NodePlan>(*plan_);
  bool is_known = host == "all";
  for (PeerPlace& place : plan->places) {
    if (host == "all" || place.host == host) {
      place.is_held_down = is_down;
      is_known = true;
    }
  }
  plan_ = std::move(plan);
  context_.publish();
  return is_known;
}

int NodeKeeper::take_socket(std::size_t index) {
  return std::exchange(sockets_[index], -1);
}

NodeKeeper::GossipState::GossipState(NodeKeeper& keeper, const NodeConfig& config)
    : members({.datacenter = config.datacenter,
               .rack = config.rack,
               .host = config.peer_address().host,
               .port = config.peer_address().port,
               .tokens = config.tokens},
              // The ring may include nodes that run the original C implementation of Dynomite, so
              // use only the gossip options that those nodes tolerate.
              {.interval = config.gossip_interval,
               .accepts_datacenters = false,
               .keeps_left_tokens = true},
              now_of(keeper.context_.loop)),
      gossip(members, config.buffer_bytes - kGossipMargin),
      timer(net::Timer::Callback::to<&NodeKeeper::on_round>(&keeper)) {
  members.merge_seeds(config.seeds, now_of(keeper.context_.loop));
}

void NodeKeeper::start() {
  is_started_ = true;
  for (const std::unique_ptr<Name>& name : names_) {
    name->dns.start();
  }
  if (provider_ != nullptr) {
    provider_->start();
  }
  if (gossip_state_ != nullptr) {
    on_round();
  }
}

void NodeKeeper::on_round() {
  const Moment now = now_of(context_.loop);
  std::random_device device;
  const std::uint64_t random = (std::uint64_t{device()} << 32U) | device();
  send_round(gossip_state_->gossip.on_round(now, random), random);
  follow_members();
  context_.loop.timers().arm(gossip_state_->timer, context_.loop.now() + config().gossip_interval);
}

void NodeKeeper::on_gossip(std::string_view payload) {
  if (gossip_state_ != nullptr) {
    gossip_state_->gossip.on_payload(payload, now_of(context_.loop));
    follow_members();
  }
}

void NodeKeeper::on_contacts(const std::vector<std::string>& hosts) {
  for (const std::string& host : hosts) {
    if (gossip_state_ != nullptr) {
      gossip_state_->members.on_contact(host, now_of(context_.loop));
    }
  }
}

/// Rebuilds the plan's rings if gossip has changed the members, and makes this node refuse requests
/// if another node has taken its tokens.
void NodeKeeper::follow_members() {
  const std::shared_ptr<const MembershipSnapshot> known = gossip_state_->members.snapshot();
  if (std::exchange(gossip_state_->version, known->version) != known->version &&
      known->self() != nullptr) {
    change_places(places_of(*known));
  }
  const bool has_lost_token = has_lost_token_to_gossip();
  if (has_lost_token && !plan_->has_lost_token) {
    context_.log.write(base::LogLevel::Error, "ring",
                       "another node has taken this node's tokens, so this node refuses all "
                       "requests; stop it, or claim the tokens again with /state/normal",
                       {{"node", config().label()}});
  }
  set_membership(plan_->knows_members, has_lost_token, plan_->exclusion);
}

/// Returns whether gossip has given this node's tokens (its positions on the ring) to another node.
/// This is never the case once a majority has agreed on a list of members, because only a change of
/// that list then moves a token.
bool NodeKeeper::has_lost_token_to_gossip() const {
  return gossip_state_ != nullptr && gossip_state_->members.has_lost_tokens() &&
         (directory_ == nullptr || !directory_->is_agreed);
}

void NodeKeeper::merge_seeds(const std::vector<Seed>& seeds) {
  gossip_state_->members.merge_seeds(seeds, now_of(context_.loop));
  follow_members();
}

void NodeKeeper::send_round(const GossipRound& round, std::uint64_t random) {
  for (auto& [host, outsider] : gossip_state_->outsiders) {
    ++outsider.idle_rounds;
  }
  for (const GossipAddress& target : round.targets) {
    const bool is_member = std::ranges::count(plan_->places, target.host, &PeerPlace::host) != 0;
    for (const std::string& payload : round.payloads) {
      if (is_member) {
        context_.gossip(target.host, payload);
      } else {
        tell_outsider(target, payload, random);
      }
    }
  }
  std::erase_if(gossip_state_->outsiders, [](const auto& entry) {
    return entry.second.idle_rounds > kOutsiderIdleRoundsMax;
  });
}

void NodeKeeper::tell_outsider(const GossipAddress& target, std::string_view payload,
                               std::uint64_t random) {
  const net::Address address = find_address(target.host, target.port);
  if (!address.is_set()) {
    // The target's name is not resolved yet. Skip this payload; a later round will have the
    // address.
    return;
  }
  Outsider& outsider = gossip_state_->outsiders[target.host];
  if (outsider.link == nullptr) {
    const PeerLinkOptions options{.address = address,
                                  .host = target.host,
                                  .is_same_dc = target.is_same_datacenter,
                                  .tls = target.is_same_datacenter
                                             ? plan_->tls.towards(config().datacenter)
                                             : plan_->tls.others,
                                  .buffer_bytes = config().buffer_bytes};
    outsider.link = std::make_unique<PeerGossipLink>(context_.loop, options, random);
  }
  outsider.idle_rounds = 0;
  outsider.link->send(outsider.payloads++, payload);
}

base::Result<void> NodeKeeper::open_provider(NodePlan& plan) {
  if (plan.config.seed_provider == SeedProvider::Simple && !context_.open_provider) {
    return {};
  }
  const ProviderContext context{
      .loop = context_.loop,
      .log = context_.log,
      .on_changed = [this](const Peers& peers) { follow_provider(peers); },
      .tls_monitor = context_.tls_monitor};
  auto opened = context_.open_provider ? context_.open_provider(context, plan.config)
                                       : Provider::open(context, plan.config);
  if (!opened) {
    return std::move(opened).error();
  }
  provider_ = std::move(opened).value();
  if (!provider_->peers()) {
    plan.knows_members = false;
    plan.state = NodeState::Joining;
  }
  return {};
}

/// Applies the list of peers from the seed provider (the discovery service). `peers` is unset if
/// the provider says that this node is not a member, and the ring then shrinks to this node alone.
/// Such a node would treat all keys as its own. So the node stops serving before its ring shrinks,
/// and resumes only after the full ring is built again.
void NodeKeeper::follow_provider(const Peers& peers) {
  if (!peers) {
    set_membership(plan_->knows_members, true, plan_->exclusion);
  }
  NodeConfig told = config();
  told.seeds = peers.value_or(std::vector<Seed>());
  if (gossip_state_ != nullptr) {
    merge_seeds(told.seeds);
  } else {
    change_places(places_of(told));
  }
  if (peers) {
    set_membership(true, has_lost_token_to_gossip(), plan_->exclusion);
  }
}

/// Stops tracking the DNS names that the current plan does not use. A name whose lookup is in
/// progress is kept until a later change of the ring.
void NodeKeeper::forget_unused_names() {
  std::erase_if(names_, [this](const std::unique_ptr<Name>& name) {
    const auto is_probed = [&](const Probe& probe) { return probe.place.host == name->dns.host(); };
    return !name->dns.is_resolving() && std::ranges::none_of(plan_->probes, is_probed) &&
           std::ranges::count(plan_->places, name->dns.host(), &PeerPlace::host) == 0;
  });
}

}  // namespace kvferry::ring
