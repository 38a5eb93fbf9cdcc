#include "ring/engine/repair/sweeper.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/ports.h"
#include "ring/engine/repair/puller.h"
#include "ring/engine/repair/tombstone_pressure.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

std::vector<std::string> keys_of(const std::vector<Record>& records) {
  std::vector<std::string> keys;
  keys.reserve(records.size());
  for (const Record& record : records) {
    keys.push_back(record.key);
  }
  return keys;
}

/// Makes sure that two kinds of entry in `records` can eventually be removed. A write that raced
/// with a change of owners can leave a key here that this node does not own, so that key's range is
/// scheduled to be handed to its owners again. A tombstone with a timestamp in the future cannot be
/// purged until that time has passed, so this node's logical clock is advanced to each timestamp.
void note_leftovers(NodeContext& node, const std::vector<Record>& records) {
  for (const Record& record : records) {
    node.clock.observe(record.version.stamp);
    const std::uint64_t place = node.layout().place_of(record.key);
    const NodeState& state = node.state.get();
    if (!state.owned.contains(place) && !state.outgoing.contains(place)) {
      node.state.edit().outgoing.add(node.layout().range_of(record.key).places);
    }
  }
}

/// The answers of all owners to one proposal to purge tombstones, counted for each tombstone.
struct PurgeVotes {
  Purge purge{};
  std::vector<std::size_t> confirmations{};
  std::map<NodeId, std::vector<Record>> with_data{};

  void count(NodeId owner, const PurgeReply* reply) {
    if (reply == nullptr || reply->answers.size() != confirmations.size()) {
      return;
    }
    for (std::size_t i = 0; i < confirmations.size(); ++i) {
      confirmations[i] += reply->answers[i] == PurgeReply::Answer::Confirms ? 1U : 0U;
      if (reply->answers[i] == PurgeReply::Answer::HasData) {
        with_data[owner].push_back(purge.tombstones[i]);
      }
    }
  }
};

/// Fetches the values of keys for which this replica has only a version, while other replicas still
/// have a value at that same version. Nothing is fetched if this store evicts keys, because it may
/// have dropped the values on purpose. Any other store can have lost them only by accident.
void refill(NodeContext& node, Puller& puller, std::map<NodeId, std::vector<Record>> by_source,
            StepDone done) {
  const auto join = Join::start(std::move(done));
  for (auto& [source, records] : by_source) {
    if (!node.state.opening().evicts && source != node.self()) {
      puller.pull(source, std::move(records), {.cause = RepairCause::Scrub},
                  [step = join->branch()](PullResult&& /*result*/) { step(true); });
    }
  }
  join->close();
}

}  // namespace

Sweeper::Sweeper(NodeContext& node, LocalReplica& replica, Puller& puller, LocalLogs& logs,
                 TombstonePressure& pressure)
    : node_(node),
      replica_(replica),
      puller_(puller),
      logs_(logs),
      pressure_(pressure),
      ended_at_(node.environment.now()),
      blocks_((node.records.segment_count() + kSegmentsPerStep - 1) / kSegmentsPerStep) {}

bool Sweeper::is_due() const {
  return node_.environment.now() - ended_at_ >= pressure_.sweep_pause() || pressure_.is_sweep_due();
}

void Sweeper::step() {
  if (is_running_ || !is_due() || !node_.state.is_whole()) {
    return;
  }
  pressure_.on_sweep_began();
  is_running_ = true;
  generation_ = node_.state.generation();
  ring_hash_ = node_.layout().hash();
  count_ = 0;
  const auto& partners = node_.layout().partners();
  const auto rank = static_cast<std::size_t>(
      std::ranges::count_if(partners, [this](NodeId id) { return id < node_.self(); }));
  first_block_ = blocks_.size() * rank / (partners.size() + 1);
  sweep_from(node_.records.is_certainly_empty() ? blocks_.size() : 0);
}

bool Sweeper::is_valid() const {
  return node_.state.is_current(generation_) && node_.layout().hash() == ring_hash_;
}

Sweeper::Block& Sweeper::block_of(const std::string& key) {
  return blocks_.at(segment_of(key, node_.settings.segment_bits) / kSegmentsPerStep);
}

void Sweeper::sweep_from(std::size_t step) {
  KVF_CHECK(is_running_);
  for (; step < blocks_.size(); ++step) {
    Block& block = blocks_[(first_block_ + step) % blocks_.size()];
    block.was_passed = !block.was_passed && node_.environment.now() < block.confirmed_until;
    if (!block.was_passed) {
      break;
    }
    count_ += block.tombstones;
  }
  if (!is_valid() || step >= blocks_.size()) {
    is_running_ = false;
    last_count_ = is_valid() ? count_ : last_count_;
    ended_at_ = node_.environment.now();
    pressure_.on_sweep_ended();
    return;
  }
  const auto first =
      static_cast<std::uint32_t>((first_block_ + step) % blocks_.size() * kSegmentsPerStep);
  node_.records.list_from(first, kSegmentsPerStep,
                          [this, first, next = step + 1](std::vector<Record>* records) {
                            if (records == nullptr || records->empty()) {
                              sweep_from(next);
                              return;
                            }
                            note_leftovers(node_, *records);
                            const std::size_t cost = records->size() * kSweepBytesPerRecord;
                            const auto join = Join::start([this, next, cost](bool /*is_done*/) {
                              node_.pace(cost, [this, next] { sweep_from(next); });
                            });
                            drop_flushed(first, *records, join->branch());
                            if (!records->empty()) {
                              examine(std::move(*records), join->branch());
                            }
                            join->close();
                          });
}

