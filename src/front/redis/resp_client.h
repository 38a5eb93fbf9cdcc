// RespClient is the Redis side of a Session. It parses requests, checks permissions, dispatches,
// and holds the state of the connection: user, protocol version, database, transaction and
// subscriptions. The Session orders the replies and applies back-pressure.
//
//   bytes --> parser --> dispatch --+--> the target             GET, SET, ...
//                                   +--> the open transaction   after MULTI
//                                   +--> a method of this class AUTH, SELECT, SUBSCRIBE, ...
//                                   +--> a CommandHandler       CLIENT, ACL, INFO, ...
//
// WATCH and blocking commands hold a backend connection; see resp_pins.h.
//
// A request with an argument of 64 KiB or more is streamed to the target if its start is enough to
// route it, and is buffered otherwise. A request above the buffer limit is read, dropped and
// refused.
//
// Source:    redis.io, commands and protocol specification; texts as redis-server 7.0 has them.
// Lifetime:  owned by its session.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "acl/denial.h"
#include "call/call.h"
#include "call/redis_pin.h"
#include "call/target.h"
#include "front/output_limit.h"
#include "front/redis/key_lookahead.h"
#include "front/redis/pipeline_window.h"
#include "front/redis/resp_access.h"
#include "front/redis/resp_transaction.h"
#include "front/service.h"
#include "net/timer.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/reply_writer.h"
#include "protocol/resp/request_parser.h"
#include "takeover/client_state.h"

namespace kvferry::front {

class ClientCard;
class RequestLog;
class RespSubscriber;
class ServerLogin;
class SlowLane;
struct CommandHandler;
struct HelloRest;
class Session;
class UnblockAnswer;
struct RespPins;
struct TrackingMode;

class RespClient final : public call::ReplySink {
 public:
  using Args = std::span<const std::string_view>;

  explicit RespClient(Session& session);
  RespClient(const RespClient&) = delete;
  RespClient& operator=(const RespClient&) = delete;
  ~RespClient();

  /// The session has it now, and may be asked for something.
  void begin();
  /// Takes a request, or a piece of one, from the front of `bytes`; returns how many bytes, 0 when
  /// it cannot now.
  std::size_t consume(std::string_view bytes);
  /// A request has begun to be taken and has not ended.
  bool is_in_request() const { return intake_ != Intake::Whole; }
  /// The rest of the request that is being passed on is not wanted: it is read and dropped.
  void drop_rest();
  /// CLIENT KILL, and the end of its user: closes the connection.
  void kill();
  /// Its last request waits at a server until something comes.
  bool is_waiting() const;
  /// The client is gone: so is all that it keeps at the target.
  void let_go();
  /// CLIENT UNBLOCK of this client; who asks learns of the outcome by `answer`.
  void unblock(call::Unblocking how, const std::shared_ptr<UnblockAnswer>& answer);
  /// What the listener offers has changed: the next request is looked at closely.
  void check_again();
  /// Rules of users have changed: it is closed when its user is gone, or may not hear what the
  /// client hears.
  void follow_rules();
  /// A pause may have ended: what has waited for that goes on.
  void end_pause();
  /// Writes to its card how much lies in its buffers.
  void note_buffers();
  /// Lines of MONITOR that have come.
  std::string take_monitored();
  /// The client hears channels.
  bool is_subscribed() const;
  /// It hears nothing any more, without being told.
  void leave_hub();
  /// `is_pushed` applies the limits of subscribers to a client that receives invalidations.
  bool may_get_more(std::size_t unread_bytes, bool is_pushed = false);
  /// Returns true if the client has tracking on, or receives the invalidations of another.
  bool is_tracking() const;
  const PipelineWindow& window() const { return window_; }

  // An upgrade in place: resp_takeover.cc.

  /// Returns true while a transaction, WATCH or CLIENT REPLY SKIP awaits a further command.
  bool is_mid_exchange() const;
  void export_state(takeover::ClientState& state) const;
  /// Replaces begin(). Returns false if this process lacks the client's database or user.
  bool import_state(const takeover::ClientState& state);

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void prefetch(const call::Call& call) const override;
  void on_blocked(call::Call& call) override;

  /// The line for a client whose value came too slowly.
  static constexpr std::string_view kLateBodyLine =
      "-ERR kvferry: the rest of the request did not come in time\r\n";
  /// In place of a reply that was cut off before its turn came.
  static constexpr std::string_view kCutLine =
      "-UNAVAIL kvferry: connection lost after the command was sent; it may have run\r\n";

 private:
  friend class RespSubscriber;  // A part of it, for clients that listen.
  friend class SlowLane;        // Lets what follows a slow request wait.
  friend class ServerLogin;     // The same, for those whose servers judge who they are.
  class Control;
  class HookedAnswer;
  class Tracking;

