// Call: joins a request to the object that waits for its reply. It is the only object that travels
// on the request path.
// A session is one client connection, a target is anything that accepts requests, such as a pool,
// and a link is one connection to a backend.
//
//   session --send(call, request)--> target ... backend link --on_reply(call, part)--> session
//
// Lifetime: The sender acquires the call from the worker's CallPool and releases it after the last
//           reply part. The target keeps a plain pointer to it until then.
// Contract: Every call that is sent is answered exactly once, with the parts of one reply or with
//           one failure. The last part is marked.
// Threads:  One worker.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>

#include "core/base/byte_chain.h"
#include "core/base/clock.h"
#include "core/base/prefetch.h"
#include "core/base/slab_pool.h"
#include "core/call/failure.h"
#include "core/protocol/memcache/reply.h"
#include "core/protocol/memcache/request.h"

namespace kvferry::call {

struct Answerer;
struct Call;

/// A route's request object, which it shares with the routes that it calls.
class SharedRequest {
 protected:
  ~SharedRequest() = default;
};

/// What the receiver of reply parts wants next.
enum class Flow : std::uint8_t {
  Continue,
  /// The sink has taken this part, and wants no more of the reply until ReplySource::resume().
  Pause,
};

/// What produced a reply.
enum class ReplyOrigin : std::uint8_t {
  Answerer,  // The backend or the store that received the request.
  Failure,   // No reply arrived, and the bytes give the reason.
  Script,    // A script's own text, even if it looks like an error.
};

/// A run of bytes of one reply.
struct ReplyPart {
  std::string_view bytes;  // Valid only during on_reply(). The first line is never split.
  /// All parts of a reply have the same code. With Call::reply_count, each reply has its own.
  memcache::ReplyCode code;
  bool is_first;
  bool is_last;
  /// The reply was truncated, and this is its last part. A sink that has forwarded an earlier part
  /// must abort its own stream. Any other sink sends `bytes`, or its own error if they are empty.
  bool is_broken = false;
  /// The rest of the reply is in memory and cannot be truncated, so the sink may forward this part
  /// at once, however small it is. A pause then delays no other client.
  bool is_sure = false;
  ReplyOrigin origin = ReplyOrigin::Answerer;
  /// Set when kvferry made this part because the backend's reply is missing or incomplete. A relay
  /// or merge that passes such a part on keeps this field.
  Failure failure{};
};
static_assert(sizeof(ReplyPart) == 24, "one is built for every reply");

/// Receives the replies to calls.
class ReplySink {
 public:
  /// Takes the next part of the reply to `call`. After the last part the target no longer refers to
  /// the call.
  virtual Flow on_reply(Call& call, const ReplyPart& part) = 0;
  /// Offers the next bytes of a reply with values where they lie, which saves joining them. If the
  /// sink takes them, they count as a part, and the last part, which may be empty, must follow.
  virtual bool take_runs(Call& /*call*/, std::span<const std::string_view> /*runs*/) {
    return false;
  }
  /// Prefetches the memory that on_reply() will soon need for `call`.
  virtual void prefetch(const Call& /*call*/) const {}
  /// Reports that the paused reply to `call` blocks other calls. The sink must resume or discard
  /// it.
  virtual void on_blocked(Call& /*call*/) {}

 protected:
  ~ReplySink() = default;
};

/// Delivers reply parts and can be paused.
class ReplySource {
 public:
  /// The sink of `call` calls this after Flow::Pause, to receive more parts.
  virtual void resume(Call& call) = 0;
  /// The sink of `call` calls this after Flow::Pause, to drop the rest. It still receives a last
  /// part.
  virtual void discard(Call& call) = 0;

 protected:
  ~ReplySource() = default;
};

/// Takes the body of a request whose value is streamed (larger than kStreamBytesMin).
class BodySink {
 public:
  /// Takes the next bytes of the value, including the line end after it.
  virtual Flow on_body(Call& call, std::string_view bytes, bool is_last) = 0;
  /// Reports that the sender has gone before the last byte. The target must fail the call.
  virtual void on_body_lost(Call& call) = 0;

 protected:
  ~BodySink() = default;
};

/// Sends the body of a streamed request and can be paused.
class BodySource {
 public:
  virtual void resume_body(Call& call) = 0;
  /// Makes the source read and drop the rest of the body, because the call was answered early.
  virtual void discard_body(Call& call) = 0;

