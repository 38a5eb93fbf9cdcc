// Call: joins a request to the object that waits for its reply. It is the only object that travels
// on the request path.
//
//   session --send(call, request)--> target ... backend link --on_reply(call, part)--> session
//
// Ownership: the sender acquires the call from the worker's CallPool and releases it after the
// last reply part. The target keeps a plain pointer to it until then.
//
// Contract: every call that is sent is answered exactly once, with the parts of one reply or with
// one failure. The last part is marked.
//
// Threads: one worker.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "base/byte_chain.h"
#include "base/clock.h"
#include "base/prefetch.h"
#include "base/slab_pool.h"
#include "call/failure.h"
#include "protocol/memcache/reply.h"
#include "protocol/memcache/request.h"

namespace kvferry::call {

struct Answerer;
struct Call;

/// The request object of a route, when one route calls another: the callee works on the same one.
class SharedRequest {
 protected:
  ~SharedRequest() = default;
};

/// What the receiver of reply parts wants next.
enum class Flow : std::uint8_t {
  Continue,
  Pause,  // Stop delivering parts of this reply until ReplySource::resume(); what was passed is
          // taken nevertheless.
};

/// Who made a reply.
enum class ReplyOrigin : std::uint8_t {
  Answerer,  // The one that was asked: a backend, the store.
  Failure,   // No answer came, and the bytes say why.
  Script,    // A script's own text, whatever it says.
};

/// A run of bytes of one reply.
struct ReplyPart {
  std::string_view bytes;  // Valid in the call only. The first part has the first line whole.
  /// Of the whole reply; the same in all its parts. With Call::reply_count: of the replies in it.
  memcache::ReplyCode code;
  bool is_first;
  bool is_last;
  /// Only with is_last: the reply was cut off and cannot be completed. Whoever has passed a part of
  /// it on must give up its own stream too; others say the bytes, or words of their own for none.
  bool is_broken = false;
  /// The rest of the reply is at hand and cannot be cut off: this part may be passed on at once,
  /// however small it is.
  bool is_sure = false;
  ReplyOrigin origin = ReplyOrigin::Answerer;
  /// Set when kvferry made this part because the backend's reply is missing or incomplete. A relay
  /// or merge that passes such a part on keeps this field.
  Failure failure{};
};
static_assert(sizeof(ReplyPart) == 24, "one is built for every reply");

/// Waits for the answer of calls.
class ReplySink {
 public:
  /// Takes the next part of the reply to `call`. After the last part the answerer has forgotten the
  /// call.
  virtual Flow on_reply(Call& call, const ReplyPart& part) = 0;
  /// The reply to `call` is near: it is time to fetch what taking it needs into the cache.
  virtual void prefetch(const Call& /*call*/) const {}
  /// Calls of others have waited behind the paused reply to `call`: take more of it, or give it up.
  virtual void on_blocked(Call& /*call*/) {}

 protected:
  ~ReplySink() = default;
};

/// Delivers reply parts and can be paused.
class ReplySource {
 public:
  /// The sink of `call`, which answered Pause, wants more.
  virtual void resume(Call& call) = 0;
  /// The sink of `call`, which answered Pause, no longer wants the rest: the source drops it, and
  /// reports the last part as usual.
  virtual void discard(Call& call) = 0;

 protected:
  ~ReplySource() = default;
};

/// Takes the body of a request whose value is streamed (larger than kStreamBytesMin).
class BodySink {
 public:
  /// Takes the next bytes of the value, the line end after it included.
  virtual Flow on_body(Call& call, std::string_view bytes, bool is_last) = 0;
  /// The sender is gone before the last byte; the call is answered as failed.
  virtual void on_body_lost(Call& call) = 0;

 protected:
  ~BodySink() = default;
};

/// Sends the body of a streamed request and can be paused.
class BodySource {
 public:
  virtual void resume_body(Call& call) = 0;
  /// The rest of the body is not wanted (the call was answered early): read it and drop it.
  virtual void discard_body(Call& call) = 0;

 protected:
  ~BodySource() = default;
};

/// Values above this are streamed: forwarding starts before the last byte has come.
inline constexpr std::size_t kStreamBytesMin = std::size_t{64} * 1024;

/// A request of Redis that came whole and has so many bytes travels on a connection of its own. Its
/// client has nothing else outstanding while it does: both sides of a target count on that.
inline constexpr std::size_t kApartBytesMin = std::size_t{1} << 20;

/// What one client may have waiting so that others need not wait behind it; see
/// ReplySink::on_blocked().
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

/// Whether a reply with `code` stays hidden.
bool is_hidden(Quiet quiet, memcache::ReplyCode code) noexcept;

/// The begin of a request or of a reply, kept within its call.
// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): bytes_ is read up to size_ only
class Brief {
 public:
  static constexpr std::size_t kBytesMax = 119;

