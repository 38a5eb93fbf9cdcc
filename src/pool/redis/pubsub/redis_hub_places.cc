// RedisHub: at which servers channels are heard, and what a new snapshot of the pool changes.
#include <algorithm>
#include <utility>

#include "placement/placement.h"
#include "pool/redis/pubsub/redis_hub.h"

namespace kvferry::pool {

using call::ChannelKind;

namespace {

/// Notifications are published by the server that has the key, on whatever server that is.
bool is_of_keyspace(std::string_view name) {
  constexpr std::string_view kPrefixes[] = {"__keyspace@",        "__keyevent@",
                                            "__subkeyspace@",     "__subkeyevent@",
                                            "__subkeyspaceitem@", "__subkeyspaceevent@"};
  return std::ranges::any_of(kPrefixes,
                             [name](std::string_view prefix) { return name.starts_with(prefix); });
}

}  // namespace

/// The feeds of all servers that may have messages of `channel`.
std::vector<SubscriberFeed*> RedisHub::homes_of(const Channel& channel) {
  const placement::Placement& placement = *kept_.snapshot().placement;
  const bool is_everywhere = channel.kind == ChannelKind::Pattern || !placement.is_stable() ||
                             (channel.kind == ChannelKind::Channel && is_of_keyspace(channel.name));
  std::vector<SubscriberFeed*> homes;
  if (!is_everywhere) {
    const std::uint32_t index = placement.select(channel.name, kept_.random_state());
    if (index != placement::kNoServer) {
      homes.push_back(feeds_[index].get());
    }
    return homes;
  }
  for (const auto& feed : feeds_) {
    // An ejected server gets no messages of this pool's clients.
    const bool is_ejected =
        options().on_down != backend::OnDown::Keep && feed->backend().shared_health()->is_down();
    if (!is_ejected) {
      homes.push_back(feed.get());
    }
  }
  return homes;
}

/// Makes its taps those of its homes. True: it has left a server that has sent its messages.
bool RedisHub::place(Channel& channel) {
  const std::vector<SubscriberFeed*> homes = homes_of(channel);
  bool has_left = false;
  for (const auto& tap : channel.taps) {
    const bool is_home = std::ranges::find(homes, &tap->feed) != homes.end();
    has_left = has_left || (!is_home && tap->is_counted);
    if (tap->is_wanted != is_home) {
      tap->is_wanted = is_home;
      if (is_home || tap->phase != Tap::Phase::Absent) {
        tap->feed.update(*tap);
      }
    }
  }
  sweep(channel);
  for (SubscriberFeed* const home : homes) {
    const auto is_there = [home](const auto& tap) { return &tap->feed == home; };
    if (std::ranges::none_of(channel.taps, is_there)) {
      channel.taps.push_back(std::make_unique<Tap>(channel, *home));
      home->update(*channel.taps.back());
    }
  }
  look_at(channel);
  return has_left;
}

/// Lets go of taps that nobody wants and no server has.
void RedisHub::sweep(Channel& channel) {
  std::erase_if(channel.taps, [this](const std::unique_ptr<Tap>& tap) {
    const bool is_over = !tap->is_wanted && tap->phase == Tap::Phase::Absent;
    if (is_over) {
      uncount(*tap);
    }
    return is_over;
  });
}

/// Tells those who wait for `channel` when it has become present, or is so no longer.
void RedisHub::look_at(Channel& channel) {
  const auto is_missing = [](const std::unique_ptr<Tap>& tap) {
    return tap->is_wanted && tap->phase != Tap::Phase::Present;
  };
  const auto is_wanted = [](const std::unique_ptr<Tap>& tap) { return tap->is_wanted; };
  const bool is_present = std::ranges::any_of(channel.taps, is_wanted) &&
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
    channel.waiting.clear();  // So that none of many searches for itself.
  }
  for (Request* const request : ready) {
    finish(*request);
  }
}

/// `channel` may have become superfluous: then the servers are told, and it goes once they know.
void RedisHub::settle(Channel& channel) {
  if (channel.is_wanted()) {
    sweep(channel);
    return;
  }
  for (const auto& tap : channel.taps) {
    if (std::exchange(tap->is_wanted, false) && tap->phase != Tap::Phase::Absent) {
      tap->feed.update(*tap);
    }
  }
  channel.is_present = false;
  sweep(channel);
  if (channel.taps.empty()) {
    channels_.erase(channel);
  }
}

/// Makes a feed for each server of the snapshot, or keeps it. Returns those of removed servers.
std::vector<std::unique_ptr<SubscriberFeed>> RedisHub::renew_feeds() {
  FeedHost& host = *this;  // std::make_unique() does not see private bases.
  std::vector<std::unique_ptr<SubscriberFeed>> before = std::exchange(feeds_, {});
  for (const auto& backend : kept_.list()) {
    const auto found = std::ranges::find_if(before, [&](const auto& feed) {
      return feed != nullptr && &feed->backend() == backend.get();
    });
    feeds_.push_back(found != before.end() ? std::move(*found)
                                           : std::make_unique<SubscriberFeed>(
                                                 host, context_.loop, *backend,
                                                 backend::next_random(kept_.random_state())));
  }
  std::erase(before, nullptr);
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
    if (channel->taps.empty()) {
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
