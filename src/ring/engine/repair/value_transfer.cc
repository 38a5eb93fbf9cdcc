#include "ring/engine/repair/value_transfer.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/repair/transfer_plan.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

constexpr base::Millis kTransferWaitPoll{100};

}  // namespace

void FetchSession::note_refusal_of_source(const std::string& key, const PieceFacts& facts) const {
  if (!facts.refusal.empty()) {
    node.transfers.note_refusal(key,
                                node.name(node.self()) + " cannot copy from " + node.name(source) +
                                    ", which " + facts.refusal,
                                node.environment.now());
  }
}

void FetchSession::release_snapshot(const std::string& key) const {
  const Fetch release{
      .wanted = {{.key = key}}, .leader = LeaderTerm{}, .cursor = std::string(kReleaseCursor)};
  node.messenger.call(source, release, [](const FetchReply* /*reply*/) {});
}

bool is_sound_reply(const FetchReply* reply, const Fetch& request) {
  const std::size_t count = request.wanted.size();
  if (reply == nullptr || reply->items.size() != count ||
      (reply->transfer_options && reply->transfer_options->facts.size() != count)) {
    return false;
  }
  const bool has_expected_cursors =
      request.cursor ? reply->cursors && reply->cursors->size() == count : !reply->cursors;
  // A staged value (kStagedEncoding) refers to pieces in this node's own store, so a peer must
  // never send a value with that encoding.
  return has_expected_cursors && std::ranges::none_of(reply->items, [](const Fetched& one) {
           return one.item.value.encoding == kStagedEncoding;
         });
}

ValueTransfer::ValueTransfer(FetchSession& session, FirstPiece first, std::function<void()> done)
    : session_(session),
      node_(session.node),
      request_(session.request),
      fetched_(first.fetched),
      cursor_(std::move(first.cursor)),
      value_bytes_(first.value_bytes),
      done_(std::move(done)),
      has_snapshot_(session.is_joint),
      stage_(Waiting{}) {
  request_.wanted = {std::move(first.wanted)};
}

ValueTransfer::Receiving& ValueTransfer::receiving() {
  auto* const stage = std::get_if<Receiving>(&stage_);
  // Pieces may be stored only in the stage Receiving, after admit() has added this transfer to
  // `node_.transfers`. The pieces of a transfer that is not listed there would never be freed.
  KVF_CHECK(stage != nullptr);
  return *stage;
}

bool ValueTransfer::is_abandoned() const {
  const FetchOptions& options = session_.options;
  return !node_.state.is_current(session_.generation) ||
         (options.is_cancelled && options.is_cancelled(key()));
}

void ValueTransfer::start() {
  auto* const waiting = std::get_if<Waiting>(&stage_);
  // In the stage Receiving, this transfer is listed in `node_.transfers`. The code below would take
  // it for another transfer of the same key, and wait for it forever.
  KVF_CHECK(waiting != nullptr);
  const FetchOptions& options = session_.options;
  Transfer* const other = options.has_locks ? nullptr : node_.transfers.find(key());
  const bool arrives_otherwise =
      other != nullptr ||
      (options.will_arrive && options.will_arrive(key(), fetched_.item.version));
  if (other != nullptr && !options.is_background) {
    other->is_awaited = true;
  }
  switch (plan_transfer_start({.is_abandoned = is_abandoned(),
                               .arrives_otherwise = arrives_otherwise,
                               .holds_staged_value = session_.has_staged,
                               .has_waited = waiting->has_waited,
                               .can_check_need = options.is_needed != nullptr})) {
    case TransferStart::Abandon:
      end_without_value(Fetched::Outcome::Unavailable);
      break;
    case TransferStart::Defer:
      end_without_value(Fetched::Outcome::Deferred);
      break;
    case TransferStart::Wait:
      waiting->has_waited = true;
      node_.environment.after(kTransferWaitPoll, [self = shared_from_this()] { self->start(); });
      break;
    case TransferStart::Inspect:
      node_.store.inspect({&key(), 1}, Detail::WithExpiry,
                          [self = shared_from_this()](Inspection&& found) { self->admit(found); });
      break;
  }
}

void ValueTransfer::admit(const Inspection& found) {
  const FetchOptions& options = session_.options;
  // If the local store cannot read the key, treat the key as absent, so that the fetched value
  // replaces it.
  const KeyState local = found.outcome == StoreOutcome::Done ? found.keys.front() : KeyState{};
  if (is_abandoned() || (!options.has_locks && node_.transfers.find(key()) != nullptr)) {
    start();
  } else if (options.is_needed && !options.is_needed(key(), local, fetched_)) {
    end_without_value(Fetched::Outcome::Older);
  } else if (!session_.is_urgent && refuses(local)) {
    end_without_value(Fetched::Outcome::Unavailable);
  } else {
    const std::uint64_t id = node_.environment.random();
    Transfer& progress = node_.transfers.begin(
        id, {.key = key(), .source = session_.source, .value_bytes = value_bytes_});
    stage_ = Receiving{.progress = &progress, .piece = {.id = id}};
    if (cursor_ == kSnapshotCursor) {
      request_piece();
    } else {
      stage(std::move(fetched_.item.value));
    }
  }
}

