// ServerProbe: a blocking connection to one memcached or Redis server, which asks about its
// clients, its memory and the keys that it can take.
//
// Errors:  After one, the probe must be replaced. No text contains the password.
// Threads: one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/result.h"
#include "core/net/address.h"
#include "proxy/backend/greeting.h"
#include "server/cli/client_socket.h"
#include "server/cli/copy/survey.h"
#include "server/cli/resize/client_ledger.h"

namespace kvferry::cli {

inline constexpr base::Seconds kProbeTimeout{10};
inline constexpr std::size_t kProbeReplyBytesMax = std::size_t{256} << 20;

struct ProbedServer {
  std::string label{};
  net::Address address{};
  bool is_redis = false;
  bool is_old = false;  // It is of the old list, and otherwise of the new one.
  backend::Greeting login{};
  SocketOptions socket{};
};

class ServerProbe {
 public:
  /// Connects and logs in.
  base::Result<void> open(const ProbedServer& server);

  /// Returns a text that is equal for all addresses of one server. memcached has none, so the first
  /// probe stores its address under `marker`, and forget() deletes that.
  base::Result<std::string> identify(const std::string& marker);
  base::Result<void> forget(const std::string& marker);

  /// Sets all of the report but what only this process knows. Returns nothing if the server refuses
  /// to list its clients.
  base::Result<std::optional<ClientReport>> report();
  /// Returns what the latest report() has found out about the server's memory.
  const ServerFacts& facts() const { return facts_; }

  /// Returns memcached's `item_size_max`, if the server names it.
  base::Result<std::optional<std::uint64_t>> item_bytes_max();
  /// Returns a Redis server's DUMP of a list, or an empty text if the server has no lists.
  base::Result<std::string> dump(const std::string& marker);
  /// Returns the error with which a Redis server refuses that payload, or an empty text.
  base::Result<std::string> try_to_restore(const std::string& marker, const std::string& payload);

 private:
  /// Returns the text of a Redis server's bulk string, or else the whole reply.
  base::Result<std::string> ask(std::string_view request);
  base::Result<std::string> call(std::initializer_list<std::string_view> words);
  base::Result<std::string> ask_for_figures();
  base::Result<std::string> receive();
  /// Returns the size of the first reply in `input_`, or 0 if that is incomplete.
  std::size_t reply_bytes() const;

  ClientSocket socket_;
  bool is_redis_ = false;
  std::string address_;
  std::string input_;
  ServerFacts facts_;
};

/// Returns the address of this end of a socket, or of the other. It is not set after an error.
net::Address address_of_socket(int fd, bool is_peer);

}  // namespace kvferry::cli
