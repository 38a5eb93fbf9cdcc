// LastWrites: for each key, the latest entry in which this leader may have written it. A read needs
// only those entries to be committed.
//
// Keys share slots by their hash, also across databases, and the numbers of earlier terms stay.
// Both can only make a read wait longer.
//
// Threads: one.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

#include "ring/log/position.h"
#include "ring/model/batch.h"
#include "ring/model/key_name.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

inline constexpr std::size_t kLastWriteSlots = 2'048;

class LastWrites {
 public:
  /// The entries of one term must be noted in their order.
  void note(const Effect& effect, log::Sequence sequence) {
    // The store cannot tell what an opaque effect has done, so it counts as a write of every key.
    if (effect.kind == Effect::Kind::Opaque) {
      opaque_ = sequence;
    }
    slots_.resize(kLastWriteSlots);
    for (const EffectKey& key : effect.keys) {
      if (key.is_written) {
        slots_[slot_of(key.name)] = sequence;
      }
    }
  }

  log::Sequence of(std::string_view key) const {
    return slots_.empty() ? log::Sequence() : std::max(opaque_, slots_[slot_of(key)]);
  }

 private:
  static std::size_t slot_of(std::string_view key) {
    return hash_bytes(plain_key_of(key)) % kLastWriteSlots;
  }

  std::vector<log::Sequence> slots_;  // It stays empty on a replica that has never led.
  log::Sequence opaque_ = 0;
};

}  // namespace kvferry::convergence
