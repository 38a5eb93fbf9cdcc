#include "ring/engine/paxos/batch.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/paxos/acceptor.h"
#include "ring/engine/paxos/client_request.h"
#include "ring/engine/paxos/follower.h"
#include "ring/engine/paxos/update_sender.h"
#include "ring/engine/repair/hint_sender.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/puller.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

static_assert(kBallotAgeMax < kPromiseAgeMax);

Batch::Batch(NodeContext& node, const Collaborators& collaborators, RecentKeys<HeldBallot>& ballots,
             const Submit& first, const Demand& demand)
    : node_(node),
      replica_(collaborators.replica),
      puller_(collaborators.puller),
      hint_sender_(collaborators.hint_sender),
      acceptor_(collaborators.acceptor),
      ballots_(ballots),
      layout_(node.roster.layout()),
      range_(&layout_->range_of(first.keys.front())),
      demand_(demand),
      keys_(first.keys),
      created_at_(node.environment.now()),
      runs_alone_(first.runs_alone || first.commands.empty() || first.keys.size() > 1),
      wants_digests_(first.commands.empty()) {
  KVF_CHECK(range_->is_own);
}

bool Batch::can_take(const Submit& request, const Demand& demand) const {
  const bool may_share =
      !request.runs_alone && !request.commands.empty() && request.keys.size() == 1;
  const bool has_same_quorum = demand == demand_ && layout_ == node_.roster.layout();
  const bool has_room = commands_.size() < kBatchCommandsMax && bytes_ < kBatchBytesMax;
  return !runs_alone_ && may_share && has_same_quorum && has_room;
}

void Batch::take(Submit request, Respond<SubmitReply> respond) {
  KVF_CHECK(!is_started_);
  KVF_AUDIT(clients_.empty() || can_take(request, demand_));
  clients_.push_back({std::move(respond), request.commands.size(), request.home});
  for (std::string& command : request.commands) {
    bytes_ += command.size();
    slots_.push_back(commands_.size());
    commands_.push_back(std::move(command));
  }
  are_overwrites_ = are_overwrites_ && request.is_overwrite;
  if (node_.settings.has(Safeguard::BallotAboveAbandoned)) {
    abandoned_ = std::max(abandoned_, request.abandoned);
  }
}

void Batch::start(base::Callback<void()> on_end) {
  KVF_CHECK(!is_started_ && !clients_.empty());
  is_started_ = true;
  on_end_ = std::move(on_end);
  replies_.resize(commands_.size());
  ballot_.generation = node_.state.generation();
  if (node_.environment.now() - created_at_ > node_.settings.local_timeout) {
    finish(Outcome::NotExecuted);
  } else if (take_held_ballot()) {
    execute(true);
  } else {
    prepare_anew();
  }
}

/// Reuses the ballot of an earlier batch for these keys if possible, and returns whether it did. As
/// in Multi-Paxos, the promises for that ballot still hold, so the prepare phase is skipped. They
/// are void if a replica has lost data since, which changes Peers::view().
bool Batch::take_held_ballot() {
  const HeldBallot* const held = ballots_.find(keys_.front());
  if (held == nullptr || wants_digests_) {
    // A batch that compares the replicas' values of a key cannot skip the Paxos prepare phase,
    // because only the replies to a prepare carry hashes of those values.
    return false;
  }
  const bool has_same_voters = layout_ == node_.roster.layout() &&
                               held->generation == ballot_.generation &&
                               held->view == node_.peers.view(*range_);
  const bool suffices = held->demand.covers(demand_) && held->version.stamp > abandoned_;
  const bool has_expired = node_.environment.now() - held->prepared_at > kBallotAgeMax;
  if (!has_same_voters || !suffices || has_expired) {
    return false;
  }
  HeldBallot ballot = *held;
  for (const std::string& key : keys_) {
    const HeldBallot* const other = ballots_.find(key);
    if (other == nullptr || other->version.stamp != held->version.stamp) {
      return false;
    }
    base_.push_back({.version = other->version});
    ballot.version = std::max(ballot.version, other->version);
  }
  ballot_ = ballot;
  ++ballot_.version.count;
  return true;
}

