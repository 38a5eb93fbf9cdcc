// Reads and writes the keys `commands` and `emulate` of a Redis pool.
//
// Threads: pure functions; one reader, one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "config/keys/key_table.h"
#include "config/model.h"
#include "core/protocol/redis_commands/extra_commands.h"

namespace kvferry::config {

/// An entry of `commands` while its keys are being read.
struct CommandDraft {
  redis::CommandDefinition definition;
  std::optional<std::int16_t> first;
  std::optional<std::int16_t> last;
  std::int16_t step = 1;
  std::optional<std::int16_t> count_at;  // The argument that gives the number of keys.
  bool has_class = false;
  bool has_merge = false;

  redis::CommandDefinition& settled() noexcept { return definition; }
  /// Returns true if the command's class has keys.
  bool is_keyed() const noexcept {
    return definition.routing != redis::Routing::Keyless &&
           definition.routing != redis::Routing::Broadcast &&
           definition.routing != redis::Routing::Refused;
  }
  /// Returns 0 if the command has no keys.
  std::int16_t first_key() const noexcept {
    return first.value_or(static_cast<std::int16_t>(is_keyed() ? 1 : 0));
  }
  std::int16_t last_key() const noexcept { return last.value_or(first_key()); }
};

/// Keys of an entry of `commands`, and those of `emulate`.
std::span<const Key<CommandDraft>> command_keys();
std::span<const Key<RedisClientOptions>> emulation_keys();

/// Both read functions require that `value` is a mapping, and report errors to `reader`.
/// read_commands() appends to `commands`.
void read_commands(const Value& value, Reader& reader,
                   std::vector<redis::CommandDefinition>& commands);
void read_emulation(const Value& value, Reader& reader, RedisClientOptions& clients);

YamlValue write_commands(const PoolConfig& pool, const Writer& writer);
YamlValue write_emulation(const PoolConfig& pool, const Writer& writer);

}  // namespace kvferry::config
