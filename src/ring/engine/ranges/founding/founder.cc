#include "ring/engine/ranges/founding/founder.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/ranges/founding/failover.h"
#include "ring/engine/ranges/founding/ordering_fence.h"
#include "ring/engine/ranges/founding/protocol_switch.h"
#include "ring/engine/ranges/founding/stored_replicas.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/repair/round.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

namespace {

/// A node waits this many election timeouts for a range's existing log to elect a leader before it
/// replaces that log with a new one. The voters also take turns in a fixed order, so that they do
/// not all create a log at once: a node waits this long for each voter ahead of it.
constexpr int kTimeoutsPerTurn = 3;

bool holds(const NodeStatus& status, const PlaceSet& places) {
  return status.state.owned.overlaps(places) || status.state.outgoing.overlaps(places);
}

bool is_closed_by_damage(const NodeStatus* status) {
  if (status == nullptr || status->is_store_ready) {
    return false;
  }
  const Doubt doubt = status->doubt();
  return doubt.awaits_refill() && doubt.reason == DoubtReason::Damage;
}

/// Whether another voter already has the data with which `plan` begins, and is able to found a log.
bool has_ready_voter(const SurveyResult& result, const FoundingPlan& plan) {
  const auto is_ready = [&](NodeId voter) {
    return voter != result.founder && std::ranges::contains(plan.heirs, voter) &&
           result.replies.at(voter).is_complete;
  };
  return !plan.sources.empty() && !result.is_chosen && std::ranges::any_of(result.voters, is_ready);
}

}  // namespace

Founder::Founder(NodeContext& node, const Collaborators& collaborators,
                 std::shared_ptr<const LogLayout> layout, const LogRange& range,
                 OnFounded on_founded)
    : node_(node),
      puller_(collaborators.puller),
      directory_(collaborators.directory),
      fence_(collaborators.fence),
      failover_(collaborators.failover),
      protocol_(collaborators.protocol),
      on_founded_(std::move(on_founded)),
      layout_(std::move(layout)),
      range_(range),
      generation_(node.state.generation()) {
  KVF_AUDIT(layout_->find(range.shape) == &range &&
            std::ranges::contains(range.voters, node.self()));
}

void Founder::force() {
  is_forced_ = true;
  forced_at_ = node_.environment.now();
  retry_at_ = {};
}

void Founder::choose(NodeId holder) {
  chosen_ = holder;
  forced_at_ = node_.environment.now();
  retry_at_ = {};
}

void Founder::cancel() {
  is_cancelled_ = true;
  if (copy_ != nullptr) {
    copy_->is_cancelled = true;
  }
}

bool Founder::is_valid() const {
  return !is_cancelled_ && node_.state.is_current(generation_) && directory_.layout() == layout_;
}

std::optional<base::Millis> Founder::time_limit() const {
  Stamp ballot;
  Stamp promise;
  Stamp led;
  int rank = 0;
  bool is_earlier = true;
  for (const Owner& owner : range_.members) {
    is_earlier = is_earlier && owner.id != node_.self();
    const RangeStatus* const status = directory_.status_of(owner.id, range_);
    if (status == nullptr || !node_.peers.is_responsive(owner.id)) {
      continue;
    }
    if (status->is_founding) {
      return std::nullopt;
    }
    ballot = std::max(ballot, status->config.ballot);
    promise = std::max(promise, status->promise);
    led = status->leader != 0 ? std::max(led, status->config.ballot) : led;
    const bool goes_first =
        is_earlier && owner.datacenter == layout_->datacenter &&
        node_.peers.status(owner.id)->state.complete.contains(range_.range->places);
    rank += goes_first && !is_forced_ ? 1 : 0;
  }
  if (chosen_ != 0) {
    return base::Millis(0);
  }
  if (!led.is_zero() && led >= promise) {
    return std::nullopt;
  }
  const NodeId last_leader = ballot.is_zero() ? directory_.last_leader_of(range_) : NodeId();
  // A FLUSHALL ends the range's log. The range's last leader creates the next log, so that clients
  // still find the same node as the range's primary. That node first gives the other voters time to
  // empty their stores, because it needs their reports of their log state, which they cannot send
  // until then.
  if (last_leader == node_.self()) {
    const auto is_awaited = [this](NodeId id) {
      return node_.peers.is_responsive(id) && directory_.status_of(id, range_) == nullptr;
    };
    return node_.settings.log.election_timeout *
           (std::ranges::any_of(range_.voters, is_awaited) ? 1 : 0);
  }
  rank += last_leader != 0 && node_.peers.is_responsive(last_leader) && !is_forced_ ? 1 : 0;
  return node_.settings.log.election_timeout *
         ((rank * kTimeoutsPerTurn) + (ballot.is_zero() ? 0 : 1));
}

