#include "ring/engine/repair/fetcher.h"

#include <memory>
#include <utility>
#include <vector>

#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

void discard_pieces(NodeContext& node, const std::string& key, std::uint64_t id,
                    std::uint32_t count) {
  node.store.stage(key, {.id = id, .index = count, .kind = Piece::Kind::Discard},
                   [](StoreOutcome /*outcome*/) {});
}

bool is_sound(const FetchReply* reply, const Fetch& request) {
  const std::size_t count = request.wanted.size();
  if (reply == nullptr || reply->items.size() != count) {
    return false;
  }
  const bool has_expected_cursors =
      request.cursor ? reply->cursors && reply->cursors->size() == count : !reply->cursors;
  // Only this node's own store may name a staged value.
  return has_expected_cursors && std::ranges::none_of(reply->items, [](const Fetched& one) {
           return one.item.value.encoding == kStagedEncoding;
         });
}

/// Completes the large values of one reply, one after the other.
///
/// The reply keeps its horizon and its `synced`, which are older than any of its values. A
/// tombstone that is purged during a long copy therefore still makes the receiver distrust the
/// value.
class PieceFetch : public std::enable_shared_from_this<PieceFetch> {
 public:
  PieceFetch(NodeContext& node, NodeId source, Fetch request, bool is_background,
             Respond<FetchReply> done)
      : node_(node),
        source_(source),
        request_(std::move(request)),
        is_background_(is_background),
        done_(std::move(done)),
        generation_(node.state.generation()) {}

  void start() {
    node_.messenger.call(source_, request_, [this, self = shared_from_this()](FetchReply* reply) {
      if (!is_sound(reply, request_)) {
        done_(nullptr);
        return;
      }
      reply_ = std::move(*reply);
      cursors_ = std::exchange(reply_.cursors, {}).value_or(std::vector<std::string>());
      wanted_ = std::move(request_.wanted);
      begin_next_value();
    });
  }

 private:
  const std::string& key() const { return wanted_[at_].key; }
  Fetched& fetched() { return reply_.items[at_]; }

  void begin_next_value() {
    while (at_ < cursors_.size() &&
           (cursors_[at_].empty() || fetched().outcome != Fetched::Outcome::Found)) {
      ++at_;
    }
    if (at_ == cursors_.size()) {
      work_.reset();
      done_(&reply_);
      return;
    }
    piece_ = {.id = node_.environment.random()};
    if (cursors_[at_] == kSnapshotCursor) {
      ask();
    } else {
      stage(std::move(fetched().item.value));
    }
  }

  void stage(Value value) {
    const std::size_t bytes = value.bytes.size();
    piece_.kind = cursors_[at_].empty() ? Piece::Kind::Last : Piece::Kind::More;
    piece_.value = std::move(value);
    stage_piece(node_, key(), piece_, [self = shared_from_this(), bytes](StoreOutcome outcome) {
      self->on_staged(outcome, bytes);
    });
  }

  void on_staged(StoreOutcome outcome, std::size_t bytes) {
    if (outcome == StoreOutcome::Done && piece_.kind == Piece::Kind::More) {
      ++piece_.index;
      if (is_background_) {
        node_.pace(bytes, [self = shared_from_this()] { self->ask(); });
      } else {
        ask();
      }
      return;
    }
    // The store rejects an unfinished value again when it is installed, and the caller reports
    // that.
    if (outcome != StoreOutcome::Done) {
      discard_pieces(node_, key(), piece_.id, piece_.index);
    }
    fetched().item.value = staged_value(piece_.id);
    cursors_[at_].clear();
    begin_next_value();
  }

  void ask() {
    if (!is_background_) {
      work_ = node_.grace.begin_work(node_.environment.now() + node_.settings.local_timeout);
    }
    request_.wanted = {wanted_[at_]};
    request_.cursor = cursors_[at_];
    node_.messenger.call(source_, request_,
                         [self = shared_from_this()](FetchReply* reply) { self->on_piece(reply); });
  }

  void on_piece(FetchReply* reply) {
    const bool is_usable = is_sound(reply, request_) && reply->incarnation == reply_.incarnation &&
                           node_.state.is_current(generation_);
    const std::string next = is_usable && reply->cursors ? reply->cursors->front() : "";
    if (is_usable && cursors_[at_] == kSnapshotCursor) {
      fetched() = std::move(reply->items.front());
      cursors_[at_] = next;
      if (cursors_[at_] == kSnapshotCursor) {
        give_up();
      } else {
        begin_next_value();
      }
    } else if (!is_usable || reply->items.front().outcome != Fetched::Outcome::Found) {
      give_up();
    } else if (Item& item = reply->items.front().item;
               item.is_present() && (item.version == fetched().item.version ||
                                     !node_.settings.has(Safeguard::PiecesOfOneVersion))) {
      cursors_[at_] = next;
      stage(std::move(item.value));
    } else {
      // Pieces of two versions would form a value that has never existed.
      discard_pieces(node_, key(), piece_.id, piece_.index);
      cursors_[at_] = kSnapshotCursor;
      begin_next_value();
    }
  }

  void give_up() {
    discard_pieces(node_, key(), piece_.id, piece_.index);
    fetched() = {.outcome = Fetched::Outcome::Unavailable};
    begin_next_value();
  }

  NodeContext& node_;
  NodeId source_;
  Fetch request_;
  bool is_background_;
  Respond<FetchReply> done_;
  std::uint64_t generation_;
  std::vector<Record> wanted_;
  FetchReply reply_;
  std::vector<std::string> cursors_;  // For each item, that of its next piece.
  std::size_t at_ = 0;                // The item that is being completed.
  Piece piece_;
  Grace::Work work_;
};

}  // namespace

void fetch_items(NodeContext& node, NodeId source, Fetch request, bool is_background,
                 Respond<FetchReply> done) {
  if (node.state.opening().takes_pieces && node.members.is_of_this_release(source)) {
    request.leader = request.leader.value_or(LeaderTerm{});
    request.cursor = "";
  }
  std::make_shared<PieceFetch>(node, source, std::move(request), is_background, std::move(done))
      ->start();
}

void stage_piece(NodeContext& node, const std::string& key, const Piece& piece,
                 Store::Done<StoreOutcome> done) {
  // The last piece of a DUMP makes the server build the whole value.
  Grace::Work work = piece.kind == Piece::Kind::Last
                         ? node.grace.begin_work(node.environment.now() + kSlowWorkTimeMax)
                         : nullptr;
  node.store.stage(key, piece,
                   [work = std::move(work), done = std::move(done)](StoreOutcome outcome) mutable {
                     work.reset();
                     done(StoreOutcome{outcome});
                   });
}

void discard_staged(NodeContext& node, const std::string& key, const Item& item) {
  if (std::uint64_t id = 0;
      item.value.encoding == kStagedEncoding && decode(item.value.bytes, id)) {
    discard_pieces(node, key, id, 0);
  }
}

}  // namespace kvferry::convergence
