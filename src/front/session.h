// Session: one client connection and the order of its replies. See README.md for how it holds and
// dies.
//
//   Open --on_end, quit, drain--> Ending --queue empty, output sent--> (gone)
//     \__________________________________ on_closed, broken reply --> Dead --queue empty--> (gone)
//
// Threads: one worker.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/carry_buffer.h"
#include "base/intrusive_list.h"
#include "call/call.h"
#include "front/connection_list.h"
#include "front/output_room.h"
#include "front/peer.h"
#include "front/service.h"
#include "front/watcher.h"
#include "net/loop.h"
#include "net/stream.h"
#include "net/timer.h"
#include "protocol/memcache/request_parser.h"
#include "protocol/memcache_binary/request.h"
#include "takeover/client_state.h"

namespace kvferry::front {

class RespClient;

/// Unsent output of a client from which its requests wait, and from which a streamed reply is
/// paused.
inline constexpr std::size_t kOutputWindowBytes = std::size_t{256} * 1024;
/// What a client may send while its last request waits at a server; then it is not read from until
/// that is answered.
inline constexpr std::size_t kWaitingBytesMax = std::size_t{1} << 20;
/// How much of a streamed value must come before its client gets ServiceOptions::body_timeout anew:
/// a client that sends single bytes holds a connection to a backend as one that sends nothing.
inline constexpr std::size_t kBodyProgressBytes = std::size_t{16} * 1024;

class Session final : public net::StreamHandler,
                      public call::ReplySink,
                      public call::BodySource,
                      public base::ListHook<SessionTag> {
 public:
  Session(Service& service, net::StreamPtr stream, call::ClientId client_id, bool is_counted);
  ~Session();

  /// Serves nothing: writes `line`, then closes.
  void reject(std::string_view line);
  /// Ends at the first gap in the client's requests, when all before it is answered. What waits in
  /// the socket counts as before it, and so does the rest of a request that has begun.
  void drain();
  /// Closes now; `reason` is for those that watch connections.
  void abort(std::string_view reason = "error");
  void set_peer(const PeerAddress& peer) { peer_ = peer; }
  /// A client of Redis, which is closed unless it logs in in time, where it has to.
  void await_first_login();
  /// The listener allows other commands than before.
  void check_again();
  const PeerAddress& peer() const { return peer_; }
  bool is_counted() const { return is_counted_; }
  bool is_idle_since(base::SteadyTime time) const {
    return queue_.empty() && listed_.last_active() < time && phase_ == Phase::Open &&
           !is_listening();
  }

  // An upgrade in place: session_takeover.cc.

  /// Starts no request after the current one, or after the open transaction. Returns true once the
  /// session has settled; until then, call it again in a later event-loop iteration.
  bool pause_for_takeover();
  void resume_after_takeover();
  /// Fills in `state` and returns the socket, or -1 if the connection cannot move. The session is
  /// unchanged and keeps the socket.
  int export_state(takeover::ClientState& state) const;
  /// Continues a connection of another process. Returns false if the session ends instead.
  bool import_state(const takeover::ClientState& state);
  /// Ends the session so that no write that has not run yet is ever acknowledged.
  void end_without_further_requests();

  // net::StreamHandler
  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_drained() override;

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;

  // call::BodySource
  void resume_body(call::Call& call) override;
  void discard_body(call::Call& call) override;

 private:
  // These classes are the Redis side of a session.
  friend class RespClient;
  friend class RespConnection;
  friend class RespSubscriber;

  enum class Phase : std::uint8_t { Open, Ending, Dead };
  /// What the client speaks; its first byte says so.
  enum class Wire : std::uint8_t { Unknown, Text, Binary, Resp };
  /// Reasons not to parse; bits.
  enum Hold : std::uint8_t {
    kInflight = 1,
    kOutput = 2,
    kBarrier = 4,
    kBody = 8,
    kTurn = 16,
    kPaused = 32,     // CLIENT PAUSE
    kHub = 64,        // SUBSCRIBE waits for its answer.
    kTakeover = 128,  // An upgrade in place. It takes effect only outside is_mid_exchange().
  };

  std::size_t consume(std::string_view bytes);
  std::size_t consume_one(std::string_view bytes);
  std::size_t consume_line(std::string_view bytes);
  bool begin_wire(char first);
  std::size_t pass_body(std::string_view bytes);
  void on_body_taken(call::Flow flow, std::size_t part_bytes);
  void send_streamed(call::Call& call, const memcache::Request& request, std::uint64_t body_bytes);
  void on_body_begun();
  void await_body();
  void await_body_after(std::size_t part_bytes);
  void cancel_body_timer();
  call::Call* forget_body();
  void on_body_late();
  bool guard_unfinished();
  void give_up_unfinished(std::string_view line);
  void await_login();
  void on_login_late();
  std::size_t on_parse_failure(const memcache::ParseFailure& failure, std::string_view bytes);
  /// False when the request must wait: nothing of it was taken.
  bool dispatch(const memcache::Request& request);
  bool dispatch_streamed(const memcache::Request& request);
  call::Call& make_call(const memcache::Request& request);
  call::Call& begin_call();
  /// Passes a request with keys to the target. `call.sink` must be final.
  void send(call::Call& call, const memcache::Request& request) {
    if (observe::Sampler* const sampler = service_.sampler_.get()) [[unlikely]] {
      if (sampler->exposes_keys()) {
        call.brief.keep(request.line);  // For the slow log.
      }
      sampler->observe(call, request);
    }
    service_.target_->send(call, request);
  }
  void answer_locally(const memcache::Request& request);
  void answer_stats(std::string_view words);
  void set_verbosity(const memcache::Request& request);
  bool administer(const memcache::Request& request);
  bool may_flush() const;
  void start_watching(std::string_view streams);
  void pass_watched();
  void answer_with(std::string_view line, memcache::ReplyCode code);
  bool is_sound(const memcache::Request& request);
  void authenticate(const memcache::Request& request);
  void refuse_before_login(const memcache::ParseFailure& failure);
  void refuse_memory(const memcache::Request& request);

  // Of clients that speak the binary protocol.
  std::size_t consume_packet(std::string_view bytes);
  std::size_t on_packet_failure(const memcache_binary::ParseFailure& failure);
  bool dispatch_packet(const memcache_binary::Request& packet);
  void send_packet(const memcache_binary::Request& packet);
  void pass_value_of_packet(call::Call& call, std::string_view bytes);
  void tell_of_late_packet();
  void answer_packet(const memcache_binary::Request& packet);
  void answer_packet_with(const memcache_binary::Request& packet, memcache_binary::Status status,
                          std::string_view text, memcache::ReplyCode code);
  void refuse_packet(const memcache_binary::Request& packet, memcache_binary::Status status);
  void answer_packet_stats(const memcache_binary::Request& packet);
  static bool may_pass_locked(const memcache_binary::Request& packet);
  void authenticate_packet(const memcache_binary::Request& packet);

  call::Flow take_reply(call::Call& call, const call::ReplyPart& part);
  call::Flow on_front_reply(call::Call& call, const call::ReplyPart& part);
  call::Flow on_early_reply(call::Call& call, const call::ReplyPart& part);
  void keep(call::Call& call, std::string_view bytes);
  void pass_stash(call::Call& call);
  void pass_stash_whole(call::Call& call);
  std::size_t output_window() const {
    return is_spilling_ ? std::max(spill_bytes_max(), room_.bytes()) : room_.bytes();
  }
  void pop_front();
  void pass_stashes();
  bool hoards_memory() const;
  bool hoards_early_replies() const;
  void on_answered();
  void resume_front();
  void pause(call::Call& call);
  void mark_paused(call::Call& call);

  void hold(Hold reason) { holds_ |= reason; }
  bool is_held() const { return holds_ != 0 && (holds_ != kTakeover || !is_mid_exchange()); }
  void unhold(Hold reason);
  void hold_if_full();
  void continue_parsing();
  void after_input();
  ConnectionState state_after_input() const;
  void update_reading();
  void guard_output();
  void arm_stall_timer();
  void watch_output();
  void on_output_look();
  std::size_t output_bytes_max() const;
  std::size_t spill_bytes_max() const;
  bool starts_spilling();
  bool is_memory_above(std::size_t percent) const;
  void discard_paused();
  bool is_in_body() const;
  bool is_input_over() const;
  bool is_waiting() const;
  void drop_rest_of_body();
  std::string_view cut_line() const;
  bool end_if_ready();
  void end();
  /// What becomes of replies that were written and not yet sent.
  enum class Farewell : std::uint8_t { DropOutput, SendOutput };
  void die(std::string_view reason, Farewell farewell = Farewell::DropOutput);
  void release_if_done();
  void on_stalled();
  void write(std::string_view bytes);
  std::size_t push(std::string_view bytes);
  base::ByteChain& place_of_message(std::size_t bytes);
  std::size_t unread_bytes() const;
  bool is_listening() const;
  bool is_mid_exchange() const;
  bool is_answered() const;
  bool is_movable() const;
  bool import_protocol(const takeover::ClientState& state);

  Service& service_;
  net::StreamPtr stream_;
  base::Fifo<call::Call, &call::Call::next_at_owner> queue_;
  memcache::RequestParser parser_;
  base::CarryBuffer carry_;
  net::Task task_;
  std::unique_ptr<net::Timer> stall_timer_;  // Only while a reply is paused for this client.
  std::unique_ptr<net::Timer> look_timer_;   // Armed while a client of Redis waits for its output.
  std::unique_ptr<net::Timer> body_timer_;   // Armed while the rest of a request is waited for.
  std::unique_ptr<net::Timer> login_timer_;  // Of a client of Redis that has to log in.
  call::Call* body_call_ = nullptr;          // Whose body is being received.
  std::uint64_t body_left_ = 0;              // Bytes of it still to come, with what ends it.
  std::uint64_t skip_left_ = 0;              // Bytes to swallow.
  std::size_t body_progress_bytes_ = 0;      // Of the body, since body_timer_ was armed.
  std::size_t early_bytes_ = 0;              // Of whole replies that wait for their turn.
  std::uint32_t body_opaque_ = 0;            // Of the packet that the body belongs to.
  memcache_binary::Opcode body_opcode_{};    // The same.
  std::unique_ptr<RespClient> resp_;         // Of a client that speaks the Redis protocol.
  std::unique_ptr<Watcher> watcher_;  // Of a client that gets log lines, and nothing else any more.
  PeerAddress peer_;
  call::ClientId client_id_;
  ConnectionEntry listed_;
  OutputRoom room_{kOutputWindowBytes};
  std::uint32_t inflight_ = 0;
  std::uint32_t turn_requests_ = 0;
  Phase phase_ = Phase::Open;
  Wire wire_ = Wire::Unknown;
  std::uint8_t holds_ = 0;
  bool is_parsing_ = false;   // Within consume(): this may not be released now.
  bool is_spilling_ = false;  // Others wait behind this client: take more than its windows.
  bool has_ended_ = false;    // The client will send no more.
  bool is_locked_ = false;    // It has not said who it is, and has to.
  bool is_draining_ = false;
  bool has_lost_framing_ = false;  // It is closed because of input that could not be parsed.
  bool is_counted_;                // By the limits of clients; a rejected one is not.
};

}  // namespace kvferry::front
