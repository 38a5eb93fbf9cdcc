// RespClient is the Redis side of a Session. It parses requests, checks permissions and dispatches.
// The Session orders the replies and applies back-pressure.
//
//   bytes --> parser --> dispatch --+--> the target         GET, SET, ...
//                                   +--> RespTransaction    MULTI to EXEC, WATCH
//                                   +--> RespBlocking       BLPOP, XREAD BLOCK, ...
//                                   +--> RespLogin          AUTH
//                                   +--> RespSubscriber     SUBSCRIBE, ...
//                                   +--> a CommandHandler   CLIENT, ACL, INFO, ...
//
// A request with an argument of 64 KiB or more is streamed to the target if its start is enough to
// route it, and is buffered otherwise. A request above the buffer limit is read, dropped and
// refused.
//
// The target is the pool, route or store behind the listener. A pin is a backend connection
// reserved for this client.
//
// Source:    redis.io, commands and protocol specification; error texts of redis-server 7.0.
// Lifetime:  Its Session owns it.
// Threads:   It is used on one worker.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/acl/denial.h"
#include "core/call/client_rules.h"
#include "core/net/timer.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/request_parser.h"
#include "core/takeover/client_state.h"
#include "proxy/front/output_limit.h"
#include "proxy/front/redis/key_lookahead.h"
#include "proxy/front/redis/pipeline_window.h"
#include "proxy/front/redis/refusals.h"
#include "proxy/front/redis/resp_blocking.h"
#include "proxy/front/redis/resp_connection.h"
#include "proxy/front/redis/resp_login.h"
#include "proxy/front/redis/resp_transaction.h"

namespace kvferry::front {

class ReplacedKeys;
class RespSubscriber;
struct CommandHandler;
struct TrackingMode;

class RespClient final : public RespConnection {
 public:
  /// The reply to a client that sends a streamed value too slowly.
  static constexpr std::string_view kLateBodyLine =
      "-ERR kvferry: the rest of the request did not come in time\r\n";

  explicit RespClient(Session& session);
  ~RespClient();

  /// Call this once the session has stored its pointer to the client, as it may send a call.
  void begin() { login_.begin(); }
  /// Consumes a request, or a part of one, from the front of `bytes`. Returns the number of bytes
  /// consumed, which is 0 if the request is incomplete or must wait.
  std::size_t consume(std::string_view bytes);
  /// Returns true if a request has been consumed in part.
  bool is_in_request() const { return intake_ != Intake::Whole; }
  /// Discards the rest of the request that is being streamed.
  void drop_rest();
  /// Closes the connection, after CLIENT KILL or the removal of its user.
  void kill() { session_.abort("normal"); }
  /// Releases the pins of a client that has disconnected.
  void let_go();
  RespBlocking& blocking() { return blocking_; }
  /// Makes the next request pass all permission checks, because the listener's options changed.
  void check_again();
  /// Closes the connection if its user was deleted or has lost access to a subscribed channel.
  void follow_rules();
  /// Retries the request that waits for the end of CLIENT PAUSE. It waits again if a pause remains.
  void end_pause() { session_.unhold(Session::kPaused); }
  /// Copies the sizes of the input and output buffers to the client's ClientInfo.
  void note_buffers();
  bool is_subscribed() const;
  /// Ends all subscriptions without notifying the client.
  void leave_hub();
  /// Returns false if `unread_bytes` of output exceed the client's limits; it is then closed soon.
  /// `is_pushed` applies the limits of subscribers to a client that receives invalidations.
  bool may_get_more(std::size_t unread_bytes, bool is_pushed = false);
  /// Returns true if the client has tracking on, or receives the invalidations of another.
  bool is_tracking() const;
  Reach reach() const;
  const PipelineWindow& window() const { return window_; }

  // These methods serve an upgrade in place.

