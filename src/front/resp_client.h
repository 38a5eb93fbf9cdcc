// RespClient: the part of a session that speaks the Redis protocol: requests out of bytes, what the
// session itself answers, and where everything else goes. Order of replies, holding, streaming and
// death stay the Session's.
//
//   bytes --parser_--> arguments --> answered here, kept for EXEC, or sent to the target
//
// A client that watches keys, or waits for something to come, keeps more than requests at the
// target: resp_pins.h.
//
// A request with an argument of 64 KiB or more is passed on while it comes (Intake::Stream) where
// the target needs no more than its begin, and is waited for otherwise; what is larger than may be
// kept is swallowed, then refused.
//
// Source:    redis.io, commands and protocol specification; texts as redis-server 7.0 has them.
// Lifetime:  owned by its session.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "acl/denial.h"
#include "call/call.h"
#include "call/redis_pin.h"
#include "call/target.h"
#include "front/output_limit.h"
#include "front/resp_access.h"
#include "front/resp_transaction.h"
#include "front/service.h"
#include "net/timer.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/reply_writer.h"
#include "protocol/resp/request_parser.h"

namespace kvferry::front {

class ClientCard;
class LaterReply;
class RespSubscriber;
class ServerLogin;
class SlowLane;
struct ClientFilter;
struct HelloRest;
class Session;
class UnblockAnswer;
struct RespPins;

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
  void check_again() { access_.set_free(false); }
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
  bool may_get_more(std::size_t unread_bytes);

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
  static constexpr std::string_view kTooManyLine = "-ERR max number of clients reached\r\n";

 private:
  friend class RespSubscriber;  // A part of it, for clients that listen.
  friend class SlowLane;        // Lets what follows a slow request wait.
  friend class ServerLogin;     // The same, for those whose servers judge who they are.
  class HookedAnswer;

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

  /// What a request names, of which `args` have come.
  redis::Resolution resolve(Args args, std::uint32_t arg_count) const;
  /// Whether the request, which came whole, has to wait until all before it is answered.
  bool must_go_alone(const resp::RequestRun& run) const;

  // From requests to answers: resp_dispatch.cc.
  // Those that return a bool take nothing of a request when it is false: it comes again once all
  // before it is answered.
  void dispatch(Args args, std::string_view bytes);
  bool is_good(const redis::Resolution& found, Args args, std::string& error) const;
  void run(const redis::Command& command, Args args, std::string_view bytes);
  static std::string refused_text(const redis::Command& command);
  std::string refusal_of(const redis::Command& command) const;
  void answer_here(const redis::Command& command, Args args);
  bool write_answer(const redis::Command& command, Args args, resp::ReplyWriter& reply);
  void send_hooked(const redis::Request& request);
  redis::Request request_of(const redis::Command& command, Args args, std::string_view bytes);
  bool can_afford(const redis::Command& command);
  void send(const redis::Request& request);
  call::Call& make_call(const redis::Command& command);
  /// As make_call(), for a request that is sent on.
  call::Call& make_call(const redis::Request& request);
  std::shared_ptr<LaterReply> answer_later(Args args);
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

  // What operators see and steer: resp_console.cc.
  bool waits_for_pause(const resp::RequestRun& run);
  void monitor(Args args, resp::ReplyWriter& reply);
  void end_monitor();
  void report(const redis::Command& command, Args args);
  void report_queued();
  void report_long(const redis::Command& command, const resp::RequestRun& run);
  void note_late(const call::Call& call, base::Nanos taken);
  void log_late(const redis::Command& command, std::vector<std::string> words, base::Nanos taken,
                base::Millis at_server);

  // KVFERRY: resp_operator_commands.cc.
  void operate(Args args, resp::ReplyWriter& reply);
  void explain(Args args, resp::ReplyWriter& reply);
  void ask_backend(Args args, resp::ReplyWriter& reply);
  void ask_as_kvferry(Args args, resp::ReplyWriter& reply);
  void send_to_backend(std::string_view label, Args request, Args asked);