 protected:
  ~BodySource() = default;
};

/// Larger values are streamed: forwarding starts before their last byte has arrived.
inline constexpr std::size_t kStreamBytesMin = std::size_t{64} * 1024;

/// A complete Redis request of at least this size uses a separate backend connection. Its client
/// must have no other request outstanding meanwhile; sessions and targets both rely on that.
inline constexpr std::size_t kApartBytesMin = std::size_t{1} << 20;

/// A merge buffers at most this much of a reply that blocks other clients. See on_blocked().
inline constexpr std::size_t kSpillBytesMax = std::size_t{8} << 20;

/// How much of a reply the client has asked not to see.
enum class Quiet : std::uint8_t {
  No,
  All,      // Classic noreply: nothing of a well-formed command.
  Success,  // ms, md, ma with q: HD (and VA of ma) are hidden, NS, EX, NF and errors are shown.
  Miss,     // mg with q: EN is hidden.
  Done,     // ms, md, ma with q where a route decides: what Success hides, and misses of reads.
  Good,     // Classic noreply where a route decides: everything but errors and a script's own text.
};

/// Returns whether the client must not see a reply with `code`.
bool is_hidden(Quiet quiet, memcache::ReplyCode code) noexcept;

/// The first bytes of a request or a reply, stored within its call.
// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): bytes_ is read up to size_ only
class MessagePrefix {
 public:
  static constexpr std::size_t kBytesMax = 119;

  /// Replaces the text with the first kBytesMax of `bytes`.
  void keep(std::string_view bytes) noexcept {
    size_ = static_cast<std::uint8_t>(std::min(bytes.size(), kBytesMax));
    std::memcpy(bytes_.data(), bytes.data(), size_);
  }
  /// The text is empty if nothing was kept.
  std::string_view text() const noexcept { return {bytes_.data(), size_}; }

 private:
  std::uint8_t size_ = 0;
  std::array<char, kBytesMax> bytes_;
};

/// Identifies a client connection within the process. It is not the number that CLIENT ID reports.
/// The high bits identify the listener and its worker, and the low bits are the connection's lane.
using ClientId = std::uint64_t;
inline constexpr unsigned kLaneBits = 40;

/// Returns the id of a new listener's first connection. The listener counts up from it.
/// Threads: Any.
ClientId reserve_client_ids() noexcept;
/// Returns the connection's number at its listener, which selects among a backend's connections.
constexpr std::uint64_t lane_of(ClientId client) noexcept {
  return client & ((std::uint64_t{1} << kLaneBits) - 1);
}

/// What a call inherits from the client request that caused it. CallPool::acquire_child() copies
/// it, so a field that is added here reaches every backend call.
struct Origin {
  base::SteadyTime started{};
  ClientId client = 0;         // The calls of one client keep their order at a backend.
  std::int32_t client_fd = 0;  // The client's descriptor, as a number for logs.
  /// The client may continue before this call is answered, so the call must stay on the shared
  /// connection however large it is (see kApartBytesMin).
  bool is_unawaited : 1 = false;
  /// A failover route has a substitute for the call's target (proxy/pool/diversion.h).
  bool may_be_diverted : 1 = false;
  /// The Redis client has sent READONLY, so replicas may serve its reads.
  bool allows_replicas : 1 = false;
  /// The request must see the primary's data, whatever the pool's read policy is.
  bool needs_primary : 1 = false;
  /// The server must report when the keys that this request reads change (CLIENT TRACKING).
  bool is_tracked : 1 = false;
  /// A route has sent the call or one of its ancestors, so the client's order may have changed.
  bool is_routed : 1 = false;
  /// The request only deletes keys, so a server that has missed deletes may receive it.
  bool is_delete : 1 = false;
  /// The client's scripts may not call every command. See client_rules.h.
  bool has_script_rules : 1 = false;
  /// The request comes from a ring's engine, so a script has the form of store/script/ring_form.h.
  bool is_from_engine : 1 = false;
  /// The client uses a ring's `cluster_listen`, and adds up SCAN, KEYS and DBSIZE over the nodes.
  bool lists_own_slots : 1 = false;
  /// The number of a traced request on its worker, or 0. See tracer.h.
  std::uint16_t trace = 0;
};

struct Call {
  // Set by the owner before send().
  ReplySink* sink = nullptr;
  BodySource* body_source = nullptr;    // Only for a streamed request.
  [[no_unique_address]] Origin origin;  // The next fields fill its padding.
  memcache::Command command{};
  memcache::ReplyKind reply_kind{};
  Quiet quiet = Quiet::No;
  std::uint16_t redis_command = 0;  // The index of a Redis request in the command table.
  /// The reply may hold any number of items. Otherwise a script's backend accepts at most one.
  bool is_wide = false;
  SharedRequest* shared_request = nullptr;  // Only for a sub-request of a route.
  ReplySink* outer_sink = nullptr;          // The original sink, while `sink` intercepts the reply.
  /// The number of pipelined requests in the call's bytes. Their replies are delivered as the parts
  /// of one reply. A link to a Redis server counts it down (proxy/backend/link/link_resp.cc).
  std::uint32_t reply_count = 1;
  /// The bytes that an intercepting sink has charged for this call until it answers.
  std::uint32_t held_bytes = 0;

