// Session is the transport of one client connection. It gives the input to its ProtocolClient,
// writes the replies in request order, applies back-pressure, and drains. README.md has its rules.
//
//   Open --on_end, quit, drain--> Ending --queue empty, output sent--> (gone)
//     \__________________________________ on_closed, broken reply --> Dead --queue empty--> (gone)
//
// Lifetime:  Its Service destroys it when the connection has closed and no call is outstanding.
// Threads:   It is used on one worker.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "core/base/intrusive_list.h"
#include "proxy/front/body_stream.h"
#include "proxy/front/protocol_client.h"
#include "proxy/front/session_port.h"

namespace kvferry::front {

struct SessionTag;

/// A client in a blocking command may send this much more. Then reading stops until the reply.
inline constexpr std::size_t kWaitingBytesMax = std::size_t{1} << 20;

class Session final : public SessionPort,
                      public net::StreamHandler,
                      public base::ListHook<SessionTag> {
 public:
  /// What a session is doing. All fields are false once its connection has closed.
  struct Activity {
    bool is_open = false;          // It may start further requests.
    bool awaits_replies = false;   // A call is outstanding, other than one blocking command.
    bool is_in_body = false;       // A part of a long request has yet to arrive.
    bool is_mid_exchange = false;  // It is in a body, a skipped line or a transaction.
    /// It uses TLS, is draining, or waits for messages, invalidations or a blocking command.
    bool is_tied_to_process = false;
    bool is_stream_at_rest = false;  // See net::Stream::is_at_rest().
  };

  /// A session that `is_counted` counts against the client limits. A rejected one does not.
  Session(SessionHost& host, net::StreamPtr stream, const PeerAddress& peer,
          call::ClientId client_id, bool is_counted);
  ~Session();

  /// Writes `line` and closes the connection without serving a request.
  void reject(std::string_view line);
  /// Closes the connection at the first pause in the client's requests, once all are answered.
  /// Requests that wait in the socket, and the rest of a partial request, are still served.
  void drain();
  /// Drains this session while its service goes on, and aborts it after the drain timeout. A
  /// client repeats unanswered requests elsewhere, so each request that takes effect gets its
  /// reply. A blocking command stops waiting, and stays unanswered unless it has found an element.
  void dismiss();
  /// Ends the session, and returns true, if it has reached the maximum age and has no request,
  /// reply, transaction or subscription open. The listener must have a maximum age.
  bool end_if_aged();
  /// Makes the next request pass all permission checks, because the listener's options changed.
  void check_again();
  /// Follows a reload that has changed the listener's routes. Later requests may use other
  /// connections, so they wait for the outstanding ones. A blocked write moves to the new routes.
  void follow_routes();
  bool is_counted() const { return is_counted_; }
  bool is_idle_since(base::SteadyTime time) const;

  Activity activity() const;
  /// Holds the input for kTakeover, after the current request or the open transaction.
  void pause_input();
  /// See Takeover::park_blocked().
  bool park_blocked();
  /// Undoes pause_input() and park_blocked().
  void resume();
  /// Returns what another process needs to continue the connection. The session must be open.
  takeover::ClientState export_state() const;
  /// Continues a connection of another process. Returns false if its database or user is missing.
  bool import_state(const takeover::ClientState& state);

  // net::StreamHandler
  void on_data(std::string_view bytes) override;
  std::span<char> input_space(std::span<char> scratch) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_drained() override;

  // SessionPort
  BodyStream& body() override;
  void end() override;
  void abort(std::string_view reason = "error",
             PendingOutput output = PendingOutput::Drop) override;

 private:
  // ReplyOwner
  std::string_view cut_line() const override { return client_->cut_line(); }
  void on_call_ended(call::Call& call) override;
  void on_answered() override;
  void on_output_grown() override { client_->on_output_grown(); }

  // The input side is in session_input.cc.
  void feed(std::string_view bytes);
  std::size_t consume_one(std::string_view bytes);
  void continue_parsing();
  void after_input();
  bool guard_unfinished();
  void update_reading();
  bool is_held() const {
    return holds_ != 0 && (holds_ != kTakeover || !activity().is_mid_exchange);
  }
  bool is_streaming() const { return body_ != nullptr && body_->call() != nullptr; }
  bool is_in_body() const;

  ProtocolClient::Activity client_activity() const;
  Watcher* watcher() const { return client_ == nullptr ? nullptr : client_->watcher().get(); }
  bool end_if_ready();
  void on_drain_late() { abort("role changed"); }
  void release_if_done();

  std::unique_ptr<ProtocolClient> client_;  // It is null until the first byte has arrived.
  std::unique_ptr<BodyStream> body_;
  std::unique_ptr<net::Timer> drain_timer_;  // Set by dismiss().
  bool is_parsing_ = false;  // The client is running, so the session must not be destroyed.
  bool has_ended_ = false;   // The client will send no more.
  bool is_counted_;
};

using SessionList = base::List<Session, SessionTag>;

/// `visit` may end the session that it is given, but no other.
void visit_sessions(SessionList& sessions, const std::function<void(Session&)>& visit);

}  // namespace kvferry::front
