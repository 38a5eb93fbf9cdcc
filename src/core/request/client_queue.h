// ClientQueue: the requests of one client that wait behind an earlier one, in the client's order.
//
// Its user keeps one queue for each call::ClientId that has to wait, and supplies the rule that
// says when the first request may go. `Item` is the user's record of one request, usually built
// around a HeldRequest. It has a function memory_bytes().
//
// Limit:    The queue charges each item to a memory budget while it holds the item. Sessions refuse
//           new requests when the budget of the process is exhausted. A user that passes a budget
//           of its own must refuse them itself.
// Lifetime: The budget must outlive the queue. The user must answer the call of every item.
// Threads:  One worker.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <utility>

#include "core/base/check.h"
#include "core/base/memory_budget.h"

namespace kvferry::request {

template <typename Item>
class ClientQueue {
 public:
  using ItemPtr = std::unique_ptr<Item>;
  struct Entry {
    ItemPtr item;
    std::size_t charged_bytes = 0;
  };
  /// A place stays valid until its item leaves the queue.
  using Place = typename std::list<Entry>::iterator;

  /// An empty queue allocates nothing.
  explicit ClientQueue(base::MemoryBudget& budget) : budget_(budget) {}
  ClientQueue(const ClientQueue&) = delete;
  ClientQueue& operator=(const ClientQueue&) = delete;
  ~ClientQueue() {
    while (!empty()) {
      take(begin());
    }
  }

  bool empty() const noexcept { return entries_.empty(); }
  std::size_t size() const noexcept { return entries_.size(); }
  Place begin() noexcept { return entries_.begin(); }
  Place end() noexcept { return entries_.end(); }
  Item& front() const {
    KVF_CHECK(!empty());
    return *entries_.front().item;
  }
  bool is_releasing() const noexcept { return is_releasing_; }

  Place push_back(ItemPtr item) { return insert(end(), std::move(item)); }
  /// Adds a request that the client has sent before all queued ones.
  Place push_front(ItemPtr item) { return insert(begin(), std::move(item)); }
  /// Removes one item, for a user whose rule lets independent requests overtake each other.
  ItemPtr take(Place place) {
    budget_.release(place->charged_bytes);
    ItemPtr item = std::move(place->item);
    entries_.erase(place);
    return item;
  }

  /// Removes the first item and calls `send(ItemPtr)`, for as long as `may_go(Item&)` returns true.
  ///
  /// A reply may arrive within either function and make the client send again, so both may add
  /// items and call release(). Such a nested call does nothing and returns false, which keeps the
  /// order and bounds the stack. Neither function may destroy the queue.
  template <typename MayGo, typename Send>
  bool release(MayGo may_go, Send send) {
    if (std::exchange(is_releasing_, true)) {
      return false;
    }
    while (!empty() && may_go(front())) {
      send(take(begin()));
    }
    is_releasing_ = false;
    return true;
  }
  template <typename Send>
  bool release_all(Send send) {
    return release([](const Item& /*item*/) { return true; }, std::move(send));
  }

 private:
  Place insert(Place place, ItemPtr item) {
    const std::size_t bytes = item->memory_bytes();
    budget_.charge(bytes);
    return entries_.insert(place, Entry{.item = std::move(item), .charged_bytes = bytes});
  }

  base::MemoryBudget& budget_;
  std::list<Entry> entries_;
  bool is_releasing_ = false;
};

}  // namespace kvferry::request
