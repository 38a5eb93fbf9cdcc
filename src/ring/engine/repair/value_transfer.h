// ValueTransfer copies one large value from another node, piece by piece. The local store stages
// the pieces, which means that it builds the value beside its keys, where no client sees it.
//
//   Waiting --- the value is needed, and the store has room ---> Receiving --> staged
//      ^------------------ the key has changed on the source --------'
//
// Each ending except a complete value frees the staged pieces and the source's snapshot.
//
// Threads:  Only the engine's thread uses a ValueTransfer.
// Lifetime: The callbacks in flight share the ValueTransfer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>

#include "ring/engine/repair/fetcher.h"
#include "ring/model/messages.h"
#include "ring/model/timeouts.h"

namespace kvferry::convergence {

struct Transfer;

/// The state that the transfers of all large values of one Fetch share.
struct FetchSession {
  NodeContext& node;
  NodeId source = 0;
  Fetch request{};  // Each transfer sends this request again, with its own key and cursor.
  FetchOptions options{};
  std::uint64_t generation = 0;  // LocalState::generation() when the fetch began.
  /// The first Fetch has made the sending node take a private copy (a snapshot) of each requested
  /// value, all at one instant.
  bool is_joint = false;
  /// The id of the source's store in the first reply. The id changes if that store loses data.
  Stamp incarnation{};
  /// The leader may need this node in order to commit entries, and this node needs the fetched keys
  /// first, so it must not refuse a large value.
  bool is_urgent = false;
  bool has_staged = false;  // Some value of the fetch is complete, and waits to be installed.
  BusyGuard busy{};  // While this guard exists, the peers extend their timeouts for this node.

  /// If `facts` says that the sending node has refused to make the private copy (snapshot) of `key`
  /// from which it would send the pieces, this records the reason for the operator.
  void note_refusal_of_source(const std::string& key, const PieceFacts& facts) const;
  /// Lets the sending node free the private copy (snapshot) from which it sends the value of `key`.
  void release_snapshot(const std::string& key) const;
};

/// Returns whether `reply` exists, and has the items and cursors that `request` calls for.
bool is_sound_reply(const FetchReply* reply, const Fetch& request);

class ValueTransfer : public std::enable_shared_from_this<ValueTransfer> {
 public:
  /// The part of the source's first reply that concerns one key.
  struct FirstPiece {
    Record wanted;
    Fetched& fetched;  // This holds the first piece, and receives the transfer's result.
    std::string cursor;
    std::uint64_t value_bytes = 0;  // The source's estimate of the value's memory.
  };

  /// `done` runs once, and must keep `session` and `first.fetched` alive.
  ValueTransfer(FetchSession& session, FirstPiece first, std::function<void()> done);

  /// Starts to receive the value. It first waits while another transfer or a log entry is about to
  /// bring the same key, so that neither node has to hold a second copy of the value.
  void start();

 private:
  struct Waiting {
    bool has_waited = false;
  };
  struct Receiving {
    Transfer* progress = nullptr;  // The node's record of this transfer, which the status shows.
    Piece piece{};                 // It gathers the pieces that the store gets in its next step.
    std::uint32_t gathered = 0;
    std::optional<base::Millis> fastest_step{};
  };

  const std::string& key() const { return request_.wanted.front().key; }
  Receiving& receiving();
  bool is_abandoned() const;
  void admit(const Inspection& found);
  bool refuses(const KeyState& local);
  void stage(Value value);
  void on_staged(StoreOutcome outcome, base::SteadyTime began);
  /// Requests the piece after one of `bytes`, at the pace of its kind of copy.
  void go_on(std::size_t bytes);
  void request_piece();
  void on_piece(FetchReply* reply);
  /// Frees the pieces that the store has received, if there are any, and returns to the stage
  /// Waiting.
  void stop_receiving();
  void release_snapshot() const;
  void end_without_value(Fetched::Outcome outcome);

  FetchSession& session_;
  NodeContext& node_;
  Fetch request_;
  Fetched& fetched_;
  /// The position of the next piece, in a form that only the source interprets.
  std::string cursor_;
  std::uint64_t value_bytes_;
  std::function<void()> done_;
  bool has_snapshot_;  // The source keeps a snapshot of the value for this transfer.
  std::variant<Waiting, Receiving> stage_;
};

}  // namespace kvferry::convergence
