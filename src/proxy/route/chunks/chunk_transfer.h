// ChunkTransfer sends one classic command for each chunk of a value, in batches, and combines the
// replies. It stops after a batch with an error, and a read also stops at a missing chunk.
//
// Lifetime:  The setup and the run must outlive it. It must not be destroyed between start() and
//            the call of `on_done`.
// Threads:   It is used on one worker.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "proxy/route/chunks/chunk_format.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

/// A batch has at most this many chunks and, unless it is a single chunk, this many bytes. That
/// bounds what one value adds to the queue of a backend.
inline constexpr std::uint32_t kChunkBatchMax = 16;
inline constexpr std::size_t kChunkBatchBytesMax = std::size_t{2} << 20;

struct ChunkPlan {
  memcache::Command command = memcache::Command::Get;  // Get, Set, Touch or Delete.
  ChunkIndex index{};
  std::size_t chunk_bytes = 0;     // For Set, which takes the value from the run's request.
  std::uint32_t client_flags = 0;  // For Set.
  std::int32_t exptime = 0;        // For Set and Touch.
};

struct ChunkResult {
  std::string error;  // The line of the first error, or empty.
  call::Failure failure;
  /// Get: a chunk is missing or has the wrong size. Set: the child has not confirmed a chunk.
  bool is_incomplete = false;
  std::uint32_t client_flags = 0;  // Get: those of the first chunk.
  std::string value;               // Get: it has the capacity for the rest of a reply too.
};

class ChunkTransfer final : private call::ReplySink {
 public:
  ChunkTransfer(const RouteSetup& setup, RouteRun& run, std::function<void()> on_done)
      : setup_(setup), run_(run), on_done_(std::move(on_done)) {}
  ChunkTransfer(const ChunkTransfer&) = delete;
  ChunkTransfer& operator=(const ChunkTransfer&) = delete;
  /// A value that was read counts against the memory limit until this runs.
  ~ChunkTransfer() { setup_.host.on_dropped(kept_bytes_); }

  /// Starts a transfer. It calls `on_done` once, possibly before it returns.
  void start(const ChunkPlan& plan);
  ChunkResult& result() { return result_; }

 private:
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

  bool is_stopped() const;
  std::uint32_t batch_size() const;
  void advance();
  void send(std::uint32_t number);
  void take(std::uint32_t number, const request::RouteReply& reply);
  void take_first(const request::RouteReply& reply);
  void take_later(std::uint32_t number, std::string_view chunk);

  const RouteSetup& setup_;
  RouteRun& run_;
  std::function<void()> on_done_;
  ChunkPlan plan_;
  ChunkResult result_;
  std::array<request::RouteReply, kChunkBatchMax> replies_;  // By chunk number, modulo its size.
  std::size_t kept_bytes_ = 0;
  std::uint32_t sent_ = 0;
  std::uint32_t inflight_ = 0;
  bool is_sending_ = false;  // advance() is on the stack and sees replies that arrive meanwhile.
};

}  // namespace kvferry::route
