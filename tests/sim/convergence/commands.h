// The command language of the simulated stores. A value is a list of unique elements, each of which
// names the write that added it, so a value shows its own history.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "convergence/model/version.h"

namespace kvferry::convergence::sim {

using Element = std::uint32_t;
using Elements = std::vector<Element>;

struct Content {
  Elements elements{};  // Empty if the key is absent.
  std::uint32_t salt = 0;

  static auto fields(auto& self) { return std::tie(self.elements, self.salt); }
  friend bool operator==(const Content&, const Content&) = default;
};

/// Reads and appends reply with the Content of each key. Overwrites reply with kOkReply.
struct Command {
  enum class Kind : std::uint8_t {
    Get,
    Set,
    Delete,
    Append,
    AppendRandom,  // Also draws a new salt, so replicas cannot repeat it, like SPOP.
  };
  static constexpr Expiry kKeepExpiry = 0;

  Kind kind = Kind::Get;
  std::vector<std::string> keys{};
  Element element = 0;
  Expiry expiry = kKeepExpiry;
  std::uint32_t salt = 0;  // Replaces the value's salt unless it is 0.

  static auto fields(auto& self) {
    return std::tie(self.kind, self.keys, self.element, self.expiry, self.salt);
  }
};

inline constexpr std::string_view kOkReply = "+OK\r\n";
inline constexpr std::string_view kErrorReply = "-ERR rejected\r\n";

/// Only keys that contain this character get an expiry time that a run reaches.
inline constexpr char kVolatileMark = '~';

inline bool is_volatile(std::string_view key) noexcept {
  return key.find(kVolatileMark) != std::string_view::npos;
}

}  // namespace kvferry::convergence::sim
