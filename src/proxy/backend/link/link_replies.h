// LinkReplies divides the input of a Link into replies, and gives each to the call that it answers.
//
// Replies are matched to calls by order alone. A call that times out receives a failure, and its
// reply is discarded on arrival (late_replies.h). Malformed or unsolicited bytes close the link,
// and so does a reply that is missing for stall_timeout, so a reply never reaches the wrong
// request.
//
// Threads: one worker.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <string_view>

#include "core/protocol/memcache/reply_parser.h"
#include "proxy/backend/link/link_connection.h"
#include "proxy/backend/link/resp_reader.h"

namespace kvferry::backend {

/// A paused link is reported as stalled once its front call is this old, and then at this interval.
inline constexpr base::Millis kStallNotice{200};
inline constexpr base::Millis kStallNoticeMin{10};
/// Returns how long a pause of `call` may last. The time counts from the request, because others
/// would wait without end behind a reader that pauses often but briefly, or behind several readers.
inline base::Millis time_to_stall(const call::Call& call, base::SteadyTime now) {
  return std::max(kStallNoticeMin,
                  std::chrono::ceil<base::Millis>(call.origin.started + kStallNotice - now));
}

class LinkReplies {
 public:
  LinkReplies(LinkState& link, LinkConnection& connection)
      : link_(link),
        connection_(connection),
        resp_(link.is_redis() ? std::make_unique<RespReader>() : nullptr),
        is_timed_(link.use != LinkState::Use::Pinned) {}

  /// Delivers the unconsumed input and `bytes`, until a sink pauses. Returns false if the
  /// connection has closed meanwhile.
  bool take(std::string_view bytes);
  /// Forgets the reply that was being read.
  void restart();
  /// Forgets the latencies, because a new connection may lead to another server.
  void reset_gauge() { gauge_ = {}; }
  /// From now on the latency reflects a slow client, and not the server.
  void stop_timing() { is_timed_ = false; }

 private:
  /// Whether the next input answers the greeting, a check, or a call that has timed out.
  bool is_for_no_call() const { return !link_.dialer.is_connected() || link_.has_late_replies(); }
  /// Delivers whole parts from the front of `bytes`, and returns the number of bytes consumed.
  std::size_t deliver(std::string_view bytes);
  std::size_t deliver_memcache(std::string_view bytes);
  std::size_t deliver_resp(std::string_view bytes);
  /// Fails the link and returns true if `error`, the reply to `call`, refuses the connection.
  bool fail_if_refused(const call::Call& call, std::string_view error);
  /// Handles input that answers no waiting call: replies to the greeting, and late replies.
  void take_other(const memcache::ReplyChunk& chunk, std::string_view bytes);
  memcache::ReplyKind other_reply_kind() const;
  void drop_late(const memcache::ReplyChunk& chunk, std::string_view bytes);
  void fail_as_stray(std::string_view bytes);
  void fail_as_malformed(std::string_view bytes);
  void hand_over(call::Call& call, const memcache::ReplyChunk& chunk, std::string_view bytes);
  void hand_over_part(call::Call& call, memcache::ReplyCode code, std::string_view bytes,
                      bool is_first);
  void on_call_answered(call::Call& call);
  void check_step(memcache::Command command, memcache::ReplyCode code, std::string_view bytes);

  LinkState& link_;
  LinkConnection& connection_;
  std::unique_ptr<RespReader> resp_;  // It is null for a memcached server.
  memcache::ReplyParser parser_;
  net::QueueGauge gauge_;
  bool is_timed_;  // The latency reflects the server, which a blocking command's does not.
};

}  // namespace kvferry::backend
