#include "store/durable/settlement.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "store/durable/engine/tables.h"

namespace kvferry::durable {
namespace {

void add_version_records(std::span<const Entry* const> entries, const State& state, Batch& more) {
  std::string key;
  for (const Entry* const entry : entries) {
    const std::optional<KeyParts> parts = parse_key(Space::Items, entry->key());
    const StoredItem stored =
        parts ? parse_item(entry->value()).value_or(StoredItem{}) : StoredItem{};
    // The records of a purged epoch would stay on disk for ever.
    if (parts && !stored.version.empty() && stored.version_epoch >= state.purged_record_epoch) {
      // A cleared item stays in the buffer, but its version has gone with it. A record would
      // replace that of a later write, or appear where the ring has counted none, and so is never
      // swept.
      if (epoch_of(entry->key()) >= state.database(base::database_of(parts->key)).epoch) {
        encode_version_key(stored.version_epoch, *parts, key);
        more.put(key, stored.version);
      }
    }
  }
}

/// A key that the buffer itself has written belongs to a newer item, or is removed already.
void remove_stale_expiry_keys(const Layers& layers, const State& state, Batch& more) {
  layers.active->blind_writes().visit_expiry_keys([&](std::string_view key) {
    if (epoch_of(key) >= state.first.purged_epoch && layers.find(key) == nullptr) {
      more.remove(key);
    }
  });
}

}  // namespace

base::Result<State> state_in(const Source& source, Reach reach) {
  std::string bytes;
  if (auto is_found = source.get(kStateKey, bytes, reach); !is_found) {
    return std::move(is_found).error();
  }
  if (const std::optional<State> state = parse_state(bytes)) {
    return *state;
  }
  return base::Error(base::ErrorCode::System, "Corruption: the state is missing or malformed");
}

base::Result<Counts> displaced_in(const Layers& layers, const State& state, Reach reach) {
  Counts displaced;
  if (state.is_exact()) {
    return displaced;
  }
  std::string bytes;
  auto is_found = layers.tables->get(kDisplacedKey, bytes, reach);
  // Damage must not stop all flushes. Without the key, the counts can only be too high.
  if (!is_found && !is_damage(is_found.error().text())) {
    return std::move(is_found).error();
  }
  const Displaced flushed = parse_displaced(bytes).value_or(Displaced{});
  if (flushed.provisional_since == state.provisional_since) {
    displaced = flushed.counts;
  }
  for (const WriteBuffer* const buffer : {layers.frozen.get(), layers.active.get()}) {
    if (buffer == nullptr) {
      continue;
    }
    auto part =
        buffer->blind_writes().settle(layers.sequence, state.first.epoch, *layers.tables, reach);
    if (!part) {
      return part;
    }
    displaced += *part;
  }
  return displaced;
}

State settled(State state, const Counts& displaced) noexcept {
  state.first.counts.items -= displaced.items;
  state.first.counts.expiring_items -= displaced.expiring_items;
  state.first.counts.item_bytes -= displaced.item_bytes;
  state.provisional_since = 0;
  return state;
}

base::Result<void> complete_table(const Layers& layers, std::span<const Entry* const> entries,
                                  Batch& more) {
  auto state = state_in(Snapshot(layers), Reach::Disk);
  if (!state) {
    return std::move(state).error();
  }
  // Settle earlier epochs too, because the undoing of a failed commit may return to one.
  auto displaced = layers.active->blind_writes().settle(layers.sequence, state->first.epoch,
                                                        *layers.tables, Reach::Disk);
  if (displaced) {
    displaced = displaced_in(layers, *state, Reach::Disk);
  }
  if (!displaced) {
    return std::move(displaced).error();
  }
  add_version_records(entries, *state, more);
  if (!state->is_exact()) {
    more.put(kStateKey, encode_state(settled(*state, *displaced)));
    more.put(kDisplacedKey, encode_displaced({state->provisional_since, *displaced}));
  }
  remove_stale_expiry_keys(layers, *state, more);
  return {};
}

}  // namespace kvferry::durable
