#include "ring/stores/table/table_store.h"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <utility>

#include "core/base/store_keys.h"
#include "ring/stores/strings/logged_scripts.h"
#include "ring/stores/values.h"

namespace kvferry::convergence {
namespace {

constexpr std::size_t kSparePendingMax = 256;
/// An expiry time that is computed from memcached's remaining TTL can be off by this many seconds.
/// The server's clock advances only once a second, and was rounded when the server started.
constexpr std::int64_t kRoughExpirySecondsMax = 2;

}  // namespace

void TableStore::report_stats(StoreListener& listener, ReplicaStoreStats figures,
                              std::size_t server_count) {
  const std::uint64_t limit = context_.options.table_bytes_max;
  table_bytes_max_ = limit != 0 ? (limit + server_count - 1) / server_count : figures.limit_bytes;
  const std::size_t entry_bytes_max =
      VersionTable::cost_of(std::string(base::kShortKeyBytesMax, ' '));
  if (table_bytes_max_ != 0 && table_.bytes() + entry_bytes_max > table_bytes_max_) {
    figures.write_refusal = "the version table is full; raise version_memory_limit";
  }
  if (table_bytes_max_ != 0) {
    figures.table_room_bytes = table_room_bytes();
  }
  listener.on_store_measured(figures);
}

TableStore::PendingPtr TableStore::acquire(std::span<const std::string> keys) {
  PendingPtr pending;
  if (spare_.empty()) {
    pending = std::make_unique<Pending>();
  } else {
    pending = std::move(spare_.back());
    spare_.pop_back();
  }
  pending->keys.assign(keys.begin(), keys.end());
  pending->notes.clear();
  pending->was_present.clear();
  return pending;
}

void TableStore::send_commands(std::size_t count, StoreChannel::OnReplies done, bool is_exclusive) {
  gate_.send(channel(), commands_, count, is_exclusive, std::move(done));
  recycle(commands_);
}

void TableStore::send_past_gate(std::size_t count, StoreChannel::OnReplies done) {
  channel().send(commands_);
  recycle(commands_);
  channel().expect(count, {}, std::move(done));
}

template <void (TableStore::*Handler)(TableStore::Pending&, Replies)>
void TableStore::submit(PendingPtr pending, std::size_t count) {
  send_commands(count, [this, sent = std::move(pending)](Replies replies) mutable {
    (this->*Handler)(*sent, replies);
    if (spare_.size() < kSparePendingMax) {
      sent->on_inspected = {};
      sent->on_written = {};
      spare_.push_back(std::move(sent));
    }
  });
}

std::string& TableStore::commands_for(std::string_view key) {
  dialect_.append_database(commands_, base::store_database_of(key));
  return commands_;
}

std::size_t TableStore::append_probe(std::string_view key, bool with_value) {
  return dialect_.can_store(key) ? dialect_.append_probe(commands_for(key), key, with_value) : 0;
}

Probed TableStore::take_probe(std::string_view key, bool with_value, Replies& replies,
                              Expiry expected) {
  if (replies.is_lost || !dialect_.can_store(key)) {
    return {};
  }
  const std::string_view first = replies.all.front();
  std::optional<Probed> probed = dialect_.take_probe(replies, with_value);
  if (!probed) {
    close("the store answered " + quote_reply(first) +
          " when asked for an item; convergence needs memcached 1.6.18 or later");
    replies.is_lost = true;
    return {};
  }
  if (probed->is_expiry_rough) {
    probed->expiry += unix_ms() / kMillisPerSecond * kMillisPerSecond;
    if (std::abs(probed->expiry - expected) <= kRoughExpirySecondsMax * kMillisPerSecond) {
      probed->expiry = expected;
      return *probed;
    }
  }
  // The server reports the expiry only to seconds. If the table has a close expiry time for the
  // key, that time is used, so that copying an item never extends its life.
  std::optional<TableEntry> entry = probed->is_expiry_rough ? table_.find(key) : std::nullopt;
  if (entry) {
    const std::uint32_t seconds = expiry_seconds_of(probed->expiry);
    if (std::abs(std::int64_t{seconds} - entry->expiry_seconds) > kRoughExpirySecondsMax) {
      entry->expiry_seconds = seconds;
      table_.put(key, *entry);
    }
    probed->expiry = Expiry{entry->expiry_seconds} * 1000;
  }
  return *probed;
}

std::optional<std::size_t> TableStore::reserve(std::span<const std::string> keys) {
  std::size_t bytes = 0;
  for (const std::string& key : keys) {
    bytes += table_.find(key) ? 0 : VersionTable::cost_of(key);
  }
  if (bytes != 0 && table_bytes_max_ != 0 &&
      table_.bytes() + reserved_bytes_ + bytes > table_bytes_max_) {
    return std::nullopt;
  }
  reserved_bytes_ += bytes;
  return bytes;
}

void TableStore::inspect(std::span<const std::string> keys, Detail detail, Done<Inspection> done) {
  std::size_t count = 0;
  if (detail != Detail::VersionOnly) {
    for (const std::string& key : keys) {
      count += append_probe(key, detail >= Detail::WithDigest);
    }
  }
  PendingPtr pending = acquire(keys);
  pending->detail = detail;
  pending->on_inspected = std::move(done);
  submit<&TableStore::on_inspected>(std::move(pending), count);
}

void TableStore::on_inspected(Pending& pending, Replies replies) {
  Inspection inspection{.outcome = StoreOutcome::Done};
  inspection.keys.reserve(pending.keys.size());
  for (const std::string& key : pending.keys) {
    KeyState state{.version = table_.find(key).value_or(TableEntry{}).version};
    if (pending.detail != Detail::VersionOnly) {
      const Probed probed = take_probe(key, pending.detail >= Detail::WithDigest, replies);
      state.expiry = probed.expiry;
      if (pending.detail >= Detail::WithDigest && state.is_present()) {
        state.digest = string_digest(probed.bytes, probed.flags);
      }
    }
    inspection.keys.push_back(state);
  }
  pending.on_inspected(replies.is_lost ? Inspection{} : std::move(inspection));
}

void TableStore::read(std::span<const std::string> keys, std::string_view command,
                      Done<Inspection> done) {
  CommandNotes notes;
  const std::string_view error = dialect_.append_client_command(
      commands_for(keys.empty() ? std::string_view() : keys.front()), command, std::nullopt, notes);
  if (!error.empty()) {
    answer_later(Inspection{.outcome = StoreOutcome::Rejected, .reply = std::string(error)},
                 std::move(done));
    return;
  }
  std::size_t count = 1;
  if (!notes.shows_presence) {
    for (const std::string& key : keys) {
      count += append_probe(key, false);
    }
  }
  PendingPtr pending = acquire(keys);
  pending->notes.push_back(notes);
  pending->on_inspected = std::move(done);
  submit<&TableStore::on_read>(std::move(pending), count);
}

void TableStore::on_read(Pending& pending, Replies replies) {
  if (replies.is_lost) {
    pending.on_inspected({});
    return;
  }
  const CommandNotes& notes = pending.notes.front();
  const std::string_view reply = replies.next();
  if (notes.shows_presence && dialect_.is_error(reply)) {
    pending.on_inspected({.outcome = StoreOutcome::Rejected, .reply = std::string(reply)});
    return;
  }
  Inspection inspection{.outcome = StoreOutcome::Done};
  TableEntry entry;
  for (const std::string& key : pending.keys) {
    entry = table_.find(key).value_or(TableEntry{});
    const bool is_present = notes.shows_presence
                                ? dialect_.is_hit(reply)
                                : take_probe(key, false, replies).expiry != kAbsent;
    inspection.keys.push_back(
        {.version = entry.version, .expiry = is_present ? kPersistent : kAbsent});
  }
  inspection.reply = dialect_.client_reply(notes, reply, entry.cas);
  pending.on_inspected(replies.is_lost ? Inspection{} : std::move(inspection));
}

void TableStore::write(const Write& write, Done<Written> done) {
  PendingPtr pending = acquire(write.keys);
  Written refusal{.outcome = StoreOutcome::Rejected};
  const std::size_t count = append_write(write, *pending, refusal);
  const std::optional<std::size_t> reserved =
      refusal.replies.empty() ? reserve(write.keys) : std::nullopt;
  if (!reserved) {
    if (refusal.replies.empty()) {
      refusal.replies.emplace_back(dialect_.error_of(Refusal::TableFull));
      refusal.is_full = true;
    }
    answer_later(std::move(refusal), std::move(done));
    return;
  }
  pending->reserved_bytes = *reserved;
  pending->version = write.version;
  pending->is_overwrite = write.is_overwrite;
  pending->on_written = std::move(done);
  submit<&TableStore::on_written>(std::move(pending), count);
}

std::size_t TableStore::append_write(const Write& write, Pending& pending, Written& refusal) {
  if (!std::ranges::all_of(write.keys,
                           [this](const auto& key) { return dialect_.can_store(key); })) {
    refusal.replies.emplace_back(dialect_.error_of(Refusal::BadKey));
    return 0;
  }
  std::size_t count = write.commands.size();
  for (std::size_t i = 0; i < write.keys.size() && !write.is_overwrite; ++i) {
    if (i < write.before.size() && write.before[i].expiry < 0) {
      pending.was_present.emplace_back(write.before[i].is_present());
    } else {
      pending.was_present.emplace_back();
      count += append_probe(write.keys[i], false);
    }
  }
  // The CAS value in the version table is up to date, because no other write of this key is
  // outstanding.
  std::optional<std::uint64_t> cas;
  if (!write.is_overwrite) {
    cas = table_.find(write.keys.front()).value_or(TableEntry{}).cas;
  }
  for (std::size_t i = 0; i < write.commands.size(); ++i) {
    CommandNotes& notes = pending.notes.emplace_back();
    const std::string_view error = dialect_.append_client_command(commands_for(write.keys.front()),
                                                                  write.commands[i], cas, notes);
    if (!error.empty()) {
      refusal.replies.emplace_back(error);
      refusal.rejected_command = i;
      return 0;
    }
    if (notes.may_change_item || notes.may_create_item) {
      cas.reset();
    }
  }
  pending.reports_expiry = !write.is_overwrite && write.set_expiry.empty();
  pending.set_expiry.assign(write.set_expiry.begin(), write.set_expiry.end());
  pending.set_expiry.resize(write.keys.size(), kAbsent);
  for (std::size_t i = 0; i < write.keys.size(); ++i) {
    if (pending.reports_expiry) {
      count += append_probe(write.keys[i], false);
    } else if (pending.set_expiry[i] != kAbsent) {
      dialect_.append_expiry(commands_for(write.keys[i]), write.keys[i], pending.set_expiry[i]);
      ++count;
    }
  }
  return count;
}

void TableStore::on_written(Pending& pending, Replies replies) {
  reserved_bytes_ -= pending.reserved_bytes;
  Written written = replies.is_lost ? Written{} : apply_write(pending, replies);
  if (written.outcome == StoreOutcome::Failed) {
    unsettled_keys_.insert(unsettled_keys_.end(), pending.keys.begin(), pending.keys.end());
  }
  pending.on_written(std::move(written));
}

Written TableStore::apply_write(const Pending& pending, Replies replies) {
  if (pending.is_overwrite && !pending.notes.empty() && dialect_.is_error(replies.all.front())) {
    if (pending.keys.size() > 1) {
      discard_items(pending.keys);
    }
    return {.outcome = StoreOutcome::Rejected,
            .replies = {std::string(replies.all.front())},
            .is_full = reports_full_store(replies.all.front())};
  }
  Written written{.outcome = StoreOutcome::Done};
  for (std::size_t i = 0; i < pending.was_present.size(); ++i) {
    const std::optional<bool> known = pending.was_present[i];
    written.was_present.push_back(
        known.has_value() ? *known : take_probe(pending.keys[i], false, replies).expiry != kAbsent);
  }
  if (replies.is_lost) {
    return {};
  }
  // Only the first key's CAS value is needed, because a command that uses CAS values has one key.
  TableEntry entry = table_.find(pending.keys.front()).value_or(TableEntry{});
  written.previous = entry.version;
  for (std::size_t i = 0; i < pending.notes.size(); ++i) {
    const std::string_view reply = replies.next();
    if (dialect_.has_changed_item(pending.notes[i], reply)) {
      entry.cas = cas_after(pending.version, i);
    }
    written.replies.push_back(dialect_.client_reply(pending.notes[i], reply, entry.cas));
  }
  for (std::size_t i = 0; i < pending.keys.size(); ++i) {
    const std::string& key = pending.keys[i];
    if (i != 0) {
      entry = table_.find(key).value_or(TableEntry{});
    }
    entry.version = pending.version;
    if (pending.set_expiry[i] != kAbsent || pending.is_overwrite) {
      entry.expiry_seconds = expiry_seconds_of(pending.set_expiry[i]);
    }
    if (pending.version.is_zero()) {
      table_.erase(key);
    } else {
      table_.put(key, entry);
    }
    if (pending.reports_expiry) {
      written.expiry.push_back(take_probe(key, false, replies).expiry);
    }
  }
  return replies.is_lost ? Written{} : std::move(written);
}

// Deletes the items of a failed multi-key overwrite. The embedded store applies MSET key by key, so
// an error may leave new values under old versions. After the deletion, the keys merely look
// evicted.
void TableStore::discard_items(std::span<const std::string> keys) {
  for (const std::string& key : keys) {
    dialect_.append_delete(commands_for(key), key);
  }
  send_commands(keys.size(), [](Replies) {});
}

std::optional<std::string> TableStore::replay_form(std::string_view command,
                                                   std::string_view /*reply*/) const {
  return is_script_command(command) ? std::optional(std::string(kUnrepeatable)) : std::nullopt;
}

void TableStore::load(const std::string& key, const LoadOptions& /*load_options*/,
                      Done<Loaded> done) {
  const std::size_t count = append_probe(key, true);
  send_commands(count, [this, name = key, finish = std::move(done)](Replies replies) mutable {
    const Probed probed = take_probe(name, true, replies);
    const TableEntry entry = table_.find(name).value_or(TableEntry{});
    Loaded loaded{.outcome = StoreOutcome::Done, .item = {.version = entry.version}};
    if (replies.is_lost) {
      loaded = {};
    } else if (probed.bytes.size() > kWholeValueBytesMax) {
      loaded.outcome = StoreOutcome::Rejected;
    } else if (probed.expiry != kAbsent) {
      loaded.item.expiry = probed.expiry;
      loaded.item.value = {
          .flags = probed.flags, .cas = entry.cas, .bytes = std::string(probed.bytes)};
    }
    finish(std::move(loaded));
  });
}

void TableStore::install(const std::string& key, const Item& item, Done<StoreOutcome> done) {
  if (!dialect_.can_store(key)) {
    const bool is_erase = !item.is_present() && item.version.is_zero();
    answer_later(is_erase ? StoreOutcome::Done : StoreOutcome::Rejected, std::move(done));
    return;
  }
  std::optional<std::size_t> reserved;
  if (!item.is_present() || static_cast<Encoding>(item.value.encoding) == Encoding::String) {
    reserved = item.version.is_zero() ? 0 : reserve({&key, 1});
  }
  if (!reserved) {
    answer_later(StoreOutcome::Rejected, std::move(done));
    return;
  }
  if (item.is_present()) {
    dialect_.append_set(
        commands_for(key), key,
        {.expiry = item.expiry, .flags = item.value.flags, .bytes = item.value.bytes});
  } else {
    dialect_.append_delete(commands_for(key), key);
  }
  const TableEntry entry{.version = item.version,
                         .cas = std::max(item.value.cas, kInitialCas),
                         .expiry_seconds = expiry_seconds_of(item.expiry)};
  send_commands(1, [this, name = key, entry, bytes = *reserved,
                    finish = std::move(done)](Replies replies) mutable {
    reserved_bytes_ -= bytes;
    if (replies.is_lost) {
      unsettled_keys_.push_back(name);
      finish(StoreOutcome::Failed);
      return;
    }
    if (const std::string_view reply = replies.next();
        dialect_.is_error(reply) || reply.starts_with("NS")) {
      finish(StoreOutcome::Rejected);
      return;
    }
    if (entry.version.is_zero()) {
      table_.erase(name);
    } else {
      table_.put(name, entry);
    }
    finish(StoreOutcome::Done);
  });
}

void TableStore::list(std::span<const std::uint16_t> segments, Done<Listing> done) {
  send_commands(0, [this, numbers = std::vector(segments.begin(), segments.end()),
                    finish = std::move(done)](Replies replies) mutable {
    if (replies.is_lost) {
      finish({});
      return;
    }
    Listing listing{.outcome = StoreOutcome::Done};
    for (const std::uint16_t segment : numbers) {
      std::ranges::move(table_.list(segment), std::back_inserter(listing.records));
    }
    finish(std::move(listing));
  });
}

void TableStore::save(std::string_view state, Done<StoreOutcome> done) {
  send_commands(
      0, [this, saved = std::string(state), finish = std::move(done)](Replies replies) mutable {
        if (!replies.is_lost) {
          on_saved(std::move(saved));
        }
        finish(replies.is_lost ? StoreOutcome::Failed : StoreOutcome::Done);
      });
}

std::size_t TableStore::append_unsettled_deletes(std::string& out) const {
  for (const std::string& key : unsettled_keys_) {
    dialect_.append_database(out, base::store_database_of(key));
    dialect_.append_delete(out, key);
  }
  return unsettled_keys_.size();
}

StoreOpening TableStore::finish_opening(bool has_data, std::string_view format, bool has_flash) {
  if (std::exchange(must_drop_records_, false)) {
    on_emptied();
  }
  unsettled_keys_.clear();
  std::vector<StoredHardState> hard_states;
  hard_states.reserve(hard_states_.size());
  for (const auto& [slot, bytes] : hard_states_) {
    hard_states.push_back({slot, bytes});
  }
  return {.state = state_,
          .is_intact = is_intact_,
          .has_records = table_.bytes() != 0,
          .has_data = has_data,
          .evicts = true,
          .has_flash = has_flash,
          .is_volatile = true,
          .format = std::string(format),
          .hard_states = std::move(hard_states),
          .databases = string_store_databases(context_),
          .has_unclaimed_keys = has_data && state_.empty()};
}

void TableStore::on_emptied() noexcept {
  table_.clear();
  hard_states_.clear();
  is_intact_ = false;
}

void TableStore::on_saved(std::string state) noexcept {
  state_ = std::move(state);
  is_intact_ = true;
}

}  // namespace kvferry::convergence
