#include "store/cache/snapshot_saver.h"

#include "store/flash/log.h"

namespace kvferry::store {

namespace {

std::uint8_t marks_of(const ItemView& item) {
  return static_cast<std::uint8_t>(
      (item.was_fetched ? kSnapshotFetched : 0) | (item.is_stale ? kSnapshotStale : 0) |
      (item.was_won ? kSnapshotWon : 0) | (item.is_base64_key ? kSnapshotBase64Key : 0) |
      (item.is_on_flash ? kSnapshotOnFlash : 0));
}

/// Pauses the flash log, so that no stub appears after the identity has been chosen.
SnapshotHead begin_snapshot(Store& store, base::Instant now) {
  SnapshotHead head{.written_at = store.wall_offset().to_wall(now), .last_cas = store.last_cas()};
  flash::Log* const log = store.config().flash;
  if (log != nullptr) {
    log->pause();
  }
  const StoreStats stats = store.snapshot();
  head.flash_identity = log != nullptr && stats.flash_items > 0 ? log->identity() : 0;
  return head;
}

}  // namespace

SnapshotSaver::SnapshotSaver(Store& store, SnapshotSink& sink, base::Instant now)
    : store_(store), writer_(sink, begin_snapshot(store, now)), now_(now) {}

SnapshotSaver::~SnapshotSaver() {
  if (flash::Log* const log = store_.config().flash; log != nullptr) {
    log->resume();
  }
}

bool SnapshotSaver::step() {
  bytes_.clear();
  staged_.clear();
  const bool goes_on = store_.walk(place_, now_, ItemVisitor::to<&SnapshotSaver::on_item>(this));
  for (Staged& staged : staged_) {
    write(staged);
  }
  if (!goes_on && !writer_.has_failed()) {
    writer_.finish();
  }
  return goes_on && !writer_.has_failed();
}

void SnapshotSaver::on_item(const ItemView& item) {
  if (item.value_bytes > kSnapshotValueBytesMax) {
    return;
  }
  Staged staged{.item = {.key = {},
                         .cas = item.cas,
                         .value_bytes = item.value_bytes,
                         .client_flags = item.client_flags,
                         .exptime = store_.wall_offset().to_wall(item.exptime),
                         .marks = marks_of(item)},
                .key_at = bytes_.size(),
                .key_bytes = item.key.size(),
                .rest_at = bytes_.size() + item.key.size(),
                .rest_bytes = item.value.size(),
                .pieces = {}};
  if (item.is_large) {
    staged.pieces = item.pin();
  }
  bytes_.append(item.key).append(item.value);
  if (item.is_on_flash) {
    const SnapshotTicket ticket = compose_snapshot_ticket(item.flash_entry());
    bytes_.append(ticket.data(), ticket.size());
    staged.rest_bytes = kSnapshotTicketBytes;
    staged.item.value_bytes = kSnapshotTicketBytes;
  }
  staged_.push_back(std::move(staged));
}

void SnapshotSaver::write(Staged& staged) {
  const std::string_view bytes = bytes_;
  staged.item.key = bytes.substr(staged.key_at, staged.key_bytes);
  writer_.add(staged.item);
  while (staged.pieces.has_more()) {
    writer_.add_value(staged.pieces.take());
  }
  writer_.add_value(bytes.substr(staged.rest_at, staged.rest_bytes));
}

}  // namespace kvferry::store