/// Whether this node must leave the creation of the log to another node. A new log begins with its
/// creator's data, so a node whose stored values may be corrupt defers to a healthy voter. A node
/// that has taken its replica out of service for suspected corruption never creates a log.
bool Founder::stands_back() const {
  const bool has_better_founder = node_.state.is_unfit_source() &&
                                  node_.peers.has_fit_leader(range_.voters, range_.range->places);
  return node_.state.is_withdrawn() || has_better_founder;
}

void Founder::step() {
  if (stage_ != Stage::Idle || stands_back()) {
    return;
  }
  // An operator's `force` command, which allows a new log without the unreachable replicas, expires
  // after a short time. Otherwise a later new log could discard the writes that the old log's
  // leader has acknowledged since the command.
  const bool is_recent = node_.environment.now() - forced_at_ <
                         node_.settings.log.election_timeout * kTimeoutsOfForceMax;
  chosen_ = is_recent ? chosen_ : NodeId();
  const std::optional<base::Millis> delay = time_limit();
  if (!delay) {
    needed_since_.reset();
    obstacle_.clear();
    rival_ = 0;
    retry_.reset();
    awaits_election_since_.reset();
    // No new log is needed at the moment. If an operator has recently forced the creation of a new
    // log, keep that command pending while this replica lags behind the leader. The leader may be
    // unable to bring the replica up to date, and will then step down, so that a new log is needed
    // after all.
    is_forced_ = is_forced_ && is_recent && directory_.lags_behind_log(*range_.range);
    return;
  }
  const base::SteadyTime now = node_.environment.now();
  if (!node_.state.get().complete.contains(range_.range->places) ||
      !protocol_.has_ring_switched() || fence_.is_fenced() || !failover_.allows_founding()) {
    return;
  }
  if (!needed_since_) {
    needed_since_ = now;
  }
  if (now >= std::max(retry_at_, *needed_since_ + *delay)) {
    stage_ = Stage::Trial;
    survey({}, &Founder::on_trial);
  }
}

std::vector<NodeId> Founder::find_holders() const {
  const PlaceSet& places = range_.range->places;
  std::vector<NodeId> holders = {node_.self()};
  for (const NodeId id : node_.roster.others()) {
    const NodeStatus* const status = node_.peers.status(id);
    if (status != nullptr && node_.peers.is_responsive(id) &&
        (range_.range->find(id) != nullptr || holds(*status, places))) {
      holders.push_back(id);
    }
  }
  return holders;
}

/// Removes from `result` the replies of replicas whose log has diverged from this node's, so that
/// they count as not having replied. This node might otherwise copy the new log's initial data from
/// one of them, and so discard committed entries. If an operator has chosen one node's data as the
/// data to keep, the logs are compared with that node's instead. A diverged replica then counts as
/// having replied that it has no data.
void Founder::set_rivals_aside(SurveyResult& result) {
  rival_ = 0;
  result.is_chosen = result.replies.contains(chosen_);
  const NodeId holder = result.is_chosen ? chosen_ : node_.self();
  const auto kept = result.replies.find(holder);
  if (kept == result.replies.end() || !node_.settings.has(Safeguard::KnownCommits)) {
    return;
  }
  std::vector<NodeId> rivals;
  for (const auto& [id, reply] : result.replies) {
    if (id != holder && are_forked(kept->second.replicas, reply.replicas)) {
      rivals.push_back(id);
    }
  }
  for (const NodeId id : rivals) {
    rival_ = id == node_.self() ? holder : id;
    if (result.is_chosen) {
      result.replies[id].replicas.clear();
    } else {
      result.replies.erase(id);
    }
  }
}

void Founder::complete(SurveyResult& result) const {
  const Ordering& ordering = directory_.ordering();
  const bool is_moving = ordering.stage == Ordering::Stage::Moving;
  for (const NodeId id : node_.roster.others()) {
    const NodeStatus* const status = node_.peers.in_step(id);
    const bool may_have_data = status == nullptr || holds(*status, result.places);
    if (is_moving && ordering.abandons(node_.roster.find(id)->entry.datacenter)) {
      result.abandoned.insert(id);
      result.replies.erase(id);
      continue;
    }
    if (is_forced_ || !may_have_data || result.replies.contains(id)) {
      continue;
    }
    const bool may_have_voted = is_moving || node_.peers.at(id).is_local;
    if (!may_have_voted) {
      continue;
    }
    result.absent.insert(id);
    if (is_closed_by_damage(node_.peers.status(id))) {
      result.damaged.insert(id);
    }
  }
  for (const ListedMember& member : node_.members.list().members) {
    if (member.was_removed && !is_forced_ && !ordering.abandons(member.entry.datacenter)) {
      result.removed.insert(member.id);
    }
  }
  for (const Owner& owner : range_.members) {
    if (owner.datacenter == layout_->datacenter) {
      result.incarnations[owner.id] = node_.peers.incarnation(owner.id);
    } else if (is_moving && !result.abandoned.contains(owner.id)) {
      result.former_voters[owner.datacenter].push_back(owner.id);
    }
  }
}

