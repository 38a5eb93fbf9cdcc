// Source: an ordered map of bytes that can be read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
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

/// The value of a key, or nothing if it is absent.
using Found = base::Result<std::optional<std::string_view>>;
using FoundVisitor = std::function<void(std::size_t index, const Found& found)>;

class Source {
 public:
  virtual ~Source() = default;

  /// Returns whether `key` exists, and then replaces `value`.
  virtual base::Result<bool> get(std::string_view key, std::string& value, Reach reach) const = 0;
  /// Calls `visit` for each of `keys`. For sorted keys it may be much cheaper than get().
  virtual void get_each(std::span<const std::string_view> keys, const FoundVisitor& visit) const {
    std::string value;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const base::Result<bool> is_found = get(keys[i], value, Reach::Disk);
      if (is_found) {
        visit(i, *is_found ? std::optional<std::string_view>(value) : std::nullopt);
      } else {
        visit(i, is_found.error());
      }
    }
  }
  /// Calls `visit` for the pairs of `range` in key order, within this call.
  virtual base::Result<void> scan(const KeyRange& range, const PairVisitor& visit) const = 0;
  /// Estimates what a scan of `range` reads from the disk, which includes removed pairs.
  virtual std::uint64_t disk_bytes(const KeyRange& /*range*/) const { return 0; }
};

}  // namespace kvferry::durable
