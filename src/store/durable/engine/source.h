// Source: an ordered map of bytes that can be read.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "core/base/result.h"

namespace kvferry::durable {

/// The keys from `begin` up to, but not including, `end`.
struct KeyRange {
  std::string begin{};
  std::string end{};

  bool contains(std::string_view key) const noexcept { return key >= begin && key < end; }
};

/// Returns false to stop. The views are valid only during the call.
using PairVisitor = std::function<bool(std::string_view key, std::string_view value)>;

/// A read that may reach only the write buffers and the block cache fails if it needs more.
enum class Reach : std::uint8_t { Disk, Memory };

class Source {
 public:
  virtual ~Source() = default;

  /// Returns whether `key` exists, and then replaces `value`.
  virtual base::Result<bool> get(std::string_view key, std::string& value, Reach reach) const = 0;
  /// Calls `visit` for the pairs of `range` in key order, within this call.
  virtual base::Result<void> scan(const KeyRange& range, const PairVisitor& visit) const = 0;
};

}  // namespace kvferry::durable
