// BackendHealth: whether one backend is up. `failure_limit` consecutive failures take it down, a
// reply resets that count, and only a health check brings it back. Where keys are diverted, the
// failures must also have lasted for diversion_delay(). Until then the backend is awaited.
//
// Threads: any. Workers write to it only on failures and on the first reply of a new connection.
#pragma once

#include <atomic>
#include <cstdint>
#include <string_view>

#include "core/base/clock.h"

namespace kvferry::backend {

class BackendHealth {
 public:
  explicit BackendHealth(std::uint32_t failure_limit) noexcept : failure_limit_(failure_limit) {}

  /// Counts a failure, and returns true only for the one that takes the backend down.
  bool on_failure(base::SteadyTime now = {}, base::Millis delay = {}) noexcept {
    const std::uint32_t count = failures_.fetch_add(1, std::memory_order_relaxed) + 1;
    return outlasts(now, delay) && count >= failure_limit_.load(std::memory_order_relaxed) &&
           !is_down_.exchange(true, std::memory_order_acq_rel);
  }
  /// Reports a failure without counting it. Returns whether the outage has lasted for `delay`.
  bool outlasts(base::SteadyTime now, base::Millis delay) noexcept {
    base::SteadyTime until = kNoOutage;
    if (delay.count() == 0) {
      return true;
    }
    if (awaited_until_.compare_exchange_strong(until, now + delay) || now < until) {
      return false;
    }
    awaited_until_.compare_exchange_strong(until, kLongOutage);
    return true;
  }
  bool is_awaited() const noexcept { return awaited_until_.load() > kNoOutage && !is_down(); }
  /// Ends an outage whose delay was over before `limit`.
  void end_outage(base::SteadyTime limit = base::SteadyTime::max()) noexcept {
    if (const base::SteadyTime until = awaited_until_; until != kNoOutage && until < limit) {
      awaited_until_ = kNoOutage;
    }
  }
  /// Resets the failure count. A backend that is down stays down until on_probed().
  void on_reply() noexcept {
    contact_.store(Contact::Answered, std::memory_order_relaxed);
    end_outage();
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
    end_outage();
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
  /// For OnReturn::Flush, reports the hash of a Redis server's `run_id`, which is not 0. Returns
  /// whether that run may serve: it is the first that was seen, or it has been flushed.
  bool admits_run(std::uint64_t run) noexcept {
    std::uint64_t admitted = 0;
    if (admitted_run_.compare_exchange_strong(admitted, run) || admitted == run) {
      return true;
    }
    refused_run_ = run;
    return false;
  }
  /// Returns the run that awaits its flush, or 0.
  std::uint64_t refused_run() const noexcept { return refused_run_; }
  std::uint64_t admitted_run() const noexcept { return admitted_run_; }
  void admit_run(std::uint64_t run) noexcept {
    admitted_run_ = run;
    refused_run_.compare_exchange_strong(run, 0);
  }
  std::uint32_t failures() const noexcept { return failures_.load(std::memory_order_relaxed); }
  void set_failure_limit(std::uint32_t limit) noexcept {
    failure_limit_.store(limit, std::memory_order_relaxed);
  }

 private:
  enum class Contact : std::uint8_t { Untried, Silent, Answered };

  static constexpr base::SteadyTime kNoOutage{};
  static constexpr base::SteadyTime kLongOutage = base::SteadyTime::min();

  std::atomic<base::SteadyTime> awaited_until_{kNoOutage};
  std::atomic<std::uint64_t> admitted_run_{0};
  std::atomic<std::uint64_t> refused_run_{0};
  std::atomic<Contact> contact_{Contact::Untried};
  std::atomic<std::uint32_t> failures_{0};
  std::atomic<bool> is_down_{false};
  std::atomic<bool> has_missed_write_{false};
  std::atomic<Order> order_{Order::None};
  std::atomic<std::uint32_t> failure_limit_;
};

}  // namespace kvferry::backend
