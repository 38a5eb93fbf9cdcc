// The form in which a ring hands a script to a store, and the store's report of its writes.
//
//   EVAL body count keys... arguments...   caller   terms
//   \------ as the client has sent it      |        \-- the node that runs the script appends this
//                                          \-- the client's node appends this
//
// The reply begins with one RESP3 push for each message that the script has published, as
// ring/model/batch.h describes. Under RingScriptOptions::is_logged it is wrapped in a report, which
// is an array of bulk strings: the reply, whether the script was stopped, and then the name, expiry
// and value of each changed key.
//
// Lifetime: The views of a result point into the argument.
// Threads:  The functions are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/protocol/redis_commands/command.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/reply_writer.h"
#include "store/script/item.h"

namespace kvferry::script {

/// Whether `command` runs a script. FCALL does not count, because the stores have no functions.
inline bool is_evaluation(const redis::Command& command) noexcept {
  using redis::Id;
  return command.key_rule == redis::KeyRule::Script && command.id != Id::Fcall &&
         command.id != Id::FcallRo;
}

struct RingCaller {
  resp::Version version = resp::Version::Two;
  bool has_sent_digest = false;  // Its node has replaced EVALSHA by EVAL.
  std::string_view rules{};      // See core/acl/script_rules.h.
};

struct RingScriptOptions {
  bool is_logged = false;
  bool is_read = false;
  /// The script may use only its declared keys, and those with the same part within `hash_tag`.
  bool limits_keys = true;
  std::string_view hash_tag{};
  std::uint64_t item_bytes_max = 0;  // For a key and its value; 0 sets no limit.
  base::Millis time_max{0};          // It replaces both parts of the TimeLimit, unless it is 0.
};

std::string caller_word(const RingCaller& caller);
/// Returns nothing if `word` is a client's own argument.
std::optional<RingCaller> read_caller_word(std::string_view word);
std::string options_word(const RingScriptOptions& options);
std::optional<RingScriptOptions> read_options_word(std::string_view word);

struct ChangedKey {
  std::string_view key{};
  std::optional<Item> item{};  // Only its value and its expiry are set.
};

struct Report {
  std::string_view reply{};
  bool is_stopped = false;
};
/// Appends the start of a report, which `change_count` calls of append_change() must follow.
void begin_report(const Report& report, std::size_t change_count, std::string& out);
/// Appends the three words of one key.
void append_change(std::string_view key, const std::optional<Item>& item, std::string& out);
/// Also sets `changes`. A store that has not run the script answers with a plain error, which
/// becomes the reply as it is.
Report read_report(std::string_view bytes, std::vector<ChangedKey>& changes);

}  // namespace kvferry::script
