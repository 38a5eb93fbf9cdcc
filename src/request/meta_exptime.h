// The expiry times of meta commands. Flags take effect from left to right: the later of N and T
// wins, and t reports the expiry time that is in effect at its position.
//
// Lifetime: The flags must outlive a ShownExptime.
// Threads:  Any.
#pragma once

#include <algorithm>

#include "base/instant.h"
#include "protocol/memcache/meta_flags.h"

namespace kvferry::request {

/// Returns whether flag `letter` precedes `other` in the request.
inline bool is_before(const memcache::MetaFlags& flags, char letter, char other) {
  const auto letters = flags.letters();
  return std::find(letters.begin(), letters.end(), letter) <
         std::find(letters.begin(), letters.end(), other);
}

/// Returns the expiry time of an item that flag N creates. A later T overrides that of N.
inline base::Instant exptime_of_new(const memcache::MetaFlags& flags, base::Instant now,
                                    base::WallOffset offset) {
  const bool is_touched = flags.has('T') && is_before(flags, 'N', 'T');
  return base::instant_of_exptime(is_touched ? flags.exptime : flags.vivify_exptime, now, offset);
}

/// Tracks the expiry time that flag t reports. Call pass() for each flag, in order.
class ShownExptime {
 public:
  /// `before` is the expiry time of an existing item. A new item starts without one.
  ShownExptime(const memcache::MetaFlags& flags, base::Instant now, base::WallOffset offset,
               base::Instant before, bool is_new)
      : flags_(flags),
        now_(now),
        offset_(offset),
        exptime_(is_new ? base::kNever : before),
        is_new_(is_new) {}

  void pass(char letter) {
    if (letter == 'T') {
      exptime_ = base::instant_of_exptime(flags_.exptime, now_, offset_);
    } else if (letter == 'N' && is_new_) {
      exptime_ = base::instant_of_exptime(flags_.vivify_exptime, now_, offset_);
    }
  }
  base::Instant get() const { return exptime_; }

 private:
  const memcache::MetaFlags& flags_;
  base::Instant now_;
  base::WallOffset offset_;
  base::Instant exptime_;
  bool is_new_;
};

}  // namespace kvferry::request
