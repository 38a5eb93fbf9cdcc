// CoalesceRoute merges concurrent identical reads into one backend request, and gives its reply to
// all of them.
//
// The first read is the leader and goes to the child. Later reads with the same request line join
// it and wait. After a write of the key, no read joins an earlier one; WriteGenerations records a
// write both before it is sent and when it is answered.
//
// If the leader fails, all joined reads fail. A reply with flag W, which asks its client to recache
// the item, goes to the leader alone, and the joined reads are then sent separately.
//
// Source:    docs/reference/routelib.md, "Identical reads".
// Threads:   It is used on one worker. Reads of different workers are never merged.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/object_pool.h"
#include "proxy/route/waiting_route.h"
#include "proxy/route/write_generations.h"

namespace kvferry::route {

/// At most this many reads join one leader. The next one becomes a new leader.
inline constexpr std::size_t kJoinedReadsMax = 1024;

class CoalesceRoute final : public WaitingRoute {
 public:
  /// The route has one child. `writes` must outlive the route.
  CoalesceRoute(const RouteSetup& setup, WriteGenerations& writes)
      : WaitingRoute(setup), writes_(writes) {}

  std::size_t flights_for_test() const { return flights_.size(); }

 private:
  static constexpr std::size_t kBuckets = 1024;

  /// A leader in flight, and the reads that have joined it.
  struct Flight final : RunNote {
    std::string line;
    std::uint64_t line_hash = 0;
    std::uint64_t generation = 0;
    std::vector<RouteRun*> joined;
    Flight* next = nullptr;  // The next flight in its bucket.
    bool is_open = false;    // It is in a bucket, so reads can join it.
  };

  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;

  void start_read(RouteRun& run, std::uint64_t key_hash);
  void forward(RouteRun& run);
  void land(RouteRun& leader, Flight& flight);

  Flight*& bucket_of(std::uint64_t line_hash) { return open_[line_hash % kBuckets]; }
  Flight* find(std::uint64_t line_hash, std::string_view line);
  Flight& begin_flight(std::uint64_t line_hash, std::string_view line, std::uint64_t generation);
  void close(Flight& flight);

  WriteGenerations& writes_;
  std::array<Flight*, kBuckets> open_{};
  base::ObjectPool<Flight> flights_;
};

}  // namespace kvferry::route
