// Decides whether the replies of two replicas count as the same vote.
//
// Most replies are compared byte by byte. Others differ even between equal replicas, because they
// depend on the order of a hash table, on a clock or on chance. Their comparison ignores only the
// part that may differ.
//
// Lifetime:  views are those of the replies.
// Threads:   pure functions. They may allocate when the bytes differ.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace kvferry::ring {

/// Each replica counts an expiry from the moment when it receives the write, by its own clock.
/// Expiry times that lie no further apart than this are taken to come from the same write.
inline constexpr std::chrono::seconds kExpiryTolerance{5};

enum class ReplyMatch : std::uint8_t {
  Exact,
  ByElement,       // As Exact; when no replies agree as a whole, each element is decided by itself.
  Unordered,       // An array in any order.
  UnorderedPairs,  // An array of fields and values, with the pairs in any order.
  /// The first page of a scan. Complete pages are compared as Unordered. Partial pages agree with
  /// each other, and with a complete page that contains their elements.
  ScanPage,
  ScanPageOfPairs,  // The same for pairs.
  /// An integer or an array of integers, within kExpiryTolerance. Negative codes must be equal.
  ExpirySeconds,
  ExpiryMillis,
  ButForIntegers,  // Integers, such as idle times, may differ at any depth.
  Dump,            // The payload of a string must be equal. Other types are compared as Presence.
  Length,          // As Presence, and arrays must have the same length.
  Presence,        // Both replies are null, or neither is.
  /// A reply of memcached. The CAS value and the access history may differ, and the TTL may differ
  /// by kExpiryTolerance.
  ButForCas,
};

bool are_alike(ReplyMatch match, std::string_view left, std::string_view right);

/// Makes of the arrays `replies` one whose elements each stand in at least `votes` of them, at the
/// same place. False when there is no such, or they are no arrays of one length.
bool reconcile_elements(std::span<const std::string_view> replies, std::size_t votes,
                        std::string& out);

}  // namespace kvferry::ring