bool ValueTransfer::refuses(const KeyState& local) {
  const base::SteadyTime now = node_.environment.now();
  if (node_.transfers.is_paused(key(), now)) {
    return true;
  }
  const std::string refusal = node_.store.staging_refusal(
      key(), {fetched_.item.value.encoding, value_bytes_, local.is_present()});
  if (!refusal.empty()) {
    node_.transfers.note_refusal(key(), node_.name(node_.self()) + " " + refusal, now);
  }
  return !refusal.empty();
}

void ValueTransfer::stage(Value value) {
  auto& [progress, piece, gathered, fastest_step] = receiving();
  const std::size_t bytes = value.bytes.size();
  piece.kind = cursor_.empty() ? Piece::Kind::Last : Piece::Kind::More;
  if (gathered++ == 0) {
    piece.value = std::move(value);
  } else {
    piece.value.bytes += value.bytes;
  }
  if (piece.kind == Piece::Kind::More &&
      gathered < pieces_per_step(fastest_step.value_or(base::Millis(0)), piece.index)) {
    go_on(bytes);
    return;
  }
  stage_piece(node_, key(), piece,
              [self = shared_from_this(), began = node_.environment.now()](StoreOutcome outcome) {
                self->on_staged(outcome, began);
              });
}

void ValueTransfer::go_on(std::size_t bytes) {
  if (session_.options.is_background && !receiving().progress->is_awaited) {
    node_.pace(bytes, [self = shared_from_this()] { self->request_piece(); });
  } else {
    request_piece();
  }
}

void ValueTransfer::on_staged(StoreOutcome outcome, base::SteadyTime began) {
  auto& [progress, piece, gathered, fastest_step] = receiving();
  if (outcome == StoreOutcome::Done && piece.kind == Piece::Kind::More) {
    const auto took = std::chrono::floor<base::Millis>(node_.environment.now() - began);
    fastest_step = std::min(took, fastest_step.value_or(took));
    ++piece.index;
    if (has_snapshot_) {
      node_.transfers.on_accepted(key());
    }
    go_on(piece.value.bytes.size() / std::exchange(gathered, 0));
    return;
  }
  // Give the caller a reference to the value that the store was building from pieces, even if
  // storing a piece has failed. The store then rejects the caller's attempt to put that value under
  // its key, and the caller reports the rejection.
  fetched_.item.value = staged_value(piece.id);
  if (outcome != StoreOutcome::Done) {
    stop_receiving();
    release_snapshot();
  }
  if (outcome == StoreOutcome::Rejected && has_snapshot_) {
    node_.transfers.note_failure(key(),
                                 node_.name(node_.self()) + " cannot store the key " +
                                     shown_key(key()) + "; make room in its store",
                                 node_.environment.now());
  }
  session_.has_staged = true;
  done_();
}

void ValueTransfer::request_piece() {
  if (is_abandoned()) {
    end_without_value(Fetched::Outcome::Unavailable);
    return;
  }
  if (!session_.options.is_background) {
    session_.busy =
        node_.timeouts.mark_busy(node_.environment.now() + node_.settings.local_timeout);
  }
  has_snapshot_ = has_snapshot_ || cursor_ == kSnapshotCursor;
  request_.cursor = cursor_;
  node_.messenger.call(session_.source, request_,
                       [self = shared_from_this()](FetchReply* reply) { self->on_piece(reply); });
}

void ValueTransfer::on_piece(FetchReply* reply) {
  if (!is_sound_reply(reply, request_) || !reply->cursors ||
      reply->incarnation != session_.incarnation || is_abandoned()) {
    end_without_value(Fetched::Outcome::Unavailable);
    return;
  }
  if (reply->transfer_options) {
    const PieceFacts& facts = reply->transfer_options->facts.front();
    session_.note_refusal_of_source(key(), facts);
    receiving().progress->per_mille = facts.per_mille;
  }
  Fetched& piece = reply->items.front();
  const std::string requested_cursor = std::exchange(cursor_, reply->cursors->front());
  switch (plan_piece({.requested_cursor = requested_cursor,
                      .next_cursor = cursor_,
                      .piece = piece,
                      .version = fetched_.item.version,
                      .checks_version = node_.settings.has(Safeguard::PiecesOfOneVersion)})) {
    case PieceStep::TakeAnswer:
      stop_receiving();
      fetched_ = std::move(piece);
      done_();
      break;
    case PieceStep::Fail:
      end_without_value(Fetched::Outcome::Unavailable);
      break;
    case PieceStep::StageFirst:
      fetched_ = std::move(piece);
      stage(std::move(fetched_.item.value));
      break;
    case PieceStep::StageNext:
      stage(std::move(piece.item.value));
      break;
    case PieceStep::Restart:
      stop_receiving();
      fetched_.item.version = piece.item.version;
      cursor_ = kSnapshotCursor;
      start();
      break;
  }
}

void ValueTransfer::stop_receiving() {
  if (const auto* const stage = std::get_if<Receiving>(&stage_)) {
    discard_pieces(node_, key(), stage->piece.id, stage->piece.index);
    stage_ = Waiting{};
  }
}

void ValueTransfer::release_snapshot() const {
  if (has_snapshot_) {
    session_.release_snapshot(key());
  }
}

void ValueTransfer::end_without_value(Fetched::Outcome outcome) {
  stop_receiving();
  release_snapshot();
  fetched_.outcome = outcome;
  fetched_.item = {.version = fetched_.item.version, .expiry = kPersistent};
  done_();
}

}  // namespace kvferry::convergence
