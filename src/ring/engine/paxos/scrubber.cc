#include "ring/engine/paxos/scrubber.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "ring/engine/paxos/acceptor.h"
#include "ring/engine/paxos/key_comparison.h"
#include "ring/engine/paxos/locked_operation.h"
#include "ring/engine/paxos/update_sender.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/recovery.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

/// If the local store needs longer than this to compute the digests of one step's keys, the peers
/// are asked about one key at a time. A request for all the keys could time out.
constexpr base::Millis kQuickInspectionMax{1000};

/// Gives the lowest possible version to a key that has none, and that this node has stopped owning.
/// The job that passes such keys to their new owners sees only keys with a version. The usual way
/// to give a key a version is a Paxos update among its owners, but the new owners may not have the
/// key.
class OutgoingAdoption final : public LockedOperation {
 public:
  OutgoingAdoption(NodeContext& node, LocalReplica& replica, Acceptor& acceptor, std::string key,
                   StepDone done)
      : LockedOperation(node, replica, acceptor), key_(std::move(key)), done_(std::move(done)) {}

  void run() { start({&key_, 1}, Detail::WithExpiry, Admission::None); }

 private:
  void proceed() override {
    const auto finish = [this, self = shared_from_this()](StoreOutcome outcome) {
      unlock();
      done_(outcome == StoreOutcome::Done);
    };
    if (!states_.front().version.is_zero() || !states_.front().is_present()) {
      finish(StoreOutcome::Done);
    } else if (!node_.state.get().horizon.is_zero()) {
      // The ring starts to purge tombstones only after every live key has been given a version, and
      // a nonzero `horizon` shows that it has started. This key has no version, so it is a stale
      // leftover.
      replica_.erase(key_, {}, finish);
    } else {
      const Version lowest{.stamp = {.origin = node_.clock.next().origin}};
      replica_.write({.keys = keys_, .version = lowest, .before = states_},
                     [finish](Written&& written) { finish(written.outcome); });
    }
  }

  void abstain() override { done_(false); }

  std::string key_;
  StepDone done_;
};

/// Whether a scrub must leave the key out. Without metadata, a hash field that expires between the
/// reads of two replicas would look like damage.
bool is_incomparable(const KeyState& state, bool has_metadata) {
  return state.is_skipped() || (!has_metadata && state.metadata.kind == KeyMetadata::Kind::Hash);
}

struct Mismatches {
  std::set<std::string> keys;
  // The keys for which some replica has not answered the comparison.
  std::set<std::string> unanswered;
};

/// Whether this replica may take part in a scrub, which compares the replicas' values. A replica
/// that suspects its values to be wrong may not, because it will fetch all its keys again anyway.
/// Besides, the scrub repairs each mismatch by rewriting the key without the replicated log, which
/// could overwrite the result of a log entry that is not committed yet.
bool may_compare(NodeContext& node) {
  node.clock_watch.check();
  return node.state.is_whole() && !node.state.doubt().distrusts_values();
}

}  // namespace

Scrubber::Scrubber(NodeContext& node, LocalReplica& replica, const Recovery& recovery,
                   Acceptor& acceptor, UpdateSender& update_sender)
    : node_(node),
      replica_(replica),
      recovery_(recovery),
      acceptor_(acceptor),
      update_sender_(update_sender),
      due_(node.environment.now() + node.settings.options.scrub_interval) {}

void Scrubber::request() {
  is_requested_ = true;
  retry_.reset();
  node_.wake();
}

void Scrubber::step() {
  const base::SteadyTime now = node_.environment.now();
  const bool is_due = is_requested_ || now >= due_ || !node_.state.get().has_adopted;
  if (progress_.is_running || !is_due || !retry_.is_due(now)) {
    return;
  }
  if (node_.state.get().phase < Phase::Enforced || !may_compare(node_)) {
    return;
  }
  progress_.is_running = true;
  progress_.done = 0;
  generation_ = node_.state.generation();
  ring_hash_ = node_.layout().hash();
  cursor_.clear();
  page_.clear();
  has_missed_key_ = false;
  has_reported_undecided_ = false;
  scan_next();
}

bool Scrubber::is_valid() const {
  return node_.state.is_current(generation_) && may_compare(node_) &&
         node_.layout().hash() == ring_hash_;
}

