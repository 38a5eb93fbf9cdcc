// ServerWatch: when a server of a pool is taken out of use, and when it may come back.
//
//   In    --failures of workers, or `fall` bad checks-->    Out
//   Out   --its time is over, and `rise` good checks-->     Held
//   Held  --well for as long as it is held-->               Change::Ready, on_returned(): In
//   Held  --a bad check-->                                  Out
//
// A server that falls again soon after it has come back stays out for twice as long, up to kOutMax:
// keys that move to and fro do more harm than a server that rests.
//
// Pure: checks and the time go in, decisions come out. The thread is control's.
#pragma once

#include <cstdint>
#include <optional>

#include "base/clock.h"

namespace kvferry::backend {

class ServerWatch {
 public:
  enum class State : std::uint8_t { In, Out, Held };
  enum class Change : std::uint8_t {
    None,
    Fallen,  // It is to be taken out of use.
    Ready,   // It may come back; told again after each good check until on_returned().
  };

  /// No server stays out for longer, unless `out` says so itself.
  static constexpr base::Millis kOutMax{300'000};

  struct Rules {
    base::Millis interval{0};  // Between two checks; 0: servers in use are not checked.
    base::Millis out{0};       // How long a server is out at least.
    base::Millis hold{0};      // How long it has to be well before it is used.
    std::uint32_t rise = 2;
    std::uint32_t fall = 3;
  };

  /// A server in use.
  explicit ServerWatch(const Rules& rules) noexcept : rules_(rules) {}
  /// Those of a new configuration.
  void set_rules(const Rules& rules) noexcept { rules_ = rules; }

  /// Workers have seen as many failures in a row as the pool allows.
  Change on_failures(base::SteadyTime now) noexcept;
  Change on_checked(bool is_well, base::SteadyTime now) noexcept;
  /// A server that is not In has a new address. It need not wait for the rest of its time out, but
  /// earlier checks no longer count.
  void on_moved(base::SteadyTime now) noexcept;
  /// After Change::Ready: it is used again.
  void on_returned(base::SteadyTime now) noexcept;

  /// When the server is to be asked next; none: not at all.
  std::optional<base::SteadyTime> next_check(base::SteadyTime now) const noexcept;
  State state() const noexcept { return state_; }
  /// How long it is out this time.
  base::Millis out_time() const noexcept { return out_time_; }

 private:
  Change fall(base::SteadyTime now) noexcept;

  Rules rules_;
  State state_ = State::In;
  std::uint32_t in_a_row_ = 0;  // Checks with the same outcome: bad ones while In, else good ones.
  base::Millis out_time_{0};
  base::SteadyTime out_until_{};
  base::SteadyTime since_{};  // Of the state.
  base::SteadyTime checked_at_{};
};

}  // namespace kvferry::backend