  // Set by the target.
  ReplySource* source = nullptr;   // Only for a reply in parts.
  BodySink* body_sink = nullptr;   // Set within send() by a target that takes the body.
  Call* next_at_target = nullptr;  // FIFO of a backend link.
  std::uint64_t written_to = 0;    // The end of the request in its link's output stream.
  std::uint32_t sent_at_ms = 0;    // Loop time when queued at the backend, for its deadline.
  std::uint8_t repeats = 0;        // How often a link has resent it.
  bool body_waits = false;         // Set with body_sink: send no body before resume_body().
  /// Set with a part if some of the request has not run yet. While that part is paused, the
  /// client's later requests must wait, or they would run first.
  bool is_half_done = false;
  /// The backend that answers, for logs. Only targets that have a name in logs set it.
  const Answerer* answerer = nullptr;

  // Private to the owner.
  Call* next_at_owner = nullptr;  // Queue of a session.
  base::ByteChain stash;          // Reply bytes that wait for earlier replies.
  std::uint32_t owner_index = 0;  // Which part of a merge this is.
  std::uint32_t key_count = 1;    // For a get; the link counts misses with it.
  std::uint16_t window_kib = 0;   // What a session has charged to its listener's window of values.
  bool is_done = false;           // The last part has arrived.
  bool is_paused = false;         // The sink has returned Flow::Pause.
  bool is_passed = false;         // Some of the reply has been forwarded.
  bool is_hidden = false;         // Decided at the first part.
  bool has_brief_reply =
      false;  // The whole reply is in `message_prefix`, so `stash` needs no block.
  /// Until the reply arrives, this holds the start of a Redis request for the slow log, because the
  /// target does not keep the request's bytes.
  MessagePrefix message_prefix;
};
static_assert(sizeof(Call) == 288, "one is initialized for every request");

/// Answers `call` with one whole reply.
[[gnu::always_inline]] inline Flow answer(Call& call, std::string_view bytes,
                                          memcache::ReplyCode code) {
  return call.sink->on_reply(
      call, ReplyPart{.bytes = bytes, .code = code, .is_first = true, .is_last = true});
}

/// Ends a reply whose bytes ReplySink::take_runs() has taken.
inline void end_runs(Call& call, memcache::ReplyCode code) {
  call.sink->on_reply(call, {.bytes = {}, .code = code, .is_first = false, .is_last = true});
}

/// Answers `call` with `error`, a whole error reply in the client's protocol that reports
/// `failure`.
inline Flow fail(Call& call, std::string_view error, Failure failure) {
  return call.sink->on_reply(call, ReplyPart{.bytes = error,
                                             .code = memcache::ReplyCode::ServerError,
                                             .is_first = true,
                                             .is_last = true,
                                             .failure = failure});
}

/// Allocates the calls of one worker.
class CallPool {
 public:
  /// `budget` must outlive the pool. Every call must be released before the pool is destroyed.
  explicit CallPool(base::MemoryBudget& budget) : pool_(sizeof(Call), budget), budget_(budget) {}
  [[gnu::always_inline]] Call& acquire() noexcept {
    Call& call = *new (pool_.acquire()) Call;
    base::prefetch(pool_.next_free(), sizeof(Call));  // Requests arrive in batches.
    return call;
  }
  /// Returns a call that does part of the work of a request from `origin` and reports to `sink`.
  /// The caller sets the fields that describe the child's own request, such as `command`.
  Call& acquire_child(const Origin& origin, ReplySink& sink) noexcept {
    Call& child = acquire();
    child.sink = &sink;
    child.origin = origin;
    return child;
  }
  Call& acquire_child(const Call& parent, ReplySink& sink) noexcept {
    return acquire_child(parent.origin, sink);
  }
  void release(Call& call) noexcept {
    call.~Call();
    pool_.release(&call);
  }
  std::size_t live() const noexcept { return pool_.live_pieces(); }
  void trim() noexcept { pool_.trim(); }
  base::MemoryBudget& budget() const noexcept { return budget_; }

 private:
  base::SlabPool pool_;
  base::MemoryBudget& budget_;
};

}  // namespace kvferry::call
