// Settlements: what the last work of each leader has yet to write to the version database.
//
// Only the reply to a transaction shows which keys have changed. A second round trip would block
// the range, so the corrections travel with the range's next transaction. They go alone if any
// other command needs the connection first, or if the range stays idle. Until then the server has
// LogWork::provisional_state, which makes the replicas compare their keys if they are lost.
//
// Lifetime: The RedisLink owns it.
// Threads:  that of the engine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "core/net/timer.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

struct RedisLink;

/// A settlement that goes alone costs a sync. This outlasts the pauses of a lone, busy client.
inline constexpr base::Millis kSettlementDelay{100};

struct Settlement {
  std::vector<Record> records{};
  std::vector<std::string> pending_fields{};  // To be removed from `kvf:pending` after the records.
  std::string hard_state{};                   // It is empty unless a provisional one is stored.
  /// Successive works use different fields, because the next one removes these after its scripts.
  bool has_odd_fields = false;

  bool is_empty() const noexcept {
    return records.empty() && pending_fields.empty() && hard_state.empty();
  }
  void clear() {
    records.clear();
    pending_fields.clear();
    hard_state.clear();
  }
  /// Appends HDEL for the pending fields, of which there must be some.
  void append_removal(std::string& out) const;
  /// Appends all commands, and returns their number.
  std::size_t append_commands(std::string& out, std::uint64_t slot) const;
};

class Settlements {
 public:
  explicit Settlements(RedisLink& link) noexcept : link_(link) {}

  /// The caller must have reserved the connection.
  Settlement& of(std::uint64_t slot) { return by_slot_[slot]; }
  bool is_due(std::uint64_t slot) const {
    const auto found = by_slot_.find(slot);
    return found != by_slot_.end() && !found->second.is_empty();
  }
  /// Sends all settlements after kSettlementDelay, unless this is called again before.
  void send_later();
  /// Sends all settlements now. No work may have reserved the connection.
  void flush();
  /// The next opening, and then the log, repair what these would have written.
  void abandon();

 private:
  void on_timer();

  RedisLink& link_;
  std::map<std::uint64_t, Settlement> by_slot_;
  net::Timer timer_{net::Timer::Callback::to<&Settlements::on_timer>(this)};
};

}  // namespace kvferry::convergence