std::vector<Poll::StragglerWait> Batch::straggler_wait(Poll::StragglerWait for_homes) const {
  std::vector<Poll::StragglerWait> straggler_wait(range_->owners.size(), Poll::StragglerWait::None);
  for (const Client& client : clients_) {
    if (const Owner* const home = range_->find(client.home)) {
      // Wait for the reply of the replica in the client's rack, even if a quorum has replied. At
      // the consistency level DC_ONE, it may be the only replica that has the client's last plain
      // SET or DEL.
      straggler_wait[static_cast<std::size_t>(home - range_->owners.data())] =
          demand_.takes_half ? Poll::StragglerWait::Required : for_homes;
    }
  }
  return straggler_wait;
}

void Batch::prepare_anew() {
  ++prepares_;
  // `abandoned_` is the timestamp of a write, such as SET, that a coordinator sent directly to the
  // replicas without reaching a quorum. Choose a higher ballot, because a replica outside this
  // batch's quorum may have stored that write, which must not replace this batch's result later.
  node_.clock.observe(abandoned_);
  ballot_ = {.version = {.stamp = node_.clock.next(), .count = 1},
             .demand = demand_,
             .view = layout_ == node_.roster.layout() ? node_.peers.view(*range_) : 0,
             .generation = ballot_.generation,
             .prepared_at = node_.environment.now()};
  KVF_AUDIT(ballot_.version.stamp > abandoned_);
  prepare(
      node_, puller_, *range_,
      {.demand = demand_,
       .straggler_wait = straggler_wait(Poll::StragglerWait::None),
       .needs_all_contents = prepares_ <= kPreparesForAllContentsMax},
      {.ballot = ballot_.version.stamp,
       .keys = keys_,
       .wants_digests = wants_digests_,
       .wants_metadata = wants_digests_ && !node_.peers.has_previous_release()},
      [self = shared_from_this()](Prepared&& prepared) { self->on_prepared(std::move(prepared)); });
}

void Batch::on_prepared(Prepared prepared) {
  if (prepared.base.empty() || !node_.state.is_current(ballot_.generation)) {
    // If a replica has not reported the hash of its value, pause before the next Paxos prepare.
    // Only the first kPreparesForAllContentsMax prepares insist on that hash. Their pauses together
    // take at most half of the batch's timeout, which leaves the other half for prepares without
    // that replica.
    const base::Millis pause = std::min(
        kContentPauseMax, node_.settings.remote_timeout / (2 * kPreparesForAllContentsMax));
    try_again(prepared.lacks_content ? pause : base::Millis(0));
    return;
  }
  const auto is_unversioned = [](const KeyState& state) {
    return state.version.is_zero() && state.is_present();
  };
  // A key has a value but no version, so the replicas' values may differ unnoticed. Repeat the
  // Paxos prepare and ask for hashes of the values, so that all replicas, and not only a quorum,
  // decide which value is kept and given a version.
  if (!wants_digests_ && std::ranges::any_of(prepared.base, is_unversioned)) {
    wants_digests_ = true;
    prepare_anew();
    return;
  }
  base_ = std::move(prepared.base);
  needs_copy_ = needs_copy_ || prepared.needs_copy;
  if (!executed_as_) {
    if (!replies_.empty() || prepared.needs_version) {
      execute(true);
    } else if (std::ranges::count(prepared.promisers, clients_.front().home) == 0) {
      // A replica has asked this leader to give a key a version, but has not promised this leader's
      // Paxos ballot. Repeat the prepare phase, because that replica may be the only one that has
      // the key.
      try_again();
    } else {
      finish(Outcome::Done);
    }
    return;
  }
  // The commands have run once, but no majority has accepted their result. They may run again only
  // if a write such as SET has replaced that result before anything built on it, or if repeating
  // them is harmless. Otherwise INCR could count twice.
  const Version own = *executed_as_;
  const Version& highest = base_.front().version;
  const bool may_have_successor =
      prepared.rival > own.stamp && node_.settings.has(Safeguard::RivalCheck);
  const bool was_discarded =
      keys_.size() == 1 && highest.count == 0 && highest > own && !may_have_successor;
  if (std::ranges::all_of(base_, [&](const KeyState& state) { return state.version == own; })) {
    execute(false);
  } else if (was_discarded || are_overwrites_ || replies_.empty() ||
             !node_.settings.has(Safeguard::ReexecutionLimit)) {
    execute(true);
  } else {
    finish(Outcome::Unknown);
  }
}

