// ScriptNotes fills a ScriptCache with the scripts that pass by in requests. It recognizes a script
// that it has already put there, and then takes no lock.
//
// Threads: One worker.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/protocol/redis_commands/request.h"
#include "core/protocol/redis_commands/script_cache.h"

namespace kvferry::redis {

/// How a command uses scripts.
enum class ScriptUse : std::uint8_t {
  None,
  Eval,     // Its first argument is a script.
  EvalSha,  // Its first argument is the SHA1 of a script.
  Load,     // SCRIPT LOAD
  Flush,    // SCRIPT FLUSH
};
ScriptUse script_use(const Command& command) noexcept;

class ScriptNotes {
 public:
  /// `cache` must outlive this object.
  explicit ScriptNotes(ScriptCache& cache) : cache_(cache) {}

  /// Caches the script body that the complete `request` contains, and empties the cache on SCRIPT
  /// FLUSH.
  void note(const Request& request);
  void note(const Block& block);

 private:
  void remember(std::string_view body);

  ScriptCache& cache_;
  /// Hashes of the bodies that were put into the cache. They are valid until the cache loses an
  /// entry.
  std::array<std::size_t, 256> remembered_{};
  std::uint64_t losses_ = 0;
};

}  // namespace kvferry::redis
