// LinkState is the record that the parts of a Link share: its calls, the bytes of their requests,
// and how far the oldest call's reply has come.
//
//   kept_from    answered_to                                        written
//       |-- answered --|-- sent --|-- in the stream's output --|-- held --|
//       \------------ kept -------/
//
// Threads: one worker.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>

#include "core/base/intrusive_list.h"
#include "proxy/backend/link/late_replies.h"
#include "proxy/backend/link/link_host.h"
#include "proxy/backend/link/stand_ins.h"

namespace kvferry::backend {

using CallFifo = base::Fifo<call::Call, &call::Call::next_at_target>;

/// The value of Call::repeats that forbids a retry. It exceeds every valid `retries`.
inline constexpr std::uint8_t kNeverAgain = 255;

/// Returns the loop's time as Call::sent_at_ms stores it.
inline std::uint32_t now_ms(const net::Loop& loop) {
  const auto since_epoch = loop.now().time_since_epoch();
  return static_cast<std::uint32_t>(std::chrono::duration_cast<base::Millis>(since_epoch).count());
}
/// Returns how long ago now_ms() has returned `since_ms`.
inline base::Millis age_of(const net::Loop& loop, std::uint32_t since_ms) {
  return base::Millis(static_cast<std::int32_t>(now_ms(loop) - since_ms));
}

struct LinkState {
  enum class Use : std::uint8_t { Shared, Exclusive, Pinned };
  /// The progress of the reply that is being read.
  enum class Reply : std::uint8_t {
    None,
    Begun,
    PassedOn,  // A part of it has reached the oldest call's sink.
  };
  /// The oldest call's sink can pause its reply. The link resumes it later in the iteration.
  enum class Flow : std::uint8_t { Running, Paused, Resuming };
  /// The options that each call needs, copied from the host.
  struct Limits {
    std::uint32_t inflight = 0;
    std::uint64_t queue_bytes = 0;
    base::Millis reply{0};  // 0 means no limit, here and in the next two.
    base::Millis queue{0};
    base::Millis stall{0};
    bool has_times = false;  // One of them is set.
  };

  bool is_redis() const { return host.options().protocol == Protocol::Redis; }
  bool is_paused() const { return flow != Flow::Running; }
  bool has_late_replies() const { return late != nullptr && !late->empty(); }
  /// Whether an open connection holds requests back until its first reply.
  bool is_holding() const { return dialer.is_connected() && output == &held; }
  std::size_t queued_bytes() const {
    return held.size() + (dialer.is_connected() ? dialer.stream().output_bytes() : 0);
  }
  base::Millis age(const call::Call& call) const { return age_of(loop, call.sent_at_ms); }
  /// Queues `call` for its reply. Its request must end at `written`.
  void push(call::Call& call) {
    call.written_to = written;
    call.source = &source;
    calls.push_back(call);
    ++inflight;
  }
  /// Frees the kept bytes of the requests that have been answered.
  void release_answered() {
    const std::uint64_t bytes = std::min<std::uint64_t>(answered_to - kept_from, kept.size());
    if (bytes != 0) {
      kept.consume(bytes);
      kept_from += bytes;
    }
  }

  LinkHost& host;
  net::Loop& loop;
  BackendStats& stats;
  call::ReplySource& source;
  base::ByteChain kept{};  // The stream appends to it, so it must outlive the dialer.
  Dialer dialer;
  Use use;
  Reply reply = Reply::None;
  Flow flow = Flow::Running;
  bool is_discarding = false;  // The oldest call's sink has discarded its reply.
  bool is_upload_paused = false;
  bool is_retired = false;
  /// The calls that the backend has yet to answer, including those that have timed out.
  std::uint32_t inflight = 0;
  CallFifo calls{};
  Limits limits{};
  base::ByteChain held{};           // Requests that wait for the connection.
  base::ByteChain* output = &held;  // Where requests go: `held`, or the stream's output.
  // These three are offsets in the stream of request bytes, without greetings and checks.
  std::uint64_t written = 0;
  std::uint64_t answered_to = 0;  // Where the oldest call's request begins.
  std::uint64_t kept_from = 0;
  call::Call* upload = nullptr;           // The call whose body is being sent.
  std::unique_ptr<LateReplies> late{};    // Null until a call times out.
  std::unique_ptr<StandIns> stand_ins{};  // Null until calls are resent on another link.
};

}  // namespace kvferry::backend
