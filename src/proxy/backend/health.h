// BackendHealth: whether one backend is up. `failure_limit` consecutive failures take it down, a
// reply resets that count, and only a health check brings it back.
//
// Threads: any. Workers write to it only on failures and on the first reply of a new connection.
#pragma once

#include <atomic>
#include <cstdint>
#include <string_view>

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
    contact_.store(Contact::Answered, std::memory_order_relaxed);
    if (failures_.load(std::memory_order_relaxed) != 0) {
      failures_.store(0, std::memory_order_relaxed);
    }
  }
  /// Marks the backend down after failed health checks.
  void set_down() noexcept { is_down_.store(true, std::memory_order_release); }
  /// Marks the backend up after passed health checks.
  void on_probed() noexcept {
    on_reply();
    set_up();
  }
  /// Marks the backend up without proof that it answers.
  void set_up() noexcept {
    failures_.store(0, std::memory_order_relaxed);
    is_down_.store(false, std::memory_order_release);
  }
  /// Reports a failed health check. Returns true if it is the first, and no reply has ever come.
  bool on_unanswered_check() noexcept {
    Contact expected = Contact::Untried;
    return contact_.compare_exchange_strong(expected, Contact::Silent, std::memory_order_relaxed);
  }
  bool has_answered() const noexcept {
    return contact_.load(std::memory_order_relaxed) == Contact::Answered;
  }
  /// Whether a check has failed and no reply has ever come. Such a backend keeps its keys.
  bool is_silent() const noexcept {
    return contact_.load(std::memory_order_relaxed) == Contact::Silent;
  }
  bool is_reported_up() const noexcept { return !is_down() && !is_silent(); }
  /// Returns "up", "down" or "ejected". `is_ejecting`: a backend that is down loses its keys.
  std::string_view reported_state(bool is_ejecting) const noexcept {
    if (is_down() && is_ejecting) {
      return "ejected";
    }
    return is_reported_up() ? "up" : "down";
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
  /// Whether a write for the backend has failed since its last flush, for OnReturn::Flush.
  bool has_missed_write() const noexcept { return has_missed_write_.load(); }
  void set_missed_write(bool has_missed) noexcept { has_missed_write_.store(has_missed); }
  std::uint32_t failures() const noexcept { return failures_.load(std::memory_order_relaxed); }
  void set_failure_limit(std::uint32_t limit) noexcept {
    failure_limit_.store(limit, std::memory_order_relaxed);
  }

 private:
  enum class Contact : std::uint8_t { Untried, Silent, Answered };

  std::atomic<Contact> contact_{Contact::Untried};
  std::atomic<std::uint32_t> failures_{0};
  std::atomic<bool> is_down_{false};
  std::atomic<bool> has_missed_write_{false};
  std::atomic<Order> order_{Order::None};
  std::atomic<std::uint32_t> failure_limit_;
};

}  // namespace kvferry::backend
