#include "ring/engine/ranges/replica/range_replica.h"

#include <algorithm>
#include <fmt/format.h>
#include <functional>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/ranges/founding/stored_replicas.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/engine/ranges/replica/flush_entries.h"
#include "ring/engine/ranges/replica/operation_observer.h"
#include "ring/engine/repair/anti_entropy.h"
#include "ring/engine/repair/database_eraser.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/unrepairable_keys.h"
#include "ring/engine/state/node_context.h"
#include "ring/engine/state/status_exchange.h"
#include "ring/model/audit.h"
#include "ring/model/key_weight.h"

namespace kvferry::convergence {

namespace {

bool is_past_deadline(const NodeContext& node, const log::Submission& submission) {
  if (submission.deadline_unix_ms <= 0 || submission.id.coordinator == node.self()) {
    return false;
  }
  const Peer* const peer = node.peers.find(submission.id.coordinator);
  return peer != nullptr && peer->clock_base_ms
             ? node.clock.base_of(submission.deadline_unix_ms) < *peer->clock_base_ms
             : submission.deadline_unix_ms < node.clock.unix_ms();
}

std::size_t key_weight_of(const log::StoreOperation& work) {
  std::size_t weight = 0;
  for (const log::Job& job : work.jobs) {
    weight += weight_of_requests(job.submission.requests);
  }
  for (const log::Entry& entry : work.entries) {
    weight += weight_of_effects(entry.effects);
  }
  return weight;
}

/// Keeps telling the peers that this node is busy, so that they extend their timeouts for it, until
/// the store operation ends or passes the deadline in `work`. A single notice at the start could
/// expire too soon: when the store answers, this node's event loop is busy again, because it
/// processes every key of the operation.
void renew_pause(NodeContext& node, const BusyGuard::weak_type& work, std::size_t weight) {
  const BusyGuard deadline = work.lock();
  if (deadline != nullptr && node.environment.now() < *deadline) {
    node.timeouts.review(weight, node.environment.now());
    node.environment.after(node.settings.log.heartbeat_interval,
                           [&node, work, weight] { renew_pause(node, work, weight); });
  }
}

}  // namespace

RangeReplica::RangeReplica(NodeContext& node, const Collaborators& collaborators,
                           const StoredReplica& stored, const LogRange& range,
                           const log::Tuning& tuning, std::function<void()> on_fetched)
    : node_(node),
      status_exchange_(collaborators.status_exchange),
      puller_(collaborators.puller),
      anti_entropy_(collaborators.anti_entropy),
      transport_(collaborators.transport),
      operation_observer_(collaborators.operation_observer),
      fatal_entries_(collaborators.fatal_entries),
      eraser_(collaborators.eraser),
      config_(stored.config),
      places_(stored.places),
      slot_(stored.slot),
      generation_(node.state.generation()),
      started_at_(node.environment.now()),
      log_({.group = range.group,
            .self = range.group.find(node.self()).value_or(0),
            .tuning = tuning,
            .hard_state = parse_hard_state(stored.hard_state),
            .seed = node.environment.random(),
            .ballot = config_.ballot},
           *this, *this, node.counters, node.environment.now()),
      applier_(node, collaborators.replica, collaborators.unrepairable, config_.ballot, slot_,
               std::move(on_fetched)),
      waitlist_(waitlist_ports()),
      executor_(node, collaborators.replica, config_.ballot, slot_, waitlist_,
                Executor::OnWideResult::to<&RangeReplica::on_wide_result>(this)),
      resync_(node, puller_, config_.ballot, places_, [this] { on_copied(); }) {}

Waitlist::Ports RangeReplica::waitlist_ports() {
  return {.self = node_.self(),
          .call =
              [this](NodeId coordinator, std::uint64_t ticket) {
                send(coordinator, log::Turn{ticket});
                return coordinator == node_.self() || node_.peers.is_responsive(coordinator);
              },
          .admit =
              [this](log::Submission&& submission) {
                const NodeId from = submission.id.coordinator;
                log_.on_message(from, std::move(submission), node_.environment.now());
              },
          .answer_miss = std::bind_front(&RangeReplica::answer_miss, this),
          .fingerprint_of = std::bind_front(&Store::fingerprint_of, &node_.store),
          .added_elements = std::bind_front(&Store::added_elements, &node_.store)};
}

bool RangeReplica::answer_miss(const log::Submission& submission, const Attempt& attempt) {
  if (!log_.answer_without_entry(submission, encode(kNullArrayMiss), node_.environment.now())) {
    return false;
  }
  // Advance the clock past the start of this blocking command's wait, so that commands that block
  // later are queued behind it.
  node_.clock.observe({.time = attempt.since});
  ++node_.counters.unlogged_waits;
  return true;
}

bool RangeReplica::is_running() const {
  return !is_stopped_ && node_.state.is_current(generation_);
}

void RangeReplica::stop() {
  log_.drop_roles();
  is_stopped_ = true;
  forget_leader();
}

void RangeReplica::send(NodeId to, const log::Message& message) {
  if (!is_running()) {
    return;
  }
  const auto* const append = excerpts_.is_empty() ? nullptr : std::get_if<log::Append>(&message);
  if (std::optional<log::ShortAppend> shortened =
          append == nullptr ? std::nullopt : excerpts_.shorten(*append, to)) {
    transport_.send(config_.ballot, to, std::move(*shortened));
    return;
  }
  if (const auto* const answer = std::get_if<log::Answer>(&message)) {
    excerpts_.forget({to, answer->number});
  }
  transport_.send(config_.ballot, to, message);
}

void RangeReplica::send_ahead(NodeId to, const log::Message& message) {
  if (is_running()) {
    transport_.send(config_.ballot, to, message, Channel::Control);
  }
}

const Timeouts& RangeReplica::timeouts() const {
  return node_.timeouts;
}

bool RangeReplica::is_in_own_datacenter(NodeId node) const {
  const Peer* const peer = node_.peers.find(node);
  return node == node_.self() || (peer != nullptr && peer->is_local);
}

void RangeReplica::send_through(NodeId relay, std::span<const NodeId> receivers,
                                const log::Message& message) {
  if (receivers.size() == 1 && receivers.front() == relay && !excerpts_.is_empty()) {
    // send() can leave a large value out of a log entry if the receiver is the node that submitted
    // the value, and so still has it. That works only for a message with a single receiver.
    send(relay, message);
  } else if (is_running()) {
    transport_.send_through(config_.ballot, relay, receivers, message);
  }
}

void RangeReplica::touch() {
  is_touched_ = true;
  transport_.wake();
}

/// Returns whether this node suspects that its own store has wrong values, and another voter
/// without such a suspicion can become the range's leader. This replica may have to lead until that
/// voter has caught up, but refuses all client requests meanwhile.
bool RangeReplica::awaits_undoubted_leader() const {
  return node_.state.doubt().distrusts_values() &&
         node_.peers.has_fit_leader(config_.voters, places_);
}

log::Trust RangeReplica::trust() const {
  if (!node_.state.is_unfit_source()) {
    return node_.clock_watch.has_just_stepped() ? log::Trust::LastResort : log::Trust::Full;
  }
  return node_.peers.defers(config_.voters, places_) ? log::Trust::None : log::Trust::LastResort;
}

void RangeReplica::on_message(NodeId from, log::Message message) {
  if (fatal_entries_.ignores(config_.ballot, log_.hard_state().position, from,
                             node_.environment.now())) {
    return;
  }
  auto* const submission = std::get_if<log::Submission>(&message);
  if (submission != nullptr &&
      (is_past_deadline(node_, *submission) || awaits_undoubted_leader())) {
    // Setting the term to 0 makes the log refuse the submission, because no leader accepts term 0.
    submission->term = 0;
  }
  if (const auto* const withdrawal = std::get_if<log::Withdrawal>(&message)) {
    waitlist_.withdraw(from, withdrawal->ticket);
  } else if (submission == nullptr || !log_.is_leader()) {
    log_.on_message(from, std::move(message), node_.environment.now());
  } else if (submission->needs.empty()) {
    waitlist_.on_submission(std::move(*submission), node_.environment.now());
  } else {
    fetch_needs(from, std::move(*submission));
    return;
  }
  touch();
}

void RangeReplica::fetch_needs(NodeId from, log::Submission submission) {
  std::vector<Record> needs = std::exchange(submission.needs, {});
  const NodeId home = submission.home;
  puller_.catch_up(
      std::move(needs), home, RepairCause::Write,
      [self = shared_from_this(), from, held = std::move(submission)](bool has_all) mutable {
        held.term = has_all ? held.term : log::Term();
        self->on_message(from, std::move(held));
      });
}

/// Gives up the leadership after a small jump of the wall clock. The jump may have expired a
/// client's lock key early, and the store may have granted the lock to a second client, so the log
/// entries that this leader has not yet sent to its followers are never sent. For a while after the
/// jump, trust() makes the election prefer other voters.
void RangeReplica::follow_clock() {
  const unsigned steps = node_.clock_watch.small_steps();
  if (std::exchange(clock_steps_, steps) != steps && node_.clock_watch.has_just_stepped()) {
    if (log_.is_leader() && config_.voters.size() > 1) {
      log_.drop_roles();
    }
    review();
  }
}

void RangeReplica::step() {
  if (!std::exchange(is_touched_, false) || !is_running()) {
    return;
  }
  // A leader sends its replies and entries only in this function. Checking the wall clock first
  // ensures that none is sent after an unnoticed jump of the clock.
  node_.clock_watch.check();
  if (node_.state.is_withdrawn()) {
    return;
  }
  follow_clock();
  waitlist_.step(node_.environment.now());
  log_.step(node_.environment.now());
  if (log_.has_decided_flush() && log_.hard_state().flush.scope == log::kAllDatabases)
      [[unlikely]] {
    // A flush of all databases ends this log. Stepping down refuses the waiting requests, so that
    // their coordinators can submit them to the next log.
    log_.drop_roles();
    node_.state.flush({.time = log_.hard_state().flush.time}, node_.self(), [](bool) {});
    return;
  }
  if (log_.is_holding_back() && !std::exchange(has_timer_, true)) {
    node_.environment.after(node_.settings.log.spare_interval, [self = shared_from_this()] {
      self->has_timer_ = false;
      self->touch();
    });
  }
  const std::pair state(log_.leader_status().leader, log_.hard_state().data_state);
  if (state.first == node_.self() && announced_.first != state.first) {
    node_.log(base::LogLevel::Info, "this node now leads a range",
              {{"range", name_of(places_)}, {"term", std::to_string(log_.hard_state().term)}});
  }
  // Wake the node as soon as the replica has caught up with its leader, so that the node ends its
  // recovery, and lets its worker threads allow client-side caching.
  const std::pair closeness(log_.is_up_to_date(), log_.is_prompt());
  const bool has_caught_up = std::exchange(closeness_, closeness) < closeness;
  const bool has_new_rival = std::exchange(rival_, log_.rival()) != log_.rival();
  if (std::exchange(announced_, state) != state || has_caught_up || has_new_rival) {
    node_.wake();
  }
}

bool RangeReplica::needs_full_stores() const {
  std::size_t full = 0;
  std::size_t writable = 0;
  for (const NodeId voter : config_.voters) {
    if (node_.peers.is_responsive(voter)) {
      ++(node_.peers.refuses_writes(voter) ? full : writable);
    }
  }
  return full != 0 && writable < log_.group().majority();
}

/// Returns whether another voter may have writes that bypassed the log and that this node lacks.
/// This node must not become leader then, because its next update of such a key would overwrite the
/// missing write.
bool RangeReplica::may_miss_unordered_writes() const {
  return !log_.is_leader() && std::ranges::any_of(config_.voters, [this](NodeId voter) {
    const NodeStatus* const status = node_.peers.status(voter);
    return status != nullptr && status->log && !anti_entropy_.has_compared(voter) &&
           status->log->latest_unordered > node_.state.get().synced.time;
  });
}

/// Returns whether the stores of all replicas have the same DUMP format, so that each can restore
/// another's values. A member that is down is judged by its last status message. A store that
/// consists of several servers with different formats matches no other store.
bool RangeReplica::have_equal_formats() const {
  const std::string& own = node_.state.opening().format;
  return own != kMixedFormat &&
         std::ranges::all_of(log_.group().members, [&](const log::Member& one) {
           const Peer* const peer = node_.peers.find(one.id);
           return one.id == node_.self() ||
                  (peer != nullptr && peer->store_format == format_number(own));
         });
}

void RangeReplica::review() {
  is_forced_ = needs_full_stores();
  executor_.set_restates_dumps(have_equal_formats());
  log_.set_trust(trust());
  log_.set_stopping(node_.is_stopping);
  log_.set_may_lead(!status_exchange_.avoids_leading() && node_.state.is_full() == is_forced_ &&
                    !may_miss_unordered_writes() && !node_.clock_watch.has_just_stepped());
  if (is_running()) {
    resync_.step(shared_from_this(), log_.hard_state().term);
  }
  if (saving_since_) {
    node_.timeouts.note_save(*saving_since_, node_.environment.now(), false);
  }
  review_stall();
  touch();
}

/// Keeps the leadership while running requests turn out to be slow, if no other leader would do
/// better: the server is computing a script, which would take as long elsewhere, or no other voter
/// could take over. The store's timeout is then extended, and the peers learn that the node is
/// busy. The extension ends when the server stops using CPU time, so a server that freezes during a
/// script loses the leadership like any other frozen server.
void RangeReplica::review_stall() {
  const base::SteadyTime now = node_.environment.now();
  const LogTuning& tuning = node_.settings.log;
  if (!execution_ || now - execution_->began < tuning.heartbeat_interval) {
    return;
  }
  const base::SteadyTime deadline = execution_->began + kSlowWorkTimeMax;
  const bool runs_script = node_.store.is_busy_with_script();
  const bool has_stalled = now - execution_->began >= tuning.stall_timeout;
  if (now >= deadline || !(runs_script || (has_stalled && log_.is_indispensable()))) {
    execution_->busy.reset();
    return;
  }
  if (runs_script) {
    // The running store operation is slow because of a script, so its duration must not be recorded
    // as a sample of the disk's latency.
    saving_since_.reset();
  }
  execution_->busy = node_.timeouts.mark_busy(deadline);
  node_.store.extend_timeout(
      std::chrono::ceil<base::Millis>(now - std::exchange(execution_->extended_until, now)));
}

/// The node sends no heartbeat while it works through the keys that a script has written. Its peers
/// therefore excuse it as they do for a command that names that many keys.
void RangeReplica::on_wide_result(std::size_t weight) {
  saving_since_.reset();
  slow_work_ = node_.timeouts.mark_busy(node_.environment.now() + wide_work_time(weight));
  transport_.announce_busy(weight);
  renew_pause(node_, slow_work_, weight);
}

/// Returns how much longer than its usual timeout the store may take for the operation `work`. That
/// time grows with the operation's size, and also includes kSlowWorkTimeMax in three cases:
/// - The operation retries a batch that an earlier leader never answered. The batch may have
///   stalled that leader's store, and a timeout must not depose this leader too.
/// - The operation applies entries that have kept the leader busy, and may be as slow here.
/// - The operation has very many keys, each of which may need a read from the disk.
base::Millis RangeReplica::extra_time_for(const log::StoreOperation& work,
                                          std::size_t weight) const {
  bool is_slow =
      weight >= kHeavyWeightBytes ||
      (!work.entries.empty() && node_.environment.now() < node_.timeouts.busy_until(work.leader) +
                                                              node_.settings.log.stall_timeout);
  std::size_t bytes = weight;
  for (const auto& [submission, entry] : work.jobs) {
    is_slow = is_slow || submission.has_outlasted_leader();
    bytes += submission.requests.size();
  }
  for (const log::Entry& entry : work.entries) {
    bytes += entry.effects.size();
  }
  return is_slow ? kSlowWorkTimeMax + transfer_time(bytes) : transfer_time(bytes);
}

void RangeReplica::begin(log::StoreOperation& work) {
  // An operation executes requests or applies entries, and only reads save no hard state.
  KVF_CHECK(work.jobs.empty() || work.entries.empty());
  KVF_CHECK(work.saves_hard_state || !work.jobs.empty());
  KVF_AUDIT(work.saves_hard_state || std::ranges::all_of(work.jobs, [](const log::Job& job) {
              return job.submission.is_read;
            }));
  has_left_leader_ = false;
  const std::size_t weight = key_weight_of(work);
  work.extra_time = extra_time_for(work, weight);
  // `stored_position_` is a log position that the store certainly has. A rollback of uncommitted
  // entries makes this operation save a lower position, so lower `stored_position_` in advance.
  stored_position_ = std::min(stored_position_, work.hard_state.position);
  if (work.extra_time > node_.settings.log.heartbeat_interval) {
    slow_work_ = node_.timeouts.mark_busy(node_.environment.now() + work.extra_time);
  }
  const bool has_requests = !work.jobs.empty() && !work.jobs.back().submission.requests.empty();
  if (has_requests) {
    execution_ = {.began = node_.environment.now(), .extended_until = node_.environment.now()};
  }
  if (work.saves_hard_state && slow_work_ == nullptr) {
    saving_since_ = node_.environment.now();
  }
  if (weight != 0) [[unlikely]] {
    renew_pause(node_, slow_work_, weight);
  }
  const auto start = [this, &work] {
    if (!work.saves_hard_state) {
      execute(work);
      return;
    }
    learn_ended_flushes(node_, work);
    // An operation that only saves the hard state, such as a vote, does not wait for a database to
    // be erased, because catching up on a missed FLUSHDB can take long.
    if (eraser_.is_idle() || (work.jobs.empty() && work.entries.empty())) {
      lock_and_store(work);
      return;
    }
    eraser_.await([this, self = shared_from_this(), &work](bool is_erased) {
      work.outcome = is_erased ? work.outcome : log::StoreOperation::Outcome::Rejected;
      waitlist_.on_flushed();
      lock_and_store(work);
    });
  };
  if (weight < kHeavyWeightBytes) [[likely]] {
    start();
    return;
  }
  transport_.handle_large(weight, [this, self = shared_from_this(), start] {
    if (node_.state.is_current(generation_)) {
      start();
    } else {
      slow_work_.reset();
    }
  });
}

void RangeReplica::lock_and_store(log::StoreOperation& work) {
  node_.side_lock.enter(SideLock::Side::Logs, [this, self = shared_from_this(), &work] {
    if (operation_observer_.is_idle()) {
      store(work);
    } else {
      operation_observer_.before_operation(config_.ballot, work,
                                           [self, &work](bool) { self->store(work); });
    }
  });
}

void RangeReplica::store(log::StoreOperation& work) {
  KVF_AUDIT(node_.side_lock.is_held_by(SideLock::Side::Logs));
  if (!node_.state.is_current(generation_)) {
    slow_work_.reset();
    node_.side_lock.leave();
  } else if (work.outcome == log::StoreOperation::Outcome::Rejected) {
    end(work);
  } else if (work.jobs.empty()) {
    if (node_.settings.has(Safeguard::DropFlushedEffects)) {
      drop_flushed_effects(node_.known_flushes, work);
    }
    applier_.run(weak_from_this(), work, is_forced_, [this, &work] { on_applied(work); });
  } else {
    execute(work);
  }
}

void RangeReplica::execute(log::StoreOperation& work) {
  SyncListener* const listener = work.saves_hard_state && log_.sends_unsynced() ? this : nullptr;
  executor_.run(work, is_forced_, listener, [this, self = shared_from_this(), &work] {
    if (work.outcome == log::StoreOperation::Outcome::Done && !work.is_in_tail) {
      note_excerpts(work);
    }
    end(work);
  });
}

/// Sends the new entries to the followers while the leader's own fsync is still running. The index
/// of key versions, the waitlist and a backup must reflect what is stored, so they learn of the
/// entries only when the store operation has ended.
void RangeReplica::on_syncing(const LogExecuted& executed) {
  if (is_running() && log_.sends_unsynced()) {
    note_excerpts(executor_.fill_entries(executed));
    log_.on_syncing(node_.environment.now());
    touch();
  }
}

void RangeReplica::note_excerpts(const log::StoreOperation& work) {
  for (const log::Job& job : work.jobs) {
    if (job.submission.id.coordinator != node_.self() && node_.members.list().exists()) {
      excerpts_.note(job);
    }
  }
}

/// Handles the outcome of applying entries. If the store keeps rejecting the entries, the replica
/// starts to copy the leader's keys instead. A full store would otherwise never reach the later
/// entries that delete keys.
void RangeReplica::on_applied(log::StoreOperation& work) {
  using enum log::StoreOperation::Outcome;
  const base::SteadyTime now = node_.environment.now();
  if (work.outcome != Rejected || work.entries.empty() || is_forced_) {
    rejected_since_.reset();
  } else if (!rejected_since_) {
    rejected_since_ = now;
  } else if (!resync_.is_running() && now - *rejected_since_ > node_.settings.status_interval) {
    work.outcome = Diverged;
  }
  if (work.outcome == Done && !work.entries.empty()) {
    resync_.note_applied(work.entries.back().time);
  }
  // This replica has stopped following its leader while the entries were being applied. Applying
  // them may have started to fetch keys from that old leader even afterwards. Discard the fetched
  // values: it is possible that no later entry needs them, and a large value that is never
  // installed would block every later attempt to copy its key.
  if (has_left_leader_) {
    applier_.forget_fetched();
  }
  if (work.outcome == Ahead || work.outcome == Damaged) {
    resync_.rule_out_comparison();
  }
  end(work);
}

void RangeReplica::report_store_loss(const log::StoreOperation& work) {
  const auto report = [this](const log::SubmissionId& id) {
    if (id != log::SubmissionId{}) {
      transport_.send(config_.ballot, id.coordinator,
                      log::Answer{.number = id.number,
                                  .kind = log::Answer::Kind::StoreLost,
                                  .replies = node_.state.closed_reason()});
    }
  };
  for (const log::Job& job : work.jobs) {
    report(job.submission.id);
  }
  // A voting follower tells the coordinators only when applying the same entries has closed its
  // store for the second time. The first time may be chance, because the leader's store has run the
  // same requests without failing.
  if (!work.entries.empty() && std::ranges::count(config_.voters, node_.self()) != 0 &&
      fatal_entries_.on_store_lost(config_.ballot, work.entries.front().position, work.leader,
                                   node_.environment.now())) {
    for (const log::Entry& entry : work.entries) {
      report(entry.submission);
    }
  }
}

void RangeReplica::end(const log::StoreOperation& work) {
  slow_work_.reset();
  execution_.reset();
  // A postponed operation has written nothing, so it says nothing about the disk.
  if (const std::optional<base::SteadyTime> began = std::exchange(saving_since_, {});
      began && work.outcome != log::StoreOperation::Outcome::Later) {
    node_.timeouts.note_save(*began, node_.environment.now(), true);
  }
  if (node_.state.is_closed()) {
    report_store_loss(work);
  }
  const bool is_inside = work.saves_hard_state;
  if (is_inside) {
    operation_observer_.after_operation(config_.ballot, work);
  }
  if (node_.state.is_current(generation_)) {
    const bool is_current = work.hard_state.data_state == log::DataState::Current;
    const bool has_stored = is_inside && work.outcome == log::StoreOperation::Outcome::Done;
    log_.on_stored(node_.environment.now());
    if (has_stored && is_current) {
      stored_position_ = log_.hard_state().position;
    }
    if (is_stopped_) {
      node_.wake();
    } else {
      touch();
    }
  }
  if (is_inside) {
    node_.side_lock.leave();
  }
}

void RangeReplica::on_copying(CopyCause cause) {
  const auto index = static_cast<std::size_t>(cause);
  ++node_.counters.copy_causes.at(index);
  if (!copy_log_throttles_.at(index).allows(node_.environment.now())) {
    return;
  }
  const auto shown = [](const std::optional<log::Position>& position) {
    return position ? fmt::format("{}/{}", position->term.value, position->sequence.value)
                    : "unknown";
  };
  const log::Follower* const follower = log_.follower();
  // A change of the ring's members replaces the logs of the affected ranges. Copying the keys from
  // the leader of such a new log is therefore routine, and is reported with a lower severity.
  node_.log(cause == CopyCause::NewLog ? base::LogLevel::Info : base::LogLevel::Notice,
            fmt::format("the replica is now copying, because {}", text_of(cause).reason),
            {{"cause", text_of(cause).name},
             {"range", name_of(places_)},
             {"position", shown(log_.hard_state().position)},
             {"leader_position",
              shown(follower == nullptr ? std::nullopt : follower->leader_position())}});
}

void RangeReplica::on_copied() {
  const std::uint64_t unordered = node_.records.latest_unordered();
  log_.on_copied(unordered > node_.settled().time ? unordered : 0);
  touch();
}

void RangeReplica::forget_leader() {
  has_left_leader_ = true;
  resync_.cancel();
  applier_.forget_fetched();
  excerpts_.clear();
  for (const log::SubmissionId& id : waitlist_.clear()) {
    send(id.coordinator, log::Answer{.number = id.number, .kind = log::Answer::Kind::Refused});
  }
}

/// The result is true if repair can leave the key to this replica's log. A replica that has just
/// started, follows no leader yet and must copy the leader's keys anyway returns true for up to
/// kStartingTimeMax, which gives it time to find the leader. A replica that cannot apply its log
/// entries returns false, because repair may have to fetch the key from another node.
bool RangeReplica::will_apply(const Version& version) const {
  if (!is_running() || !version.is_logged() || log_.is_leader()) {
    return false;
  }
  if (log_.follower() == nullptr) {
    return log_.hard_state().data_state != log::DataState::Current &&
           node_.environment.now() - started_at_ < kStartingTimeMax;
  }
  return version.stamp.origin == origin_of(config_.ballot, log_.hard_state().term) &&
         log_.follower()->has_yet_to_apply(version.stamp.time) && !rejected_since_ &&
         !applier_.has_failed_fetch();
}

bool RangeReplica::takes_logged_versions() const {
  return resync_.will_compare() && log_.is_marked_copying();
}

}  // namespace kvferry::convergence
