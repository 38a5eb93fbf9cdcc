// The limits and options that a node adds to a Lua script before the embedded or the durable store
// runs it.
//
// Threads: Only one thread at a time may use an object.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "core/base/clock.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

struct ScriptSetting {
  std::string hash_tag{};
  bool runs_on_engine_thread = true;
  /// Whether all scripts of one batch share one time budget, because they run without a pause
  /// between them.
  bool shares_time = true;
};

/// Whether `command`, which may be any bytes, is EVAL, EVALSHA or a read-only form of them.
bool is_script_command(std::string_view command) noexcept;

/// Decides whether each script of one log batch (a LogWork) may run, and with which time limit and
/// options.
class LoggedScripts {
 public:
  explicit LoggedScripts(ScriptSetting setting) : setting_(std::move(setting)) {}

  /// Call this just before a script would run. Returns "" if the script may run, and otherwise the
  /// error reply.
  std::string_view admit();
  /// Returns the extra argument that passes the options to the script that admit() has just allowed
  /// (see store/script/ring_form.h).
  std::string script_options(const LogWork& work, bool is_read) const;

  /// Whether a script of the current transaction has been aborted for exceeding a limit, such as
  /// its time limit. The transaction then runs no further script.
  bool is_transaction_stopped = false;

 private:
  struct Start {
    base::SteadyTime time{};
    base::Nanos cpu_time{};
  };

  ScriptSetting setting_;
  /// The wall time and the CPU time at which the batch's first script began.
  std::optional<Start> start_;
  base::Millis elapsed_{0};
};

/// Appends a script call that bypasses the replicated log, with its options. The script may use
/// only its declared keys, because the ring orders and copies no other keys for it.
void append_unlogged_script(std::string& out, std::string_view command);

}  // namespace kvferry::convergence