  void keep(std::string_view bytes) noexcept {
    size_ = static_cast<std::uint8_t>(std::min(bytes.size(), kBytesMax));
    std::memcpy(bytes_.data(), bytes.data(), size_);
  }
  /// Empty when nothing was kept.
  std::string_view text() const noexcept { return {bytes_.data(), size_}; }

 private:
  std::uint8_t size_ = 0;
  std::array<char, kBytesMax> bytes_;
};

/// What a call inherits from the client request that caused it. CallPool::acquire_child() copies
/// it, so a field that is added here reaches every backend call.
struct Origin {
  base::SteadyTime started{};
  /// The session's number. Calls with equal lanes keep their order at a backend.
  std::uint64_t lane = 0;
  std::int32_t client_fd = 0;  // The client's descriptor, as a number for logs.
  /// The client may continue before this call is answered, so the call must stay on the shared
  /// connection however large it is (see kApartBytesMin).
  bool is_unawaited = false;
  /// The Redis client has sent READONLY, so replicas may serve its reads.
  bool allows_replicas : 1 = false;
  /// The request must see the primary's data, whatever the pool's read policy is.
  bool needs_primary : 1 = false;
  /// The server must report when the keys that this request reads change (CLIENT TRACKING).
  bool is_tracked : 1 = false;
  /// A route has sent the call or one of its ancestors, so the client's order may have changed.
  bool is_routed : 1 = false;
  /// Not 0: the request is traced, and this is its number on the worker. See tracer.h.
  std::uint16_t trace = 0;
};

struct Call {
  // Set by the owner before send().
  ReplySink* sink = nullptr;
  BodySource* body_source = nullptr;    // Of a streamed request only.
  [[no_unique_address]] Origin origin;  // The next fields fill its padding.
  memcache::Command command{};
  memcache::ReplyKind reply_kind{};
  Quiet quiet = Quiet::No;
  std::uint16_t redis_command = 0;  // Of requests of Redis: its place in the command table.
  /// The reply may hold any number of items. Backends of scripts take no more than one otherwise.
  bool is_wide = false;
  SharedRequest* shared_request = nullptr;  // Of a sub-request of a route.
  ReplySink* outer_sink = nullptr;          // Whose place `sink` took to hear the reply first.
  /// Its bytes are so many requests, one behind the other, and so many replies answer it: they are
  /// passed on as parts of one. Links to Redis servers count it down (backend/link_resp.cc).
  std::uint32_t reply_count = 1;
  /// Bytes that whoever took the place of `sink` counts as held, until it answers.
  std::uint32_t held_bytes = 0;

  // Set by whoever answers.
  ReplySource* source = nullptr;   // Of a reply in parts.
  BodySink* body_sink = nullptr;   // Set within send() by a target that takes the body.
  Call* next_at_target = nullptr;  // FIFO of a backend link.
  std::uint64_t written_to = 0;    // Of a link: where its request ends among all that was written.
  std::uint32_t sent_at_ms = 0;    // Loop time when queued at the backend, for its deadline.
  std::uint8_t repeats = 0;        // How often a link has sent it again.
  bool body_waits = false;         // Set with body_sink: pass nothing before resume_body().
  /// Set with a part: some of the request has not been carried out yet. When that part is paused,
  /// later requests of the client must wait, or they would be carried out first.
  bool is_half_done = false;
  /// Who answers, for logs; set by targets that have a name there. Lives as long as the worker.
  const Answerer* answerer = nullptr;

  // The owner's own.
  Call* next_at_owner = nullptr;  // Queue of a session.
  base::ByteChain stash;          // Reply bytes that wait for their turn.
  std::uint32_t owner_index = 0;  // Which part of a merge this is.
  std::uint32_t key_count = 1;    // Of a get. The pool sets it so that the link can count misses.
  bool is_done = false;           // The last part has come.
  bool is_paused = false;         // The source was told to pause.
  bool is_passed = false;         // Some of the reply has left and cannot be taken back.
  bool is_hidden = false;         // Decided at the first part.
  bool has_brief_reply = false;   // The whole reply waits in `brief`, and needs no block for that.
  /// Until the reply comes: of a request of Redis, while slow ones are logged. Whoever answers has
  /// long forgotten its bytes.
  Brief brief;
};
static_assert(sizeof(Call) == 288, "one is initialized for every request");

/// Answers `call` with one whole reply.
inline Flow answer(Call& call, std::string_view bytes, memcache::ReplyCode code) {
  return call.sink->on_reply(
      call, ReplyPart{.bytes = bytes, .code = code, .is_first = true, .is_last = true});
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
  explicit CallPool(base::MemoryBudget& budget) : pool_(sizeof(Call), budget) {}
  Call& acquire() noexcept {
    Call& call = *new (pool_.acquire()) Call;
    base::prefetch(pool_.next_free(), sizeof(Call));  // Requests come in rows.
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

 private:
  base::SlabPool pool_;
};

}  // namespace kvferry::call
