// KeptRequest: a copy of the bytes that were written for one call, and what a resend needs to know
// about them.
//
// The bytes are one command, a transaction from MULTI on, or SCRIPT LOAD followed by EVALSHA.
//
// Threads: a value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/request_parser.h"

namespace kvferry::pool {

/// Calls `use` with each request in `bytes`. Returns false if they are not all complete.
template <typename Use>
bool parse_requests(std::string_view bytes, resp::Version version, std::uint32_t database,
                    Use use) {
  resp::RequestParser parser({.args_max = ~std::uint32_t{0},
                              .bulk_bytes_max = bytes.size(),
                              .stream_bytes_min = bytes.size() + 1});
  while (!bytes.empty()) {
    const auto parsed = parser.parse(bytes);
    if (!parsed.is_done() || parsed.value().args.empty()) {
      return false;
    }
    const resp::RequestRun& run = parsed.value();
    use(redis::Request{.command = *redis::resolve(run.args).command,
                       .args = run.args,
                       .arg_count = run.arg_count,
                       .bytes = bytes.substr(0, run.size_bytes),
                       .version = version,
                       .database = database});
    bytes.remove_prefix(run.size_bytes);
  }
  return true;
}

/// Calls `use` with each key that has arrived of `request`. A shard channel counts as a key.
template <typename Use>
void for_each_key(const redis::Request& request, redis::KeyPlaces& scratch, Use use) {
  const std::size_t sole_key = request.command.sole_key;
  if (sole_key != 0) {
    if (sole_key < request.args.size()) {
      use(request.args[sole_key]);
    }
    return;
  }
  redis::find_keys(request.command, request.args, request.arg_count, scratch);
  for (const redis::KeyPlace& place : scratch.all()) {
    if (place.index < request.args.size()) {
      use(request.args[place.index]);
    }
  }
}

struct KeptRequest {
  /// Returns a request that is not is_known() if `bytes` are empty or incomplete.
  static KeptRequest parse(std::string bytes, redis::KeyPlaces& scratch);

  bool is_known() const { return reply_count != 0; }
  bool is_block() const { return exec_left != 0; }
  /// Replaces all requests with one that has the same keys.
  void replace(std::string request);
  std::string_view last() const { return std::string_view(bytes).substr(last_begin); }
  /// Returns a call of the same script command with the same keys, which has no effect.
  std::string script_probe() const;

  std::string bytes;
  std::size_t last_begin = 0;  // Where the last request begins.
  std::uint32_t reply_count = 0;
  std::uint32_t exec_left = 0;  // In a transaction, the number of replies from that of EXEC on.
  std::optional<std::string> first_key;
  std::vector<std::size_t> key_hashes;
  bool is_read = false;
  bool writes_all_keys = false;  // It has a command such as FLUSHALL.
};

}  // namespace kvferry::pool