void Batch::execute(bool runs_commands) {
  KVF_CHECK(runs_commands || executed_as_);
  KVF_CHECK(slots_.size() == commands_.size());
  KVF_AUDIT(base_.size() == keys_.size());
  const bool is_overwrite = runs_commands && are_overwrites_ && commands_.size() == 1;
  // A Version::count of 0 marks a value that does not depend on the key's earlier value, as after
  // SET. If a competing leader finds this version above that of its own unconfirmed write, it knows
  // that this value contains nothing of that write.
  if (is_overwrite && prepares_ != 0) {
    ballot_.version.count = 0;
  }
  execute_locally(node_, replica_, acceptor_,
                  {.keys = keys_,
                   .expected = base_,
                   .version = ballot_.version,
                   .commands = runs_commands ? commands_ : std::span<const std::string>(),
                   .is_overwrite = is_overwrite},
                  [self = shared_from_this(), runs_commands](Executed&& executed) {
                    self->on_executed(std::move(executed), runs_commands);
                  });
}

void Batch::on_executed(Executed executed, bool runs_commands) {
  node_.clock.observe(executed.vote.bound);
  switch (executed.outcome) {
    case Executed::Outcome::NotRun:
      try_again();
      return;
    case Executed::Outcome::Rejected:
      drop_rejected(std::move(executed.written));
      return;
    case Executed::Outcome::Unknown:
      finish(Outcome::Unknown);
      return;
    case Executed::Outcome::Done:
      executed_as_ = ballot_.version;
      replicate(compose_accept(executed, runs_commands), executed.vote);
      return;
  }
}

/// Handles a command that the store has refused. That command's client gets the store's error, and
/// the other commands run again without it.
void Batch::drop_rejected(Written written) {
  const std::size_t at = written.rejected_command;
  const auto has_room = [this](const Owner& owner) {
    const NodeStatus* const status = node_.peers.in_step(owner.id);
    return owner.datacenter == range_->local_datacenter() && status != nullptr && !status->is_full;
  };
  // If the store is full and another replica has room, report NotExecuted instead of the store's
  // error, so that the coordinator tries another leader.
  const bool should_yield = written.is_full && std::ranges::any_of(range_->owners, has_room);
  if (executed_as_ || at >= commands_.size() || written.replies.empty() || should_yield) {
    finish(executed_as_ ? Outcome::Unknown : Outcome::NotExecuted);
    return;
  }
  replies_[slots_[at]] = std::move(written.replies.front());
  commands_.erase(commands_.begin() + static_cast<std::ptrdiff_t>(at));
  slots_.erase(slots_.begin() + static_cast<std::ptrdiff_t>(at));
  if (commands_.empty()) {
    finish(Outcome::Done);
  } else {
    execute(true);
  }
}

