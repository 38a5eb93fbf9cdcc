#include "ring/engine/ranges/replica/executor.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/ranges/replica/replay_plan.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

namespace {

template <typename Visit>
void for_each_watched(const log::Submission& submission, Visit visit) {
  LogRequest request;
  Transaction transaction;
  WatchedKey key;
  if (!submission.has_watched_keys || !decode(submission.requests, request)) {
    return;
  }
  if (request.kind == LogRequest::Kind::Watch) {
    std::ranges::for_each(request.keys, visit);
  } else if (decode(request.command, transaction)) {
    for_each_in(transaction.watched, key, [&] { visit(key.name); });
  }
}

/// Returns the smallest item size limit among the other nodes' stores. Returns 0 if this node's
/// store has a limit that is at least as strict, and so needs no further check.
std::uint64_t lower_peer_limit(NodeContext& node) {
  const std::uint64_t own = node.state.figures().item_bytes_max;
  const std::uint64_t theirs = node.peers.item_bytes_max();
  return own != 0 && own <= theirs ? 0 : theirs;
}

/// Returns LogWork::restated_life. Restating costs a read for each renewal, so a ring of one
/// datacenter does it only while an entry takes longer than a heartbeat to reach a follower's
/// store.
base::Millis restated_life(const NodeContext& node, const log::StoreOperation& work) {
  const base::Millis delay = work.follower_lag + node.timeouts.save_time(node.environment.now());
  const bool is_needed =
      node.layout().datacenters().size() > 1 || delay > node.settings.log.heartbeat_interval;
  return is_needed ? kRestatedLifeMin + delay : base::Millis(0);
}

}  // namespace

Executor::Executor(NodeContext& node, LocalReplica& replica, const Stamp& ballot,
                   std::uint64_t slot, Waitlist& waitlist, OnWideResult on_wide_result)
    : node_(node),
      replica_(replica),
      ballot_(ballot),
      slot_(slot),
      generation_(node.state.generation()),
      waitlist_(waitlist),
      on_wide_result_(on_wide_result) {}

void Executor::run(log::StoreOperation& work, bool is_forced, SyncListener* listener,
                   base::Callback<void()> done) {
  KVF_CHECK(!work.jobs.empty());
  work_ = &work;
  listener_ = listener;
  if (std::exchange(noted_jobs_, 0) != 0) {
    written_.clear();
    writes_unnamed_keys_ = false;
  }
  is_forced_ = is_forced || work.jobs.back().submission.requests.empty();
  find_watched_keys();
  if (watched_.empty()) {
    execute(std::move(done));
    return;
  }
  node_.store.inspect(
      watched_, Detail::ForWatch, [this, done = std::move(done)](Inspection&& found) mutable {
        if (found.outcome == StoreOutcome::Failed || !node_.state.is_current(generation_)) {
          work_->outcome = log::StoreOperation::Outcome::Rejected;
          done();
          return;
        }
        // If the store has refused to read the watched keys, `found.keys` is empty. The resize()
        // below then gives each key a made-up new version in `states_`, so that the key counts as
        // changed since its WATCH.
        states_ = std::move(found.keys);
        for (std::size_t i = 0; i < states_.size(); ++i) {
          if (!states_[i].is_present()) {
            absent_.on_watched(watched_[i], states_[i].version);
          }
        }
        states_.resize(watched_.size(), {.version = {node_.clock.next()}});
        execute(std::move(done));
      });
}

void Executor::note_written(const LogRequest& request) {
  Transaction transaction;
  if (request.kind == LogRequest::Kind::Transaction && decode(request.command, transaction)) {
    LogRequest part;
    for_each_in(transaction.parts, part, [&] { note_written(part); });
  } else if (request.kind != LogRequest::Kind::Read && request.kind != LogRequest::Kind::Watch) {
    Attempt attempt;
    const bool is_attempt =
        request.kind == LogRequest::Kind::Attempt && decode(request.command, attempt);
    writes_unnamed_keys_ =
        writes_unnamed_keys_ ||
        node_.store.may_write_other_keys(is_attempt ? attempt.command : request.command);
    for (const std::string_view key : request.keys) {
      written_.insert(hash_bytes(key));
    }
  }
}

bool Executor::may_write_watched(const log::StoreOperation& work,
                                 const log::Submission& submission) {
  KVF_CHECK(noted_jobs_ <= work.jobs.size());
  LogRequest request;
  for (; noted_jobs_ < work.jobs.size(); ++noted_jobs_) {
    for_each_in(work.jobs[noted_jobs_].submission.requests, request,
                [&] { note_written(request); });
  }
  bool may_write = writes_unnamed_keys_;
  for_each_watched(submission, [&](std::string_view key) {
    may_write = may_write || written_.contains(hash_bytes(key));
  });
  return may_write;
}

void Executor::find_watched_keys() {
  watched_.clear();
  for (const log::Job& job : work_->jobs) {
    for_each_watched(job.submission, [this](std::string_view key) { watched_.emplace_back(key); });
  }
  std::ranges::sort(watched_);
  watched_.erase(std::ranges::unique(watched_).begin(), watched_.end());
}

