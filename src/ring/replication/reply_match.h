// Whether the replies of two copies say the same.
//
// Bytes are compared as they are. Commands that give the members of a set, or the like, give them
// in an order that is each server's own; those replies are compared as sets.
//
// Lifetime:  views are those of the replies.
// Threads:   pure functions. Unordered and reconcile_elements() allocate.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace kvferry::ring {

enum class ReplyMatch : std::uint8_t {
  Exact,
  Unordered,  // Arrays, whose elements may stand in any order.
  ByElement,  // As Exact; when no replies agree as a whole, each element is decided by itself.
  ButForCas,  // Of memcached: the unique number of an item may differ.
};

bool are_alike(ReplyMatch match, std::string_view left, std::string_view right);

/// Makes of the arrays `replies` one whose elements each stand in at least `votes` of them, at the
/// same place. False when there is no such, or they are no arrays of one length.
bool reconcile_elements(std::span<const std::string_view> replies, std::size_t votes,
                        std::string& out);

}  // namespace kvferry::ring
