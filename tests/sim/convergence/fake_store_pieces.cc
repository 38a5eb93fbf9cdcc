// How FakeStore reads and builds values in pieces.
#include "tests/sim/convergence/fake_store.h"

namespace kvferry::convergence::sim {
namespace {

struct FakeCursor {
  std::uint32_t snapshot = 0;  // Counts from 1.
  std::uint32_t offset = 0;

  static auto fields(auto& self) { return std::tie(self.snapshot, self.offset, self.mark); }
  bool mark = true;  // It makes the cursor longer than kSnapshotCursor.
};

}  // namespace

Loaded FakeStore::load_now(const std::string& key, const std::optional<std::string>& cursor,
                           bool is_urgent) {
  if (key == server_.unreadable_key) {
    has_met_damage_ = true;
    loop_.after({}, [this] { measure(); });
    return {StoreOutcome::Rejected, {.version = server_.image.entries[key].version}};
  }
  FakeCursor at;
  if (!cursor.value_or("").empty() && cursor != kSnapshotCursor &&
      (!decode(*cursor, at) || (at.snapshot != 0 && !snapshots_.contains(at.snapshot)))) {
    run_.count("reads of a freed snapshot");
    return {.outcome = StoreOutcome::Rejected};
  }
  const Entry entry = at.snapshot == 0 ? find(key) : snapshots_[at.snapshot];
  const std::string bytes = entry.is_present() ? encode(entry.content) : "";
  const std::size_t size = cursor && server_.piece_bytes != 0 ? server_.piece_bytes : bytes.size();
  if (cursor == kSnapshotCursor && bytes.size() > size) {
    const std::string shortage = shortage_for(key, bytes.size());
    if (!shortage.empty() && !is_urgent) {
      run_.count("snapshots refused");
      return {StoreOutcome::Rejected, {.version = entry.version}, "", {.refusal = shortage}};
    }
    run_.count("snapshots of large values");
    run_.count("snapshots forced", shortage.empty() ? 0 : 1);
    at.snapshot = ++last_snapshot_;
    snapshots_[at.snapshot] = entry;
  }
  Loaded loaded{.outcome = StoreOutcome::Done,
                .item = {.version = entry.version, .expiry = entry.expiry}};
  loaded.item.value.bytes = bytes.substr(std::min<std::size_t>(at.offset, bytes.size()), size);
  const bool is_first = at.offset == 0;
  at.offset += static_cast<std::uint32_t>(size);
  if (at.offset < bytes.size()) {
    loaded.cursor = encode(at);
    loaded.facts = {.value_bytes = is_first ? bytes.size() : 0,
                    .per_mille = static_cast<std::uint16_t>(at.offset * 1000 / bytes.size())};
  } else {
    snapshots_.erase(at.snapshot);
  }
  return loaded;
}

void FakeStore::release_snapshot(const std::string& /*key*/, std::string_view cursor) {
  if (FakeCursor at; decode(cursor, at)) {
    run_.count("snapshots released", snapshots_.erase(at.snapshot));
  }
}

/// A value that replaces none is no second copy, because it becomes the key itself.
std::string FakeStore::staging_refusal(const std::string& key, const Arrival& value) const {
  return value.replaces ? shortage_for(key, value.value_bytes) : "";
}

/// It follows the engine's calls, because the store may execute them in another order.
void FakeStore::note_staging(const std::string& key, std::uint64_t id, bool has_ended) {
  const bool is_only = staging_.try_emplace(key, id).first->second == id;
  if (is_only && has_ended) {
    staging_.erase(key);
  } else if (!is_only && !has_ended && server_.limits.memory_bytes != 0) {
    run_.fail(server_.name + " stages two values of " + key + " at once");
  }
}

std::uint64_t FakeStore::temporary_bytes() const {
  std::uint64_t bytes = 0;
  for (const auto& [number, entry] : snapshots_) {
    bytes += encode(entry.content).size();
  }
  for (const auto& [id, value] : staged_values_) {
    bytes += value.bytes.size();
  }
  return bytes;
}

StoreOutcome FakeStore::stage_now(const Piece& piece) {
  StagedValue& value = staged_values_[piece.id];
  if (piece.kind == Piece::Kind::Discard || is_full() || piece.index != value.pieces) {
    staged_values_.erase(piece.id);
    return piece.kind == Piece::Kind::Discard ? StoreOutcome::Done : StoreOutcome::Rejected;
  }
  value.bytes += piece.value.bytes;
  ++value.pieces;
  value.is_finished = piece.kind == Piece::Kind::Last;
  return StoreOutcome::Done;
}

}  // namespace kvferry::convergence::sim
