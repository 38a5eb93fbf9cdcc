// ChunksRoute stores memcached values above a size as chunks and an index, and joins them for
// reads. A reader gets a value whole or as a miss. Redis commands pass unchanged.
//
// Reads and writes of small values take one request to the child. Anything that takes more gets a
// ChunkJob. A request that may send to its own key again is held (ClientOrder).
//
// Source:    docs/routes.md, "Large values".
// Threads:   It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "proxy/route/chunks/chunk_job.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

class ChunksRoute final : public WaitingRoute, private ChunkJobOwner {
 public:
  /// The route has one child, which serves memcached requests. `chunk_bytes` must not be 0. Writes
  /// are numbered from `seed`, so all its 64 bits must be random.
  ChunksRoute(const RouteSetup& setup, std::size_t chunk_bytes, std::uint64_t seed);

  BatchRule* batch_rule(memcache::Command command) override {
    return is_get_or_gets(command) ? &batch_rule_ : nullptr;
  }

 private:
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;
  void on_job_done(RouteRun& run, std::string_view answer, call::Failure failure) override;

  void dispatch_store(RouteRun& run);
  void dispatch_meta_get(RouteRun& run);
  void forward(RouteRun& run, request::RouteRequest& request);
  void answer_without_added_flags(RouteRun& run);
  ChunkJob& make_job(RouteRun& run);
  ChunkJob& make_holding_job(RouteRun& run);
  void on_unchanged(RouteRun& run);

  std::size_t chunk_bytes_;
  std::uint64_t next_id_;
  BatchRule batch_rule_{.child = children().front(), .own_flags = kChunkedFlag};
  std::map<const RouteRun*, ChunkJob> jobs_;
  std::string spare_answer_;  // A buffer for answer_without_added_flags().
};

}  // namespace kvferry::route
