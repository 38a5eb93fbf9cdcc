// ServerWatch: decides when a server of a pool is ejected, and when it may return.
// An ejected server receives no requests.
//
//   In    --failures on the workers, or `fall` failed checks-->  Out
//   Out   --the ejection time ends, and `rise` checks pass-->    Held
//   Held  --healthy for the hold time-->                         Change::Ready, on_returned(): In
//   Held  --a failed check-->                                    Out
//
// A server that fails again soon after its return is ejected for twice as long, because keys that
// move back and forth do more harm than an unused server.
//
// Threads: control. It does no I/O, and takes the time as an argument.
#pragma once

#include <cstdint>
#include <optional>

#include "core/base/clock.h"

namespace kvferry::backend {

class ServerWatch {
 public:
  enum class State : std::uint8_t { In, Out, Held };
  enum class Change : std::uint8_t {
    None,
    Fallen,  // The caller must eject the server.
    Ready,   // It may return. Each passed check repeats this until on_returned().
  };

  /// The longest ejection, unless Rules::out itself is longer.
  static constexpr base::Millis kOutMax{300'000};

  /// The longest time between two checks of a held server. It gets no requests, so only a check can
  /// notice that it has failed again.
  static constexpr base::Millis kHeldInterval{100};

  struct Rules {
    base::Millis interval{0};  // Between two checks; 0: servers in use are not checked.
    base::Millis out{0};       // The shortest ejection.
    base::Millis hold{0};      // How long it must be healthy before it is used.
    std::uint32_t rise = 2;
    std::uint32_t fall = 3;
    base::Millis out_interval{0};  // If not 0, it replaces `interval` while the server is Out.
  };

  /// The server starts as In.
  explicit ServerWatch(const Rules& rules) noexcept : rules_(rules) {}
  void set_rules(const Rules& rules) noexcept { rules_ = rules; }

  /// Reports that the workers have reached the pool's limit of consecutive failures.
  Change on_failures(base::SteadyTime now) noexcept;
  /// Reports the result of one health check. Without `may_fall`, a server that is In stays so.
  Change on_checked(bool is_well, base::SteadyTime now, bool may_fall = true) noexcept;
  /// Reports a new address for a server that is not In. Its ejection time ends, but earlier checks
  /// no longer count.
  void on_moved(base::SteadyTime now) noexcept;
  /// Reports, after Change::Ready, that the server is in use again.
  void on_returned(base::SteadyTime now) noexcept;

  /// Returns the time of the next health check, if one is needed.
  std::optional<base::SteadyTime> next_check(base::SteadyTime now) const noexcept;
  State state() const noexcept { return state_; }
  /// Returns the length of the current ejection.
  base::Millis out_time() const noexcept { return out_time_; }

 private:
  Change fall(base::SteadyTime now) noexcept;

  Rules rules_;
  State state_ = State::In;
  std::uint32_t in_a_row_ = 0;  // Consecutive checks: failed ones while In, else passed ones.
  base::Millis out_time_{0};
  base::SteadyTime out_until_{};
  base::SteadyTime since_{};  // Of the state.
  base::SteadyTime checked_at_{};
};

}  // namespace kvferry::backend
