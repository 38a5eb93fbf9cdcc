// RedisRecorder: wraps the scripts and functions of clients, so that they report their writes.
//
// A wrapped script gets a `redis` table of its own, which notes each write together with its reply
// and its probes (redis_effects.h). It takes two more arguments: a field name, and a prefix for
// that field's value. If it may have written a key that it has not declared, it stores the prefix
// and commands that name such keys in that field of `kvf:pending`, because Lua cannot find their
// records.
//
// Threads: that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "convergence/stores/redis_log/redis_effects.h"

namespace kvferry::convergence {

/// The recorder forgets its wrapped scripts when they have grown to this size.
inline constexpr std::size_t kWrappedScriptBytesMax = std::size_t{16} << 20;

struct WrappedScript {
  std::string body{};    // The client's script. It is empty for a function.
  std::string name{};    // The SHA-1 of the body, or the name of the function.
  std::string text{};    // It is empty if the script has to run as it is.
  std::string digest{};  // The SHA-1 of the text.
  bool is_function = false;
  bool is_read_only = false;
  bool is_loaded = false;     // The server has run the text, and probably still has it.
  std::uint64_t sent_at = 0;  // The value of RedisRecorder::texts_sent when it was last sent.
};
using WrappedScriptPtr = std::shared_ptr<WrappedScript>;

class RedisRecorder {
 public:
  explicit RedisRecorder(std::string version_db) noexcept : version_db_(std::move(version_db)) {}

  WrappedScriptPtr wrap_script(std::string_view body);
  /// Returns the loaded script that a client knows by `digest`, or null.
  WrappedScriptPtr find_script(std::string_view digest) const;
  /// Takes in the reply to FUNCTION LIST WITHCODE, which may be an error.
  void set_libraries(std::string_view reply);
  /// Returns null if no library has the function.
  WrappedScriptPtr wrap_function(std::string_view name);

  std::uint64_t texts_sent = 0;

 private:
  void set_text(WrappedScript& script, std::string_view shebang, std::string_view code);

  const std::string version_db_;
  std::string libraries_;
  std::size_t bytes_ = 0;
  // The keys point into the scripts.
  std::unordered_map<std::string_view, WrappedScriptPtr> by_body_;
  std::unordered_map<std::string_view, WrappedScriptPtr> by_digest_;
  std::unordered_map<std::string_view, WrappedScriptPtr> functions_;
};

/// Reads the replies of wrapped scripts.
class ScriptReport {
 public:
  /// Returns false if the wrapper has not produced `reply`, which must outlive the calls below.
  bool read(std::string_view reply, const WrappedScript& script);
  /// Returns the client's reply if read() has failed.
  std::string_view read_failure(std::string_view reply, const WrappedScript& script);
  /// What the server would have answered without the wrapper.
  std::string_view client_reply() const noexcept { return client_reply_; }
  bool has_pending_keys() const noexcept { return has_pending_keys_; }
  /// Passes the script's writes to `effects`. `declared` has its KEYS.
  void derive(RedisEffects& effects, std::span<const EffectKey> declared, std::int64_t unix_ms);

 private:
  std::string_view client_reply_;
  bool has_pending_keys_ = false;
  std::string error_;
  std::vector<std::string_view> calls_;
  std::vector<std::string_view> parts_;
  std::vector<std::string_view> words_;
  std::vector<std::string_view> probes_;
  std::vector<Expiry> expiry_;
  std::vector<EffectKey> keys_;
};

/// Returns the prefix of a value in `kvf:pending` whose keys are to get `version`.
std::string pending_prefix(const Version& version);
/// Appends the records that a value of `kvf:pending` calls for. Returns false if it is malformed.
bool read_pending(std::string_view value, std::vector<Record>& records);

}  // namespace kvferry::convergence