  /// Returns true while a transaction, WATCH or CLIENT REPLY SKIP awaits a further command.
  bool is_mid_exchange() const;
  /// Returns true if the client relies on something that the next process would not know.
  bool is_tied_to_process() const {
    return is_tracking() || has_sent_script_ || selection_ != Selection::Granted ||
           options().reports_role;
  }
  void export_state(takeover::ClientState& state) const;
  /// Replaces begin(). Returns false if this process lacks the client's database or user.
  bool import_state(const takeover::ClientState& state);

  // RespConnection
  call::Call& make_call_for(const redis::Request& request) override;
  void reject(const redis::Command& command, std::string_view error) override;
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void prefetch(const call::Call& call) const override { session_.prefetch(call); }
  bool take_runs(call::Call& call, std::span<const std::string_view> runs) override;
  void on_blocked(call::Call& call) override { session_.on_blocked(call); }

 private:
  class Control;
  class HookedAnswer;
  class Tracking;

  /// Enforces the output limits of a client that reads slowly.
  struct OutputWatch {
    explicit OutputWatch(RespClient& client)
        : timer(net::Timer::Callback::to<&RespClient::on_output_timer>(&client)) {}
    OutputGuard guard;
    net::Timer timer;
    bool is_over = false;
  };
  /// What the client's scripts may call.
  struct ScriptRules {
    call::ClientRules rules;
    std::optional<std::uint64_t> user_changes;  // RespAccess::changes(), for which the rest holds.
    bool is_described = false;                  // `rules` is set.
    std::string check_argument;  // For acl::with_check(). It is empty until a script needs it.
    std::array<std::uint32_t, 2> check_databases{};  // Those for which it was made.
  };
  enum class Intake : std::uint8_t {
    Whole,    // No request has been consumed in part.
    Stream,   // A request is forwarded as it arrives.
    Discard,  // A request is read and dropped.
  };
  /// The mode of CLIENT REPLY. SKIP passes through Next and This.
  enum class Mute : std::uint8_t { Off, Next, This, On };

  // Parsing: resp_client.cc.
  std::size_t await_rest(std::string_view bytes);
  std::string refuse_for_size(std::uint64_t request_bytes);
  bool delete_replaced_keys();
  std::size_t skip_request(std::string_view refusal, std::string_view bytes);
  std::size_t begin_long_request(const resp::RequestRun& run, std::string_view bytes);
  bool may_stream(const resp::RequestRun& run);
  std::size_t begin_stream(const resp::RequestRun& run, std::string_view bytes);
  std::size_t begin_discard(const resp::RequestRun& run, std::string_view refusal);
  std::size_t go_on(const resp::RequestRun& run, std::string_view bytes);
  std::size_t take_streamed(std::string_view bytes);
  void take_piece(std::string_view bytes, bool is_last);
  std::size_t on_parse_failure(const resp::ParseFailure& failure, std::size_t size_bytes);

  // Dispatch: resp_dispatch.cc.
  void dispatch(Args args, std::string_view bytes);
  void run(const redis::Command& command, Args args, std::string_view bytes);
  bool redirect(const redis::Command& command, Args args);
  void note_rejection(const redis::Command& command);
  void forward(const redis::Request& request);
  void run_in_transaction(const redis::Request& request);
  void answer_here(const redis::Command& command, Args args);
  void run_handler(const CommandHandler& handler, const redis::Command& command, Args args,
                   resp::ReplyWriter& reply);
  bool run_state_command(const redis::Command& command, Args args, resp::ReplyWriter& reply);
  bool run_simple_command(const redis::Command& command, resp::ReplyWriter& reply);
  void dispatch_as_kvferry(Args args);
  void send_hooked(const redis::Request& request);
  redis::Request request_of(const redis::Command& command, Args args, std::string_view bytes);
  void send(const redis::Request& request);
  void start_timing();

