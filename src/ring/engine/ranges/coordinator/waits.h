// Waits: the blocked requests of this node's clients. Each submits another attempt when its leader
// calls it (waitlist.h), or when its range has a new leader. In between it costs nothing. An
// attempt that another node forwards is a wait which ends after that one attempt.
//
// Lifetime: The Node owns it.
// Threads:  one.
#pragma once

#include <cstdint>
#include <map>

#include "ring/engine/ranges/log_layout.h"
#include "ring/engine/state/operation.h"

namespace kvferry::convergence {

class BatchRunner;
class LogDirectory;
class LogTransport;
struct Attempt;
struct NodeContext;

/// A request that no leader can call makes an attempt at this interval.
inline constexpr base::Millis kWaitPollInterval{200};

class Waits {
 public:
  Waits(NodeContext& node, const LogDirectory& directory, LogTransport& transport,
        BatchRunner& batches);

  /// `batch` holds one Attempt with this ticket.
  void start(std::uint64_t ticket, RequestBatch batch, BatchHandler done);
  /// As Engine::end_wait().
  void end(std::uint64_t ticket);
  /// `batch` holds this Attempt, whose client is connected to another node.
  void start_forwarded(const Attempt& attempt, RequestBatch batch, BatchHandler done);
  /// The client of a forwarded attempt has disconnected.
  void abandon(std::uint64_t ticket);
  /// Returns false if no request has this ticket.
  bool call(std::uint64_t ticket);
  /// Follows the leaders that the owners have announced.
  void step();

 private:
  struct Leadership {
    Stamp ballot{};
    std::uint32_t term = 0;
    NodeId leader = 0;

    friend auto operator<=>(const Leadership&, const Leadership&) = default;
  };
  ///   Parked --call()--> Attempting --call()--> CalledAgain
  ///     ^------- a miss -----/                      \-- a miss --> Attempting
  enum class Stage : std::uint8_t { Parked, Attempting, CalledAgain };

  struct Wait {
    bool is_attempting() const noexcept { return stage != Stage::Parked; }

    RequestBatch batch{};
    BatchHandler done{};
    std::uint64_t since = 0;
    std::uint64_t shape = 0;  // Of the range of the last attempt.
    std::string miss{};       // The replies of the first attempt.
    Stage stage = Stage::Parked;
    bool is_ending = false;  // The wait ends with its open attempt.
    bool has_timer = false;
  };

  Leadership leadership_of(const LogRange& range) const;
  void submit_attempt(std::uint64_t ticket, Wait& wait);
  void on_result(std::uint64_t ticket, BatchResult result);

  NodeContext& node_;
  const LogDirectory& directory_;
  LogTransport& transport_;
  BatchRunner& batches_;
  std::map<std::uint64_t, Wait> waits_;          // By ticket.
  std::map<std::uint64_t, Leadership> leaders_;  // By shape, from before the attempts.
};

}  // namespace kvferry::convergence