  /// Of a client that has left much unread.
  struct OutputWatch {
    explicit OutputWatch(RespClient& client)
        : timer(net::Timer::Callback::to<&RespClient::on_output_timer>(&client)) {}
    OutputGuard guard;
    net::Timer timer;
    bool is_over = false;
  };
  enum class Intake : std::uint8_t {
    Whole,    // Requests come whole.
    Stream,   // One is being passed on while it comes.
    Discard,  // One is being swallowed.
  };
  /// What CLIENT REPLY has said.
  enum class Mute : std::uint8_t { Off, Next, This, On };

  // Requests out of bytes: resp_client.cc.
  std::size_t begin_long_request(const resp::RequestRun& run, std::string_view bytes);
  bool may_stream(const resp::RequestRun& run);
  std::size_t begin_stream(const resp::RequestRun& run, std::string_view bytes);
  std::size_t begin_discard(const resp::RequestRun& run, std::string_view refusal);
  std::size_t go_on(const resp::RequestRun& run, std::string_view bytes);
  std::size_t take_streamed(std::string_view bytes);
  void pass_piece(std::string_view bytes, bool is_last);
  void end_discard();
  std::size_t on_parse_failure(const resp::ParseFailure& failure, std::size_t size_bytes);

  /// Whether the request, which came whole, has to wait until all before it is answered.
  bool must_go_alone(const resp::RequestRun& run) const;

  // From requests to answers: resp_dispatch.cc.
  void dispatch(Args args, std::string_view bytes);
  void run(const redis::Command& command, Args args, std::string_view bytes);
  static std::string refused_text(const redis::Command& command);
  std::string refusal_of(const redis::Command& command) const;
  void answer_here(const redis::Command& command, Args args);
  void run_handler(const CommandHandler& handler, const redis::Command& command, Args args,
                   resp::ReplyWriter& reply);
  void dispatch_as_kvferry(Args args, resp::ReplyWriter& reply);
  void send_hooked(const redis::Request& request);
  redis::Request request_of(const redis::Command& command, Args args, std::string_view bytes);
  bool can_afford(const redis::Command& command);
  void send(const redis::Request& request);
  call::Call& make_call(const redis::Command& command);
  /// As make_call(), for a request that is sent on.
  call::Call& make_call(const redis::Request& request);
  void reject(const redis::Command& command, std::string_view error);
  void answer(const redis::Command& command, std::string_view reply);

  // What the client's user may do: resp_permissions.cc.
  bool may_administer() const;
  bool may_run(const redis::Command& command, Args args);
  bool may_pass(const redis::Command& command, Args args);
  bool is_slow(const redis::Command& command, Args args) const;
  void take_slow_lane();
  bool may_begin(const redis::Command& command, const resp::RequestRun& run);
  bool may_still_run(const RespTransaction& transaction);
  acl::Denial find_denial(const redis::Command& command, Args args, std::uint32_t arg_count);
  void deny(const redis::Command& command, Args args, const acl::Denial& denial);
  void note_denial(std::string_view reason, std::string_view object, std::string_view user);
  /// Where its requests go.
  call::Target& target() const;

  // CLIENT PAUSE and MONITOR: resp_console.cc.
  bool waits_for_pause(const resp::RequestRun& run);
  void monitor(Args args, resp::ReplyWriter& reply);
  void end_monitor();
  void report(const redis::Command& command, Args args) const;

  /// A command that changes the state of the connection. Other local commands: resp_handlers.h.
  using StateCommand = void (RespClient::*)(Args, resp::ReplyWriter&);
  static StateCommand find_state_command(const redis::Command& command);

  // The connection: resp_connection_commands.cc.
  void quit(Args args, resp::ReplyWriter& reply);
  void reset(Args args, resp::ReplyWriter& reply);
  void readonly(Args args, resp::ReplyWriter& reply);
  void readwrite(Args args, resp::ReplyWriter& reply);
  void select(Args args, resp::ReplyWriter& reply);
  void hello(Args args, resp::ReplyWriter& reply);
  void refuse_version(Args args, resp::ReplyWriter& reply) const;
  void write_hello(resp::ReplyWriter& reply) const;
  void end_hello(const HelloRest& rest, std::string& text);
  std::string_view read_database(std::string_view word, std::uint32_t& database) const;
  void begin_lane();
  void set_version(resp::Version version);
  void set_database(std::uint32_t database);

  // Transactions: resp_transaction.cc.
  void multi(Args args, resp::ReplyWriter& reply);
  void discard(Args args, resp::ReplyWriter& reply);
  void exec(Args args, resp::ReplyWriter& reply);
  void queue(const redis::Request& request);
  bool is_queued_by_server(const redis::Request& request);
  bool open_queue(const redis::Request& request);
  void send_word(call::Call& call, const redis::Command& command);
  void execute(const RespTransaction& transaction);
  void take_selected(const call::Call& call, memcache::ReplyCode code);
  void forget_transaction();
  void drop_transaction();