void Scrubber::scan_next() {
  node_.store.scan(cursor_, [this](ScanPage&& page) {
    if (page.outcome != StoreOutcome::Done) {
      // The first scrub exists to give every key a version. If the store forbids scanning, that
      // scrub still counts as done when all keys are known to have a version already.
      end(is_valid() && !node_.state.figures().scan_refusal.empty() &&
          !node_.state.get().has_adopted && !recovery_.may_have_unversioned_keys());
      return;
    }
    page_ = std::move(page.keys);
    std::erase_if(page_, [this](const std::string& key) {
      const bool is_held =
          replica_.owns(key) || node_.state.get().outgoing.contains(node_.layout().place_of(key));
      return !is_held || !node_.is_versioned(key);
    });
    cursor_ = std::move(page.cursor);
    is_last_page_ = cursor_.empty();
    check_next();
  });
}

void Scrubber::check_next() {
  if (!is_valid() || (page_.empty() && is_last_page_)) {
    end(is_valid() && !has_missed_key_);
    return;
  }
  if (page_.empty()) {
    scan_next();
    return;
  }
  const std::size_t count = std::min(page_.size(), keys_per_step());
  const std::vector<std::string> keys(page_.end() - static_cast<std::ptrdiff_t>(count),
                                      page_.end());
  page_.resize(page_.size() - count);
  check(keys, [this, count](bool is_checked) {
    has_missed_key_ = has_missed_key_ || !is_checked;
    progress_.done += count;
    node_.pace(count * kScrubBytesPerKey, [this] { check_next(); });
  });
}

/// Returns how many keys to compare in one step. Each step costs a round trip to every replica, so
/// it takes as many keys of average size as fit into kPieceBytes. The first scrub runs a Paxos
/// update for each unversioned key, so its steps are small.
std::size_t Scrubber::keys_per_step() const {
  const std::uint64_t bytes = node_.state.figures().bytes;
  if (!node_.state.get().has_adopted || bytes == 0) {
    return kScrubStepKeysMin;
  }
  return std::clamp<std::size_t>(kPieceBytes * node_.records.count() / bytes, kScrubStepKeysMin,
                                 kScrubStepKeysMax);
}

void Scrubber::check(const std::vector<std::string>& keys, StepDone done) {
  node_.store.inspect(keys, Detail::ForScrub,
                      [this, keys, began = node_.environment.now(),
                       done = std::move(done)](Inspection&& found) mutable {
                        if (found.outcome != StoreOutcome::Done || !is_valid()) {
                          done(false);
                        } else if (node_.environment.now() - began <= kQuickInspectionMax) {
                          compare(keys, found.keys, std::move(done));
                        } else {
                          compare_singly(keys, std::move(found.keys), std::move(done));
                        }
                      });
}

void Scrubber::compare_singly(std::vector<std::string> keys, std::vector<KeyState> own,
                              StepDone done) {
  if (keys.empty() || !is_valid()) {
    done(keys.empty());
    return;
  }
  const std::string key = std::move(keys.back());
  const KeyState state = own.back();
  keys.pop_back();
  own.pop_back();
  compare({key}, {state},
          [this, keys = std::move(keys), own = std::move(own),
           done = std::move(done)](bool is_checked) mutable {
            has_missed_key_ = has_missed_key_ || !is_checked;
            compare_singly(std::move(keys), std::move(own), std::move(done));
          });
}

void Scrubber::compare(const std::vector<std::string>& keys, const std::vector<KeyState>& own,
                       StepDone done) {
  const auto found = std::make_shared<Mismatches>();
  const auto compared = Join::start([this, found, done = std::move(done)](bool is_done) mutable {
    const auto reconciled = Join::start(std::move(done));
    for (const std::string& key : found->keys) {
      // Leave the key alone unless every replica has answered. A wrong value could otherwise tie
      // with the right value, and replace it.
      if (found->unanswered.contains(key)) {
        report_undecided();
      } else {
        reconcile(key, reconciled->branch());
      }
    }
    reconciled->close(is_done);
  });
  std::map<NodeId, std::pair<Inspect, std::vector<KeyState>>> questions;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (!replica_.owns(keys[i])) {
      if (own[i].version.is_zero()) {
        std::make_shared<OutgoingAdoption>(node_, replica_, acceptor_, keys[i], compared->branch())
            ->run();
      }
      continue;
    }
    if (own[i].version.is_zero()) {
      if (own[i].is_present()) {
        adopt(keys[i], compared->branch());
      }
      continue;
    }
    for (const Owner& owner : std::span(node_.layout().range_of(keys[i]).owners).subspan(1)) {
      questions[owner.id].first.keys.push_back(keys[i]);
      questions[owner.id].second.push_back(own[i]);
    }
  }
  // Any replica may lead the repair, and one of release 0.8.0 would not see such a difference.
  const std::optional<bool> wants_metadata =
      node_.peers.has_previous_release() ? std::nullopt : std::optional(true);
  for (auto& [peer, question] : questions) {
    question.first.wants_metadata = wants_metadata;
    node_.messenger.call(
        peer, question.first,
        [this, found, asked = question, step = compared->branch()](InspectReply* reply) {
          if (reply != nullptr) {
            assign_metadata(reply->metadata, reply->keys);
            find_mismatches(asked.first, asked.second, reply->keys, found->keys);
          } else {
            found->unanswered.insert(asked.first.keys.begin(), asked.first.keys.end());
          }
          step(true);
        });
  }
  compared->close();
}

