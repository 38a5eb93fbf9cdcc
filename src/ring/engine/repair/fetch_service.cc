#include "ring/engine/repair/fetch_service.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/ports.h"
#include "ring/engine/repair/snapshots.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

class FetchOperation : public std::enable_shared_from_this<FetchOperation> {
 public:
  FetchOperation(NodeContext& node, const FetchSources& sources, NodeId sender, Fetch request,
                 Respond<FetchReply> respond)
      : node_(node),
        replica_(sources.replica),
        logs_(sources.logs),
        snapshots_(sources.snapshots),
        sender_(sender),
        request_(std::move(request)),
        log_(request_.leader.value_or(LeaderTerm())),
        respond_(std::move(respond)),
        generation_(node.state.generation()),
        began_(std::make_shared<const base::SteadyTime>(node.environment.now())) {
    reply_.items.assign(request_.wanted.size(), {.outcome = Fetched::Outcome::Deferred});
    // Term 0 means that the sender is creating a new log for the range. The range cannot serve
    // until that copy has ended, so the fetch is urgent.
    is_urgent_ = is_for_log() && (log_.term == 0 || sources.logs.on_fetch(log_, sender, began_));
    if (request_.cursor) {
      reply_.cursors.emplace(request_.wanted.size());
    }
    if (request_.cursor == kSnapshotCursor) {
      busy_ = node_.timeouts.mark_busy(node_.environment.now() + kSlowWorkTimeMax);
    }
  }

  void load_wave() {
    // Before replying, check whether the wall clock has jumped. A jump may have made the store
    // expire keys too early while keeping their versions, so the loaded data could be wrong.
    node_.clock_watch.check();
    const bool is_source = is_for_log() ? is_source_for(log_) : !defers();
    if (!node_.state.is_current(generation_) || node_.state.is_withdrawn() || !is_source) {
      respond_(nullptr);
      return;
    }
    choose_wave();
    if (wave_.empty() || bytes_ >= kFetchReplyBytes) {
      reply_.incarnation = node_.state.get().incarnation;
      reply_.horizon = node_.state.get().horizon;
      reply_.synced = node_.state.get().synced;
      respond_(&reply_);
      return;
    }
    std::vector<std::string> keys;
    keys.reserve(wave_.size());
    for (const std::size_t index : wave_) {
      keys.push_back(request_.wanted[index].key);
    }
    const auto on_key = [this](std::size_t at, Loaded&& loaded) {
      take(wave_[at], std::move(loaded));
    };
    node_.store.load_wave(
        std::move(keys),
        {request_.format, request_.cursor, is_urgent_, request_.takes_streams == true},
        {.on_key = on_key, .on_end = [self = shared_from_this()] { self->load_wave(); }});
  }

 private:
  /// Chooses the next batch of keys to load: the keys that the store left out of the previous
  /// batch, and then further requested keys.
  void choose_wave() {
    std::erase_if(wave_, [this](std::size_t index) {
      return reply_.items[index].outcome != Fetched::Outcome::Deferred;
    });
    for (; next_ < request_.wanted.size() && wave_.size() < kWaveKeysMax; ++next_) {
      wave_.push_back(next_);
    }
  }

  bool is_for_log() const { return !log_.ballot.is_zero(); }

  /// Whether this node may serve a requester that copies keys for the log and term in `wanted`. The
  /// requester deletes its own copy of each key that this node lacks, so this node must not answer
  /// if it has lost data.
  ///
  /// If the requester is a follower, this node must still be the leader of that term, because a
  /// loss of data ends its leadership. Term 0 means that the requester is creating a new log. This
  /// node must then still hold its promise to that log's ballot, because a loss of data erases
  /// promises. It also must not have begun to distrust its own store since that ballot was issued.
  bool is_source_for(const LeaderTerm& wanted) const {
    if (wanted.term == 0) {
      const std::vector<Promise>& promises = node_.state.get().log.promises;
      return std::ranges::count(promises, wanted.ballot, &Promise::ballot) != 0 &&
             !node_.state.has_come_to_distrust(wanted.ballot);
    }
    return logs_.leads(wanted);
  }

