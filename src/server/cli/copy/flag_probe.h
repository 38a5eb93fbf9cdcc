// FlagProbe: refuses the items to which memcached clients have given flags.
//
// Those clients mark serialized and compressed values with flags, which no Redis command reads or
// writes. The probe asks for them in memcached's protocol, if the side's port speaks that too.
//
// Errors:  It fails the side.
// Threads: one.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/cli/client_socket.h"
#include "server/cli/copy/side.h"

namespace kvferry::cli {

class FlagProbe {
 public:
  explicit FlagProbe(Side& side) : side_(side) {}

  /// `keys` are in the selected database.
  void check(std::span<const std::string> keys);

 private:
  void connect();
  /// Sends `requests`, and returns `count` lines.
  base::Result<std::string> exchange(std::string_view requests, std::size_t count);

  Side& side_;
  std::uint64_t generation_ = 0;  // The side's, at the last connect().
  std::optional<ClientSocket> socket_;
};

}  // namespace kvferry::cli
