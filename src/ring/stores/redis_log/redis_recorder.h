// RedisRecorder: wraps the scripts and functions of clients, so that they report their writes.
//
// A wrapped script gets a `redis` table of its own, which notes each write together with its reply
// and its probes (redis_effects.h). It also keeps the script in its range, server and database,
// and collects its messages. If the script may have written a key that it has not declared, it
// stores commands that name such keys in `kvf:pending`, because Lua cannot find their records.
//
// Threads: that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "ring/stores/node_store.h"
#include "ring/stores/redis_log/redis_effects.h"
#include "ring/stores/scripts/script_catalog.h"

namespace kvferry::convergence {

/// The recorder forgets its wrapped scripts when they have grown to this size.
inline constexpr std::size_t kWrappedScriptBytesMax = std::size_t{16} << 20;

/// If the writes of a script are larger, followers copy its keys instead of repeating them. It is
/// also the limit for the script's messages.
inline constexpr std::size_t kScriptEffectBytesMax = std::size_t{16} << 20;

inline constexpr std::string_view kDeclaredKeysOnly = "-";
/// A server answers this command with NOSCRIPT. It replaces an EVALSHA whose body the node lacks,
/// because that script could not be recorded. The client then sends the script again.
inline constexpr std::string_view kUnknownScriptCall =
    "*3\r\n$7\r\nEVALSHA\r\n$1\r\n0\r\n$1\r\n0\r\n";
inline constexpr std::string_view kListLibraries =
    "*3\r\n$8\r\nFUNCTION\r\n$4\r\nLIST\r\n$8\r\nWITHCODE\r\n";

/// The further arguments of a wrapped script.
struct ScriptTerms {
  /// "logged"; "read", which records nothing; or "unordered", which also returns the plain result.
  /// It is empty for a script that is not wrapped.
  std::string_view mode{};
  std::uint32_t database = 0;  // The client's.
  /// The delimiters of each hash tag that an undeclared key must share with a declared one, or
  /// kDeclaredKeysOnly. If it is empty, the script may use any key.
  std::string_view tags{};
  std::string_view field{};   // In `kvf:pending`; 12 bytes or none.
  std::string_view prefix{};  // Of that field's value; 17 bytes or none.
};

/// Whether this is EVAL, FCALL or a similar command with a valid number of keys.
bool is_script_call(const redis::Command& command, RedisWords words) noexcept;
bool is_function_call(const redis::Command& command) noexcept;
bool is_call_by_digest(const redis::Command& command) noexcept;
/// Appends the call `words` with `head` in place of its first two words.
void append_script_call(std::string& out, std::array<std::string_view, 2> head, RedisWords words,
                        const ScriptTerms& terms);

struct WrappedScript {
  std::string body{};    // The client's script. It is empty for a function.
  std::string name{};    // The SHA-1 of the body, or the name of the function.
  std::string text{};    // It is empty if no server would compile the script.
  std::string digest{};  // The SHA-1 of the text.
  bool is_function = false;
  bool is_read_only = false;
  bool names_pubsub = false;   // Even a script that only reads must then be wrapped.
  bool is_repeatable = false;  // It names nothing that depends on chance or on the clock.
  bool is_loaded = false;      // The server has run the text, and probably still has it.
  std::uint64_t sent_at = 0;   // The value of RedisRecorder::texts_sent when it was last sent.
};
using WrappedScriptPtr = std::shared_ptr<WrappedScript>;

class RedisRecorder {
 public:
  RedisRecorder(const NodeStoreOptions& options, const backend::PoolOptions& pool);

  ScriptCatalog& catalog() const noexcept { return catalog_; }
  /// `subject` is the body, digest or function name in a call. Returns null if it is unknown.
  WrappedScriptPtr wrap(const redis::Command& command, std::string_view subject);
  /// Must be called when the server may have lost its scripts.
  void forget_scripts();
  /// Takes in the reply to FUNCTION LIST WITHCODE, which may be an error.
  void set_libraries(std::string_view reply);
  std::string_view libraries() const noexcept { return libraries_; }
  /// Returns ScriptTerms::tags.
  std::string_view tags(bool has_other_ranges) const noexcept {
    return has_other_ranges ? range_tags_ : server_tags_;
  }

  /// Returns a write for protocol 1, in which a script can use only the keys that it declares.
  std::string unordered_form(std::string_view bytes, std::uint32_t database);
  /// Whether such a write has the same effect on all replicas whose keys are equal.
  bool is_repeatable(std::string_view bytes);

  std::uint64_t texts_sent = 0;

 private:
  WrappedScriptPtr wrap_script(std::string_view body);
  WrappedScriptPtr find_script(std::string_view digest);
  WrappedScriptPtr wrap_function(std::string_view name);
  void set_text(WrappedScript& script, std::string_view shebang, std::string_view code);

  ScriptCatalog own_catalog_;
  ScriptCatalog& catalog_;
  std::uint64_t flushes_ = 0;  // Of the catalog.
  const std::string version_db_;
  std::string range_tags_;  // They include `server_tags_`.
  std::string server_tags_;
  std::string libraries_;
  std::size_t bytes_ = 0;
  // The keys point into the scripts.
  std::unordered_map<std::string_view, WrappedScriptPtr> by_body_;
  std::unordered_map<std::string_view, WrappedScriptPtr> by_digest_;
  std::unordered_map<std::string_view, WrappedScriptPtr> functions_;
};

/// Returns the prefix of a value in `kvf:pending` whose keys are to get `version`.
std::string pending_prefix(const Version& version);
/// Appends the records that a value of `kvf:pending` calls for. Returns false if it is malformed.
bool read_pending(std::string_view value, std::vector<Record>& records);

}  // namespace kvferry::convergence