const KeyState& Executor::state_of(std::string_view key) const {
  const auto found = std::lower_bound(watched_.begin(), watched_.end(), key);
  KVF_AUDIT(found != watched_.end() && *found == key);
  return states_.at(static_cast<std::size_t>(found - watched_.begin()));
}

/// Returns whether one of the encoded WatchedKeys in `watched` has changed since its WATCH. A key
/// without a stored version counts as unchanged, unless it may have been written after the WATCH
/// and then lost that write's version to a flush or to a purge of tombstones.
bool Executor::has_changed(std::string_view watched) const {
  bool is_changed = false;
  WatchedKey key;
  for_each_in(watched, key, [&] {
    const KeyState& state = state_of(key.name);
    if (key.counts_fields) {
      // When a hash field expires, the hash changes but keeps its version, so compare the number of
      // fields. For this kind of WatchedKey, `time` holds that number.
      is_changed = is_changed || state.field_count != key.time;
      return;
    }
    const bool has_version =
        state.version.is_zero()
            ? node_.state.get().horizon.time < key.time && node_.state.epoch() == key.epoch
            : state.version == key.version ||
                  absent_.has_stayed_absent(key.name, key.version, state.version);
    const bool expires =
        state.expiry >= 0 && state.expiry <= node_.clock.unix_ms() + kWatchExpiryMargin.count();
    const bool is_flushed = node_.known_flushes.covers(key.name, {.time = key.time});
    is_changed =
        is_changed || !has_version || expires || is_flushed || state.is_present() != key.is_present;
  });
  return is_changed;
}

std::string Executor::flatten(std::string_view requests) const {
  using Kind = LogRequest::Kind;
  std::string flat;
  LogRequest request;
  Transaction transaction;
  Attempt attempt;
  for_each_in(requests, request, [&] {
    if (request.kind == Kind::Attempt && decode(request.command, attempt)) {
      // Advance the clock past the start of this blocking command's wait, so that commands that
      // block later are queued behind it.
      node_.clock.observe({.time = attempt.since});
      request.kind = attempt.queue.empty() ? Kind::Read : Kind::Update;
      request.command = attempt.command;
    }
    if (request.kind <= Kind::Update) {
      Encoder(flat).put(request);
    } else if (request.kind == Kind::Transaction && decode(request.command, transaction) &&
               !has_changed(transaction.watched)) {
      flat += transaction.parts;
    }
  });
  return flat;
}

/// Builds the reply to one client request from the store's next replies. A transaction that was
/// aborted by a watched key is alone in its batch, so `replies` has nothing for it, and its reply
/// is empty.
std::string Executor::fold_one(const LogRequest& request, Decoder& replies) const {
  std::string folded;
  std::string_view reply;
  Transaction transaction;
  if (request.kind == LogRequest::Kind::Watch) {
    for (const std::string_view key : request.keys) {
      const KeyState& state = state_of(key);
      WatchedKey watched{key, state.version, state.is_present(), node_.clock.next().time,
                         node_.state.epoch()};
      Encoder(folded).put(watched);
      if (state.field_count != 0) {
        watched.counts_fields = true;
        watched.time = state.field_count;
        Encoder(folded).put(watched);
      }
    }
  } else if (request.kind != LogRequest::Kind::Transaction) {
    replies.get(folded);
  } else if (decode(request.command, transaction)) {
    LogRequest part;
    for (Decoder parts(transaction.parts); parts.get(part) && replies.get(reply);) {
      Encoder(folded).put(reply);
    }
  }
  return folded;
}

std::string Executor::fold(std::string_view requests, std::string_view replies) const {
  std::string folded;
  Decoder rest(replies);
  LogRequest request;
  for_each_in(requests, request, [&] { Encoder(folded).put(fold_one(request, rest)); });
  return folded;
}

