#include "ring/stores/callback_order.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"

namespace kvferry::convergence {

void CallbackOrder::on_arrival(std::size_t server, OperationPtr operation) {
  KVF_CHECK(server < queues_.size());
  ++operation->arrivals;
  // Each server reports its part of an operation only once.
  KVF_CHECK(operation->arrivals <= operation->server_count);
  queues_[server].push_back(std::move(operation));
  while (const OperationPtr due = find_due()) {
    std::size_t left = due->server_count;
    for (std::deque<OperationPtr>& queue : queues_) {
      if (!queue.empty() && queue.front() == due) {
        queue.pop_front();
        --left;
      }
    }
    for (std::size_t i = 0; i < queues_.size() && left > 0; ++i) {
      left -= std::erase(queues_[i], due);
    }
    KVF_CHECK(left == 0);  // A callback that stayed in a queue would run twice.
    due->finish();
  }
}

CallbackOrder::OperationPtr CallbackOrder::find_due() const {
  OperationPtr blocked;
  bool expects_arrival = false;
  for (const std::deque<OperationPtr>& queue : queues_) {
    if (queue.empty()) {
      continue;
    }
    const OperationPtr& head = queue.front();
    if (head->arrivals < head->server_count) {
      expects_arrival = true;
      continue;
    }
    const auto leads = std::ranges::count_if(
        queues_, [&head](const auto& other) { return !other.empty() && other.front() == head; });
    if (static_cast<std::size_t>(leads) == head->server_count) {
      return head;
    }
    blocked = head;
  }
  // If the first operations of all queues are complete, but each is queued behind another operation
  // on some server, they would wait for each other forever. One of those operations therefore runs
  // out of order.
  return expects_arrival ? nullptr : blocked;
}

}  // namespace kvferry::convergence
