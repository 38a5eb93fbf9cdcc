// ClientState: what moves to the next process together with a client's socket.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace kvferry::takeover {

/// A connection with more unparsed input than this does not move.
inline constexpr std::size_t kClientInputBytesMax = std::size_t{16} << 20;

/// The values are part of the wire format.
enum class ClientProtocol : std::uint8_t { Unknown, MemcacheText, MemcacheBinary, Resp2, Resp3 };

struct ClientState {
  std::string listener{};  // The bound address of the listener that accepted the connection.
  ClientProtocol protocol = ClientProtocol::Unknown;
  bool is_authenticated = false;  // The client has logged in, or did not have to.
  std::string input{};            // Bytes that were received and not yet parsed.

  // The remaining fields describe a Redis client.
  std::uint64_t id = 0;
  std::uint64_t database = 0;
  std::string user{};           // Empty unless the client has logged in.
  bool is_passthrough = false;  // The backends checked the login, and need `password` again.
  std::string password{};
  std::string name{};
  std::string lib_name{};
  std::string lib_version{};
  bool is_muted = false;      // CLIENT REPLY OFF is in force.
  std::string consistency{};  // The connection's own level in a ring, such as DC_QUORUM, or empty.

  friend bool operator==(const ClientState&, const ClientState&) = default;
};

}  // namespace kvferry::takeover