/// Purges the records that are older than their database's last flush, and removes them from
/// `records`. The other replicas need not agree, because the flush's timestamp acts as a tombstone
/// for all those keys.
void Sweeper::drop_flushed(std::uint32_t first, std::vector<Record>& records, StepDone done) {
  const auto flushed = std::ranges::partition(records, [this](const Record& record) {
    return !node_.applied_flushes.covers(record.key, record.version.stamp);
  });
  if (flushed.empty()) {
    done(true);
    return;
  }
  replica_.purge(
      {flushed.begin(), flushed.end()}, [this, first, finish = std::move(done)](bool) mutable {
        // purge() has erased these keys from the store, but the in-memory index (RecordIndex) still
        // counts them. Listing this block of keys again makes the index recount it.
        node_.records.list_from(first, kSegmentsPerStep,
                                [end = std::move(finish)](const auto*) mutable { end(true); });
      });
  records.erase(flushed.begin(), flushed.end());
}

void Sweeper::examine(std::vector<Record> records, StepDone done) {
  const std::vector<std::string> keys = keys_of(records);
  node_.store.inspect(
      keys, Detail::WithPresence,
      [this, records = std::move(records), done = std::move(done)](Inspection&& found) mutable {
        std::map<std::uint32_t, Purge> by_range;
        for (std::size_t i = 0; found.outcome == StoreOutcome::Done && i < records.size(); ++i) {
          const KeyState& state = found.keys[i];
          const Range& range = node_.layout().range_of(records[i].key);
          if (state.is_present() || state.version.is_zero() || !range.is_own) {
            continue;
          }
          ++count_;
          if (state.version.stamp <= node_.state.get().horizon && pending_ < kPendingPurgesMax &&
              by_range[range.index].tombstones.size() < kRepairBatchMax) {
            by_range[range.index].tombstones.push_back({std::move(records[i].key), state.version});
          }
        }
        const auto join = Join::start(std::move(done));
        for (auto& [index, purge] : by_range) {
          propose(node_.layout().ranges()[index], std::move(purge), join->branch());
        }
        join->close();
      });
}

void Sweeper::propose(const Range& range, Purge purge, StepDone done) {
  KVF_AUDIT(std::ranges::all_of(purge.tombstones, [this](const Record& one) {
    return one.version.stamp <= node_.state.get().horizon;
  }));
  const auto votes = std::make_shared<PurgeVotes>();
  votes->confirmations.resize(purge.tombstones.size());
  votes->purge = std::move(purge);
  const auto join = Join::start([this, votes, &range, layout = node_.roster.layout(),
                                 done = std::move(done)](bool /*is_done*/) mutable {
    // Every replica must confirm that it has the tombstone. A majority is not enough, because one
    // replica that still had the deleted value would spread it again after the purge.
    std::vector<Record> confirmed;
    for (std::size_t i = 0; is_valid() && i < votes->confirmations.size(); ++i) {
      if (votes->confirmations[i] == range.owners.size()) {
        confirmed.push_back(votes->purge.tombstones[i]);
      }
    }
    on_confirmed(range, std::move(confirmed));
    refill(node_, puller_, std::move(votes->with_data), std::move(done));
  });
  for (const Owner& owner : range.owners) {
    node_.messenger.call(owner.id, votes->purge,
                         [votes, id = owner.id, step = join->branch()](const PurgeReply* reply) {
                           votes->count(id, reply);
                           step(true);
                         });
  }
  join->close();
}

void Sweeper::on_confirmed(const Range& range, std::vector<Record> tombstones) {
  std::vector<Record> at_once;
  std::vector<Record> delayed;
  for (Record& tombstone : tombstones) {
    if (tombstone.version.is_logged()) {
      at_once.push_back(std::move(tombstone));
    } else {
      delayed.push_back(std::move(tombstone));
    }
  }
  KVF_AUDIT(count_ >= at_once.size());
  count_ -= at_once.size();
  commit_later(range, std::move(at_once), {});
  const Settings& settings = node_.settings;
  commit_later(range, std::move(delayed),
               settings.has(Safeguard::PurgeDelay) ? settings.purge_delay : base::Millis(0));
}

