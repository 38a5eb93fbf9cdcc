// Finds the Valkey or Redis program that a node runs.
//
// A program is identified by the output of `--version`, because Valkey is often installed under
// the name redis-server too.
//
// Threads: control. Finding a program runs it, and waits for its output.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/result.h"

namespace kvferry::ring {

/// The ring's commands need this major version of Redis. Every Valkey has them.
inline constexpr std::uint64_t kServerMajorMin = 7;

/// The current releases of the two cannot read each other's files.
enum class ServerProduct : std::uint8_t { Redis, Valkey };

constexpr std::string_view product_name(ServerProduct product) {
  return product == ServerProduct::Redis ? "Redis" : "Valkey";
}

struct ServerProgram {
  std::string path{};
  ServerProduct product{};
  std::string version{};  // It has only digits and dots.
};

/// Reads the output of `--version`. The result has no path.
std::optional<ServerProgram> parse_server_version(std::string_view output);

/// Returns the first program that is recent enough and, if `writer` is set, is that product. It
/// tries `name`, or valkey-server and then redis-server if that is empty. A name without a slash is
/// looked up in each directory of the PATH. The error says what to install.
base::Result<ServerProgram> find_server_program(const std::string& name,
                                                std::optional<ServerProduct> writer);

}  // namespace kvferry::ring
