#include "ring/engine/node.h"

#include <algorithm>
#include <utility>

#include "ring/engine/reporting.h"

namespace kvferry::convergence {
namespace {

/// Background work may run this far ahead of its rate, so that small steps need no timer.
constexpr base::Millis kPaceBurst{50};

std::uint64_t placement_hash(const ring::RingOptions& options) {
  return hash_bytes(encode(options.hash) + encode(options.distribution) + options.hash_tag);
}

}  // namespace

Node::Node(const Surroundings& surroundings, Settings settings_in, const RingDescription& ring)
    : host(surroundings.host),
      environment(surroundings.environment),
      network(surroundings.network),
      store(surroundings.store),
      hints(surroundings.hints),
      settings(std::move(settings_in)),
      rules_hash(hash_bytes(settings.options.ordering_datacenter + encode(ring.buckets_hash),
                            placement_hash(ring.ring->options()))),
      buckets(ring.buckets),
      clock(environment),
      roster(ring.ring->options(), ring.ring->nodes()[ring.self]),
      state(*this, hash_bytes(encode(self()), placement_hash(ring.ring->options()))),
      messenger(*this, self()),
      failover(*this, hash_bytes(encode(ring.buckets_hash), placement_hash(ring.ring->options()))) {
}

bool Node::is_versioned(std::string_view key) const {
  const ring::BucketType* const bucket = buckets.find(plain_key_of(key));
  return bucket == nullptr || bucket->copies_max == 0;
}

std::string Node::name(NodeId id) const {
  const Roster::Member* const member = roster.find(id);
  if (member == nullptr) {
    return "an unknown node";
  }
  return member->address.empty() ? member->name : member->name + " (" + member->address + ")";
}

void Node::wake() {
  has_news_ = true;
  wake_for_routine();
}

void Node::wake_for_routine() {
  if (!std::exchange(is_awake_, true)) {
    environment.after(base::Millis(0), [this] { step(); });
  }
}

void Node::wake_after(base::Millis delay) {
  environment.after(delay, [this] { wake(); });
}

void Node::announce() {
  wake();
  if (std::exchange(is_announcing_, true)) {
    return;
  }
  const bool is_early = environment.now() - announced_at_ < kAnnounceIntervalMin;
  environment.after(is_early ? kAnnounceIntervalMin : base::Millis(0), [this] {
    is_announcing_ = false;
    announced_at_ = environment.now();
    status_schedule.exchange_all();
  });
}

void Node::pace(std::size_t bytes, base::Callback<void()> next) {
  constexpr double kMicrosPerSecond = 1e6;
  const base::SteadyTime now = environment.now();
  const auto rate = static_cast<double>(settings.options.repair_bytes_per_second);
  const base::Micros cost(static_cast<std::int64_t>(static_cast<double>(bytes) * kMicrosPerSecond /
                                                    std::max(rate, 1.0)));
  paced_until_ = std::max(paced_until_, now) + cost;
  const auto delay = std::chrono::floor<base::Millis>(paced_until_ - now) - kPaceBurst;
  if (delay.count() > 0) {
    environment.after(delay, std::move(next));
  } else {
    next();
  }
}

void Node::step() {
  is_awake_ = false;
  const bool is_full = std::exchange(has_news_, false) || !status_schedule.is_sparse();
  if (is_full) {
    members.step();
    membership.step();
  }
  protocol.step();
  failover.step();
  fence.step();
  logs.step();
  if (is_full) {
    dispatcher.step();
    transport.step();
  }
  recovery.step();
  anti_entropy.step();
  handover.step();
  scrubber.step();
  sweeper.step();
  if (is_full || hint_sender.may_have_hints()) {
    hint_sender.step();
  }
  if (is_full) {
    publish_routing();
  }
}

void Node::publish_routing() {
  if (Routing routing = routing_of(*this); routing != routing_) {
    routing_ = std::move(routing);
    host.on_routing(routing_);
  }
}

void Node::tick() {
  clock.tick();
  members.tick();
  status_schedule.tick();
  replica.tick();
  silence.tick();
  update_sender.tick();
  proposer.tick();
  hint_sender.tick();
  exports.tick();
  wake_for_routine();
  environment.after(settings.status_interval, [this] { tick(); });
}

}  // namespace kvferry::convergence