void Founder::survey(const Stamp& ballot, Next next) {
  const auto result = std::make_shared<SurveyResult>(SurveyResult{
      .founder = node_.self(), .places = range_.range->places, .voters = range_.voters});
  const auto proceed = [this, self = shared_from_this(), result, next] {
    set_rivals_aside(*result);
    complete(*result);
    if (is_valid()) {
      (this->*next)(*result);
    } else {
      fail();
    }
  };
  const auto is_over = std::make_shared<bool>(false);
  const auto join = Join::start([is_over, proceed](bool /*is_done*/) {
    if (!std::exchange(*is_over, true)) {
      proceed();
    }
  });
  // After one election timeout, go on without the missing replies if more nodes have replied than
  // half the number of voters, so that a frozen node does not block the range. If the last attempt
  // to create the log failed, wait for all replies instead. A slow disk gets the time to save its
  // promise, because a replica that has not replied must copy from the new leader.
  const base::Millis patience = node_.settings.log.election_timeout +
                                (node_.timeouts.slowest_save_time(node_.environment.now()) *
                                 (ballot.is_zero() ? 0 : kSavesPerElection));
  node_.environment.after(patience, [this, result, is_over, proceed] {
    if (!*is_over && 2 * result->replies.size() > range_.voters.size() && obstacle_.empty()) {
      *is_over = true;
      proceed();
    }
  });
  const Survey request{.ring_hash = layout_->hash, .places = result->places, .ballot = ballot};
  for (const NodeId id : find_holders()) {
    node_.messenger.call(id, request,
                         [this, result, id, step = join->branch()](SurveyReply* reply) {
                           if (reply != nullptr && is_well_formed(reply->replicas)) {
                             node_.clock.observe(reply->clock);
                             result->replies[id] = std::move(*reply);
                           }
                           step(true);
                         });
  }
  join->close();
}

/// On slow disks, the existing log gets more time to elect a leader. Replacing the log would take
/// even more disk writes than the election, so interrupting the election would gain nothing.
base::Millis Founder::await_election() {
  const base::SteadyTime now = node_.environment.now();
  awaits_election_since_ = awaits_election_since_.value_or(now);
  const base::Millis time_limit = (node_.settings.log.election_timeout * kTimeoutsPerTurn) +
                                  (node_.timeouts.slowest_save_time(now) * kSavesPerLeaderChange);
  return std::chrono::floor<base::Millis>(*awaits_election_since_ + time_limit - now);
}

void Founder::on_trial(const SurveyResult& result) {
  KVF_CHECK(stage_ == Stage::Trial);
  const LogTuning& tuning = node_.settings.log;
  Stamp promise;
  // If a present owner has promised a ballot above the existing log's, that log counts as unable to
  // elect a leader. Former owners cannot block an election, so their promises are left out.
  Stamp owners_promise;
  Stamp existing;
  bool is_busy = false;
  bool has_leader = false;
  for (const auto& [id, reply] : result.replies) {
    promise = std::max(promise, reply.promise);
    if (range_.range->find(id) != nullptr) {
      owners_promise = std::max(owners_promise, reply.promise);
    }
    is_busy = is_busy || reply.is_busy;
    has_leader = has_leader || reply.is_leader;
    for (const StoredReplica& stored : reply.replicas) {
      existing = stored.config.shape == range_.shape && stored.slot != 0
                     ? std::max(existing, stored.config.ballot)
                     : existing;
    }
  }
  const base::SteadyTime now = node_.environment.now();
  const bool can_elect = !existing.is_zero() && existing >= owners_promise && !result.is_chosen;
  plan_ = plan_founding(result, node_.settings);
  const auto waited = now - needed_since_.value_or(now) - node_.timeouts.time_to_finish(now);
  // A founder that lacks the latest data would copy it while the range has no leader. It first lets
  // each voter have its turn, if one of them could begin at once.
  const bool yields =
      !is_forced_ && has_ready_voter(result, plan_) &&
      waited < tuning.election_timeout * kTimeoutsPerTurn * std::ssize(range_.voters);
  if (is_busy && waited < tuning.election_timeout) {
    retry_after(kAnnounceIntervalMin);
  } else if (plan_.awaited != 0 || (can_elect && has_leader) || yields) {
    obstacle_ =
        plan_.awaited == 0 ? "" : "a range can get no leader without " + node_.name(plan_.awaited);
    awaits_election_since_.reset();
    retry_after(tuning.heartbeat_interval);
  } else if (const base::Millis rest =
                 can_elect && !is_forced_ ? await_election() : base::Millis(0);
             rest.count() > 0) {
    retry_after(std::min(rest, tuning.election_timeout * kTimeoutsPerTurn));
  } else {
    node_.clock.observe(promise);
    stage_ = Stage::Founding;
    ballot_ = node_.clock.next();
    KVF_AUDIT(ballot_ > promise);
    node_.wake();
    survey(ballot_, &Founder::on_promised);
  }
}

