// ServerOptions: the address, weight and names of one server, as the configuration gives them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace kvferry::placement {

/// What an entry of `servers` stands for: one server, every address of the name (`dns+`), or every
/// target of its SRV records (`dnssrv+`).
enum class Discovery : std::uint8_t { None, Addresses, Services };

struct ServerOptions {
  std::string host;        // Name, address, or path of a Unix socket.
  std::uint16_t port = 0;  // 0 for a Unix socket.
  std::uint32_t weight = 1;
  std::string name;         // As given; empty when the file names none.
  std::string label;        // The display name in statistics and logs: the name, or host:port.
  std::string point_label;  // The input for ketama points.
  std::uint32_t line = 0;   // Its line in the configuration file.
  bool is_unix = false;
  Discovery discovery = Discovery::None;
  std::string zone{};   // Empty if it is unknown.
  std::string group{};  // The name of its group or Sentinel master, if it has one.
  std::optional<std::uint32_t> credentials{};  // See backend::assign_credentials().
  /// A snapshot raises it to replace all connections to a Redis server. This is not a setting.
  std::uint32_t generation = 0;

  friend bool operator==(const ServerOptions&, const ServerOptions&) = default;
};

}  // namespace kvferry::placement