  // What it keeps at the target: resp_pins.cc.
  RespPins& pins();
  bool has_lost_pin() const;
  bool hold_pin(call::Call& call, const redis::Request& request);
  bool has_outstanding() const;
  void put_off();
  void watch(const redis::Request& request);
  void unwatch(Args args, resp::ReplyWriter& reply);
  void forget_pin();
  void forgo_pin();
  void select_at_pin(Args args, std::uint32_t database);
  void restart_watch_timer();
  void on_watcher_silent();
  void send_pinned(const redis::Request& request);
  void send_to_primary(const redis::Request& request);
  void wait(const redis::Request& request);
  void take_pinned_reply(call::Call& call, const call::ReplyPart& part);
  void end_waiting(call::Call& call);

  // Authentication: resp_login.cc.
  void authenticate(Args args, resp::ReplyWriter& reply);
  void begin_as_default();
  /// `by` is AUTH or HELLO. False: the error is written, or comes later.
  bool log_in(std::string_view name, std::string_view password, std::string_view by,
              resp::ReplyWriter& reply);
  bool may_stay();
  acl::UserPtr find_user(std::string_view name, std::string_view password) const;
  void refuse_login(std::string_view name, std::string_view by, resp::ReplyWriter& reply);
  void note_login(std::string_view name);
  bool import_login(const takeover::ClientState& state);
  bool is_guessing();
  void delay_reply(call::Call& call, std::string text);
  void send_late_reply();

  // Publish/subscribe: resp_subscriber_commands.cc.
  void subscribe(Args args, resp::ReplyWriter& reply);
  void unsubscribe(Args args, resp::ReplyWriter& reply);
  bool is_served_now(const redis::Command& command) const;
  void refuse_now(const redis::Resolution& found, Args args);
  void note_subscriptions();
  void on_output_timer();

  // CLIENT TRACKING: tracking/resp_tracking_commands.cc.
  void client_tracking(Args args, resp::ReplyWriter& reply);
  void client_caching(Args args, resp::ReplyWriter& reply);
  void client_get_redirect(Args args, resp::ReplyWriter& reply);
  void client_tracking_info(Args args, resp::ReplyWriter& reply);
  const TrackingMode& tracking_mode() const;
  void stop_tracking();
  void push_tracking_message(std::string_view message);

  const RespOptions& options() const;
  /// "host:port" of our end of the connection; empty when that cannot be told.
  std::string local_address() const;
  bool is_monitored() const;
  void keep_brief(call::Call& call, std::string_view bytes) const;
  RequestLog request_log() const;
  void note_queued();

  /// A reply that is held back, so that passwords cannot be guessed quickly.
  struct LateReply {
    explicit LateReply(net::Timer::Callback on_time) : timer(on_time) {}

    net::Timer timer;
    call::Call* call = nullptr;
    std::string text;
  };

  Session& session_;
  resp::RequestParser parser_;
  RespAccess access_;
  PipelineWindow window_;
  call::Target* own_target_ = nullptr;         // The pool of its user, for this request; or none.
  std::unique_ptr<SlowLane> slow_lane_;        // Since the first slow request.
  std::unique_ptr<ServerLogin> server_login_;  // Null: kvferry knows the users. Pins and channels
                                               // are its own, so it outlives them.
  std::shared_ptr<ClientCard> card_;
  std::unique_ptr<RespTransaction> transaction_;  // Since MULTI.
  std::unique_ptr<RespPins> pins_;                // Since the first of them.
  std::uint64_t rules_at_multi_ = 0;              // access_.changes() at that time.
  std::unique_ptr<net::Timer> pause_timer_;       // Once it had to wait for the end of a pause.
  std::unique_ptr<RespSubscriber> subscriber_;    // Since SUBSCRIBE.
  std::unique_ptr<Tracking> tracking_;            // Since CLIENT TRACKING ON.
  std::unique_ptr<OutputWatch> output_watch_;
  std::uint64_t streamed_left_ =
      0;                 // Bytes of the streamed argument, and its line end, that have not come.
  std::string refusal_;  // What the request that is being swallowed is answered with.
  std::unique_ptr<LateReply> late_reply_;
  std::uint32_t database_ = 0;
  std::uint32_t failed_logins_ = 0;        // In a row.
  std::optional<std::uint32_t> selected_;  // By the EXEC, or SELECT, that is outstanding.
  resp::Version version_ = resp::Version::Two;
  Intake intake_ = Intake::Whole;
  Mute mute_ = Mute::Off;
  KeyLookahead lookahead_;
  bool allows_replicas_ = false;  // It has sent READONLY.

  bool is_last_run_ = false;  // Nothing of the request follows the streamed argument.
  bool is_known_ = false;     // It has said who it is, or need not.
  bool is_silent_ = false;    // The request that is being handled is answered with nothing.
  bool is_put_off_ = false;   // The request that is being handled is to come again, later.
  bool was_put_off_ = false;  // It has been before.
};

}  // namespace kvferry::front