  // Keys of a slot, for those who see a cluster: resp_slot_commands.cc.
  void count_keys_in_slot(Args args, resp::ReplyWriter& reply);
  void get_keys_in_slot(Args args, resp::ReplyWriter& reply);
  std::function<call::Target*()> target_finder() const;
  void scan_slot(Args args, std::uint16_t slot, std::size_t keys_max,
                 std::function<std::string(const std::vector<std::string>&)> compose);

  // What is answered here.
  using Local = void (RespClient::*)(Args, resp::ReplyWriter&);
  static Local find_local(const redis::Command& command);

  // The connection: resp_connection_commands.cc.
  void ping(Args args, resp::ReplyWriter& reply);
  void echo(Args args, resp::ReplyWriter& reply);
  void quit(Args args, resp::ReplyWriter& reply);
  void reset(Args args, resp::ReplyWriter& reply);
  void select(Args args, resp::ReplyWriter& reply);
  void hello(Args args, resp::ReplyWriter& reply);
  void accept(Args args, resp::ReplyWriter& reply);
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
  void wait(const redis::Request& request);
  void take_pinned_reply(call::Call& call, const call::ReplyPart& part);
  void end_waiting(call::Call& call);
  void ask_to_unblock(const std::shared_ptr<ClientCard>& other, call::Unblocking how, Args args);

  // Users: resp_user_commands.cc.
  void authenticate(Args args, resp::ReplyWriter& reply);
  void run_acl(Args args, resp::ReplyWriter& reply);
  void run_acl_file(Args args, resp::ReplyWriter& reply);
  void answer_acl_of_servers(Args args, resp::ReplyWriter& reply) const;
  void begin_as_default();
  /// `by` is AUTH or HELLO. False: the error is written, or comes later.
  bool log_in(std::string_view name, std::string_view password, std::string_view by,
              resp::ReplyWriter& reply);
  void tell_of_rules(std::string_view name);
  bool may_stay();
  acl::UserPtr find_user(std::string_view name, std::string_view password) const;
  void refuse_login(std::string_view name, std::string_view by, resp::ReplyWriter& reply);
  void note_login(std::string_view name);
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

  // Clients: resp_client_commands.cc.
  void client_id(Args args, resp::ReplyWriter& reply);
  void client_get_name(Args args, resp::ReplyWriter& reply);
  void client_set_name(Args args, resp::ReplyWriter& reply);
  void client_set_info(Args args, resp::ReplyWriter& reply);
  void client_info(Args args, resp::ReplyWriter& reply);
  void client_list(Args args, resp::ReplyWriter& reply);
  void client_kill(Args args, resp::ReplyWriter& reply);
  std::int64_t kill_others(const ClientFilter& filter);
  /// The line about this client, as CLIENT LIST shows it.
  std::string card_text() const;
  void client_reply(Args args, resp::ReplyWriter& reply);
  void client_switch(Args args, resp::ReplyWriter& reply);
  void client_capabilities(Args args, resp::ReplyWriter& reply);
  void client_tracking(Args args, resp::ReplyWriter& reply);
  void client_tracking_info(Args args, resp::ReplyWriter& reply);
  void client_caching(Args args, resp::ReplyWriter& reply);
  void client_get_redirection(Args args, resp::ReplyWriter& reply);
  void client_unblock(Args args, resp::ReplyWriter& reply);
  bool set_name(std::string_view name, resp::ReplyWriter& reply);

  // The server: resp_server_commands.cc, and what find_server_command() has.
  void command_info(Args args, resp::ReplyWriter& reply);
  void info(Args args, resp::ReplyWriter& reply);
  bool send_with_keyspace(Args args, const std::string& text);
  void time(Args args, resp::ReplyWriter& reply);

  const RespOptions& options() const;
  /// "host:port" of our end of the connection; empty when that cannot be told.
  std::string local_address() const;
  bool is_monitored() const;
  void keep_brief(call::Call& call, std::string_view bytes) const;
  /// Of the loop, as cards have it.
  std::int64_t steady_ms() const;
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
  bool is_last_run_ = false;  // Nothing of the request follows the streamed argument.
  bool is_known_ = false;     // It has said who it is, or need not.
  bool is_silent_ = false;    // The request that is being handled is answered with nothing.
  bool is_put_off_ = false;   // The request that is being handled is to come again, later.
  bool was_put_off_ = false;  // It has been before.
};

}  // namespace kvferry::front
