// ScanCursors: the cursors of HSCAN, SSCAN and ZSCAN as the clients of a ring see them.
//
// A cursor is a position in the hash table of one store, and means nothing to another replica. The
// cursor that the client receives therefore also names the replica that issued it:
//
//   (cursor of the store * number of racks + rack) * kCursorCheckValues + check
//
// The check is a hash of the replica's place in the ring, so a cursor stops being valid when the
// key gets another owner in that rack. All nodes compute the same cursors and keep no state, so a
// scan may continue through any node. The cursor 0 begins and ends a scan, and names no replica.
//
// Dynomite's C nodes pass cursors on unchanged. In a ring with such nodes cursors are plain, and
// always belong to the replica in the coordinator's own rack.
//
// Lifetime:  the ring outlives it.
// Threads:   constant once made.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "ring/dynomite/quorum.h"
#include "ring/topology/ring.h"

namespace kvferry::ring {

/// The position of the cursor among the words of a request.
inline constexpr std::size_t kCursorWord = 2;
/// JavaScript clients hold a cursor in a double, which would round a larger number.
inline constexpr std::uint64_t kTaggedCursorMax = (std::uint64_t{1} << 53U) - 1;
/// With this factor, every store cursor of 32 bits fits in rings of up to 512 racks.
inline constexpr std::uint64_t kCursorCheckValues = 4096;

/// Error texts, without the code ERR.
inline constexpr std::string_view kForeignCursorText =
    "kvferry: invalid cursor: no current replica of this key issued it; restart the scan at 0";
inline constexpr std::string_view kNoCursorText =
    "kvferry: the replica that answered cannot continue this scan; restart the scan at 0";

class ScanCursors {
 public:
  enum class Form : std::uint8_t { Tagged, Plain };

  /// Where a scan continues.
  struct Position {
    std::size_t replica = 0;
    std::string store_cursor{};
  };

  ScanCursors(const Ring& ring, Form form) noexcept : ring_(&ring), form_(form) {}

  /// Whether `cursor` begins a scan.
  static bool is_start(std::string_view cursor) noexcept {
    return cursor.find_first_not_of('0') == std::string_view::npos;
  }

  /// Returns nothing unless one of `replicas`, which begin with the own rack, issued `cursor`.
  std::optional<Position> decode(std::string_view cursor, std::span<const Replica> replicas) const;

  /// Returns the store's reply `page` with the cursor for the client, or nothing if no cursor can
  /// name replicas[issuer]. `replicas` are those that the request was planned for.
  std::optional<std::string> encode(std::string_view page, std::span<const Replica> replicas,
                                    std::size_t issuer) const;

 private:
  std::uint64_t tag_count() const noexcept { return ring_->racks().size() * kCursorCheckValues; }
  std::uint64_t tag_of(std::uint32_t node) const;

  const Ring* ring_;
  Form form_;
};

}  // namespace kvferry::ring
