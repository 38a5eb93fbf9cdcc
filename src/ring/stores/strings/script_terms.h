// What a node adds to a script before its embedded or durable store runs it.
//
// Threads: plain values and pure functions.
#pragma once

#include <string>
#include <string_view>

#include "ring/model/store.h"
#include "ring/stores/node_store.h"

namespace kvferry::convergence {

struct ScriptSetting {
  std::string hash_tag{};
  /// Such a member passes on whatever a client sends, so a script's caller could be forged.
  bool has_earlier_member = false;

  bool runs_on_engine_thread = true;
  bool has_stopped_one = false;  // An earlier script of the same work has reached a limit.

  static ScriptSetting of(const NodeStoreOptions& options);
};

/// Whether `command`, which may be any bytes, is EVAL, EVALSHA or a read-only form of them.
bool is_script_command(std::string_view command) noexcept;

/// Returns the last word of a script in `work` (store/script/ring_form.h).
std::string logged_script_terms(const LogWork& work, const ScriptSetting& setting, bool is_read);
/// Appends a script that runs outside a log. It may use only its declared keys, because the ring
/// orders and copies no others.
void append_unlogged_script(std::string& out, std::string_view command);

}  // namespace kvferry::convergence