void Executor::execute(base::Callback<void()> done) {
  log::StoreOperation& work = *work_;
  // An entry's version must exceed the versions of all earlier entries and of every write that has
  // bypassed the log. Otherwise anti-entropy would prefer the older value.
  node_.clock.observe({.time = node_.records.latest_unordered()});
  std::uint64_t time = work.hard_state.time;
  steps_.clear();
  for (auto& [submission, entry] : work.jobs) {
    const std::string& requests = submission.is_compound
                                      ? flattened_.emplace_back(flatten(submission.requests))
                                      : submission.requests;
    entry.time = time = submission.is_read ? time : std::max(time + 1, node_.clock.next().time);
    KVF_AUDIT(submission.is_read || entry.time > node_.records.latest_unordered());
    steps_.push_back({requests, submission.is_read ? Version{} : version_of(ballot_, entry)});
  }
  node_.clock.observe({.time = time});
  hard_state_bytes_.clear();
  provisional_bytes_.clear();
  if (work.saves_hard_state) {
    hard_state_ = work.hard_state;
    work.advance(hard_state_);
    Encoder(hard_state_bytes_).put(hard_state_);
    // On Redis, a transaction gives a new version to every key that it may write, and the versions
    // of unchanged keys are corrected after its reply. Until then the store holds a provisional
    // hard state (LogWork::provisional_state), which claims one more log entry than exists. After a
    // crash, that position matches no leader's log, so the replica compares all its keys with the
    // leader's. The claimed entry can never come to exist: only this leader creates the entries of
    // its term, and the term ends if the leader's store closes.
    if (hard_state_.position.term == hard_state_.term) {
      ++hard_state_.position.sequence;
      Encoder(provisional_bytes_).put(hard_state_);
    }
  }
  // A log takes no locks on keys, so no operation that relies on key locks may be under way.
  KVF_AUDIT(!work.saves_hard_state || node_.side_lock.is_held_by(SideLock::Side::Logs));
  // The leader may run requests only if its store has exactly the data of its log position.
  KVF_AUDIT(work.hard_state.data_state == log::DataState::Current &&
            node_.state.generation() == generation_);
  node_.store.execute({.slot = slot_,
                       .hard_state = hard_state_bytes_,
                       .provisional_state = provisional_bytes_,
                       .steps = steps_,
                       .is_forced = is_forced_,
                       .has_other_ranges = node_.layout().ranges().size() > 1,
                       .restated_life = restated_life(node_, work),
                       .restates_dumps = restates_dumps_,
                       .peer_item_bytes_max = lower_peer_limit(node_),
                       .extra_time = work.extra_time,
                       .sync_listener = listener_,
                       .on_wide_result = on_wide_result_},
                      [this, done = std::move(done)](LogExecuted&& executed) mutable {
                        on_executed(std::move(executed));
                        done();
                      });
}

const log::StoreOperation& Executor::fill_entries(const LogExecuted& executed) {
  KVF_CHECK(executed.outcome == StoreOutcome::Done && executed.steps.size() == work_->jobs.size());
  for (std::size_t i = 0; i < executed.steps.size(); ++i) {
    const LogExecuted::Step& step = executed.steps[i];
    auto& [submission, entry] = work_->jobs[i];
    if (!submission.is_read) {
      entry.effects = step.effects;
      entry.replies =
          submission.is_compound ? fold(submission.requests, step.replies) : step.replies;
    }
  }
  return *work_;
}

/// Returns the last entry that may have changed the replies of a job that only reads. The read's
/// answer waits until that entry is committed. A script, or a command without keys, may have seen
/// any earlier entry.
log::Sequence Executor::last_entry_seen(const log::Job& read, const LogStep& step) {
  const log::Sequence before = read.entry.position.sequence;
  log::Sequence last = 0;
  const auto add_keys = [&] {
    for (const std::string_view key : request_.keys) {
      last = std::max(last, last_writes_.of(key));
    }
  };
  for (Decoder requests(step.bytes); last < before && requests.get(request_);) {
    last = node_.store.may_read_other_keys(request_.command) ? before : last;
    add_keys();
  }
  // The keys that a transaction watches also affect its reply, but are not part of the commands
  // that the store has run. Take them from the original requests, so that their last writes count
  // too.
  if (read.submission.has_watched_keys) {
    for_each_in(read.submission.requests, request_, add_keys);
  }
  return std::min(last, before);
}

void Executor::on_executed(LogExecuted executed) {
  const bool is_done = executed.outcome == StoreOutcome::Done;
  KVF_CHECK(!is_done || executed.steps.size() == work_->jobs.size());
  const auto note = [this](const Version& version, log::Sequence sequence) {
    const auto is_later = [&](const EffectKey& key) {
      return key.is_written && version < key.version;
    };
    KVF_AUDIT(std::ranges::none_of(effect_.keys, is_later));
    last_writes_.note(effect_, sequence);
    for (const EffectKey& key : effect_.keys) {
      if (key.is_written) {
        replica_.note_logged(key.name, key.version, version);
        waitlist_.on_written(key.name, effect_.command);
        absent_.on_written(effect_, key, version);
      }
    }
  };
  for (std::size_t i = 0; i < executed.steps.size(); ++i) {
    auto& [submission, entry] = work_->jobs[i];
    entry.replies = std::move(executed.steps[i].replies);
    entry.effects = std::move(executed.steps[i].effects);
    // A read gets no log entry, so it must change nothing: the followers would never receive the
    // change.
    KVF_AUDIT(!submission.is_read || entry.effects.empty());
    log::Sequence& sequence = entry.position.sequence;
    for_each_in(entry.effects, effect_, [&] { note(steps_[i].version, sequence); });
    if (is_done && submission.is_read && sequence > work_->committed) {
      sequence = last_entry_seen(work_->jobs[i], steps_[i]);
    }
    if (submission.is_compound) {
      entry.replies = fold(submission.requests, entry.replies);
      waitlist_.on_executed(submission, entry.replies);
    }
  }
  if (executed.is_full) {
    node_.state.note_full();
  }
  flattened_.clear();
  work_->outcome =
      is_done ? log::StoreOperation::Outcome::Done : log::StoreOperation::Outcome::Rejected;
}

}  // namespace kvferry::convergence
