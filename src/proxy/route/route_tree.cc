#include "proxy/route/route_tree.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "core/base/check.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "proxy/fanout/split_get.h"
#include "proxy/route/batches/batched_get.h"
#include "proxy/route/order/route_pacing.h"
#include "proxy/route/rename/channel_names.h"
#include "proxy/route/tiers/key_mover.h"
#include "proxy/route/tracking/route_sources.h"

namespace kvferry::route {

/// Receives the events and the memory use of one route for its tree.
class RouteTree::Host final : public RouteHost {
 public:
  /// An event whose counter is null is not counted.
  using Counters = std::array<base::Counter*, kRouteEvents>;

  Host(RouteTree& tree, const Counters& counters) : tree_(tree), counters_(counters) {}

  void on_logged_reply(const request::RouteReply& /*reply*/,
                       const request::RouteRequest& /*request*/, int /*client_fd*/) override {}
  void count(RouteEvent event) override {
    if (base::Counter* const counter = counters_[static_cast<std::size_t>(event)]) {
      counter->add(1);
    }
  }
  void on_lingering() override {}
  void on_lingered() override {}
  void on_kept(std::size_t bytes) override { tree_.set_kept(tree_.kept_bytes_ + bytes); }
  void on_dropped(std::size_t bytes) override { tree_.set_kept(tree_.kept_bytes_ - bytes); }
  void hold() override { ++tree_.held_; }
  void let_go() override {
    KVF_DCHECK(tree_.held_ != 0);
    --tree_.held_;
  }

 private:
  RouteTree& tree_;
  Counters counters_;
};

/// Takes the single keys of one get, and keeps the tree alive until the last one is answered.
class RouteTree::KeyTarget final : public call::Target {
 public:
  explicit KeyTarget(RouteTree& tree) : tree_(tree) { ++tree_.held_; }
  ~KeyTarget() override { --tree_.held_; }
  KeyTarget(const KeyTarget&) = delete;
  KeyTarget& operator=(const KeyTarget&) = delete;

  using call::Target::send;
  void send(call::Call& call, const memcache::Request& request) override {
    tree_.root_.target->send(call, request);
  }

 private:
  RouteTree& tree_;
};

class RouteTree::Entrance final : public call::Target {
 public:
  Entrance(RouteTree& tree, const RouteSpec& spec)
      : tree_(tree), holds_all_(has_ways_by_command(spec)) {}

  void send(call::Call& call, const memcache::Request& request) override {
    hold(call);
    if (request.key_count <= 1) [[likely]] {
      tree_.send_one(call, request);
    } else if (!send_batch(tree_.root_, call, request)) {
      fanout::SplitGet::start(tree_.calls_, call, request, std::make_unique<KeyTarget>(tree_));
    }
  }
  void send(call::Call& call, const redis::Request& request) override {
    serve(call, request::RedisCommandOrBlock(request));
  }
  void execute(call::Call& call, const redis::Block& block) override {
    serve(call, request::RedisCommandOrBlock(block));
  }

 private:
  void hold(call::Call& call) const {
    if (holds_all_) {
      tree_.order_.hold_until_reply(call, Followers::Alike);
    }
  }
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) {
    if (!tree_.root().refuses(call, ask)) [[likely]] {
      hold(call);
      tree_.divider_.send(call, ask);
    }
  }

  RouteTree& tree_;
  bool holds_all_;
};

class RouteTree::Builder {
 public:
  Builder(const Setup& setup, RouteTree& tree) : setup_(setup), tree_(tree), seed_(setup.seed) {}

  /// `is_redis` is the protocol of the requests that reach `spec`. Each bridge above it flips that.
  /// `ttl_max` is the lowest limit that a route above has on the lifetime of what it writes, or 0.
  RouteChild build(const RouteSpec& spec, bool is_redis, std::uint32_t ttl_max) {
    if (spec.kind == RouteKind::Pool) {
      return build_pool(spec, is_redis, ttl_max);
    }
    const RouteResources resources = take_resources(spec, is_redis);
    const bool is_bridge = spec.kind == RouteKind::Bridge;
    std::vector<RouteChild> children;
    children.reserve(spec.children.size());
    for (const RouteSpec& child : spec.children) {
      const std::uint32_t own = ttl_max_of_child(spec, children.size());
      const bool is_lower = own != 0 && (ttl_max == 0 || own < ttl_max);
      children.push_back(build(child, is_redis != is_bridge, is_lower ? own : ttl_max));
      if (is_bridge) {
        // A route accepts both protocols, and the bridge translates only if its child reports one.
        children.back().protocols = only(!is_redis);
      }
    }
    const bool has_only_default = spec.kind == RouteKind::Prefixes && spec.key_prefixes.empty() &&
                                  children.size() == 1 && !is_redis;
    if (spec.kind == RouteKind::Direct || has_only_default) {
      return children.front();
    }
    return add_route(spec, std::move(children), resources);
  }

 private:
  static Protocols only(bool is_redis) { return is_redis ? Protocols::Redis : Protocols::Memcache; }

