// LinkHost is the owner of a link, which supplies its settings and receives its events.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/call/call.h"
#include "proxy/backend/dialer.h"
#include "proxy/backend/failure_text.h"
#include "proxy/backend/greeting.h"
#include "proxy/backend/options.h"
#include "proxy/backend/stats.h"

namespace kvferry::backend {

class Link;

class LinkHost {
 public:
  virtual Dialer::Destination destination() const = 0;
  virtual const PoolOptions& options() const = 0;
  /// Returns the name of the backend in traces.
  virtual std::string_view label() const { return {}; }
  /// Must return the same object for as long as the host has links.
  virtual BackendStats& stats() = 0;
  virtual std::string failure_line(const Failure& failure) const = 0;
  virtual std::uint64_t random() = 0;
  /// Whether a failed link may reconnect without a call.
  virtual bool wants_reconnect() const = 0;
  /// Whether the server was lost within restart_wait, so that calls wait instead of failing.
  virtual bool awaits_return() const { return false; }
  /// Whether one more call may be retried. A true result spends that retry.
  virtual bool may_repeat() { return false; }
  /// Reserves a slot under the pool's connect_rate, and returns the wait until that slot.
  virtual base::Nanos reserve_connection() { return base::Nanos(0); }
  /// Whether the circuit breaker lets one more call through.
  virtual bool may_pass() { return true; }
  /// Whether the server has missed deletes, and must receive no other request until their replay.
  virtual bool is_withheld() const { return false; }
  /// Whether the host wants on_request_failed().
  virtual bool notes_failed_requests() const { return false; }
  /// Reports that `call`, which has sent or queued `request`, is about to fail.
  virtual void on_request_failed(const call::Call& /*call*/, std::string_view /*request*/,
                                 const Failure& /*failure*/) {}
  virtual const Greeting& greeting() const = 0;
  /// Reports whether the server has accepted the RESP version that the greeting asks for.
  virtual void on_version_told(bool /*has_version*/) {}
  /// Whether the server may get requests, given its reply to Greeting::Step::Run.
  virtual bool admits_run(std::string_view /*info*/) { return true; }
  /// Reports the first reply on a new connection, or the first one after timeouts.
  virtual void on_link_proven() = 0;
  /// Reports the end of a connection that had worked, even if no call was affected.
  virtual void on_link_lost() {}
  /// Reports a loss with calls outstanding, a failed attempt or timeouts, before the calls fail.
  virtual void on_link_failed(const Failure& failure) = 0;
  /// A Redis server's reply to `call`, or one of its replies, begins with `error`. The call's sink
  /// receives it next, and the host may replace that sink.
  virtual void on_error_reply(call::Call& /*call*/, std::string_view /*error*/) {}
  /// Whether exclusive links keep what they send, up to kUploadKeptBytesMax, as shared links do.
  virtual bool keeps_uploads() const { return false; }
  /// Reports that a client that does not read has blocked the link for kStallNotice.
  virtual void on_link_stalled(Link& link) = 0;
  /// Resends the read `request` on another link, because a client blocks the one where `call`
  /// waits. Only shared links ask for this, after on_link_stalled().
  virtual void ask_again(call::Call& call, std::string_view request) = 0;
  /// Reports that the last outstanding call was answered, but never within admit() or commit().
  virtual void on_link_empty(Link& link) = 0;

 protected:
  ~LinkHost() = default;
};

}  // namespace kvferry::backend
