// RedisHub: on which nodes of a Redis Cluster a channel is subscribed.
//
// The cluster bus carries an ordinary message to every node, so a channel or a pattern takes its
// messages from one node, its lead. The lead changes only when it fails, because a change may lose
// or repeat a message. PUBLISH goes to the owner of the channel's slot and counts that node's
// subscribers alone, so the channel is subscribed there too; those messages are dropped.
//
// Keyspace notifications stay on their node, so they are taken from all primaries.
//
// A shard channel is subscribed on the owner of its slot. That node ends the subscription when the
// slot moves, and names the new owner when it is asked again.
#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "proxy/placement/placement.h"
#include "proxy/pool/redis/fleet/displacement.h"
#include "proxy/pool/redis/pubsub/redis_hub.h"

namespace kvferry::pool {

using call::ChannelKind;

namespace {

/// A shard channel follows this many redirects at once, and pauses before further ones.
constexpr std::uint32_t kPromptSetbacksMax = 3;
constexpr base::Millis kSetbackPause{50};
/// SSUBSCRIBE fails after this many refusals. Channels that have subscribers keep trying.
constexpr std::uint32_t kWaitingSetbacksMax = 40;

template <typename Taps>
Tap* find_tap(const Taps& taps, const SubscriberFeed* feed) {
  const auto found =
      std::ranges::find_if(taps, [feed](const auto& tap) { return &tap->feed == feed; });
  return found == taps.end() ? nullptr : found->get();
}

}  // namespace

bool RedisHub::can_roam(const Channel& channel) const {
  return is_cluster() && (channel.kind == ChannelKind::Pattern ||
                          (channel.kind == ChannelKind::Channel && !is_of_keyspace(channel.name)));
}

std::vector<RedisHub::Home> RedisHub::homes_in_cluster(Channel& channel) {
  const std::uint32_t owner =
      kept_.snapshot().placement->select(channel.name, kept_.random_state());
  SubscriberFeed* lead = nullptr;
  if (channel.kind == ChannelKind::Shard) {
    lead = choose_shard_lead(channel, owner);
  } else if (can_roam(channel)) {
    lead = choose_lead(channel, owner);
  }
  channel.lead = lead;
  std::vector<Home> homes;
  if (lead != nullptr) {
    homes.push_back({.feed = lead, .is_owner = true});
  }
  const bool is_plain = channel.kind == ChannelKind::Channel;
  const bool needs_all = is_plain && is_of_keyspace(channel.name);
  const bool wants_all =
      needs_all || (channel.kind == ChannelKind::Pattern && may_match_keyspace(channel.name));
  for (std::size_t i = 0; i < kept_.primaries().size(); ++i) {
    if (feeds_[i].get() != lead && (wants_all || (is_plain && i == owner))) {
      homes.push_back({.feed = feeds_[i].get(), .is_owner = needs_all});
    }
  }
  return homes;
}

/// Whether the topology source counts the server at `index` as a working member of its shard.
bool RedisHub::is_serving(std::size_t index) const {
  const PoolSnapshot& snapshot = kept_.snapshot();
  return index < snapshot.shard_count() ||
         std::ranges::any_of(
             snapshot.shards,
             [index](const SnapshotShard& shard) {
               return std::ranges::find(shard.replicas, index) != shard.replicas.end();
             });
}

SubscriberFeed* RedisHub::choose_lead(const Channel& channel, std::uint32_t owner) const {
  const auto is_sound = [](const SubscriberFeed& feed) {
    return !feed.has_failed() && !feed.refusal() && !feed.backend().shared_health()->is_down();
  };
  for (std::size_t i = 0; i < feeds_.size(); ++i) {
    SubscriberFeed& feed = *feeds_[i];
    if (&feed == channel.lead && !feed.has_failed() && !feed.refusal() && is_serving(i)) {
      return &feed;
    }
  }
  const std::size_t count = kept_.primaries().size();
  const std::size_t first = owner == placement::kNoServer ? 0 : owner;
  SubscriberFeed* fallback = nullptr;
  for (std::size_t i = 0; i < count; ++i) {
    SubscriberFeed& feed = *feeds_[(first + i) % count];
    if (is_sound(feed)) {
      return &feed;
    }
    if (fallback == nullptr || (fallback->refusal() && !feed.refusal())) {
      fallback = &feed;
    }
  }
  return fallback;
}

/// Chooses the node for a shard channel. The channel stays on a primary that has confirmed it, or
/// that a redirect has named, because a node knows its own slots before the snapshot does.
SubscriberFeed* RedisHub::choose_shard_lead(const Channel& channel, std::uint32_t owner) const {
  const Tap* const tap = find_tap(channel.taps, channel.lead);
  const bool is_confirmed = tap != nullptr && tap->phase == Tap::Phase::Present;
  for (std::size_t i = 0; i < feeds_.size(); ++i) {
    SubscriberFeed& feed = *feeds_[i];
    const bool stays =
        is_confirmed ? i < kept_.primaries().size() : channel.setbacks != 0 && !feed.has_failed();
    if (&feed == channel.lead && stays) {
      return &feed;
    }
  }
  return owner == placement::kNoServer ? nullptr : feeds_[owner].get();
}

bool RedisHub::is_duplicate(const Channel& channel, const SubscriberFeed& feed,
                            const PushFrame& frame) const {
  const bool is_local =
      frame.kind != ChannelKind::Shard &&
      is_of_keyspace(frame.kind == ChannelKind::Pattern ? frame.channel : frame.name);
  if (!is_local) {
    return &feed != channel.lead;
  }
  // A replica repeats the notifications of its primary.
  const auto primaries = std::span(feeds_).first(kept_.primaries().size());
  return std::ranges::none_of(primaries, [&](const auto& each) { return each.get() == &feed; });
}

void RedisHub::on_shard_channel_moved(SubscriberFeed& feed, std::string_view name) {
  Channel* const channel = channels_.find(ChannelKind::Shard, name);
  Tap* const tap = channel == nullptr ? nullptr : find_tap(channel->taps, &feed);
  if (tap == nullptr || tap->phase != Tap::Phase::Present) {
    return;  // This is the reply to our own SUNSUBSCRIBE.
  }
  SubscriberFeed::lose(*tap);
  const bool is_gap = tap->is_wanted && !channel->subscribers.empty();
  if (tap->is_wanted) {
    feed.update(*tap);
  }
  on_tap_absent(*tap);
  if (is_gap) {
    note_gap({channel});
  }
}

/// Returns true if `error` refuses a shard channel because of its slot, and the channel will be
/// subscribed again.
bool RedisHub::follow_refusal(Tap& tap, std::string_view error) {
  Channel& channel = channel_of(tap);
  const Displacement why = displacement_of(options(), error);
  if (channel.kind != ChannelKind::Shard || why == Displacement::None) {
    return false;
  }
  const placement::ServerOptions& server = tap.feed.backend().server();
  report_displacement(context_, options(), server, error);
  const RedisBackend* const named = redirect_target(kept_, server, error);
  const auto found =
      std::ranges::find_if(feeds_, [named](const auto& feed) { return &feed->backend() == named; });
  channel.lead = found == feeds_.end() ? nullptr : found->get();
  const bool is_prompt = ++channel.setbacks <= kPromptSetbacksMax && found != feeds_.end();
  if (is_prompt && &tap.feed != channel.lead) {
    place(channel);
  }
  place_later(channel);
  if (channel.setbacks > kWaitingSetbacksMax) {
    fail_all(channel.waiting, failure_line(nullptr, {.kind = call::FailureKind::Down}));
  }
  return true;
}

void RedisHub::place_later(const Channel& channel) {
  unplaced_.emplace_back(channel.kind, channel.name);
  if (!place_timer_.is_armed()) {
    const base::Millis pause = channel.setbacks == 0 ? base::Millis(0) : kSetbackPause;
    context_.loop.timers().arm(place_timer_, context_.loop.now() + pause);
  }
}

void RedisHub::on_place_timer() {
  for (const auto& [kind, name] : std::exchange(unplaced_, {})) {
    Channel* const channel = channels_.find(kind, name);
    if (channel == nullptr || !channel->is_wanted()) {
      continue;
    }
    place(*channel);
    Tap* const tap = find_tap(channel->taps, channel->lead);
    if (tap != nullptr && tap->phase == Tap::Phase::Absent) {
      tap->feed.update(*tap);
    }
    if (const std::string refusal = refusal_of(*channel); !refusal.empty()) {
      fail_all(channel->waiting, refusal);
    }
  }
}

}  // namespace kvferry::pool
