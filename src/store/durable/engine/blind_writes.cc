#include "store/durable/engine/blind_writes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "store/durable/engine/tables.h"

namespace kvferry::durable {
namespace {

struct OldItemLookup {
  std::uint64_t position = 0;
  std::size_t group = 0;
  const Entry* entry = nullptr;
};

base::Error settling_needs_disk() {
  return {base::ErrorCode::Refused, "the counts need the disk"};
}

/// An item in a damaged block counts as absent, because failing would stop all flushes. The counts
/// then stay too high, whereas counts that are too low could hide keys from a flush of all items.
std::optional<StoredItem> displaced_item(const Found& found) {
  return found ? parse_item(found->value_or("")) : std::nullopt;
}

}  // namespace

void BlindWrites::add(const Entry& entry, std::uint64_t sequence) {
  const bool begins_batch = std::exchange(last_sequence_, sequence) != sequence;
  used_bytes_ += sizeof(Write) + (begins_batch ? sizeof(Group) : 0);
  const std::lock_guard lock(mutex_);
  unsettled_.push_back({&entry, sequence});
}

base::Result<Counts> BlindWrites::settle(std::uint64_t sequence, std::uint32_t epoch,
                                         const Source& tables, Reach reach) const {
  std::unique_lock settling(settling_mutex_, std::defer_lock);
  if (reach == Reach::Disk) {
    settling.lock();
  } else if (!settling.try_lock()) {
    return settling_needs_disk();
  }
  std::unique_lock lock(mutex_);
  const auto end = std::ranges::upper_bound(unsettled_, sequence, {}, &Write::sequence);
  if (end != unsettled_.begin()) {
    if (reach == Reach::Memory) {
      return settling_needs_disk();
    }
    const std::vector<Write> writes(unsettled_.begin(), end);
    lock.unlock();
    if (auto found = look_up(writes, tables); !found) {
      return std::move(found).error();
    }
    lock.lock();
    unsettled_.erase(unsettled_.begin(), unsettled_.begin() + std::ssize(writes));
  }
  lock.unlock();
  Counts displaced;
  for (const Group& group : groups_) {
    if (group.sequence <= sequence && group.epoch == epoch) {
      displaced += group.displaced;
    }
  }
  return displaced;
}

/// It changes nothing if it fails.
base::Result<void> BlindWrites::look_up(std::span<const Write> writes, const Source& tables) const {
  std::vector<Group> groups;
  std::vector<OldItemLookup> lookups;
  lookups.reserve(writes.size());
  for (const auto& [entry, sequence] : writes) {
    const KeyParts parts = parse_key(Space::Items, entry->key()).value_or(KeyParts{});
    const std::uint32_t epoch = epoch_of(entry->key());
    if (groups.empty() || groups.back().sequence != sequence || groups.back().epoch != epoch) {
      groups.push_back({.sequence = sequence, .epoch = epoch});
    }
    lookups.push_back({.position = parts.position, .group = groups.size() - 1, .entry = entry});
  }
  std::ranges::sort(lookups, {}, &OldItemLookup::position);
  std::vector<std::string_view> keys;
  keys.reserve(lookups.size());
  for (const OldItemLookup& lookup : lookups) {
    keys.push_back(lookup.entry->key());
  }

  std::vector<Expiring> expiring;
  std::optional<base::Error> error;
  tables.get_each(keys, [&](std::size_t index, const Found& found) {
    const OldItemLookup& lookup = lookups[index];
    if (!found && !is_damage(found.error().text())) {
      error = found.error();
    } else if (const std::optional<StoredItem> old = displaced_item(found)) {
      const KeyParts parts = parse_key(Space::Items, keys[index]).value_or(KeyParts{});
      groups[lookup.group].displaced += {.items = 1,
                                         .expiring_items = old->due_ms != 0 ? 1U : 0U,
                                         .item_bytes = parts.key.size() + old->item.value.size()};
      if (old->due_ms != 0) {
        expiring.push_back({lookup.entry, old->due_ms});
      }
    }
  });
  if (error) {
    return *std::move(error);
  }
  groups_.insert(groups_.end(), groups.begin(), groups.end());
  expiring_.insert(expiring_.end(), expiring.begin(), expiring.end());
  return {};
}

void BlindWrites::visit_expiry_keys(const std::function<void(std::string_view key)>& visit) const {
  const std::lock_guard settling(settling_mutex_);
  std::string key;
  for (const auto& [entry, due_ms] : expiring_) {
    KeyParts parts = parse_key(Space::Items, entry->key()).value_or(KeyParts{});
    parts.position = static_cast<std::uint64_t>(due_ms);
    encode_key(Space::Expiries, epoch_of(entry->key()), parts, key);
    visit(key);
  }
}

}  // namespace kvferry::durable
