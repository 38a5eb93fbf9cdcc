#include "core/call/subscriptions.h"

#include <algorithm>

#include "core/base/check.h"
#include "core/base/prefetch.h"

namespace kvferry::call {

Subscriber::~Subscriber() {
  KVF_DCHECK(!hears_any());
}

bool Subscriber::hears_any() const noexcept {
  return std::ranges::any_of(places_, [](const Places& places) { return !places.empty(); });
}

std::vector<Channel*> Subscriber::channels(ChannelKind kind) const {
  std::vector<Channel*> found;
  found.reserve(count(kind));
  for (const auto& [channel, place] : heard(kind)) {
    found.push_back(channel);
  }
  return found;
}

bool join(Channel& channel, Subscriber& subscriber) {
  if (!subscriber.heard(channel.kind).emplace(&channel, channel.subscribers.size()).second) {
    return false;
  }
  channel.subscribers.push_back(&subscriber);
  return true;
}

bool leave(Channel& channel, Subscriber& subscriber) {
  auto& heard = subscriber.heard(channel.kind);
  const auto found = heard.find(&channel);
  if (found == heard.end()) {
    return false;
  }
  const std::size_t place = found->second;
  heard.erase(found);
  // The last subscriber fills the gap.
  Subscriber& last = *channel.subscribers.back();
  channel.subscribers.pop_back();
  if (&last != &subscriber) {
    channel.subscribers[place] = &last;
    last.heard(channel.kind)[&channel] = place;
  }
  return true;
}

std::size_t deliver(const Channel& channel, MessageText& message) {
  // Subscribers are scattered in memory, so the loop prefetches a few ahead.
  constexpr std::size_t kAhead = 4;
  const std::vector<Subscriber*>& all = channel.subscribers;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (i + kAhead < all.size()) {
      base::prefetch(all[i + kAhead]);
    }
    all[i]->on_message(message);
  }
  return all.size();
}

}  // namespace kvferry::call
