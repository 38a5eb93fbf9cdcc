// McpLink is one connection to a script's backend, with the FIFO of calls that await its replies.
//
// It passes through the Dialer's stages Preparing, until the address is known, Connecting, Checking
// and Up. After a failure it prepares again in the next iteration, or first rests in the stage Down
// if it is marked bad.
//
// The link validates a new connection with `version`, and queues calls until it is ready. A link
// that is marked bad fails calls at once, and stays bad until a connection is validated.
//
// It is separate from backend::Link because it follows memcached's proxy, whose rules for
// connecting, failing and validating replies differ. The two share only the Dialer.
//
// One call may carry several requests (Call::reply_count). Each counts separately in queue depths.
//
// Replies are matched to calls by order alone. Any doubt about the order closes the connection and
// fails its calls, so a late reply never reaches another request. Bytes that were read before a
// call was queued do not answer it.
//
// Source: docs/reference/routelib.md, "Backends".
// Lifetime: the host owns the link, and must not destroy it inside a callback. A call must stay
// alive until its last reply part.
// Threads: one worker.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/intrusive_list.h"
#include "core/call/call.h"
#include "core/protocol/memcache/any_reply_parser.h"
#include "proxy/backend/dialer.h"
#include "proxy/backend/stats.h"
#include "proxy/pool/mcp/mcp_failure.h"
#include "proxy/pool/mcp/mcp_health.h"
#include "proxy/pool/mcp/mcp_options.h"

namespace kvferry::pool {

class McpLink;

/// The owner of a link, which supplies its settings and receives its events.
class McpLinkHost {
 public:
  virtual const McpBackendOptions& options() const = 0;
  /// Returns an unset address while the name is unresolved.
  virtual const net::Address& address() const = 0;
  /// Asks the host to resolve the name again, because the link is about to connect. If address() is
  /// unset, the host must call on_address() later, and never inside this call.
  virtual void ask_address() = 0;
  /// Whether one more reply may be buffered.
  virtual bool has_reply_room() = 0;
  /// Reports the failure of a link that was not marked bad. Its calls are answered afterwards.
  /// `unread` holds up to kMcpUnreadBytesMax bytes.
  virtual void on_link_failed(McpFailure failure, std::size_t depth, std::string_view unread) = 0;
  /// Follows on_link_failed() if the link reconnects at once.
  virtual void on_link_retried() = 0;
  /// Follows on_link_failed() if the link is now marked bad.
  virtual void on_link_bad(bool is_flapping, base::Seconds pause) = 0;
  /// Reports that a link that was marked bad is healthy again.
  virtual void on_link_well() = 0;
  /// The last outstanding call of a retired link was answered.
  virtual void on_link_retired() = 0;

 protected:
  ~McpLinkHost() = default;
};

class McpLink final : public backend::DialerOwner, public call::ReplySource {
 public:
  using Stage = backend::Dialer::Stage;

  /// Connects at the end of this event-loop iteration. `lookups` must outlive the link.
  McpLink(McpLinkHost& host, net::Loop& loop, backend::LookupCounts& lookups);
  McpLink(const McpLink&) = delete;
  McpLink& operator=(const McpLink&) = delete;
  /// No call may be outstanding.
  ~McpLink();

  /// Whether calls fail at once.
  bool is_bad() const { return health_.is_bad() || is_retired_; }
  /// Queues `call`, and sends `bytes` as soon as the connection is ready. is_bad() must be false.
  void forward(call::Call& call, std::string_view bytes);
  /// Counts the replies that calls have asked for since the link was made.
  std::uint64_t replies_asked() const { return replies_asked_; }
  /// Whether any of the first `count` of those replies is still due.
  bool is_due(std::uint64_t count) const { return count > replies_asked_ - inflight_; }

  /// Reports that the DNS lookup has finished. The host's address() has the result. If that
  /// `has_moved`, an unfinished attempt to connect starts again.
  void on_address(bool has_moved = false);
  /// Stops reconnecting, and closes the connection once no call is outstanding.
  void retire();
  /// Fails outstanding calls and closes the connection. Call retire() first.
  void shut();

  Stage stage() const { return dialer_.stage(); }
  const McpHealth& health() const { return health_; }
  /// Returns the number of outstanding replies, including those of queued calls.
  std::uint32_t inflight() const { return inflight_; }

  // backend::DialerOwner
  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_drained() override;
  void on_wait_over() override;
  void on_too_slow() override;
  void on_wake() override;

  // call::ReplySource
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

 private:
  using CallFifo = base::Fifo<call::Call, &call::Call::next_at_target>;
  /// What report() needs to notify the host and the calls of a failed connection.
  struct Broken {
    McpFailure failure{};
    McpHealth::Verdict verdict;
    CallFifo calls;
    std::uint32_t depth = 0;
    std::string unread;
    bool is_silent = false;  // The link was already bad, or is retired.
    bool is_sent = false;    // The calls' requests had been written to the connection.
    bool is_begun = false;   // The first call has received some of its replies.
    bool is_cut = false;     // The first call has received part of a reply.
  };

  void start();
  void connect();
  void validate();
  void on_ready();
  std::size_t deliver(std::string_view bytes);
  std::uint32_t gather_row(const call::Call& call, std::string_view bytes,
                           memcache::ReplyChunk& chunk);
  bool hand_over(call::Call& call, const memcache::ReplyChunk& chunk, std::uint32_t replies,
                 std::string_view bytes, std::string_view rest);
  void count_lookups(const call::Call& call, memcache::ReplyCode code);
  bool pass_on(call::Call& call, const call::ReplyPart& part);
  void finish_replies(const call::Call& call, std::uint32_t replies);
  void continue_delivery();
  void take(std::string_view bytes);
  /// Returns the failure of the connection, if any, that follows a valid last part of a reply.
  std::optional<McpFailure> failure_behind(const call::Call& call, memcache::ReplyCode code,
                                           std::string_view rest) const;
  void fail(McpFailure failure, std::string_view unread) { report(give_up(failure, unread)); }
  /// Closes the connection and decides how to continue, but calls neither the host nor any sink.
  Broken give_up(McpFailure failure, std::string_view unread);
  void report(Broken broken);
  void close_stream();

  McpLinkHost& host_;
  net::Loop& loop_;
  backend::LookupCounts& lookups_;
  backend::Dialer dialer_;
  CallFifo calls_;
  base::ByteChain queued_;  // Requests that wait for the connection to be ready.
  memcache::AnyReplyParser parser_;
  net::Task start_task_;
  net::Task resume_task_;
  McpHealth health_;
  net::QueueGauge gauge_;
  base::SteadyTime quiet_since_{};  // The start of the silence while replies are due.
  std::uint64_t replies_asked_ = 0;
  std::uint32_t inflight_ = 0;
  std::uint32_t answerable_ = 0;  // Replies that were due at the last read.
  std::uint32_t begun_ = 0;       // Replies that the front call has received.
  bool is_retired_ = false;
  bool is_in_reply_ = false;    // Parts of a reply to the front call have been read.
  bool is_passed_on_ = false;   // At least one of those parts went to its sink.
  bool is_paused_ = false;      // The front call's sink returned Pause.
  bool is_discarding_ = false;  // The front call's sink wants no more parts.
};

}  // namespace kvferry::pool
