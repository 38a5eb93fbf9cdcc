// RenamedHub shows the subscriptions of another hub under the names of a `rename` route's clients.
//
//   subscriber --client's names--> RenamedHub: its Listener --server's names--> the inner hub
//
// Each subscriber has a Listener of its own at the inner hub, so the inner hub counts subscribers,
// and gives them connections, as it does without the route.
//
// Lifetime: The routes that use it and its listeners share it, so subscriptions outlive a route
//           tree. Without a listener it does not touch the inner hub, which may then be gone.
// Threads:  One worker.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>

#include "core/call/subscriptions.h"
#include "proxy/route/rename/renaming.h"

namespace kvferry::route {

class RenamedHub final : public call::SubscriptionHub,
                         public std::enable_shared_from_this<RenamedHub> {
 public:
  /// Returns the worker's one hub for these arguments. A session tells hubs apart by their
  /// addresses, so the routes of a reloaded tree must lead it to the hub that it already uses.
  static std::shared_ptr<RenamedHub> of(call::SubscriptionHub& inner, const Renaming& renaming);

  /// Use of() instead.
  RenamedHub(call::SubscriptionHub& inner, Renaming renaming);
  ~RenamedHub();
  RenamedHub(const RenamedHub&) = delete;
  RenamedHub& operator=(const RenamedHub&) = delete;

  bool wraps(const call::SubscriptionHub& inner) const { return inner_ == &inner; }

  // call::SubscriptionHub
  void subscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                 std::span<const std::string_view> names) override;
  bool unsubscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                   std::string_view name) override;
  void forget(call::Subscriber& subscriber) override;

 private:
  class Listener;

  /// Destroys the listener of `subscriber`, and this hub too if nothing else needs it.
  void remove(call::Subscriber& subscriber);

  call::SubscriptionHub* const inner_;
  const Renaming renaming_;
  /// A subscriber has a listener while it has a subscription, or waits for one.
  std::unordered_map<call::Subscriber*, std::unique_ptr<Listener>> listeners_;
  // Scratch for one message.
  std::string channel_;
  std::string payload_;
  std::string message_;
  std::string message_in_three_;
};

}  // namespace kvferry::route