void Scrubber::find_mismatches(const Inspect& request, const std::vector<KeyState>& own,
                               const std::vector<KeyState>& theirs,
                               std::set<std::string>& suspects) {
  for (std::size_t i = 0; theirs.size() == own.size() && i < own.size(); ++i) {
    if (differs(own[i], theirs[i], request.wants_metadata.has_value()) &&
        suspects.insert(request.keys[i]).second) {
      ++node_.counters.content_mismatches;
    }
  }
}

/// Whether two replicas differ on a key at the same version. A key that only one
/// replica has does not count if it may have expired or been evicted on the other.
bool Scrubber::differs(const KeyState& own, const KeyState& theirs, bool has_metadata) const {
  if (own.version != theirs.version || !own.is_present()) {
    return false;
  }
  const Expiry now = node_.clock.unix_ms();
  if (!theirs.is_present()) {
    return !may_have_vanished(own, now) && !node_.state.opening().evicts;
  }
  if (is_incomparable(own, has_metadata)) {
    return false;
  }
  return !has_same_content(own, theirs, now) ||
         (has_metadata &&
          !(has_same_expiry(own, theirs, now) && has_same_metadata(own, theirs, now)));
}

void Scrubber::report_undecided() {
  if (!std::exchange(has_reported_undecided_, true)) {
    node_.log(base::LogLevel::Warning,
              "the replicas of some keys differ, and stay so because a member did not answer; run "
              "`kvferry ring scrub` when all members are up");
  }
}

void Scrubber::reconcile(const std::string& key, StepDone done) {
  update_sender_.submit({.kind = Operation::Kind::Update, .level = kReconcileLevel, .keys = {key}},
                        {}, [done = std::move(done)](OperationResult&& result) mutable {
                          done(result.outcome == Outcome::Done);
                        });
}

void Scrubber::adopt(const std::string& key, StepDone done) {
  reconcile(key, [this, done = std::move(done)](bool is_done) mutable {
    node_.counters.adopted_keys += is_done ? 1U : 0U;
    done(is_done);
  });
}

void Scrubber::end(bool is_done) {
  progress_.is_running = false;
  const base::SteadyTime now = node_.environment.now();
  if (!is_done) {
    node_.wake_after(retry_.on_failure(now));
    return;
  }
  retry_.reset();
  is_requested_ = false;
  ++progress_.runs;
  due_ = now + node_.settings.options.scrub_interval;
  if (!node_.state.get().has_adopted) {
    node_.state.edit().has_adopted = true;
    node_.log(base::LogLevel::Notice, "every key of this node has a version",
              {{"records", std::to_string(node_.records.count())}});
    node_.announce();
  }
}

void Scrubber::serve(const Inspect& request, Respond<InspectReply> respond) {
  if (!node_.state.is_whole()) {
    respond(nullptr);
    return;
  }
  node_.store.inspect(request.keys, Detail::ForScrub,
                      [this, wants_metadata = request.wants_metadata.has_value(),
                       respond = std::move(respond)](Inspection&& found) mutable {
                        InspectReply reply{.keys = std::move(found.keys)};
                        for (KeyState& state : reply.keys) {
                          state = is_incomparable(state, wants_metadata) ? KeyState{} : state;
                        }
                        reply.metadata = wants_metadata ? list_metadata(reply.keys) : std::nullopt;
                        const bool is_sound =
                            found.outcome == StoreOutcome::Done && may_compare(node_);
                        respond(is_sound ? &reply : nullptr);
                      });
}

Progress Scrubber::progress() const {
  Progress progress = progress_;
  progress.is_running = progress.is_running || is_requested_;
  progress.total = std::max(progress.done, node_.records.count());
  return progress;
}

}  // namespace kvferry::convergence