/// Handles the replies to the request that asks each replica to leave its earlier logs for good,
/// and to report its position. With enough replies, those logs can commit no further entry, so the
/// positions show which replica has the latest data.
void Founder::on_promised(const SurveyResult& result) {
  KVF_CHECK(stage_ == Stage::Founding);
  plan_ = plan_founding(result, node_.settings);
  const bool is_outbid = std::ranges::any_of(
      result.replies, [this](const auto& one) { return one.second.promise != ballot_; });
  if (plan_.awaited != 0 || is_outbid ||
      promise_at(node_.state.get().log, result.places) != ballot_) {
    obstacle_ = "too few replicas have answered to give a range a leader";
    fail();
  } else if (plan_.sources.empty()) {
    finish();
  } else {
    // This node is about to overwrite its keys with the new log's initial data from other replicas.
    // Before that, it records in its store that its keys no longer match its position in the old
    // log.
    for (const FoundingPlan::Source& source : plan_.sources) {
      mark_inexact(node_.state.edit().log, source.places, source.is_exact);
    }
    node_.state.save([this, self = shared_from_this()](bool is_saved) {
      if (is_saved) {
        copy_from(0);
      } else {
        fail();
      }
    });
  }
}

void Founder::copy_from(std::size_t index) {
  KVF_CHECK(stage_ == Stage::Founding && index <= plan_.sources.size());
  if (!is_valid() || index == plan_.sources.size()) {
    survey({}, &Founder::on_checked);
    return;
  }
  const FoundingPlan::Source& source = plan_.sources[index];
  copy_ = std::make_shared<LogCopy>(LogCopy{.ballot = ballot_, .is_exact = source.is_exact});
  run_log_copy(node_, puller_, source.node, source.places, copy_,
               [this, self = shared_from_this(), index](bool is_done) {
                 if (is_done || is_forced_) {
                   copy_from(index + 1);
                 } else {
                   obstacle_ = "a range gets a leader once its keys can be copied from " +
                               node_.name(plan_.sources[index].node);
                   fail();
                 }
               });
}

/// Runs after this node has copied the new log's initial data from other nodes. It completes the
/// log's creation if each of those nodes confirms that the new log is still the latest one that it
/// has promised to join. No other log can then have changed their data during the copy.
void Founder::on_checked(const SurveyResult& result) {
  KVF_CHECK(stage_ == Stage::Founding);
  const auto is_unchanged = [&](const FoundingPlan::Source& source) {
    const auto reply = result.replies.find(source.node);
    return reply != result.replies.end() && reply->second.promise == ballot_;
  };
  if (std::ranges::all_of(plan_.sources, is_unchanged)) {
    finish();
  } else {
    fail();
  }
}

void Founder::finish() {
  // The plan must not be waiting for any node, because the new log could otherwise lose
  // acknowledged writes that only that node has.
  KVF_CHECK(plan_.awaited == 0 && stage_ == Stage::Founding);
  on_founded_(range_,
              {.ballot = ballot_,
               .shape = range_.shape,
               .voters = range_.voters,
               .heirs = std::move(plan_.heirs),
               .is_merged = plan_.is_merged},
              is_forced_ ? log::History() : plan_.history, plan_.flush);
  obstacle_.clear();
  rival_ = 0;
  chosen_ = 0;
  awaits_election_since_.reset();
  is_forced_ = false;
  retry_after(node_.settings.log.election_timeout);
}

void Founder::fail() {
  retry_after(retry_.on_failure(node_.environment.now()));
  node_.wake();
}

void Founder::retry_after(base::Millis delay) {
  stage_ = Stage::Idle;
  retry_at_ = node_.environment.now() + delay;
  node_.wake_after(delay);
}

}  // namespace kvferry::convergence
