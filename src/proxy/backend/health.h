// BackendHealth: whether one backend is up. `failure_limit` consecutive failures take it down, a
// reply resets that count, and only a health check brings it back.
//
// Threads: any. Workers write to it only on failures and on the first reply of a new connection.
#pragma once

#include <atomic>
#include <cstdint>

namespace kvferry::backend {

class BackendHealth {
 public:
  explicit BackendHealth(std::uint32_t failure_limit) noexcept : failure_limit_(failure_limit) {}

  /// Counts a failure, and returns true only for the one that takes the backend down.
  bool on_failure() noexcept {
    const std::uint32_t count = failures_.fetch_add(1, std::memory_order_relaxed) + 1;
    return count >= failure_limit_.load(std::memory_order_relaxed) &&
           !is_down_.exchange(true, std::memory_order_acq_rel);
  }
  /// Resets the failure count. A backend that is down stays down until on_probed().
  void on_reply() noexcept {
    if (failures_.load(std::memory_order_relaxed) != 0) {
      failures_.store(0, std::memory_order_relaxed);
    }
  }
  /// Marks the backend down after failed health checks.
  void set_down() noexcept { is_down_.store(true, std::memory_order_release); }
  /// Marks the backend up after passed health checks.
  void on_probed() noexcept {
    failures_.store(0, std::memory_order_relaxed);
    is_down_.store(false, std::memory_order_release);
  }
  /// An operator's override, which applies whatever the server's health is.
  enum class Order : std::uint8_t {
    None,
    Drain,  // No new requests, but outstanding ones may finish.
    Out,    // No requests.
  };
  void set_order(Order order) noexcept { order_.store(order, std::memory_order_release); }
  Order order() const noexcept { return order_.load(std::memory_order_acquire); }
  bool is_down() const noexcept {
    return is_down_.load(std::memory_order_acquire) || order() != Order::None;
  }
  std::uint32_t failures() const noexcept { return failures_.load(std::memory_order_relaxed); }
  void set_failure_limit(std::uint32_t limit) noexcept {
    failure_limit_.store(limit, std::memory_order_relaxed);
  }

 private:
  std::atomic<std::uint32_t> failures_{0};
  std::atomic<bool> is_down_{false};
  std::atomic<Order> order_{Order::None};
  std::atomic<std::uint32_t> failure_limit_;
};

}  // namespace kvferry::backend