  // Permissions: resp_permissions.cc.
  bool may_administer() const;
  bool is_reserved(const redis::Command& command, Args args) const;
  bool may_run(const redis::Command& command, Args args);
  bool is_slow(const redis::Command& command, Args args) const;
  void take_slow_lane();
  bool may_begin(const redis::Command& command, const resp::RequestRun& run);
  bool may_exec();
  bool may_stay();
  acl::Denial find_denial(const redis::Command& command, Args args, std::uint32_t arg_count);
  bool may_reach(const redis::Command& command);
  bool is_database_meant(const redis::Command& command);
  void deny(const redis::Command& command, Args args, const acl::Denial& denial);

  // Scripts: resp_scripts.cc.
  void run_checked_script(const redis::Command& command, Args args);
  bool needs_script_check() const;
  void note_script(const redis::Command& command);
  void renew_script_rules();
  void renew_check_argument();
  void attach_script_rules(call::Call& call);

  // CLIENT PAUSE and MONITOR: resp_console.cc.
  bool waits_for_pause(const resp::RequestRun& run);
  void monitor(resp::ReplyWriter& reply);

  // Commands that involve several parts: resp_connection_commands.cc.
  void reset(resp::ReplyWriter& reply);
  void select(Args args, resp::ReplyWriter& reply);
  void on_select_refused(std::string_view database);
  void warn_once(const redis::StoreRefusal& refusal);
  void multi(resp::ReplyWriter& reply);
  void exec(Args args, resp::ReplyWriter& reply);
  bool prepare_login();
  void hello(Args args, resp::ReplyWriter& reply);
  void end_hello(resp::Version version, const std::optional<std::string>& name, std::string& text);
  void set_version(resp::Version version);

  // Publish/subscribe: resp_subscriber_commands.cc.
  void subscribe(const redis::Command& command, Args args, resp::ReplyWriter& reply);
  void unsubscribe(const redis::Command& command, Args args);
  bool is_served_now(const redis::Command& command) const;
  void refuse_now(const redis::Resolution& found, Args args);
  void on_output_timer();

  // CLIENT TRACKING: tracking/resp_tracking_commands.cc.
  void client_tracking(Args args, resp::ReplyWriter& reply);
  void client_caching(Args args, resp::ReplyWriter& reply);
  void client_get_redirect(resp::ReplyWriter& reply);
  void client_tracking_info(resp::ReplyWriter& reply);
  const TrackingMode& tracking_mode() const;
  void stop_tracking();
  void push_tracking_message(std::string_view message);

  RespTransaction& transaction();
  bool is_in_multi() const { return transaction_ != nullptr && transaction_->is_open(); }

  resp::RequestParser parser_;
  RespLogin login_;
  PipelineWindow window_;
  RespBlocking blocking_;
  // These parts are made on first use, to keep an idle connection small.
  std::unique_ptr<RespTransaction> transaction_;
  std::unique_ptr<call::Target> slow_lane_;
  std::unique_ptr<net::Timer> pause_timer_;
  std::unique_ptr<RespSubscriber> subscriber_;
  std::unique_ptr<Tracking> tracking_;
  std::unique_ptr<OutputWatch> output_watch_;
  std::unique_ptr<ScriptRules> script_rules_;
  std::unique_ptr<ReplacedKeys> replaced_;  // Of the request that is being discarded.
  std::uint64_t rules_at_multi_ = 0;        // RespAccess::changes() at MULTI.
  std::uint64_t streamed_left_ = 0;  // Missing bytes of the streamed argument and its line end.
  std::string refusal_;              // The error for the request that is being discarded.
  base::SteadyTime timed_from_;      // See start_timing().
  Intake intake_ = Intake::Whole;
  Mute mute_ = Mute::Off;
  KeyLookahead lookahead_;
  bool is_last_run_ = false;  // The streamed argument ends the request.
  bool was_put_off_ = false;  // The current request has been dispatched before.
  bool has_pinned_ = false;   // The client has used a command that may need a pin.
  /// The client has sent EVAL, and may from now on send only the digest, as ioredis does.
  bool has_sent_script_ = false;
};

}  // namespace kvferry::front
