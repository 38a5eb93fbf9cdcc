// RedisHub: on which servers a channel is subscribed, and what a new snapshot of the pool changes.
#include <algorithm>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>

#include "proxy/placement/placement.h"
#include "proxy/pool/redis/pubsub/redis_hub.h"

namespace kvferry::pool {

using call::ChannelKind;

namespace {

constexpr std::string_view kKeyspacePrefixes[] = {"__keyspace@",        "__keyevent@",
                                                  "__subkeyspace@",     "__subkeyevent@",
                                                  "__subkeyspaceitem@", "__subkeyspaceevent@"};

}  // namespace

/// Whether `name` is a keyspace notification channel. Any server may publish on it, for its own
/// keys.
bool RedisHub::is_of_keyspace(std::string_view name) {
  return std::ranges::any_of(kKeyspacePrefixes,
                             [name](std::string_view prefix) { return name.starts_with(prefix); });
}

/// Only the part of the pattern before its first special character is compared.
bool RedisHub::may_match_keyspace(std::string_view pattern) {
  const std::string_view literal = pattern.substr(0, pattern.find_first_of("*?[\\"));
  return std::ranges::any_of(kKeyspacePrefixes, [literal](std::string_view prefix) {
    return literal.starts_with(prefix) || prefix.starts_with(literal);
  });
}

/// A pool may list one server under several names. Subscribing once for each name would deliver
/// every message several times.
void RedisHub::find_aliases() {
  std::unordered_map<std::string, std::size_t> first_by_address;
  for (std::size_t i = 0; i < feeds_.size(); ++i) {
    const RedisBackend& backend = feeds_[i]->backend();
    const bool is_usable = backend.address().is_set() && !backend.shared_health()->is_down();
    first_aliases_.push_back(
        is_usable ? first_by_address.try_emplace(backend.address().to_string(), i).first->second
                  : i);
  }
}

/// Returns the servers on which `channel` is to be subscribed.
std::vector<RedisHub::Home> RedisHub::homes_of(Channel& channel) {
  if (is_cluster()) {
    return homes_in_cluster(channel);
  }
  if (first_aliases_.empty()) {
    find_aliases();
  }
  const placement::Placement& placement = *kept_.snapshot().placement;
  const bool do_all_own = channel.kind == ChannelKind::Pattern || !placement.is_stable() ||
                          (channel.kind == ChannelKind::Channel && is_of_keyspace(channel.name));
  const std::uint32_t index =
      do_all_own ? placement::kNoServer : placement.select(channel.name, kept_.random_state());
  const bool wants_others = options().redis.subscribe_on == backend::SubscribeOn::All;
  std::vector<Home> homes;
  for (std::size_t i = 0; i < feeds_.size(); ++i) {
    // Skip an ejected server, because this pool's clients publish nothing there.
    const bool is_ejected = options().on_down != backend::OnDown::Keep &&
                            feeds_[i]->backend().shared_health()->is_down();
    if (index != placement::kNoServer && first_aliases_[index] == i) {
      homes.push_back({.feed = feeds_[i].get(), .is_owner = true});
    } else if ((do_all_own || wants_others) && !is_ejected && first_aliases_[i] == i) {
      homes.push_back({.feed = feeds_[i].get(), .is_owner = do_all_own});
    }
  }
  return homes;
}

/// Updates `tap` to match `home`, which is null if the channel is not wanted from its server.
/// Returns true if that server was delivering the channel's messages and no longer owns it.
bool RedisHub::update_tap(Tap& tap, const Home* home) {
  const bool was_required = std::exchange(tap.is_required, home != nullptr && home->is_owner);
  const bool was_wanted = std::exchange(tap.is_wanted, home != nullptr);
  if (tap.is_wanted && !was_wanted) {
    tap.is_awaited = !tap.feed.refusal();
  }
  const bool has_changed = tap.is_wanted != was_wanted || tap.is_required != was_required;
  if (has_changed && (tap.is_wanted || tap.phase != Tap::Phase::Absent)) {
    tap.feed.update(tap);
  }
  return was_required && !tap.is_required && tap.is_counted;
}

/// Gives `channel` one tap for each of its homes. Returns true if it has left a server that was
/// delivering its messages.
bool RedisHub::place(Channel& channel) {
  std::vector<Home> homes = homes_of(channel);
  bool has_left = false;
  for (const auto& tap : channel.taps) {
    const auto home = std::ranges::find(homes, &tap->feed, &Home::feed);
    has_left = update_tap(*tap, home == homes.end() ? nullptr : &*home) || has_left;
    if (home != homes.end()) {
      homes.erase(home);
    }
  }
  sweep(channel);
  for (const Home& home : homes) {
    Tap& tap = *channel.taps.emplace_back(std::make_unique<Tap>(channel, *home.feed));
    tap.is_wanted = false;
    update_tap(tap, &home);
  }
  look_at(channel);
  return has_left;
}

/// Removes the taps that are neither wanted nor subscribed on a server.
void RedisHub::sweep(Channel& channel) {
  std::erase_if(channel.taps, [this](const std::unique_ptr<Tap>& tap) {
    const bool is_over = !tap->is_wanted && tap->phase == Tap::Phase::Absent;
    if (is_over) {
      uncount(*tap);
    }
    return is_over;
  });
}

/// Updates the requests that wait for `channel` when it becomes present, or stops being so.
void RedisHub::look_at(Channel& channel) {
  const auto is_missing = [](const std::unique_ptr<Tap>& tap) {
    return tap->is_wanted && tap->phase != Tap::Phase::Present &&
           (tap->is_required || tap->is_awaited);
  };
  const auto is_required = [](const std::unique_ptr<Tap>& tap) { return tap->is_required; };
  const bool is_present = std::ranges::any_of(channel.taps, is_required) &&
                          std::ranges::none_of(channel.taps, is_missing);
  if (is_present == channel.is_present) {
    return;
  }
  channel.is_present = is_present;
  std::vector<Request*> ready;
  for (Request* const request : channel.waiting) {
    if (!is_present) {
      ++request->missing;
    } else if (--request->missing == 0) {
      ready.push_back(request);
    }
  }
  if (ready.size() == channel.waiting.size()) {
    // Clear the list at once, so that each finished request need not search it for its own entry.
    channel.waiting.clear();
  }
  for (Request* const request : ready) {
    finish(*request);
  }
}

/// Unsubscribes from `channel` if it is no longer wanted, and destroys it once the servers have
/// confirmed that.
void RedisHub::settle(Channel& channel) {
  if (channel.is_wanted()) {
    sweep(channel);
    return;
  }
  for (const auto& tap : channel.taps) {
    update_tap(*tap, nullptr);
  }
  channel.is_present = false;
  channel.lead = nullptr;
  sweep(channel);
  if (channel.taps.empty()) {
    channels_.erase(channel);
    if (on_idle_ != nullptr && channels_.is_empty()) {
      on_idle_();
    }
  }
}

/// Makes a feed for each server of the snapshot, or keeps it. Returns those of removed servers.
std::vector<std::unique_ptr<SubscriberFeed>> RedisHub::renew_feeds() {
  FeedHost& host = *this;  // std::make_unique() does not see private bases.
  std::vector<std::unique_ptr<SubscriberFeed>> before = std::exchange(feeds_, {});
  // The replicas of a cluster receive messages too, so a subscription outlasts a change of roles.
  for (const auto& backend : is_cluster() ? std::span(kept_.list()) : kept_.primaries()) {
    const auto found = std::ranges::find_if(before, [&](const auto& feed) {
      return feed != nullptr && &feed->backend() == backend.get();
    });
    feeds_.push_back(found != before.end() ? std::move(*found)
                                           : std::make_unique<SubscriberFeed>(
                                                 host, context_.loop, *backend,
                                                 backend::next_random(kept_.random_state())));
  }
  std::erase(before, nullptr);
  first_aliases_.clear();
  return before;
}

std::vector<RedisHub::Channel*> RedisHub::all_channels() const {
  std::vector<Channel*> all;
  for (const ChannelKind kind : call::kAllChannelKinds) {
    channels_.for_each(kind, [&](Channel& channel) { all.push_back(&channel); });
  }
  return all;
}

void RedisHub::follow() {
  if (is_retired_) {
    return;
  }
  const std::vector<std::unique_ptr<SubscriberFeed>> removed = renew_feeds();
  for (const auto& feed : removed) {
    feed->shut();
  }
  std::vector<Channel*> moved;
  std::vector<Request*> homeless;
  for (Channel* const channel : all_channels()) {
    if (!channel->is_wanted()) {
      settle(*channel);
      continue;
    }
    if (place(*channel) && !channel->subscribers.empty()) {
      moved.push_back(channel);
    }
    if (std::ranges::none_of(channel->taps, [](const auto& tap) { return tap->is_required; })) {
      homeless.insert(homeless.end(), channel->waiting.begin(), channel->waiting.end());
    }
  }
  fail_all(std::move(homeless),
           failure_line(nullptr, backend::Failure{.kind = call::FailureKind::Down}));
  note_gap(moved);
  for (const auto& feed : feeds_) {
    feed->follow_options();
  }
}

void RedisHub::retire() {
  if (std::exchange(is_retired_, true)) {
    return;
  }
  timer_.cancel();
  other_servers_timer_.cancel();
  place_timer_.cancel();
  while (!requests_.empty()) {
    fail(requests_.front(),
         failure_line(nullptr, backend::Failure{.kind = call::FailureKind::Draining}));
  }
  drop_all(all_channels());
  for (const auto& feed : feeds_) {
    feed->shut();
  }
  for (const Channel* const channel : all_channels()) {
    for (const auto& tap : channel->taps) {
      uncount(*tap);
    }
  }
  channels_.clear();
  feeds_.clear();
}

}  // namespace kvferry::pool
