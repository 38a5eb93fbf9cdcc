#include "ring/engine/backup/range_export.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <span>

#include "ring/engine/keyspace/browse_service.h"
#include "ring/engine/ranges/replica/range_logs.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"
#include "ring/model/batch.h"

namespace kvferry::convergence {
namespace {

/// A page of a backup ends at this size, or after kExportPageTime. If saved values have piled up, a
/// page can be up to four times as large.
constexpr std::size_t kExportPageBytes = std::size_t{1} << 20;
constexpr base::Millis kExportPageTime{200};
/// The export lists about this many keys at a time, from at most as many segments (hash buckets).
constexpr std::uint64_t kExportListedKeys = 1024;
/// save_changing() loads at most this many keys at a time. The sizes of the values are unknown
/// until they are read, so it derives each step's count from the sizes in the previous step.
constexpr std::size_t kExportChangingKeysMax = 256;
/// When `saved_` has more keys than this, the export clears the set, and may then save a key twice.
constexpr std::size_t kExportSavedKeysMax = 100'000;
constexpr base::Millis kExportBacklogPoll{5};

}  // namespace

RangeExport::RangeExport(NodeContext& node, const RangeLogs& logs, BrowseService& browse_service,
                         const Stamp& ballot, PlaceSet places, const Export& request)
    : node_(node),
      logs_(logs),
      browse_service_(browse_service),
      ballot_(ballot),
      places_(std::move(places)),
      generation_(node.state.generation()),
      flushes_hash_(node.applied_flushes.hash()),
      takes_pieces_(request.takes_pieces.value_or(false)),
      takes_streams_(request.takes_streams.value_or(false)),
      is_forced_(request.is_forced.value_or(false)) {}

void RangeExport::fail(std::string reason) {
  if (error_.empty()) {
    error_ = std::move(reason);
  }
  chunks_.clear();
  saved_.clear();
  for (const auto& [key, value] : std::exchange(unfinished_, {})) {
    node_.store.release_snapshot(key, value.cursor);
  }
  backlog_bytes_ = 0;
}

const log::HardState* RangeExport::check_replica() {
  const RangeReplica* const replica = logs_.find(ballot_);
  if (!node_.state.is_current(generation_) || replica == nullptr || !replica->is_running()) {
    fail("its store has failed, or the range has begun a new log");
    return nullptr;
  }
  if (node_.known_flushes.hash() != flushes_hash_) {
    fail("a database has been flushed meanwhile");
    return nullptr;
  }
  const log::HardState& hard_state = replica->log().hard_state();
  if (hard_state.data_state != log::DataState::Current ||
      (has_position_ &&
       (hard_state.position < position_ || !hard_state.lineage.contains(position_)))) {
    fail("it has had to copy keys from the leader");
  }
  return error_.empty() ? &hard_state : nullptr;
}

void RangeExport::serve(std::uint64_t page, Respond<ExportReply> respond) {
  if (is_answering_ || page != next_page_) {
    ExportReply reply{.error = "a page of the backup was lost"};
    respond(&reply);
    return;
  }
  ++next_page_;
  is_answering_ = true;
  respond_ = std::move(respond);
  asked_at_ = node_.environment.now();
  if (page == 0) {
    start();
  } else {
    walk();
  }
}

void RangeExport::start() {
  browse_service_.await_completeness(
      places_, [this, self = shared_from_this()](bool has_caught_up) {
        has_no_leader_ = !has_caught_up;
        if (has_no_leader_ && !is_forced_) {
          fail(
              "it cannot catch up with a leader of the range; if the ring has lost its majority, "
              "--force saves what this replica has");
        }
        // While this export holds the SideLock, the log is not writing, so the store's data matches
        // the log's position.
        node_.side_lock.enter(SideLock::Side::Keys, [this, self] {
          if (const log::HardState* const hard_state = check_replica()) {
            position_ = hard_state->position;
            time_ = hard_state->time;
            has_position_ = true;
          }
          node_.side_lock.leave();
          walk();
        });
      });
}

void RangeExport::walk() {
  if (listed_.empty() && unfinished_.empty()) {
    cursor_ = listed_end_;
    saved_.erase(saved_.begin(), saved_.lower_bound({cursor_, ""}));
  }
  if (check_replica() == nullptr || backlog_bytes_ >= kExportPageBytes ||
      node_.environment.now() - asked_at_ >= kExportPageTime) {
    answer(false);
  } else if (!unfinished_.empty()) {
    save_next_piece();
  } else if (!listed_.empty()) {
    save_listed();
  } else if (cursor_ < node_.records.segment_count()) {
    list_segments();
  } else if (has_no_leader_) {
    answer(true);
  } else {
    confirm();
  }
}

void RangeExport::list_segments() {
  const std::uint32_t total = node_.records.segment_count();
  const std::uint64_t fitting = kExportListedKeys * total / (node_.records.count() + total);
  std::vector<std::uint16_t> segments(std::clamp<std::uint64_t>(fitting, 1, total - cursor_));
  std::iota(segments.begin(), segments.end(), static_cast<std::uint16_t>(cursor_));
  listed_end_ = segments.back() + 1U;
  node_.records.list(segments, [this, self = shared_from_this()](std::vector<Record>* records) {
    if (records == nullptr) {
      fail("its store has failed");
      walk();
      return;
    }
    for (Record& record : *records) {
      if (is_original(record.version) && places_.contains(node_.layout().place_of(record.key))) {
        listed_.push_back(std::move(record.key));
      }
    }
    walk();
  });
}

/// Waits until the log position at which the export began is known to be committed, and then sends
/// the backup's last page. To find out, this node sends a read to the leader, which answers only
/// once the leader's entries are committed. If this replica then reaches the leader's position
/// without having to resynchronize its keys, no entry that the backup reflects was rolled back.
void RangeExport::confirm() {
  browse_service_.await_completeness(
      places_, [this, self = shared_from_this()](bool has_caught_up) {
        if (check_replica() == nullptr || has_caught_up) {
          answer(true);
        } else if (node_.environment.now() - asked_at_ < node_.settings.remote_timeout) {
          node_.environment.after(kExportPageTime, [self] { self->confirm(); });
        } else {
          fail("no leader has confirmed that its data is committed");
          answer(false);
        }
      });
}

void RangeExport::answer(bool is_last) {
  constexpr std::uint32_t kWhole = 1'000;
  ExportReply reply{
      .error = error_,
      .per_mille = static_cast<std::uint16_t>(kWhole * cursor_ / node_.records.segment_count()),
      .term = position_.term,
      .sequence = position_.sequence};
  std::size_t bytes = 0;
  for (; !chunks_.empty() && bytes < 4 * kExportPageBytes; chunks_.pop_front()) {
    bytes += reply.chunks.emplace_back(std::move(chunks_.front())).size();
  }
  // The last page must not be sent before all segments are saved, or the backup would silently lack
  // keys.
  KVF_AUDIT(!is_last || !error_.empty() ||
            (has_position_ && listed_.empty() && cursor_ >= node_.records.segment_count()));
  backlog_bytes_ -= bytes;
  reply.is_last = is_last && chunks_.empty() && error_.empty();
  is_answering_ = false;
  answered_at_ = node_.environment.now();
  std::exchange(respond_, {})(&reply);
}

std::uint32_t RangeExport::segment(std::string_view key) const {
  return segment_of(key, node_.settings.segment_bits);
}

bool RangeExport::is_original(const Version& version) const {
  return !version.is_zero() && !(version.is_logged() && version.stamp.time > time_ &&
                                 origins_.contains(version.stamp.origin));
}

bool RangeExport::is_unsaved(const std::string& key) const {
  const std::uint32_t number = segment(key);
  return number >= cursor_ && !saved_.contains({number, key});
}

void RangeExport::declare_keys(const log::StoreOperation& work) {
  work_cursor_ = cursor_;
  declared_.clear();
  const auto declare = [this](std::string_view key, bool is_written) {
    if (is_written && segment(key) >= cursor_) {
      declared_.emplace(key);
    }
  };
  LogRequest request;
  for (const log::Job& job : work.jobs) {
    origins_.insert(origin_of(ballot_, job.entry.position.term));
    for_each_in(job.submission.requests, request, [&] {
      for (const std::string_view key : request.keys) {
        declare(key, !job.submission.is_read && request.kind != LogRequest::Kind::Read);
      }
    });
  }
  Effect effect;
  for (const log::Entry& entry : work.entries) {
    origins_.insert(origin_of(ballot_, entry.position.term));
    time_ = std::min(time_, entry.time - 1);
    for_each_in(entry.effects, effect, [&] {
      // Save the old values even of the keys that this entry only reads. To apply the entry, the
      // replica may fetch such a key from the leader, and so overwrite it with a later value.
      for (const EffectKey& key : effect.keys) {
        declare(key.name, true);
      }
    });
  }
}

void RangeExport::before_operation(const log::StoreOperation& work, StepDone done) {
  if (saved_.size() > kExportSavedKeysMax) {
    saved_.clear();
  }
  declare_keys(work);
  const auto keys = std::make_shared<std::vector<std::string>>();
  std::ranges::copy_if(declared_, std::back_inserter(*keys),
                       [this](const std::string& key) { return is_unsaved(key); });
  if (check_replica() == nullptr || keys->empty()) {
    done(true);
    return;
  }
  // Read only the versions first, and skip the keys that the log has already changed since the
  // export began. A large value that is written often would otherwise be loaded for each write.
  node_.store.inspect(
      *keys, Detail::VersionOnly,
      [this, self = shared_from_this(), keys, done = std::move(done)](Inspection&& found) mutable {
        const auto originals = std::make_shared<std::vector<std::string>>();
        for (std::size_t i = 0; i < keys->size(); ++i) {
          if (found.outcome != StoreOutcome::Done || is_original(found.keys[i].version)) {
            originals->push_back(std::move((*keys)[i]));
          }
        }
        preserve(originals, node_.environment.now(), std::move(done));
      });
}

void RangeExport::preserve(const Keys& keys, base::SteadyTime waits_since, StepDone done) {
  const auto self = shared_from_this();
  if (keys->empty() || !is_walking()) {
    done(true);
  } else if (backlog_bytes_ < kExportBacklogBytesMax) {
    save_changing(*keys, [self, keys, done = std::move(done)](bool /*is_done*/) mutable {
      self->preserve(keys, self->node_.environment.now(), std::move(done));
    });
  } else if (node_.environment.now() - waits_since < kExportStallMax) {
    node_.environment.after(kExportBacklogPoll,
                            [self, keys, waits_since, done = std::move(done)]() mutable {
                              self->preserve(keys, waits_since, std::move(done));
                            });
  } else {
    fail("the backup was read too slowly for the clients' writes; use a faster link or disk");
    done(true);
  }
}

void RangeExport::after_operation(const log::StoreOperation& work) {
  Effect effect;
  const auto review = [&] {
    for (const EffectKey& key : effect.keys) {
      if (!key.is_written || segment(key.name) < work_cursor_) {
        continue;
      }
      const bool was_saved = saved_.erase({segment(key.name), std::string(key.name)}) != 0;
      if (!was_saved && is_original(key.version) && key.expiry != kAbsent &&
          !declared_.contains(key.name)) {
        fail("it leads the range, and a script has written the undeclared key " +
             shown_key(key.name) + "; pause such scripts, or give the range a follower");
      }
    }
  };
  if (work.outcome == log::StoreOperation::Outcome::Done) {
    for (const log::Job& job : work.jobs) {
      for_each_in(job.entry.effects, effect, review);
    }
    for (const log::Entry& entry : work.entries) {
      for_each_in(entry.effects, effect, review);
    }
  }
}

LoadOptions RangeExport::load_options(std::string_view cursor) const {
  return {.format = kBackupValueFormat,
          .cursor = takes_pieces_ ? std::optional(cursor) : std::nullopt,
          .takes_streams = takes_streams_};
}

void RangeExport::save_listed() {
  const std::size_t first = listed_.size() - std::min(listed_.size(), kWaveKeysMax);
  const auto join = Join::start([self = shared_from_this()](bool /*is_done*/) { self->walk(); });
  const auto is_loaded = std::make_shared<std::vector<bool>>(listed_.size() - first);
  const auto on_key = [this, first, join, is_loaded](std::size_t index, Loaded&& loaded) {
    (*is_loaded)[index] = true;
    take(listed_[first + index], false, loaded, *join);
  };
  const auto on_end = [this, first, join, is_loaded] {
    std::size_t kept = first;
    for (std::size_t i = first; i < listed_.size(); ++i) {
      if (!(*is_loaded)[i - first]) {
        listed_[kept++].swap(listed_[i]);
      }
    }
    listed_.resize(kept);
    join->close();
  };
  const auto keys = std::span(listed_).subspan(first);
  node_.store.load_wave({keys.begin(), keys.end()}, load_options(""), {on_key, on_end});
}

void RangeExport::save_changing(std::vector<std::string>& keys, StepDone done) {
  const std::size_t count = std::min(keys.size(), changing_keys_);
  const auto bytes = std::make_shared<std::size_t>(1);
  const auto join = Join::start(
      [this, self = shared_from_this(), count, bytes, done = std::move(done)](bool) mutable {
        changing_keys_ =
            std::clamp<std::size_t>(kExportPageBytes * count / *bytes, 1,
                                    std::min(changing_keys_ + count, kExportChangingKeysMax));
        done(true);
      });
  for (std::size_t i = 0; i < count; ++i, keys.pop_back()) {
    node_.store.load(
        keys.back(), load_options(""),
        [this, key = keys.back(), bytes, join, step = join->branch()](Loaded&& loaded) {
          *bytes += loaded.cursor.empty() ? loaded.item.value.bytes.size() : kPieceBytes;
          take(key, true, loaded, *join);
          step(true);
        });
  }
  join->close();
}

/// Taking a snapshot (a private copy of one large value) blocks the store and doubles the value's
/// memory. So it is taken only if the store requires one, or if the log is about to change a value
/// that is being read in pieces.
void RangeExport::take(const std::string& key, bool is_changing, const Loaded& loaded, Join& join) {
  const bool needs_snapshot =
      loaded.cursor == kSnapshotCursor || (is_changing && !loaded.cursor.empty());
  if (!needs_snapshot || !is_walking() || !is_original(loaded.item.version) || !is_unsaved(key)) {
    save(key, loaded, false);
    return;
  }
  BusyGuard work = node_.timeouts.mark_busy(node_.environment.now() + kSlowWorkTimeMax);
  node_.store.load(key, load_options(kSnapshotCursor),
                   [this, key, work = std::move(work), step = join.branch()](Loaded&& first_piece) {
                     save(key, first_piece, true);
                     step(true);
                   });
}

void RangeExport::save(const std::string& key, const Loaded& loaded, bool is_snapshot) {
  if (loaded.outcome == StoreOutcome::Failed) {
    fail("its store has failed");
  }
  if (!is_walking() || !is_original(loaded.item.version) || !is_unsaved(key)) {
    node_.store.release_snapshot(key, loaded.cursor);
    return;
  }
  if (loaded.outcome == StoreOutcome::Rejected) {
    fail(loaded.facts.refusal.empty()
             ? "the value of " + shown_key(key) +
                   " is unreadable, or above 512 MiB in a ring that copies values whole"
             : "it " + loaded.facts.refusal);
    return;
  }
  if (const auto earlier = unfinished_.extract(key)) {
    node_.store.release_snapshot(key, earlier.mapped().cursor);
  }
  if (loaded.cursor.empty() || is_snapshot) {
    saved_.emplace(segment(key), key);
  }
  if (loaded.item.is_present()) {
    add_to_chunk(key, loaded, true);
  }
}

void RangeExport::save_next_piece() {
  const auto [key, value] = *unfinished_.begin();
  node_.store.load(
      key, load_options(value.cursor),
      [this, self = shared_from_this(), name = key, asked = value](Loaded&& loaded) {
        const auto found = unfinished_.find(name);
        // Ignore this piece of a large value if the export has meanwhile begun to read the value
        // again, from a snapshot.
        const bool is_wanted = found != unfinished_.end() && found->second.cursor == asked.cursor;
        if (is_wanted &&
            (loaded.outcome != StoreOutcome::Done || loaded.item.version != asked.version)) {
          fail("the value of " + shown_key(name) + " has changed or become unreadable");
        } else if (is_wanted) {
          unfinished_.erase(found);
          if (loaded.item.is_present()) {
            add_to_chunk(name, loaded, false);
          }
        }
        walk();
      });
}

/// Appends a value, or one piece of a large value, to the backup's output. A key that expires
/// between two pieces stays unfinished in the file, and is not restored.
void RangeExport::add_to_chunk(const std::string& key, const Loaded& loaded, bool is_first) {
  const Item& item = loaded.item;
  if (!loaded.cursor.empty()) {
    unfinished_[key] = {loaded.cursor, item.version};
  }
  if (chunks_.empty() || chunks_.back().size() >= kBackupChunkBytes) {
    chunks_.emplace_back();
  }
  const unsigned marks =
      (is_first ? 0U : kContinuesValue) | (loaded.cursor.empty() ? 0U : kValueGoesOn);
  const std::size_t before = chunks_.back().size();
  Encoder(chunks_.back())
      .put(BackupKey{static_cast<std::uint16_t>(database_of(key)), plain_key_of(key), item.expiry,
                     static_cast<std::uint8_t>(item.value.encoding | marks), item.value.flags,
                     item.value.bytes});
  backlog_bytes_ += chunks_.back().size() - before;
}

}  // namespace kvferry::convergence