Accept Batch::compose_accept(Executed& executed, bool runs_commands) {
  Accept request{.version = ballot_.version,
                 .keys = keys_,
                 .before = std::move(executed.before),
                 .expiry = std::move(executed.written.expiry),
                 .is_overwrite = runs_commands && are_overwrites_ && commands_.size() == 1};
  for (std::size_t i = 0; i < keys_.size(); ++i) {
    request.before[i].digest = request.before[i].is_present() ? base_[i].digest : 0;
  }
  bool is_repeatable = !needs_copy_;
  for (std::size_t i = 0; runs_commands && i < commands_.size(); ++i) {
    std::string& reply = executed.written.replies[i];
    std::optional<std::string> replay = node_.store.replay_form(commands_[i], reply);
    if (replay == kUnrepeatable) {
      is_repeatable = false;
    } else if (!replay || !replay->empty()) {
      request.reply_hashes.push_back(replay ? 0 : reply_hash(reply));
      request.commands.push_back(replay ? std::move(*replay) : commands_[i]);
    }
    replies_[slots_[i]] = std::move(reply);
  }
  if (!is_repeatable) {
    // A follower runs the commands only if its version of each key equals the one in
    // `request.before`, so put a version there that no follower can have. Each follower then copies
    // the keys from the leader instead.
    request.before.front().version = request.version;
  }
  return request;
}

void Batch::replicate(const Accept& request, const Vote& own) {
  const auto poll =
      std::make_shared<Poll>(node_, *range_, demand_, straggler_wait(Poll::StragglerWait::Grace),
                             [this, self = shared_from_this()](bool has_quorum) {
                               if (has_quorum) {
                                 finish(Outcome::Done);
                               } else {
                                 try_again();
                               }
                             });
  const Version version = request.version;
  poll->record(0, own);
  for (std::size_t i = 1; i < range_->owners.size(); ++i) {
    node_.messenger.call(
        range_->owners[i].id, request,
        [this, self = shared_from_this(), poll, i, version](const AcceptReply* reply) {
          if (reply == nullptr || !reply->is_stored) {
            hint_sender_.add(range_->owners[i].id, keys_, version);
          }
          poll->record(i, reply == nullptr ? Vote{} : reply->vote);
        });
  }
}

void Batch::try_again(base::Millis pause) {
  const bool is_exhausted = prepares_ >= kPreparesPerBatchMax ||
                            node_.environment.now() - created_at_ > node_.settings.remote_timeout;
  const bool cannot_succeed =
      !node_.state.is_current(ballot_.generation) || !node_.peers.can_reach(*range_, demand_);
  // If the members have changed and the commands have not run, give up, so that the coordinator can
  // send them to a leader among the new replicas.
  const bool is_outdated = !executed_as_ && layout_ != node_.roster.layout();
  if (is_exhausted || cannot_succeed || is_outdated) {
    finish(executed_as_ ? Outcome::Unknown : Outcome::NotExecuted);
    return;
  }
  const base::Millis delay = prepares_ <= 1 ? base::Millis(0) : retry_delay(node_, prepares_);
  node_.environment.after(pause + delay, [self = shared_from_this()] { self->prepare_anew(); });
}

void Batch::finish(Outcome outcome) {
  // A client may repeat a request that is reported as NotExecuted, so that outcome must be certain.
  KVF_CHECK(outcome != Outcome::NotExecuted || !executed_as_);
  KVF_CHECK(on_end_);
  const bool is_done = outcome == Outcome::Done;
  for (const std::string& key : keys_) {
    if (is_done && executed_as_) {
      ballots_.put(key, ballot_);
    } else {
      ballots_.erase(key);
    }
  }
  auto next = std::make_move_iterator(replies_.begin());
  for (Client& client : clients_) {
    const auto end = next + static_cast<std::ptrdiff_t>(is_done ? client.command_count : 0);
    SubmitReply reply{.outcome = outcome, .replies = {next, end}};
    next = end;
    client.respond(&reply);
  }
  // Free the memory early, because an Accept to a silent follower keeps the batch alive until it
  // times out.
  commands_.clear();
  replies_.clear();
  std::exchange(on_end_, {})();
}

}  // namespace kvferry::convergence
