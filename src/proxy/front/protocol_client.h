// ProtocolClient is all that a Session knows of its client's protocol. An implementation parses the
// requests, sends them as calls, and receives their replies. There are three: TextClient and
// BinaryClient for memcached, and RespClient for Redis.
//
// Lifetime: Its Session owns it from the client's first byte on, and outlives all calls.
// Threads:  It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "core/call/call.h"
#include "core/takeover/client_state.h"
#include "proxy/front/session_port.h"
#include "proxy/front/watcher.h"

namespace kvferry::front {

class ProtocolClient : public call::ReplySink {
 public:
  struct Activity {
    bool is_subscribed = false;
    bool is_tracking = false;  // The client receives invalidations, or causes another's.
    bool is_blocked = false;   // The client is in a blocking command.
    /// The client has begun something that cannot continue on another connection.
    bool is_mid_exchange = false;
    /// The client relies on something that the next process would not know.
    bool is_tied_to_process = false;
  };
  /// Why the session gives up a request whose end has not arrived.
  enum class Unfinished : std::uint8_t { Late, OutOfMemory };

  ProtocolClient(const ProtocolClient&) = delete;
  ProtocolClient& operator=(const ProtocolClient&) = delete;
  virtual ~ProtocolClient() = default;

  SessionPort& session() const { return session_; }
  SessionHost& host() const { return host_; }
  /// Is set after `watch` or MONITOR.
  std::unique_ptr<Watcher>& watcher() { return watcher_; }

  /// Runs before the first consume(), and may send a call.
  virtual void begin() {}
  /// Consumes a request, or a part of one, from the front of `bytes`. Returns the number of bytes
  /// consumed, which is 0 if the request is incomplete or must wait.
  virtual std::size_t consume(std::string_view bytes) = 0;
  /// Returns true if the parser has consumed a part of a request, and has yet to find its end.
  virtual bool is_in_request() const { return false; }
  virtual Activity activity() const = 0;
  /// Returns true if the client refuses large buffered requests itself, so that the session need
  /// not limit their memory and time.
  virtual bool limits_own_requests() const { return false; }
  /// Returns true if a large read would save copying the next requests.
  virtual bool wants_large_reads() const { return false; }
  /// Returns true if the replies to `calls` requests are expected to be too large together.
  virtual bool is_window_full(std::uint32_t /*calls*/) const { return false; }
  /// Returns the error that replaces a reply which broke off before any of it was sent.
  virtual std::string_view cut_line() const = 0;

  /// The session is about to end, because the body of `call` has not arrived in time. No part of
  /// the reply has been sent.
  virtual void report_late_body(const call::Call& call) = 0;
  /// The session is about to end, because it gives up a buffered request.
  virtual void report_unfinished(Unfinished /*cause*/) {}
  /// The rest of the request that is being streamed has no receiver.
  virtual void on_body_dropped() {}
  /// The unread output is beyond its window.
  virtual void on_output_grown() {}
  /// The listener's options have changed, so the next request must pass all permission checks.
  virtual void check_again() {}
  /// The listener's routes have changed while calls were outstanding.
  virtual void follow_routes() {}
  /// See Takeover::park_blocked().
  virtual bool park_blocked() { return true; }
  virtual void resume_blocked() {}
  /// The listener's role has changed, and the session drains.
  virtual void on_dismissed() {}
  /// The connection is about to close, so nothing may write to it any more.
  virtual void on_closing() {}
  /// The connection has closed. Calls that only wait for the client must end now.
  virtual void on_closed() {}

  // These two methods serve an upgrade in place.
  virtual void export_state(takeover::ClientState& state) const = 0;
  /// Replaces begin(). Returns false if this process lacks the client's database or user.
  virtual bool import_state(const takeover::ClientState& state) = 0;

  // call::ReplySink
  void on_blocked(call::Call& call) final { session_.replies().on_blocked(call); }

 protected:
  explicit ProtocolClient(SessionPort& session) : session_(session), host_(session.host()) {}

  SessionPort& session_;
  SessionHost& host_;
  std::unique_ptr<Watcher> watcher_;
};

}  // namespace kvferry::front