void Sweeper::commit_later(const Range& range, std::vector<Record> tombstones, base::Millis delay) {
  if (tombstones.empty()) {
    return;
  }
  pending_ += tombstones.size();
  node_.environment.after(delay, [this, due = DuePurge{range.owners, std::move(tombstones),
                                                       generation_, ring_hash_}]() mutable {
    due_purges_.push_back(std::move(due));
    commit_next();
  });
}

// Sends the next batch of confirmed tombstones to their owners for removal. Each batch waits until
// the slowest owner has answered the previous batch, so the purge never overloads a store.
void Sweeper::commit_next() {
  while (!is_committing_ && !due_purges_.empty()) {
    DuePurge& due = due_purges_.front();
    KVF_CHECK(pending_ >= due.tombstones.size());
    if (due.tombstones.empty() || !node_.state.is_current(due.generation) ||
        node_.layout().hash() != due.ring_hash) {
      pending_ -= due.tombstones.size();
      due_purges_.pop_front();
      continue;
    }
    Purge purge{.is_commit = true};
    while (!due.tombstones.empty() && purge.tombstones.size() < kPurgeCommitKeysMax) {
      purge.tombstones.push_back(std::move(due.tombstones.back()));
      due.tombstones.pop_back();
    }
    pending_ -= purge.tombstones.size();
    is_committing_ = true;
    const auto join = Join::start([this](bool /*is_done*/) {
      is_committing_ = false;
      node_.environment.after(base::Millis(0), [this] { commit_next(); });
    });
    for (const Owner& owner : due.owners) {
      node_.messenger.call(owner.id, purge,
                           [step = join->branch()](const PurgeReply* /*reply*/) { step(true); });
    }
    join->close();
  }
}

void Sweeper::serve(Purge request, Respond<PurgeReply> respond) {
  if (!node_.state.is_ready()) {
    respond(nullptr);
  } else if (!request.is_commit) {
    confirm(std::move(request), std::move(respond));
  } else {
    // By confirming the tombstones, this replica has raised its horizon, the time below which it
    // accepts no write. Save the horizon before removing the tombstones, so that no backup of the
    // store can lack both, and accept an old write to a deleted key.
    node_.state.save(
        [this, request = std::move(request), respond = std::move(respond)](bool is_saved) mutable {
          if (is_saved) {
            commit(request, std::move(respond));
          } else {
            respond(nullptr);
          }
        });
  }
}

void Sweeper::confirm(Purge request, Respond<PurgeReply> respond) {
  const std::vector<std::string> keys = keys_of(request.tombstones);
  node_.store.inspect(
      keys, Detail::WithPresence,
      [this, request = std::move(request), respond = std::move(respond),
       generation = node_.state.generation()](Inspection&& found) mutable {
        if (found.outcome != StoreOutcome::Done || !node_.state.is_current(generation)) {
          respond(nullptr);
          return;
        }
        PurgeReply reply;
        Stamp horizon = node_.state.get().horizon;
        // A replica may have copied a tombstone from a peer before it has applied the older log
        // entries that write the same key. It skips those entries only because the tombstone has a
        // higher version, so it agrees to no purge until it has caught up with its logs.
        const bool may_replay = !logs_.are_up_to_date();
        std::size_t delayed = 0;
        for (std::size_t i = 0; i < found.keys.size(); ++i) {
          const auto& [key, version] = request.tombstones[i];
          const KeyState& state = found.keys[i];
          const bool was_purged = state.version.is_zero() && !state.is_present() &&
                                  version.stamp <= node_.state.get().horizon;
          const bool may_vote =
              !may_replay && replica_.is_complete(key) && !replica_.is_suspect(key);
          if (!may_vote || (state.version != version && !was_purged)) {
            reply.answers.push_back(PurgeReply::Answer::Declines);
          } else if (state.is_present()) {
            reply.answers.push_back(PurgeReply::Answer::HasData);
          } else {
            reply.answers.push_back(PurgeReply::Answer::Confirms);
            horizon = std::max(horizon, version.stamp);
            delayed += version.is_logged() ? 0U : 1U;
          }
        }
        if (delayed >= kBulkTombstonesMin) {
          Block& block = block_of(request.tombstones.front().key);
          block.confirmed_until = node_.environment.now() + (2 * node_.settings.purge_delay);
          block.tombstones = delayed;
        }
        if (horizon > node_.state.get().horizon) {
          node_.state.edit().horizon = horizon;
        }
        respond(&reply);
      });
}

void Sweeper::commit(const Purge& request, Respond<PurgeReply> respond) {
  std::vector<Record> tombstones;
  std::ranges::copy_if(
      request.tombstones, std::back_inserter(tombstones),
      [this](const Record& one) { return one.version.stamp <= node_.state.get().horizon; });
  replica_.purge(std::move(tombstones), [respond = std::move(respond)](bool /*is_done*/) mutable {
    PurgeReply reply;
    respond(&reply);
  });
}

}  // namespace kvferry::convergence