  /// mcrouter's warm-up limits only the lifetime of its copies.
  std::uint32_t ttl_max_of_child(const RouteSpec& spec, std::size_t child) const {
    const bool is_cold = spec.kind == RouteKind::WarmUp && child == TierRoute::kFront;
    return is_cold && !setup_.is_imitation ? spec.fill.ttl_max : spec.write_ttl_max;
  }

  /// The limit applies directly above the pool, where its protocol is known.
  RouteChild build_pool(const RouteSpec& spec, bool is_redis, std::uint32_t ttl_max) {
    RouteChild pool{.target = &setup_.pool(spec.pool_name), .protocols = only(is_redis)};
    if (ttl_max != 0) {
      RouteSpec limit;
      limit.kind = RouteKind::Ttl;
      limit.ttl_mode = TtlMode::Max;
      limit.ttl_text = std::to_string(ttl_max);
      pool = add_route(limit, {pool}, {.is_redis = is_redis});
    }
    pool.takes_batches = true;
    return pool;
  }

  RouteChild add_route(const RouteSpec& spec, std::vector<RouteChild> children,
                       const RouteResources& resources) {
    Host& host = tree_.hosts_.emplace_back(tree_, counters_of(spec));
    const RouteSetup setup{.loop = setup_.loop,
                           .calls = setup_.calls,
                           .host = host,
                           .children = std::move(children),
                           .order = &setup_.order,
                           .is_imitation = setup_.is_imitation};
    tree_.routes_.push_back(make_route(spec, setup, resources));
    KVF_CHECK(tree_.routes_.back() != nullptr);
    if (spec.fill.mover != nullptr && setup_.move_log != nullptr) {
      add_mover(spec, static_cast<TierRoute&>(*tree_.routes_.back()));
    }
    return child_of(*tree_.routes_.back(), spec, setup.children, resources.is_redis);
  }

  void add_mover(const RouteSpec& spec, TierRoute& route) {
    tree_.movers_.push_back(std::make_unique<KeyMover>(
        KeyMover::Setup{.loop = setup_.loop,
                        .calls = setup_.calls,
                        .log = *setup_.move_log,
                        .route = route,
                        .cold = setup_.pool(spec.children[TierRoute::kFront].pool_name),
                        .warm = setup_.pool(spec.children[TierRoute::kBack].pool_name),
                        .control = spec.fill.mover}));
  }

  Host::Counters counters_of(const RouteSpec& spec) const {
    Host::Counters counters{};
    for (std::size_t i = 0; i < kRouteEvents; ++i) {
      const std::string name = counter_name(spec, static_cast<RouteEvent>(i));
      counters[i] = name.empty() ? nullptr : setup_.counter(name);
    }
    return counters;
  }

  /// Buckets and near spaces are listed in the order of for_each_route(), so this must be called
  /// for a route before it is called for the route's children.
  RouteResources take_resources(const RouteSpec& spec, bool is_redis) {
    return {.seed = next_seed(),
            .is_redis = is_redis,
            .bucket = spec.rate_limit.is_bucket_shared ? setup_.buckets[buckets_used_++] : nullptr,
            .near_space = spec.kind == RouteKind::NearCache
                              ? setup_.near_spaces[near_spaces_used_++]
                              : local::NearSpace{},
            .near_stores = setup_.near_stores,
            .clock = setup_.clock,
            .sources = spec.near.is_tracked
                           ? std::make_shared<RouteSources>(spec.children.front(), setup_.pool)
                           : nullptr,
            .writes = &setup_.shared.writes,
            .final_errors = FinalErrors::Return};
  }

  /// Gives each route of a tree its own random sequence. The multiplier is that of PCG.
  std::uint64_t next_seed() { return seed_ = seed_ * 6364136223846793005U + 1; }

  const Setup& setup_;
  RouteTree& tree_;
  std::uint64_t seed_;
  std::size_t buckets_used_ = 0;
  std::size_t near_spaces_used_ = 0;
};

std::vector<SharedBucket> make_shared_buckets(const RouteSpec& spec, base::SteadyTime now) {
  std::vector<SharedBucket> buckets;
  for_each_route(spec, [&](const RouteSpec& each) {
    if (each.rate_limit.is_bucket_shared) {
      buckets.push_back(std::make_shared<SharedTokenBucket>(each.rate_limit.bucket, now));
    }
  });
  return buckets;
}

RouteTree::RouteTree(const Setup& setup, const RouteSpec& spec)
    : calls_(setup.calls),
      order_(setup.order),
      entrance_(std::make_shared<Entrance>(*this, spec)),
      divider_(setup.calls, *this),
      budget_(setup.budget) {
  if (spec.kind == RouteKind::Prefixes) {
    prefixes_ = spec.key_prefixes;
  }
  prefixes_.emplace_back();
  root_ = Builder(setup, *this).build(spec, setup.is_redis, 0);
  if (setup.is_redis) {
    sources_ = std::make_unique<RouteSources>(spec, setup.pool);
  }
  if (!root_.is_route) {
    // Wrap a bare pool in a route, which turns quiet requests into the plain ones that a pool
    // needs.
    Host& host = hosts_.emplace_back(*this, Host::Counters{});
    routes_.push_back(std::make_unique<DirectRoute>(
        RouteSetup{.loop = setup.loop, .calls = setup.calls, .host = host, .children = {root_}}));
    root_ = routes_.back()->as_child();
  }
}

