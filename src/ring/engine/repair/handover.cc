#include "ring/engine/repair/handover.h"

#include <algorithm>
#include <map>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/ports.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

Handover::Handover(NodeContext& node, LocalReplica& replica, LocalLogs& logs,
                   DepartureRequest request_departure)
    : node_(node),
      replica_(replica),
      logs_(logs),
      request_departure_(std::move(request_departure)) {}

void Handover::step() {
  const MemberState member_state = node_.roster.own().entry.member_state;
  obstacle_.clear();
  // The members do not connect to a node that was removed (state Left), so such a node cannot hand
  // its keys over, and keeps them.
  if (is_running_ || !node_.state.is_ready() || member_state == MemberState::Left ||
      !node_.incoming.empty()) {
    return;
  }
  if (node_.state.get().outgoing.empty() && member_state == MemberState::Leaving) {
    const base::Result<void> requested = request_departure_();
    obstacle_ = requested ? "" : requested.error().text();
  }
  if (node_.state.get().outgoing.empty()) {
    return;
  }
  // The handover finds the keys by listing their stored versions, and so would miss a key without a
  // version. If such a key may exist, clear `has_adopted`, which repeats the scan that gives every
  // key a version.
  if (node_.state.get().has_adopted && replica_.take_unversioned()) {
    node_.state.edit().has_adopted = false;
    node_.announce();
  }
  const bool are_keys_versioned =
      node_.state.get().has_adopted && node_.state.get().phase == Phase::Enforced;
  if (!are_keys_versioned || !are_owners_ready() || !retry_.is_due(node_.environment.now())) {
    return;
  }
  if (logs_.release(node_.state.get().outgoing)) {
    is_running_ = true;
    generation_ = node_.state.generation();
    ring_hash_ = node_.layout().hash();
    // Save the node's state, which says that it no longer has all keys of these ranges, before
    // erasing any. Otherwise it could believe after a restart that it still has the erased keys.
    node_.state.save([this](bool is_saved) {
      if (is_saved) {
        hand_over_from(0);
      } else {
        end(false);
      }
    });
  }
}

bool Handover::are_owners_ready() {
  for (const Range& range : node_.layout().ranges()) {
    if (!range.places.overlaps(node_.state.get().outgoing)) {
      continue;
    }
    for (const Owner& owner : range.owners) {
      const NodeStatus* const status = node_.peers.in_step(owner.id);
      if (owner.datacenter == range.local_datacenter() &&
          (status == nullptr || !status->state.complete.contains(range.places) ||
           !logs_.is_followed_by(owner.id, range))) {
        obstacle_ = "the handover waits until " + node_.name(owner.id) + " is up and has recovered";
        return false;
      }
    }
  }
  return true;
}

bool Handover::is_valid() const {
  return node_.state.is_current(generation_) && node_.layout().hash() == ring_hash_;
}

void Handover::hand_over_from(std::uint32_t first) {
  KVF_CHECK(is_running_);
  progress_.done = first;
  if (!is_valid() || first >= node_.records.segment_count()) {
    end(is_valid());
    return;
  }
  const std::uint32_t count = node_.records.step_at(first);
  node_.records.list_from(first, count, [this, next = first + count](std::vector<Record>* listed) {
    if (listed == nullptr || !is_valid()) {
      end(false);
      return;
    }
    const auto records = std::make_shared<std::vector<Record>>(std::move(*listed));
    std::erase_if(*records, [this](const Record& record) { return replica_.owns(record.key); });
    const auto go_on = [this, next](bool is_done) {
      if (is_done) {
        hand_over_from(next);
      } else {
        end(false);
      }
    };
    offer(*records, [this, records, go_on](bool have_all) {
      if (have_all && is_valid()) {
        erase(*records, go_on);
      } else {
        go_on(false);
      }
    });
  });
}

void Handover::offer(const std::vector<Record>& records, StepDone done) {
  std::map<NodeId, std::vector<Hint>> hints;
  for (const Record& record : records) {
    if (record.version.is_logged() && logs_.has_logs()) {
      // This key was last written through a replicated log, so it need not be offered to the new
      // owners. They got that write when they started their own log for the key's range, unless the
      // write was never committed and has been rolled back.
      continue;
    }
    const Range& range = node_.layout().range_of(record.key);
    const std::uint32_t racks = node_.layout().rack_count(range.local_datacenter());
    for (const Owner& owner : std::span(range.owners).first(racks)) {
      std::vector<Hint>& batches = hints[owner.id];
      if (batches.empty() || batches.back().records.size() == kRepairBatchMax) {
        batches.push_back({.cause = RepairCause::Handover});
      }
      batches.back().records.push_back(record);
    }
  }
  const auto join = Join::start(std::move(done));
  for (const auto& [owner, batches] : hints) {
    for (const Hint& hint : batches) {
      node_.messenger.call(owner, hint, [step = join->branch()](const HintReply* reply) {
        step(reply != nullptr && reply->has_all);
      });
    }
  }
  join->close();
}

void Handover::erase(const std::vector<Record>& records, StepDone done) {
  const auto is_unchanged = std::make_shared<bool>(true);
  const auto join = Join::start([is_unchanged, done = std::move(done)](bool is_done) mutable {
    done(is_done && *is_unchanged);
  });
  for (const Record& record : records) {
    // The new owners have confirmed that they have the write with `record.version`. A key that has
    // been written again since then must not be erased, because they may lack that later write.
    KVF_CHECK(!replica_.owns(record.key));
    KVF_AUDIT(!replica_.is_complete(record.key));
    replica_.erase_if(
        record.key,
        [this, is_unchanged, version = record.version](const KeyState& state) {
          *is_unchanged = *is_unchanged && state.version == version && is_valid();
          return *is_unchanged;
        },
        join->branch());
  }
  join->close();
}

void Handover::end(bool is_done) {
  KVF_CHECK(is_running_);
  is_running_ = false;
  progress_.done = 0;
  if (!is_done) {
    node_.wake_after(retry_.on_failure(node_.environment.now()));
    return;
  }
  retry_.reset();
  ++progress_.runs;
  node_.state.edit().outgoing = {};
  node_.log(base::LogLevel::Notice, "the ranges that this node no longer owns are handed over");
  node_.announce();
}

Progress Handover::progress() const {
  Progress progress = progress_;
  progress.is_running = !node_.incoming.contains(node_.state.get().outgoing) &&
                        node_.roster.own().entry.member_state != MemberState::Left;
  progress.total = progress.is_running ? node_.records.segment_count() : 0;
  return progress;
}

}  // namespace kvferry::convergence
