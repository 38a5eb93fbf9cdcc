#include "ring/engine/paxos/key_comparison.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>

namespace kvferry::convergence {
namespace {

using MetadataKind = KeyMetadata::Kind;

bool is_due_by(Expiry time, Expiry now) {
  return time <= now + kExpiryTolerance.count();
}

bool has_due_field(const KeyMetadata& metadata, Expiry now) {
  return metadata.kind == MetadataKind::Hash && metadata.count != 0 &&
         is_due_by(metadata.earliest, now);
}

/// Whether expiry alone can explain why the two hashes have different fields.
bool may_have_lost_fields(const KeyMetadata& left, const KeyMetadata& right, Expiry now) {
  return left.names_digest != right.names_digest &&
         (has_due_field(left, now) || has_due_field(right, now));
}

bool are_close_times(Expiry left, Expiry right) {
  return std::abs(left - right) <= kExpiryTolerance.count();
}

/// Compares the earliest, the latest and the mean time. A hash of all times could not allow for
/// kExpiryTolerance.
bool has_same_field_times(const KeyMetadata& left, const KeyMetadata& right) {
  const std::uint64_t gap =
      std::min(left.time_sum - right.time_sum, right.time_sum - left.time_sum);
  return left.names_digest == right.names_digest &&
         are_close_times(left.earliest, right.earliest) &&
         are_close_times(left.latest, right.latest) &&
         gap <= left.count * static_cast<std::uint64_t>(kExpiryTolerance.count());
}

}  // namespace

bool may_have_vanished(const KeyState& state, Expiry now) {
  const KeyMetadata& metadata = state.metadata;
  return state.expiry != kPersistent || (metadata.kind == MetadataKind::Hash &&
                                         metadata.digest == 0 && is_due_by(metadata.latest, now));
}

bool has_same_content(const KeyState& left, const KeyState& right, Expiry now) {
  if (left.digest == right.digest) {
    return true;
  }
  const KeyMetadata& one = left.metadata;
  const KeyMetadata& other = right.metadata;
  return may_have_lost_fields(one, other, now) &&
         (one.kind != other.kind || one.digest == other.digest);
}

bool has_same_expiry(const KeyState& left, const KeyState& right, Expiry now) {
  if (left.expiry < 0 || right.expiry < 0) {
    return left.expiry == right.expiry;
  }
  const Expiry horizon = now + kExpiryHorizon.count();
  return are_close_times(std::min(left.expiry, horizon), std::min(right.expiry, horizon));
}

bool has_same_metadata(const KeyState& left, const KeyState& right, Expiry now) {
  const KeyMetadata& one = left.metadata;
  const KeyMetadata& other = right.metadata;
  if (one.kind != other.kind) {
    return true;
  }
  if (one.kind != MetadataKind::Hash) {
    return one.digest == other.digest;
  }
  return one.digest == other.digest &&
         (may_have_lost_fields(one, other, now) || has_same_field_times(one, other));
}

MetadataList list_metadata(std::span<const KeyState> keys) {
  std::vector<IndexedMetadata> list;
  for (std::uint32_t i = 0; i < keys.size(); ++i) {
    if (keys[i].metadata.kind != MetadataKind::None) {
      list.push_back({i, keys[i].metadata});
    }
  }
  return list;
}

void assign_metadata(const MetadataList& list, std::span<KeyState> keys) {
  for (KeyState& state : keys) {
    state.metadata = {};
  }
  if (!list) {
    return;
  }
  for (const auto& [index, metadata] : *list) {
    if (index < keys.size() && metadata.earliest >= 0 && metadata.latest >= 0) {
      keys[index].metadata = metadata;
    }
  }
}

}  // namespace kvferry::convergence
