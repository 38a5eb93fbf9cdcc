// RedirectedClient: the calls of one client while their route is in doubt. README.md has the
// invariants.
// A tracked call has been sent, and may need to be resent after a redirect or a failover. A held
// request waits unsent behind those, to keep the client's order. A scan searches the links (backend
// connections) for the client's calls that are not tracked yet.
//
// redirected_client.cc resends calls and releases held requests; redirected_client_replies.cc is
// the sink.
//
// Lifetime:  owned by the Redirector, which removes it in advance() only.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "core/call/call.h"
#include "core/request/client_queue.h"
#include "proxy/backend/failure_text.h"
#include "proxy/backend/link/unanswered_requests.h"
#include "proxy/pool/redis/redirects/routes.h"
#include "proxy/pool/redis/redirects/tracked_call.h"
#include "proxy/pool/redis/redirects/unrouted_call.h"

namespace kvferry::pool {

class Redirector;

/// The connections of one node for one RESP version and database.
struct LanePlace {
  RedisBackend& node;
  resp::Version version;
  std::uint32_t database;
};

class RedirectedClient final : private call::ReplySink, private call::ReplySource {
 public:
  /// `home` must outlive this object.
  explicit RedirectedClient(Redirector& home);
  RedirectedClient(const RedirectedClient&) = delete;
  RedirectedClient& operator=(const RedirectedClient&) = delete;

  /// Whether the client's new requests must be held.
  bool is_busy() const { return !calls_.empty() || !held_.empty() || needs_scan_; }
  /// Whether the client may have calls that are not tracked, and advance() depends on them.
  bool wants_scan() const { return needs_scan_ || (in_flight_ == 0 && is_busy()); }
  /// Holds the client's requests until its outstanding calls have ended.
  void request_scan();
  void on_scanned() { needs_scan_ = false; }
  bool tracks(const call::Call& call) const;

  /// Intercepts the reply to `call`, so that the call can follow a redirect. Returns the call's
  /// record, which is created on first use.
  TrackedCall& track(call::Call& call, backend::UnansweredRequests& requests,
                     const LanePlace& place);
  void hold(std::unique_ptr<UnroutedCall> request);
  /// Does what can be done now. Deadlines are checked if `is_tick` is set.
  void advance(bool is_tick);
  /// Fails the calls and requests that are on no link.
  void shut();

 private:
  using Number = TrackedCall::Number;
  /// The latest calls that have run on one key.
  struct Runs {
    Number any{};
    Number write{};
  };
  /// How the calls of one slot are sent in the current round.
  struct Turn {
    RedisBackend* node = nullptr;
    bool is_asking = false;
    bool is_closed = false;
  };

  // redirected_client.cc
  /// Calls `use` with each call in order. `use` may end and add calls.
  template <typename Use>
  void for_each_call(Use use) {
    for (auto at = calls_.begin(); at != calls_.end();) {
      const Number number = at->first;
      use(at->second);
      at = calls_.upper_bound(number);
    }
  }
  void check(TrackedCall& tracked);
  void send_round();
  void take_turn(TrackedCall& tracked, Turn& turn);
  RedisBackend* owner_of(const TrackedCall& tracked) const;
  /// Returns null while the call has to wait.
  RedisBackend* next_node(TrackedCall& tracked) const;
  bool is_overtaken(const TrackedCall& tracked) const;
  void note_run(const TrackedCall& tracked);
  void resend(TrackedCall& tracked, RedisBackend& node, bool is_asking);
  void write(TrackedCall& tracked, std::string_view request, std::uint32_t reply_count);
  std::string spelled_script(const TrackedCall& tracked) const;
  void release_held();
  void fail_held(UnroutedCall& held, const backend::Failure& failure);

  // redirected_client_replies.cc
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;
  static void resume_link(TrackedCall& tracked);
  void note_error(TrackedCall& tracked, std::uint32_t replies_left, const call::ReplyPart& part);
  static void note_repeats(TrackedCall& tracked);
  void on_declined(TrackedCall& tracked);
  void on_probed(TrackedCall& tracked, const call::ReplyPart& part);
  void on_failed(TrackedCall& tracked, const call::ReplyPart& part);
  void plan(TrackedCall& tracked);
  void start_waiting(TrackedCall& tracked);
  call::Flow pass_on(TrackedCall& tracked, const call::ReplyPart& part, bool is_end);
  call::Flow spool(TrackedCall& tracked, std::string_view bytes);
  /// Ends a call that did not run: with its own error if a client may see that, else with `reason`.
  void give_up(TrackedCall& tracked, std::string_view reason);
  void verify_by_slot_map(TrackedCall& tracked);
  void end_unverified(TrackedCall& tracked);
  void fail(TrackedCall& tracked, std::string_view reason, bool may_have_run);
  void answer_error(TrackedCall& tracked, const std::string& error, call::Failure failure);
  /// Gives the call back to its own sink and destroys `tracked`.
  call::Call& untrack(TrackedCall& tracked);
  void on_landed();
  void wake();

  Redirector& home_;
  std::map<Number, TrackedCall> calls_;
  std::unordered_map<const call::Call*, TrackedCall*> by_call_;
  request::ClientQueue<UnroutedCall> held_;
  std::unordered_map<std::size_t, Runs> runs_;  // By the hash of a key, or of a flushed node.
  Number last_number_ = 0;
  std::size_t in_flight_ = 0;
  std::size_t spooled_bytes_ = 0;
  std::size_t unread_bytes_ = 0;  // Spooled bytes that paused sinks have taken since any resumed.
  bool needs_scan_ = false;
  bool has_news_ = false;
};

}  // namespace kvferry::pool
