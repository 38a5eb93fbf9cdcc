#include "store/local/store_exchange.h"

#include <algorithm>
#include <utility>

#include "core/protocol/resp/glob.h"

namespace kvferry::local {

using pubsub::SubscriptionCounts;

namespace {

struct Subscribers {
  std::uint64_t sessions = 0;
  std::uint64_t workers = 0;  // A bit for each worker that has some of the sessions.
};

/// Counts the subscribers of `channel`, and those of the patterns that match it.
Subscribers find_subscribers(const SubscriptionCounts& counts, call::ChannelKind kind,
                             std::string_view channel) {
  Subscribers found;
  const auto add = [&](const SubscriptionCounts::Row& row) {
    found.sessions += row.sessions;
    found.workers |= row.workers;
  };
  add(counts.find(kind, channel));
  if (kind == call::ChannelKind::Channel && counts.heard(call::ChannelKind::Pattern) != 0) {
    counts.for_each(call::ChannelKind::Pattern, [&](std::string_view pattern, const auto& row) {
      if (resp::matches_glob(pattern, channel)) {
        add(row);
      }
    });
  }
  return found;
}

}  // namespace

void StoreExchange::open(std::size_t worker, Wake wake) {
  const std::lock_guard lock(shared_->mutex);
  inboxes_.at(worker).wake = std::move(wake);
}

void StoreExchange::close(std::size_t worker) {
  Messages dropped;  // Destroyed without the lock.
  const std::lock_guard lock(shared_->mutex);
  dropped = empty(inboxes_.at(worker));
  inboxes_.at(worker).wake = nullptr;
}

StoreExchange::Messages StoreExchange::empty(Inbox& inbox) {
  budget_.release(std::exchange(inbox.bytes, 0));
  return std::exchange(inbox.messages, {});
}

StoreExchange::Messages StoreExchange::join(std::size_t worker, Kind kind, std::string_view name) {
  const std::lock_guard lock(shared_->mutex);
  shared_->counts.join(kind, name, worker);
  return empty(inboxes_.at(worker));
}

void StoreExchange::leave(std::size_t worker, Kind kind, std::string_view name, bool is_last) {
  const std::lock_guard lock(shared_->mutex);
  shared_->counts.leave(kind, name, is_last, worker);
}

StoreExchange::Messages StoreExchange::take(std::size_t worker) {
  const std::lock_guard lock(shared_->mutex);
  return empty(inboxes_.at(worker));
}

std::vector<StoreExchange::Inbox*> StoreExchange::others(std::size_t worker,
                                                         std::uint64_t workers) {
  std::vector<Inbox*> found;
  for (std::size_t i = 0; i < inboxes_.size(); ++i) {
    const bool hears = (workers & SubscriptionCounts::bit_of(i)) != 0;
    if (hears && i != worker && inboxes_[i].wake != nullptr) {
      found.push_back(&inboxes_[i]);
    }
  }
  return found;
}

std::optional<std::uint64_t> StoreExchange::publish(std::size_t worker, Kind kind,
                                                    std::string_view channel,
                                                    std::string_view payload, Messages& earlier) {
  Subscribers subscribers;
  std::vector<Wake> wakes;
  {
    const std::lock_guard lock(shared_->mutex);
    subscribers = find_subscribers(shared_->counts, kind, channel);
    earlier = empty(inboxes_.at(worker));
    const std::vector<Inbox*> inboxes = others(worker, subscribers.workers);
    if (std::ranges::any_of(inboxes,
                            [](const Inbox* inbox) { return inbox->bytes >= kInboxBytesMax; })) {
      return std::nullopt;
    }
    std::shared_ptr<const Message> message;
    for (Inbox* const inbox : inboxes) {
      if (message == nullptr) {
        message = std::make_shared<const Message>(Message{
            .kind = kind, .channel = std::string(channel), .payload = std::string(payload)});
      }
      if (inbox->messages.empty()) {
        wakes.push_back(inbox->wake);
      }
      const std::size_t bytes = sizeof(Message) + channel.size() + payload.size();
      inbox->messages.push_back(message);
      inbox->bytes += bytes;
      budget_.charge(bytes);
    }
  }
  for (const Wake& wake : wakes) {
    wake();
  }
  return subscribers.sessions;
}

}  // namespace kvferry::local