RouteTree::~RouteTree() {
  KVF_CHECK(is_idle());
  budget_.release(charged_bytes_);
}

bool RouteTree::is_idle() const {
  return held_ == 0 && entrance_.use_count() == 1 &&
         std::ranges::all_of(movers_, &KeyMover::is_idle);
}

void RouteTree::stop_moving() {
  for (const auto& mover : movers_) {
    mover->stop();
  }
}

std::string_view RouteTree::list_sources(std::vector<call::ReachedSource>& sources) {
  return sources_ == nullptr ? call::kNotTrackableError : sources_->list_sources(sources);
}

void RouteTree::set_kept(std::size_t bytes) {
  kept_bytes_ = bytes;
  if (kept_bytes_ >= charged_bytes_ + kChargeStepBytes) {
    budget_.charge(kept_bytes_ - charged_bytes_);
    charged_bytes_ = kept_bytes_;
  } else if (kept_bytes_ + kChargeStepBytes <= charged_bytes_) {
    budget_.release(charged_bytes_ - kept_bytes_);
    charged_bytes_ = kept_bytes_;
  }
}

std::string_view RouteTree::join(const redis::Request& request, call::BlockPlace& place) {
  const std::string_view error = root().row_refusal(request::RedisCommandOrBlock(request));
  return error.empty() ? divider_.join(request, place) : error;
}

/// Returns whether the messages for `name` can come from another hub than the one that it leads to.
bool RouteTree::spans_hubs(std::string_view name, bool is_pattern) {
  const std::string_view start =
      name.substr(0, is_pattern ? name.find_first_of("*?[\\") : name.size());
  const NamePlace place = name_place_of(start);
  // The channel of an event, or a pattern for such channels, says nothing about the keys.
  const bool is_for_any_key = place.part != NamePlace::Part::Channel ||
                              (is_pattern && place.at == 0 && start.starts_with("__key"));
  if (!is_for_any_key && start.size() == name.size()) {
    return false;
  }
  const call::SubscriptionHub* const own = hub(start);
  return std::ranges::any_of(prefixes_, [&](const std::string& prefix) {
    const bool is_reached = is_for_any_key || prefix.starts_with(start.substr(place.at));
    const call::SubscriptionHub* const other = is_reached ? hub(prefix) : nullptr;
    return other != nullptr && other != own && own != nullptr && prefixes_.size() > 1;
  });
}

call::Explanation RouteTree::explain(const redis::Request& request) {
  if (const redis::CommandId id = request.command.id;
      id == redis::Id::Subscribe || id == redis::Id::Psubscribe) {
    call::Explanation told;
    if (std::ranges::any_of(request.args.subspan(1), [&](std::string_view name) {
          return spans_hubs(name, id == redis::Id::Psubscribe);
        })) {
      told.error = refusal_text(root().row(), request.command.name,
                                "its messages can come from several routes; name a key prefix, or "
                                "subscribe at each pool");
    }
    return told;
  }
  call::Explanation told = RoutingTarget::explain(request);
  if (const std::string_view error = root().row_refusal(request::RedisCommandOrBlock(request));
      !error.empty()) {
    told.error = error;
  }
  return told;
}

/// Intercepts the reply to a noreply request, to hide its errors. Routes show them, as memcached's
/// proxy does, but the clients of pools would take such an error for their next reply.
void RouteTree::send_one(call::Call& call, const memcache::Request& request) {
  if (request.noreply) {
    ++held_;
    call.outer_sink = std::exchange(call.sink, static_cast<call::ReplySink*>(this));
  }
  root_.target->send(call, request);
}

call::Flow RouteTree::on_reply(call::Call& call, const call::ReplyPart& part) {
  --held_;
  set_kept(kept_bytes_ - std::exchange(call.held_bytes, 0));
  call.quiet = call::Quiet::All;
  call.sink = call.outer_sink;
  return call.sink->on_reply(call, part);
}

void RouteTree::on_blocked(call::Call& call) {
  call.outer_sink->on_blocked(call);
}

call::Target* RouteTree::find_way(const redis::Command& command, std::string_view key) {
  const RouteChild* child = &root_;
  while (child != nullptr && child->is_route) {
    const RouteChild* const next =
        static_cast<const NativeRoute*>(child->target)->pick(command, key, *child);
    if (next == child) {
      break;
    }
    child = next;
  }
  return child != nullptr && child->serves_redis() ? child->target : nullptr;
}

void RouteTree::list_ways(const redis::Command& command, std::vector<call::Target*>& targets) {
  for (const std::string& prefix : prefixes_) {
    call::Target* const target = find_way(command, prefix);
    if (target != nullptr && std::ranges::find(targets, target) == targets.end()) {
      targets.push_back(target);
    }
  }
}

}  // namespace kvferry::route
