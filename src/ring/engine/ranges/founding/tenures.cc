#include "ring/engine/ranges/founding/tenures.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/base/check.h"
#include "ring/model/codec.h"

namespace kvferry::convergence {

namespace {

bool is_earlier_hard_state(const log::HardState& left, const log::HardState& right) {
  return std::tie(left.position, left.term) < std::tie(right.position, right.term);
}

template <typename Holder>
void take_places(std::vector<Holder>& holders, const PlaceSet& places) {
  for (Holder& holder : holders) {
    holder.places = holder.places.without(places);
  }
  std::erase_if(holders, [](const Holder& holder) { return holder.places.empty(); });
}

}  // namespace

log::HardState parse_hard_state(std::string_view bytes) {
  log::HardState hard_state;
  return decode(bytes, hard_state) && hard_state.is_well_formed() ? hard_state : log::HardState{};
}

/// If the servers of a pool disagree, the last operation has reached only some of them. The replica
/// has confirmed nothing of it, and its data is a mixture.
void load_hard_states(LogState& state, std::span<const StoredHardState> stored) {
  for (Tenure& tenure : state.tenures) {
    std::optional<log::HardState> found;
    for (const auto& [slot, bytes] : stored) {
      if (slot != tenure.slot) {
        continue;
      }
      log::HardState hard_state = parse_hard_state(bytes.empty() ? tenure.hard_state : bytes);
      if (found) {
        const log::Standing least = hard_state.position == found->position ? log::Standing::Current
                                                                           : log::Standing::Copying;
        const log::Standing standing = std::max({least, hard_state.standing, found->standing});
        hard_state = std::min(hard_state, *found, is_earlier_hard_state);
        hard_state.standing = standing;
      }
      found = std::move(hard_state);
    }
    if (found) {
      tenure.hard_state = encode(*found);
    }
  }
}

void remember_positions(LogState& state, std::vector<Tenure> reloaded,
                        std::span<const StoredHardState> stored) {
  LogState earlier{.tenures = std::move(reloaded)};
  load_hard_states(earlier, stored);
  for (Tenure& tenure : earlier.tenures) {
    log::HardState hard_state = parse_hard_state(tenure.hard_state);
    const bool is_exact = hard_state.standing == log::Standing::Current || is_remembered(tenure);
    hard_state.standing = log::Standing::Lost;
    tenure.hard_state = encode(hard_state);
    tenure.slot = 0;
    if (is_exact && is_remembered(tenure)) {
      state.tenures.push_back(std::move(tenure));
    }
  }
}

bool is_remembered(const Tenure& tenure) {
  if (tenure.slot != 0) {
    return false;
  }
  const log::HardState hard_state = parse_hard_state(tenure.hard_state);
  return hard_state.standing == log::Standing::Lost && hard_state.position != log::Position{};
}

Stamp fence_at(const LogState& state, const PlaceSet& places) {
  Stamp highest;
  for (const Fence& fence : state.fences) {
    highest = fence.ballot > highest && fence.places.overlaps(places) ? fence.ballot : highest;
  }
  return highest;
}

void raise_fence(LogState& state, const PlaceSet& places, const Stamp& ballot) {
  take_places(state.fences, places);
  state.fences.push_back({ballot, places});
}

bool may_join(const LogState& state, const Charter& charter, const PlaceSet& places) {
  return !charter.ballot.is_zero() && std::ranges::none_of(state.tenures, [&](const Tenure& one) {
    return one.charter.ballot == charter.ballot && !is_remembered(one);
  }) && charter.ballot >= fence_at(state, places);
}

/// A loss of data removes all fences and tenures. So a node that still has the founder's fence, or
/// an intact replica of an earlier log, cannot have forgotten a vote in this one.
void join_log(LogState& state, NodeId self, Tenure tenure) {
  const Charter& charter = tenure.charter;
  // A log below the fence has been promised never to commit again.
  KVF_CHECK(charter.ballot >= fence_at(state, tenure.places));
  const bool has_promised = fence_at(state, tenure.places) == charter.ballot;
  const bool is_intact = std::ranges::any_of(state.tenures, [&](const Tenure& earlier) {
    return earlier.places.overlaps(tenure.places) &&
           parse_hard_state(earlier.hard_state).standing < log::Standing::Emptied;
  });
  log::HardState hard_state{.time = charter.ballot.time};
  if (has_promised && std::ranges::count(charter.heirs, self) != 0) {
    hard_state.standing = log::Standing::Current;
  } else if (has_promised || is_intact) {
    hard_state.standing = log::Standing::Copying;
  } else if (std::ranges::count(charter.voters, self) == 0) {
    hard_state.standing = log::Standing::Emptied;
  }
  tenure.hard_state = encode(hard_state);
  raise_fence(state, tenure.places, charter.ballot);
  take_places(state.tenures, tenure.places);
  state.tenures.push_back(std::move(tenure));
}

void mark_inexact(LogState& state, const PlaceSet& places, bool is_exact_copy) {
  std::vector<Tenure> parts;
  for (const Tenure& tenure : state.tenures) {
    if (tenure.places.overlaps(places) && (is_exact_copy || !is_remembered(tenure))) {
      log::HardState hard_state = parse_hard_state(tenure.hard_state);
      hard_state.standing = std::max(hard_state.standing, log::Standing::Copying);
      parts.push_back({.charter = tenure.charter,
                       .places = tenure.places.intersection(places),
                       .hard_state = encode(hard_state)});
    }
  }
  take_places(state.tenures, places);
  state.tenures.insert(state.tenures.end(), parts.begin(), parts.end());
}

void drop_tenures(LogState& state, const PlaceSet& places) {
  take_places(state.tenures, places);
  // The node must not join those logs again, since it has forgotten its votes in them.
  const Stamp fence = fence_at(state, places);
  raise_fence(state, places, {.time = fence.time + 1});
}

}  // namespace kvferry::convergence
