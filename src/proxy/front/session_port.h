// SessionPort is the view that BinaryClient and Watcher have of their Session. They can start calls
// and add replies, but cannot reach its queue, its buffers or its connection.
//
// Threads: It is used on one worker.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/call/call.h"
#include "core/protocol/memcache/request_parser.h"

namespace kvferry::front {

class Service;

class SessionPort : public call::ReplySink {
 public:
  /// Framing is lost if the session cannot tell where the client's next request begins.
  enum class Framing : std::uint8_t { Intact, Lost };

  Service& service() const { return service_; }

  /// Returns true while the client has yet to authenticate.
  virtual bool is_locked() const = 0;
  virtual void set_locked(bool is_locked) = 0;
  virtual bool may_flush() const = 0;
  virtual void report_admin_command(std::string_view command) const = 0;

  /// If calls are outstanding, this returns true and stops parsing until all are answered.
  virtual bool hold_if_outstanding() = 0;
  /// Returns the number of unanswered requests.
  virtual std::size_t outstanding() const = 0;
  /// Stops parsing if too many calls are in flight.
  virtual void hold_if_full() = 0;
  /// Counts a request against this event-loop iteration's share, and calls hold_if_full().
  virtual void on_request_consumed() = 0;
  /// Discards the next `bytes` of input.
  virtual void skip_input(std::uint64_t bytes) = 0;
  /// Ignores all further input, and closes the connection after the outstanding replies.
  virtual void stop_input(Framing framing) = 0;

  /// Reserves the next place in the reply order for `request`. The caller must send the call.
  virtual call::Call& make_call(const memcache::Request& request) = 0;
  /// Passes a request with keys to the target. `call.sink` must be final.
  virtual void send(call::Call& call, const memcache::Request& request) = 0;
  /// Acts like send() for a request whose body is the next `body_bytes` of input.
  virtual void send_streamed(call::Call& call, const memcache::Request& request,
                             std::uint64_t body_bytes) = 0;
  /// Starts `stats <words>`. If the reply needs figures of a ring's servers, this returns the call
  /// that the caller must answer, and otherwise null.
  virtual call::Call* begin_stats(std::string_view words) = 0;
  /// Adds a complete reply behind those that are outstanding.
  virtual void answer_with(std::string_view bytes, memcache::ReplyCode code) = 0;

  /// Returns true if the session is open and its client keeps up with the output.
  virtual bool accepts_output() const = 0;
  /// Writes `bytes` at once, ahead of any outstanding reply.
  virtual void write(std::string_view bytes) = 0;

 protected:
  explicit SessionPort(Service& service) : service_(service) {}
  ~SessionPort() = default;

  Service& service_;
};

}  // namespace kvferry::front
