#include "ring/node/local_node.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/base/check.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/pool/redis/resp3_upgrader.h"
#include "ring/dynomite/c_compat.h"
#include "ring/node/peer_options.h"
#include "ring/service/redis_operation.h"

namespace kvferry::ring {

namespace {

/// Incoming peer connections that arrive within this time cause only one call of
/// on_ring_peer_arrived(), which makes all workers reconnect to their peers.
constexpr base::Millis kArrivalGatherTime{10};
constexpr base::Millis kMessageDrainCheck{10};

bool is_redis(const NodeConfig& config) {
  return config.protocol == StoreProtocol::Redis;
}

/// Returns whether the request has arrived completely. The coordinator refuses an incomplete
/// (streamed) request at once.
bool is_whole(const redis::Request& request) {
  return request.is_complete();
}

bool is_whole(const memcache::Request& request) {
  return request.has_complete_value;
}

bool holds_all_keys(const NodePlan& plan) {
  const Ring& ring = *plan.whole.ring;
  return ring.group_count() == 1 && std::ranges::count(ring.owners(0), plan.whole.self) != 0 &&
         std::ranges::all_of(plan.config.bucket_types,
                             [](const BucketType& type) { return type.replicas_max == 0; });
}

bool is_level_command(std::string_view name) {
  return name.size() == ClientLevels::kCommand.size() &&
         std::ranges::equal(name, ClientLevels::kCommand, {}, base::to_upper);
}

}  // namespace

LocalNode::RingScope::RingScope(LocalNode& node, const RingPart& part, const Peers& peers,
                                const Levels& levels)
    : node_(node),
      store_(node.store_),
      part_(part),
      peers_(peers),
      for_reads_(part.members.size(), Failure::None),
      for_writes_(part.members.size(), Failure::None),
      coordinator(node.context_.calls, RingView(part.ring, part.self), *this, levels) {
  for (const std::uint32_t member : part.members) {
    if (peers[member] != nullptr) {
      audiences_.push_back(peers[member]->audience.get());
    }
  }
  renew();
}

void LocalNode::RingScope::publish(call::Call& call, const redis::Request& request) {
  node_.channels_.publish(call, request, audiences_);
}

void LocalNode::RingScope::relay_message(const call::Origin& origin,
                                         const redis::Request& request) {
  if (!store_.is_refused(false) && !node_.epochs_.back()->plan->config.has_c_nodes) {
    for (Publisher::Audience* const audience : audiences_) {
      audience->post(origin, request);
    }
  }
}

call::Target& LocalNode::RingScope::target(std::uint32_t node, bool is_forward) {
  return node == part_.self ? store_ : peer(node).target(is_forward);
}

void LocalNode::RingScope::on_decided(const Decision& decision) {
  if (!decision.quorum.missed().empty()) [[unlikely]] {
    node_.missed_.add(decision, *part_.ring);
  }
  if (node_.is_logging_decisions_) [[unlikely]] {
    node_.host_.on_ring_decision(decision, *part_.ring);
  }
}

void LocalNode::RingScope::renew() {
  for (std::uint32_t node = 0; node < for_reads_.size(); ++node) {
    const std::shared_ptr<Peer>& peer = peers_[part_.members[node]];
    if (node == part_.self) {
      for_reads_[node] = store_.is_refused(false) ? Failure::Refused : Failure::None;
      for_writes_[node] = store_.is_refused(true) ? Failure::Refused : Failure::None;
    } else {
      for_reads_[node] = peer == nullptr ? Failure::NotConnected : peer->node->read_failure();
      for_writes_[node] = peer == nullptr ? Failure::NotConnected : peer->node->failure();
    }
  }
}

LocalNode::RingEpoch::RingEpoch(LocalNode& node, std::shared_ptr<const NodePlan> plan_in,
                                Peers peers_in)
    : plan(std::move(plan_in)),
      peers(std::move(peers_in)),
      whole(node, plan->whole, peers, plan->levels),
      datacenter(node, plan->datacenter, peers, Levels()) {
  whole.coordinator.set_client_levels(&node.client_levels_);
  whole.coordinator.set_bucket_types({plan->config.bucket_types, plan->config.default_bucket_type});
  whole.coordinator.set_shadow(plan->shadow);
  if (node.convergence_ != nullptr) {
    versioned = node.convergence_->attach(whole.coordinator);
  }
  if (plan->config.has_c_nodes) {
    whole.coordinator.set_cursor_form(ScanCursors::Form::Plain);
  }
  if (!node.epochs_.empty()) {
    whole.coordinator.share_pending_reads(node.epochs_.back()->whole.coordinator);
  }
}

bool LocalNode::refuse_if_not_member(call::Call& call) const {
  const NodePlan& plan = *epochs_.back()->plan;
  if (plan.is_member()) [[likely]] {
    return false;
  }
  if (plan.exclusion.empty()) {
    fail_call(call, Failure::Refused, is_redis(plan.config));
    return true;
  }
  const std::string text = "kvferry: this node is kept out of the ring, because " +
                           std::string(plan.exclusion) + "; see `kvferry ring status` on it";
  fail_call(call, text, to_call_failure(Failure::Refused), is_redis(plan.config));
  return true;
}

convergence::ClientSessions* LocalNode::sessions() const {
  return convergence_ != nullptr && is_redis(epochs_.back()->plan->config)
             ? &convergence_->sessions()
             : nullptr;
}

bool LocalNode::take_level(call::Call& call, const redis::Request& request) {
  if (!is_level_command(request.args.front())) [[likely]] {
    return false;
  }
  const auto level = request.args.size() == 2 ? find_consistency(request.args[1]) : std::nullopt;
  if (!level) {
    reject_redis(call,
                 "ERR kvferry: the level must be one of DC_ONE, DC_QUORUM, DC_SAFE_QUORUM, "
                 "DC_EACH_SAFE_QUORUM");
    return true;
  }
  client_levels_.set(request.client_id, *level);
  call::answer(call, "+OK\r\n", memcache::ReplyCode::Ok);
  return true;
}

template <typename Request>
void LocalNode::send_in_order(call::Call& call, const Request& request,
                              const LevelOverride& wanted) {
  if (convergence_ != nullptr && is_whole(request)) {
    convergence_->send(call, request, wanted);
  } else if (!plain_guard_.is_open() && is_whole(request) && !is_shut_) [[unlikely]] {
    plain_guard_.hold(call, request, wanted);
  } else {
    epochs_.back()->whole.coordinator.send(call, request, wanted);
  }
}

void LocalNode::send_plain(call::Call& call, request::RouteRequest& request,
                           const LevelOverride& wanted) {
  if (const request::RouteCommand* const command = request.redis()) {
    const redis::Request* const single = command->ask().request;
    KVF_CHECK(single != nullptr);  // The guard holds no transaction.
    coordinator().send(call, *single, wanted);
  } else {
    coordinator().send(call, request.wire(), wanted);
  }
}

void LocalNode::send(call::Call& call, const redis::Request& request, const LevelOverride& wanted) {
  if (take_level(call, request) || refuse_if_not_member(call)) {
    return;
  }
  // A request that a Lua routing script has passed on may name a database other than 0. With
  // `convergence: off`, the protocol between nodes has no way to name a database, so refuse the
  // request.
  if (request.database != 0 && convergence_ == nullptr) [[unlikely]] {
    reject_redis(call, "ERR kvferry: a ring supports only database 0");
    return;
  }
  const NodeConfig& config = epochs_.back()->plan->config;
  if (config.has_c_nodes && plan_request(request, {}).reach != RequestPlan::Reach::OwnStore) {
    if (const auto refusal = c_node_refusal(request, config.buffer_bytes); !refusal.empty()) {
      reject_redis(call, refusal);
      return;
    }
  }
  if (request.version == resp::Version::Two) {
    send_in_order(call, request, wanted);
    return;
  }
  redis::Request asked = request;
  if (convergence_ == nullptr || !convergence::has_own_reply_types(request.command)) {
    asked.version = resp::Version::Two;
  }
  send_in_order(pool::Resp3Upgrader::always(context_, call, request), asked, wanted);
}

void LocalNode::send(call::Call& call, const memcache::Request& request,
                     const LevelOverride& wanted) {
  if (refuse_if_not_member(call)) {
    return;
  }
  if (epochs_.back()->plan->config.has_c_nodes && request.key_count != 0) {
    if (const auto refusal = c_node_refusal(request); !refusal.empty()) {
      call::fail(call, refusal, call::not_sent(call::FailureKind::Rejected));
      return;
    }
  }
  send_in_order(call, request, wanted);
}

LocalNode::LocalNode(LocalNodeHost& host, const pool::PoolContext& context,
                     std::shared_ptr<const NodePlan> plan, const OwnStore& store)
    : host_(host),
      context_(context),
      store_(store),
      channels_(context, store.embedded, store_),
      peers_(*this, context.loop, stats_, channels_.publisher()),
      convergence_(make_convergence(*plan)),
      plain_guard_(*this, context.loop, context.calls, store_, *plan),
      service_(*this, context.loop, context.calls, stats_,
               convergence_ != nullptr
                   ? convergence_->peer_targets()
                   : PeerTargets{.store = &plain_guard_, .datacenter = &datacenter_target_},
               PeerSessionOptions{.is_redis = is_redis(plan->config),
                                  .ring_key = plan->ring_key,
                                  .buffer_bytes = plan->config.buffer_bytes,
                                  .refuses_plain_frames = plan->config.refuses_plain_frames(),
                                  .has_messages = convergence_ != nullptr}) {
  if (plan->convergence != nullptr) {
    store_.guard_scripts(context.calls, plan->convergence->scripts(), plan->config.ring.hash_tag);
  }
  follow(std::move(plan));
}

LocalNode::~LocalNode() = default;

std::unique_ptr<convergence::WorkerService> LocalNode::make_convergence(const NodePlan& plan) {
  if (plan.convergence == nullptr) {
    return nullptr;
  }
  const convergence::WorkerService::Targets targets{channels_, datacenter_target_, *this};
  return std::make_unique<convergence::WorkerService>(plan.convergence, context_,
                                                      is_redis(plan.config), targets);
}

void LocalNode::run_engine(const convergence::StorePlace& store) {
  if (convergence_ == nullptr || is_shut_) {
    return;
  }
  if (convergence::EngineRunner* const runner = convergence_->runner()) {
    runner->relocate(store);
    return;
  }
  const NodePlan& plan = *epochs_.back()->plan;
  convergence_->start_engine(stats_,
                             {.settings = engine_settings_of(plan.config),
                              .is_redis = is_redis(plan.config),
                              .is_managed = plan.config.managed.is_on(),
                              .store = store,
                              .peer_port = &service_},
                             engine_plan_of(plan));
}

void LocalNode::follow(std::shared_ptr<const NodePlan> plan) {
  if (is_shut_) {
    return;
  }
  store_.set_state(plan->is_member() ? plan->state : NodeState::Joining);
  service_.set_tls({.context = plan->tls.listener, .is_optional = plan->tls.is_optional});
  if (convergence_ != nullptr) {
    convergence_->set_buckets({plan->config.bucket_types, plan->config.default_bucket_type});
    if (!holds_all_keys(*plan)) {
      convergence_->guard().dismiss();
    }
    if (convergence::EngineRunner* const runner = convergence_->runner()) {
      runner->follow(engine_plan_of(*plan));
    }
  }
  Peers peers = peers_.follow(*plan);
  epochs_.push_back(std::make_unique<RingEpoch>(*this, std::move(plan), std::move(peers)));
}

call::SubscriptionHub* LocalNode::hub(std::string_view channel) {
  const bool is_served = convergence_ != nullptr && is_redis(epochs_.back()->plan->config);
  return is_served ? channels_.hub(channel) : nullptr;
}

std::string_view LocalNode::list_sources(std::vector<call::ReachedSource>& sources) {
  if (convergence_ == nullptr || !holds_all_keys(*epochs_.back()->plan)) {
    return "ERR kvferry: CLIENT TRACKING on a ring needs 'convergence: on', one node in each rack, "
           "and no bucket type with an n_val";
  }
  auto* const store = dynamic_cast<call::Trackable*>(&store_.target());
  sources.push_back({.source = &convergence_->guard()});
  return store == nullptr ? call::kNotTrackableError : store->list_sources(sources);
}

void LocalNode::retry_peers() {
  peers_.retry();
  if (convergence_ != nullptr && convergence_->runner() != nullptr) {
    convergence_->runner()->retry_peers();
  }
}

void LocalNode::drain() {
  if (convergence_ == nullptr) {
    service_.drain();
    return;
  }
  service_.drain_plain();
  convergence_->sessions().drain();
  convergence_->transfer_leaderships();
  drain_messages();
}

/// Closes the peers' connections of a stopping node once they are no longer needed, and otherwise
/// checks again later. The leadership transfers and the unanswered requests of this node's clients
/// depend on messages that arrive on those connections.
void LocalNode::drain_messages() {
  if (convergence_->is_drained()) {
    service_.drain();
  } else {
    context_.loop.timers().arm(drain_timer_, context_.loop.now() + kMessageDrainCheck);
  }
}

void LocalNode::shut() {
  is_shut_ = true;
  arrival_timer_.cancel();
  plain_guard_.shut();
  store_.shut();
  service_.shut();
  drain_timer_.cancel();
  if (convergence_ != nullptr) {
    convergence_->shut();
  }
  peers_.stop();
}

bool LocalNode::is_over() const {
  return service_.session_count() == 0 && channels_.is_idle() && plain_guard_.is_idle() &&
         (convergence_ == nullptr || convergence_->is_over()) &&
         std::ranges::all_of(
             epochs_, [](const std::unique_ptr<RingEpoch>& epoch) { return epoch->is_idle(); });
}

void LocalNode::add_counts(const RingEpoch& epoch, RingCounts& counts) const {
  const RingCounts& whole = epoch.whole.coordinator.counts();
  counts.reads += whole.reads;
  counts.writes += whole.writes;
  counts.reads_not_agreed += whole.reads_not_agreed;
  counts.writes_not_agreed += whole.writes_not_agreed;
  counts.divergent_replies += whole.divergent_replies;
  counts.shadow_disagreements += whole.shadow_disagreements;
  counts.missed_writes += whole.missed_writes + epoch.datacenter.coordinator.counts().missed_writes;
}

void LocalNode::run_maintenance(RingStats& figures) {
  is_logging_decisions_ = host_.wants_ring_decisions();
  client_levels_.sweep([this](std::uint64_t client) { return host_.is_client_there(client); });
  std::erase_if(epochs_,
                [this, last = epochs_.back().get()](const std::unique_ptr<RingEpoch>& epoch) {
                  const bool is_past = epoch.get() != last && epoch->is_idle();
                  if (is_past) {
                    add_counts(*epoch, ended_);
                  }
                  return is_past;
                });
  peers_.run_maintenance();
  channels_.run_maintenance();
  RingCounts counts = ended_;
  for (const std::unique_ptr<RingEpoch>& epoch : epochs_) {
    add_counts(*epoch, counts);
  }
  using enum RingStat;
  figures.set(Reads, counts.reads);
  figures.set(Writes, counts.writes);
  figures.set(ReadsNotAgreed, counts.reads_not_agreed);
  figures.set(WritesNotAgreed, counts.writes_not_agreed);
  figures.set(DivergentReplies, counts.divergent_replies);
  figures.set(MissedWrites, counts.missed_writes);
  figures.set(ShadowDisagreements, counts.shadow_disagreements);
  report_peers(figures);
}

void LocalNode::report_peers(RingStats& figures) const {
  RingDetails details{.missed = missed_};
  details.local_latency.add(stats_.local_latency);
  details.remote_latency.add(stats_.remote_latency);
  const RingEpoch& epoch = *epochs_.back();
  for (std::size_t member = 0; member < epoch.peers.size(); ++member) {
    const std::shared_ptr<Peer>& peer = epoch.peers[member];
    if (peer != nullptr && peer->node->read_failure() == Failure::None) {
      details.reachable.emplace(epoch.plan->places[member].host, epoch.plan->places[member].port);
    }
  }
  figures.set_details(std::move(details));
  using enum RingStat;
  figures.set(PeerConnects, stats_.connects.get());
  figures.set(PeerFailures, stats_.failures.get());
  figures.set(PeerRequests, stats_.requests.get());
  figures.set(PeerTimeouts, stats_.timed_out.get());
  figures.set(PeerMismatches, stats_.mismatched.get());
  figures.set(PeerServed, stats_.served.get());
  figures.set(PeerGossip, stats_.gossip.get());
  figures.set(PeerReplies, stats_.replies.get());
  figures.set(PeerRequestBytes, stats_.request_bytes.get());
  figures.set(PeerReplyBytes, stats_.reply_bytes.get());
  figures.set(PeerResyncs, stats_.resyncs.get());
  figures.set(PeerEjections, stats_.ejections.get());
  figures.set(PeerLinks, stats_.links_up.get());
  figures.set(PeerSessions, stats_.sessions.get());
}

void LocalNode::on_peer_changed(PeerNode& node, std::string_view reason) {
  for (const std::unique_ptr<RingEpoch>& epoch : epochs_) {
    epoch->whole.renew();
    epoch->datacenter.renew();
  }
  if (const PeerPlace* const place = peers_.place_of(node); place != nullptr && !is_shut_) {
    host_.on_ring_link(*place, reason);
  }
}

void LocalNode::on_peer_arrived() {
  if (!arrival_timer_.is_armed()) {
    context_.loop.timers().arm(arrival_timer_, context_.loop.now() + kArrivalGatherTime);
  }
}

void LocalNode::on_peer_left(const net::Address& peer, std::string_view reason) {
  if (!reason.empty()) {
    host_.on_ring_session_lost(peer, reason);
  }
}

}  // namespace kvferry::ring
