// The messages of an upgrade in place, and their encoding. README.md specifies both.
//
// Threads: values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "core/base/result.h"
#include "core/takeover/client_state.h"

namespace kvferry::takeover {

/// The range of handover versions that this program speaks.
inline constexpr std::uint64_t kOldestVersion = 1;
inline constexpr std::uint64_t kNewestVersion = 1;

inline constexpr std::size_t kFrameHeaderBytes = 5;
inline constexpr std::size_t kPayloadBytesMax = 2 * kClientInputBytesMax;

/// Ends the exchange. Either side may send it.
struct Failure {
  std::string reason{};
};
/// The successor's first message.
struct Hello {
  std::uint64_t oldest_version = kOldestVersion;
  std::uint64_t newest_version = kNewestVersion;
};
/// Asks the running process to start its successor. The answer is Serving or Failure.
struct Upgrade {};
struct Serving {
  std::uint64_t pid = 0;
};
/// The answer to Hello. It carries the descriptor of the snapshot's lock if the process holds one.
struct Offer {
  std::uint64_t version = kNewestVersion;
  std::uint64_t listeners = 0;  // The number of Listener messages that follow.
  std::string snapshot_path{};
  /// The process runs a convergence engine, so the successor must wait for it to end.
  bool is_exclusive = false;
};
/// Carries a listening socket.
struct Listener {};
/// The successor has completed every step of its start that can fail.
struct Prepared {
  std::vector<std::string> listeners{};  // The addresses whose clients it can take.
};
/// The next part of the embedded store, in the snapshot format.
struct Items {
  std::string bytes{};
};
/// Carries a client's socket.
struct Client {
  ClientState state{};
};
/// Follows the last client. It carries the connection that sent Upgrade, if there is one.
struct End {
  std::uint64_t last_client_id = 0;
  std::uint64_t flush_at_ms = 0;  // The Unix time of a delayed flush_all, or 0.
};
/// The successor serves from the moment at which it has sent this.
struct Commit {};

/// The position in this list is the message's type on the wire, so new types go at the end.
using Message = std::variant<Failure, Hello, Upgrade, Serving, Offer, Listener, Prepared, Items,
                             Client, End, Commit>;

/// Returns the whole frame, with its header.
std::string encode(const Message& message);
/// Returns the size of the payload that follows `header`.
/// Requires: `header` has at least kFrameHeaderBytes.
base::Result<std::size_t> payload_bytes(std::string_view header);
/// Decodes exactly one frame.
base::Result<Message> decode(std::string_view frame);

}  // namespace kvferry::takeover
