// Asks a side for the types and sizes of keys, so that each later request has a bound in bytes.
//
// Errors:  The functions fail the side, and their result is then meaningless.
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/cli/copy/side.h"

namespace kvferry::cli {

/// One request reads at most this many elements of a value whose length is unknown.
inline constexpr std::size_t kSmallValueElements = 256;

struct KeySize {
  std::string type{};  // As TYPE names it.
  /// It covers at least the first kSmallValueElements, and estimates the others. A server without
  /// MEMORY USAGE reports it only for strings.
  std::optional<std::uint64_t> bytes{};
};

/// The keys are in the selected database.
std::vector<KeySize> measure_keys(Side& side, std::span<const std::string_view> keys);

struct ValueSize {
  std::uint64_t bytes = 0;  // 0 means unknown.
  std::uint64_t elements = 0;
};

/// Looks at far more elements of one value than measure_keys() does.
ValueSize measure_value(Side& side, std::string_view key, std::string_view type);

/// Returns a command that needs the type, and has only a key as its argument.
std::string_view length_command_of(std::string_view type) noexcept;

/// The bytes that the replies to one pipeline should have.
std::uint64_t reply_goal_bytes(const Side& side) noexcept;

}  // namespace kvferry::cli
