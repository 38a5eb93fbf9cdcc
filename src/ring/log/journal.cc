#include "ring/log/journal.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"

namespace kvferry::convergence::log {

Journal::Journal(Storage& storage, HardState hard_state)
    : storage_(storage), hard_state_(std::move(hard_state)), tail_(hard_state_.position) {}

bool Journal::note_committed(const TermName& name, Sequence sequence) {
  const bool is_news = hard_state_.commit(name, sequence);
  is_commit_unsaved_ = is_commit_unsaved_ || is_news;
  return is_news;
}

void Journal::mark_copying(CopyCause cause) {
  if (!copy_cause()) {
    copy_cause_ = cause;
    storage_.on_copying(cause);
  }
  if (hard_state_.data_state == DataState::Current) {
    edit().data_state = DataState::Copying;
    copying_since_ = edits_;
  }
}

bool Journal::is_ready(base::SteadyTime now, const Tuning& tuning) const noexcept {
  return is_idle() && (stage_ != Stage::Rejected || now - began_at_ >= tuning.repeat_interval);
}

void Journal::begin(base::SteadyTime now) {
  // The position in the hard state must be that of the last applied entry, unless the replica is
  // resynchronizing its keys from the leader.
  KVF_CHECK(is_idle() &&
            (hard_state_.data_state != DataState::Current || tail_.last() == hard_state_.position));
  stage_ = Stage::Working;
  began_at_ = now;
  working_edits_ = edits_;
  work_end_ = work_.jobs.empty() ? Position{} : work_.jobs.back().entry.position;
  work_end_ = work_.entries.empty() ? work_end_ : work_.entries.back().position;
  work_.hard_state = hard_state_;
  work_.saves_hard_state =
      !is_stored(edits_) || !work_.entries.empty() ||
      std::ranges::any_of(work_.jobs, [](const Job& job) { return !job.submission.is_read; });
  is_commit_unsaved_ = is_commit_unsaved_ && !work_.saves_hard_state;
  work_.outcome = StoreOperation::Outcome::Done;
  work_.ahead_time = work_.awaited_time = 0;
  work_.discarded = 0;
  work_.is_in_tail = false;
  storage_.begin(work_);
}

const StoreOperation& Journal::publish(base::SteadyTime now) {
  KVF_CHECK(stage_ == Stage::Working && !work_.is_in_tail);
  work_.is_in_tail = true;
  for (auto& [submission, entry] : work_.jobs) {
    if (!submission.is_read) {
      tail_.append({.position = entry.position,
                    .time = entry.time,
                    .submission = entry.submission,
                    .needs_other_datacenters = entry.needs_other_datacenters,
                    .effects = std::exchange(entry.effects, {}),
                    .replies = std::exchange(entry.replies, {}),
                    .is_flush = entry.is_flush,
                    .flush_scope = entry.flush_scope},
                   now);
    }
  }
  return work_;
}

StoreOperation& Journal::end(base::SteadyTime now) {
  KVF_CHECK(stage_ == Stage::Working);
  // If publish() has let the leader send this operation's entries before its own fsync ended, a
  // follower may have them. The operation must then succeed, or the leader would put different
  // entries at the same positions in the same term. A failure of the whole store does no such harm,
  // because it destroys this replica and so ends its term as leader.
  KVF_CHECK(!work_.is_in_tail || work_.outcome == StoreOperation::Outcome::Done);
  // If the store has rejected the leader's batches of requests and has filled in error replies, the
  // clients get those errors. Nothing is retried, so the next store operation needs no delay.
  const bool is_final = !work_.jobs.empty() && !work_.jobs.front().entry.replies.empty();
  stage_ = work_.outcome == StoreOperation::Outcome::Rejected && !is_final ? Stage::Rejected
                                                                           : Stage::Idle;
  // After the outcomes Damaged and Diverged, the data does not match the log position, so the
  // replica must neither lead nor confirm entries.
  if (work_.outcome >= StoreOperation::Outcome::Damaged) {
    mark_copying(work_.outcome == StoreOperation::Outcome::Damaged ? CopyCause::KeysMissed
                                                                   : CopyCause::StoreRefused);
  }
  // The operation has not saved the hard state, so the changes to it remain unsaved.
  if (work_.outcome != StoreOperation::Outcome::Done) {
    return work_;
  }
  // Changes to the hard state that were made during the operation are not saved yet, so the votes
  // that depend on them keep waiting.
  KVF_CHECK(stored_edits_ <= working_edits_ && working_edits_ <= edits_);
  stored_edits_ = working_edits_;
  work_.advance(hard_state_);
  for (Job& job : work_.jobs) {
    if (!job.submission.is_read && !work_.is_in_tail) {
      std::string replies = job.entry.replies;
      tail_.append(
          std::exchange(job.entry, {.position = job.entry.position, .replies = std::move(replies)}),
          now);
    }
  }
  for (Entry& entry : work_.entries) {
    tail_.append(std::exchange(entry, {.position = entry.position}), now);
  }
  return work_;
}

void Journal::step(base::SteadyTime now, const Tuning& tuning) {
  if (!is_stored(edits_) && is_ready(now, tuning)) {
    begin(now);
  }
}

}  // namespace kvferry::convergence::log
