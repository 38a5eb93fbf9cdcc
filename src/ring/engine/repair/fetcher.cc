#include "ring/engine/repair/fetcher.h"

#include <memory>
#include <utility>
#include <vector>

#include "ring/engine/repair/value_transfer.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

/// Sends a Fetch, and then completes the large values of its reply, one after the other.
///
/// The caller receives the `horizon` and `synced` of the source's first reply. These times say how
/// far the source had purged tombstones and repaired its keys, and the caller uses them to reject
/// values that may belong to deleted keys. Times from a later reply would be unsafe: a key could be
/// deleted, and its tombstone purged, during the long transfer of its value, and the caller would
/// then bring the key back.
class PieceFetch : public std::enable_shared_from_this<PieceFetch> {
 public:
  PieceFetch(NodeContext& node, NodeId source, Fetch request, FetchOptions options,
             Respond<FetchReply> done)
      : session_{.node = node,
                 .source = source,
                 .request = std::move(request),
                 .options = std::move(options),
                 .generation = node.state.generation()},
        done_(std::move(done)) {
    session_.is_joint = session_.request.cursor == kSnapshotCursor;
  }

  void start() {
    session_.node.messenger.call(
        session_.source, session_.request,
        [self = shared_from_this()](FetchReply* reply) { self->on_first_reply(reply); });
  }

 private:
  void on_first_reply(FetchReply* reply) {
    const bool has_reply = is_sound_reply(reply, session_.request);
    wanted_ = std::exchange(session_.request.wanted, {});
    if (!has_reply) {
      for (std::size_t i = 0; session_.is_joint && i < wanted_.size(); ++i) {
        session_.release_snapshot(wanted_[i].key);
      }
      done_(nullptr);
      return;
    }
    reply_ = std::move(*reply);
    cursors_ = std::exchange(reply_.cursors, {}).value_or(std::vector<std::string>());
    // A fetch is urgent if the log cannot commit until this node has the keys. This node then
    // accepts large values even if it is short of memory.
    TransferOptions reported =
        std::exchange(reply_.transfer_options, {}).value_or(TransferOptions());
    session_.incarnation = reply_.incarnation;
    session_.is_urgent = reported.is_urgent;
    facts_ = std::move(reported.facts);
    for (std::size_t i = 0; i < facts_.size(); ++i) {
      session_.note_refusal_of_source(wanted_[i].key, facts_[i]);
    }
    transfer_from(0);
  }

  /// Starts the transfer of the first value from the index `at` on that has further pieces. If
  /// there is none, this ends the fetch.
  void transfer_from(std::size_t at) {
    KVF_AUDIT(cursors_.empty() || cursors_.size() == reply_.items.size());
    KVF_AUDIT(facts_.empty() || facts_.size() == reply_.items.size());
    while (at < cursors_.size() &&
           (cursors_[at].empty() || reply_.items[at].outcome != Fetched::Outcome::Found)) {
      ++at;
    }
    if (at == cursors_.size()) {
      session_.busy.reset();
      done_(&reply_);
      return;
    }
    ValueTransfer::FirstPiece first{.wanted = wanted_[at],
                                    .fetched = reply_.items[at],
                                    .cursor = cursors_[at],
                                    .value_bytes = facts_.empty() ? 0 : facts_[at].value_bytes};
    std::make_shared<ValueTransfer>(session_, std::move(first), [self = shared_from_this(), at] {
      self->transfer_from(at + 1);
    })->start();
  }

  FetchSession session_;
  Respond<FetchReply> done_;
  FetchReply reply_;
  // Each of these vectors is empty, or has one element for each item of the reply.
  std::vector<Record> wanted_;
  std::vector<std::string> cursors_;
  std::vector<PieceFacts> facts_;
};

}  // namespace

void fetch_items(NodeContext& node, NodeId source, Fetch request, FetchOptions options,
                 Respond<FetchReply> done) {
  if (node.state.opening().takes_pieces) {
    request.takes_transfer_options = true;
    request.takes_streams = node.state.opening().takes_streams;
    // To deliver all values as of one instant (`is_joint`), the source must take snapshots of the
    // keys. Do not ask for that while this node lacks the room to receive large values, because the
    // snapshots would be wasted.
    const bool is_joint = options.is_joint && node.transfers.obstacle().empty();
    request.leader = request.leader.value_or(LeaderTerm{});
    request.cursor = is_joint ? kSnapshotCursor : "";
  }
  std::make_shared<PieceFetch>(node, source, std::move(request), std::move(options),
                               std::move(done))
      ->start();
}

void stage_piece(NodeContext& node, const std::string& key, const Piece& piece,
                 Store::Done<StoreOutcome> done) {
  // The last piece of a Redis DUMP makes the server build the whole value, which can take long.
  BusyGuard busy = piece.kind == Piece::Kind::Last
                       ? node.timeouts.mark_busy(node.environment.now() + kSlowWorkTimeMax)
                       : nullptr;
  node.store.stage(key, piece,
                   [busy = std::move(busy), done = std::move(done)](StoreOutcome outcome) mutable {
                     busy.reset();
                     done(StoreOutcome{outcome});
                   });
}

void discard_pieces(NodeContext& node, const std::string& key, std::uint64_t id,
                    std::uint32_t count) {
  node.transfers.end(id);
  node.store.stage(key, {.id = id, .index = count, .kind = Piece::Kind::Discard},
                   [](StoreOutcome /*outcome*/) {});
}

void discard_staged(NodeContext& node, const std::string& key, const Item& item) {
  if (std::uint64_t id = 0;
      item.value.encoding == kStagedEncoding && decode(item.value.bytes, id)) {
    discard_pieces(node, key, id, 0);
  }
}

}  // namespace kvferry::convergence
