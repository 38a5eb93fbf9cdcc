// Copier: makes a replica current whose data the leader's tail cannot continue.
//
// It notes the leader's position, copies the keys that differ, and replays the log from the noted
// position. The leader goes on writing meanwhile, so each copied key may already contain some of
// those entries, which its version shows.
//
//   Noting --> Copying --> Locating --> Replaying --> Inspecting --> (Copying, or Replaying)
//
// Lifetime: The Follower owns it, so it deals with one leader in one term.
// Threads:  one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "convergence/log/context.h"

namespace kvferry::convergence::log {

class Copier {
 public:
  /// Marks the replica as copying, and moves it back to the last position that `lineage` contains.
  Copier(Context& context, Seat leader, Lineage lineage);

  /// `oldest` is Heartbeat::oldest.
  void on_heartbeat(Sequence oldest);
  /// The entries must follow received().
  void on_entries(std::vector<Entry> entries);
  void on_position(const PositionReply& reply);
  void on_stored(Ticket ticket, const StorageResult& result);
  void on_copied(bool is_done);
  /// Returns true when it has made the replica current.
  bool step();

  /// The last entry that has arrived, or nothing while the copier needs none.
  std::optional<Position> received() const;
  /// The last entry that has been replayed.
  Sequence replayed() const { return context_.journal.tail().last().sequence; }

 private:
  enum class Stage : std::uint8_t { Noting, Preparing, Copying, Locating, Replaying, Inspecting };

  void start_over();
  void ask_position(Stage stage);
  void inspect();
  void replay(const std::vector<Version>& versions);
  void finish();

  Context& context_;
  Seat leader_;
  Lineage lineage_;  // The leader's.
  Stage stage_ = Stage::Noting;
  std::uint64_t request_id_ = 0;
  base::SteadyTime repeat_at_{};
  bool has_copied_all_ = false;
  unsigned fetches_ = 0;
  Sequence end_ = 0;  // No key contains a later entry.
  std::uint64_t time_ = 0;
  std::vector<Entry> arrived_;
  std::vector<Entry> inspected_;
  std::vector<std::string> keys_;  // Sorted: those that are being inspected or copied.
  Ticket inspection_ = 0;
};

}  // namespace kvferry::convergence::log