  /// Whether this node distrusts its values for some requested key, so that the requester must
  /// fetch the keys from a replica with a trusted store instead.
  bool defers() const {
    return std::ranges::any_of(
        request_.wanted, [this](const Record& wanted) { return node_.peers.defers(wanted.key); });
  }

  void take(std::size_t index, Loaded&& loaded) {
    const std::string& key = request_.wanted[index].key;
    const bool is_piece = !request_.cursor.value_or("").empty();
    if (is_piece || !loaded.cursor.empty()) {
      if (!reply_.transfer_options) {
        reply_.transfer_options = {is_urgent_, std::vector<PieceFacts>(reply_.items.size())};
      }
      reply_.transfer_options->facts[index] = loaded.facts;
    }
    take_item(index, loaded);
    if (is_piece && reply_.items[index].outcome == Fetched::Outcome::Found) {
      snapshots_.on_piece(sender_, key, *request_.cursor, loaded.cursor);
    } else if (is_piece) {
      node_.store.release_snapshot(key, loaded.cursor);
    }
  }

  void take_item(std::size_t index, Loaded& loaded) {
    const Record& wanted = request_.wanted[index];
    Fetched& fetched = reply_.items[index];
    const bool is_unreadable = loaded.outcome == StoreOutcome::Rejected &&
                               node_.state.figures().is_damaged &&
                               loaded.item.version >= wanted.version;
    if (is_unreadable && is_for_log()) {
      node_.state.note_failed_copy();
    }
    if (loaded.outcome == StoreOutcome::Failed || is_unreadable || !loaded.facts.refusal.empty() ||
        replica_.is_suspect(wanted.key)) {
      fetched.outcome = Fetched::Outcome::Unavailable;
      return;
    }
    fetched.is_complete = replica_.is_complete(wanted.key);
    if (loaded.item.version < wanted.version) {
      fetched.outcome = Fetched::Outcome::Older;
      const Expiry expiry = loaded.outcome == StoreOutcome::Done ? loaded.item.expiry : kPersistent;
      fetched.item = {.version = loaded.item.version, .expiry = expiry};
    } else if (loaded.outcome == StoreOutcome::Rejected) {
      fetched.outcome = Fetched::Outcome::TooLarge;
      fetched.item = {.version = loaded.item.version};
    } else if (bytes_ < kFetchReplyBytes) {
      fetched.outcome = Fetched::Outcome::Found;
      fetched.item = std::move(loaded.item);
      bytes_ += fetched.item.value.bytes.size();
      if (reply_.cursors) {
        reply_.cursors->at(index) = loaded.cursor;
      }
    }
  }

  NodeContext& node_;
  const LocalReplica& replica_;
  const LocalLogs& logs_;
  Snapshots& snapshots_;
  NodeId sender_;
  Fetch request_;
  // The log and term for which the keys are fetched. The ballot is zero if the fetch is not for a
  // log.
  LeaderTerm log_;
  FetchReply reply_;
  Respond<FetchReply> respond_;
  std::uint64_t generation_;
  // When this fetch began. The log's leader holds a weak pointer (OpenFetch) to this value, and so
  // can tell that the fetch is still being served.
  std::shared_ptr<const base::SteadyTime> began_;
  // The batch of keys that is being loaded. These numbers and `next_` are indexes into
  // `request_.wanted`.
  std::vector<std::size_t> wave_;
  std::size_t next_ = 0;
  std::size_t bytes_ = 0;
  BusyGuard busy_;
  /// Whether the range cannot commit writes until the requester has the keys. The store then
  /// snapshots large values even if it is short of memory. If it refused, the requester would retry
  /// forever, and the range would stop serving.
  bool is_urgent_ = false;
};

}  // namespace

void serve_fetch(NodeContext& node, const FetchSources& sources, NodeId sender, Fetch request,
                 Respond<FetchReply> respond) {
  if (request.cursor == kReleaseCursor) {
    for (const Record& wanted : request.wanted) {
      sources.snapshots.release(sender, wanted.key);
    }
    FetchReply reply;
    respond(&reply);
    return;
  }
  std::make_shared<FetchOperation>(node, sources, sender, std::move(request), std::move(respond))
      ->load_wave();
}

}  // namespace kvferry::convergence
