// Decides whether a request of a Redis client is refused, answered locally or sent to the target.
#include <fmt/format.h>
#include <functional>
#include <string>
#include <vector>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/redis_commands/waiting.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/front/admin_commands.h"
#include "proxy/front/redis/commands/cluster_emulation.h"
#include "proxy/front/redis/commands/resp_handlers.h"
#include "proxy/front/redis/redis_host.h"
#include "proxy/front/redis/refusals.h"
#include "proxy/front/redis/resp_client.h"
#include "proxy/front/redis/resp_lookup.h"
#include "proxy/front/redis/resp_subscriber.h"
#include "proxy/front/redis/tracking/resp_tracking.h"

namespace kvferry::front {

using call::Call;
using redis::Command;
using redis::Id;
using redis::InMulti;
using redis::Routing;

namespace {

constexpr std::string_view kUnauthenticated = "NOAUTH Authentication required.";
constexpr std::string_view kAborted = "EXECABORT Transaction discarded because of: ";

/// Returns true if a command that is otherwise refused inside a transaction may run there, because
/// it concerns the whole server and `target` has only one. PUBSUB qualifies only in a ring, since
/// nothing else corrects its reply inside a transaction.
bool runs_on_sole_server(call::Target& target, const redis::Request& request, bool is_ring) {
  const Command& command = request.command;
  const bool is_about_server = command.routing == Routing::Broadcast
                                   ? is_ring || (command.flags & redis::kPubSub) == 0
                                   : command.id == Id::Info;
  call::BlockPlace place;
  return is_about_server && target.join(request, place).empty() && place.is_sole_server;
}

bool is_keyless(const redis::Request& request) {
  const Command& command = request.command;
  return command.key_rule == redis::KeyRule::Script
             ? request.args[2] == "0"
             : command.key_rule == redis::KeyRule::None || command.id == Id::Spublish;
}

}  // namespace

void RespClient::dispatch(Args args, std::string_view bytes) {
  is_silent_ = mute_ == Mute::On || mute_ == Mute::This;
  if (mute_ == Mute::Next) [[unlikely]] {
    mute_ = Mute::This;  // CLIENT REPLY SKIP itself gets no reply either.
    is_silent_ = true;
  }
  const redis::Resolution found =
      look_up_command(options(), args, static_cast<std::uint32_t>(args.size()));
  const Command& command = *found.command;
  client_info_->note_command(command.id, steady_ms(loop().now()));
  if (!login_.is_authenticated() && (command.flags & redis::kNoAuth) == 0) [[unlikely]] {
    reject(command, kUnauthenticated);
  } else if (!check_name_and_arity(options(), found, args, service_.resp_scratch_)) [[unlikely]] {
    reject(command, service_.resp_scratch_);
  } else if (subscriber_ != nullptr && !is_served_now(command)) [[unlikely]] {
    refuse_now(found, args);
  } else if (login_.access().is_free() && !command.is_gated) [[likely]] {
    run(command, args, bytes);
  } else if (may_run(command, args)) {
    if (command.is_gated) {
      service_.report_admin_command(session_, "redis", describe_admin_command(command, args));
    }
    run(command, args, bytes);
  } else if (command.id == Id::Select && !is_put_off_ && !is_in_multi()) {
    on_select_refused(args[1]);
  }
  if (mute_ == Mute::This && !is_put_off_) [[unlikely]] {
    mute_ = Mute::Off;
  }
  if (tracking_ != nullptr) [[unlikely]] {
    tracking_->on_dispatched(command);
  }
}

/// Runs a command that has passed all checks.
void RespClient::run(const Command& command, Args args, std::string_view bytes) {
  if (options().is_cluster_port && redirect(command, args)) [[unlikely]] {
    return;
  }
  if (command.key_rule == redis::KeyRule::Script && needs_script_check()) [[unlikely]] {
    run_checked_script(command, args);
    return;
  }
  // UNWATCH is queued like other commands, and has no effect there.
  if (is_in_multi() &&
      (command.in_multi == InMulti::Queued || command.in_multi == InMulti::NoEffect ||
       command.in_multi == InMulti::Refused)) [[unlikely]] {
    run_in_transaction(request_of(command, args, bytes));
    return;
  }
  const bool is_ours = command.routing == Routing::Local || command.routing == Routing::Session;
  const bool is_hooked = is_ours && options().hooked != nullptr && (*options().hooked)[command.id];
  if (command.routing == Routing::Refused) [[unlikely]] {
    reject(command, command_refusal(command, options()));
    return;
  }
  if (is_monitored() && !was_put_off_ && command.id != Id::Exec) [[unlikely]] {
    request_log().monitor(command, args);
  }
  if (is_ours && !is_hooked && command.id != Id::Watch) [[unlikely]] {
    answer_here(command, args);
    return;
  }
  const redis::Request request = request_of(command, args, bytes);
  const bool may_block =
      command.routing == Routing::Blocked || (command.flags & redis::kBlocking) != 0;
  if (is_hooked) [[unlikely]] {
    send_hooked(request);
  } else if (is_ours) [[unlikely]] {
    has_pinned_ = true;
    transaction().watch(request);
  } else if (may_block && redis::waiting_of(command, args).is_possible) [[unlikely]] {
    has_pinned_ = true;
    blocking_.send(request);
  } else {
    forward(request);
  }
}

void RespClient::forward(const redis::Request& request) {
  if (transaction_ != nullptr && transaction_->is_bound()) [[unlikely]] {
    transaction_->send(request);
  } else if (!options().is_routed || !is_keyless(request)) [[likely]] {
    send(request);
  } else if (!puts_off_keyless()) {
    send(request);
    follows_keyless_ = true;
  }
}

/// Answers with MOVED, and returns true, if another node is the primary of the first key.
bool RespClient::redirect(const Command& command, Args args) {
  if ((command.flags & redis::kPubSub) != 0) {
    return false;  // Every node has every channel.
  }
  std::size_t key_at = command.sole_key;
  if (key_at == 0 || key_at >= args.size()) {
    redis::KeyPlaces& keys = service_.resp_keys_;
    if (redis::find_keys(command, args, keys) != redis::KeyOutcome::Found || keys.is_empty()) {
      return false;
    }
    key_at = keys.all().front().index;
  }
  const std::uint16_t slot = worker().redis_host->key_slot(args[key_at]);
  const ClusterNode* const primary =
      options().cluster->redirect_for(slot, allows_replicas_ && redis::is_always_read(command));
  if (primary == nullptr) {
    return false;
  }
  // A redirect is no failure, so it does not count among the listener's error replies.
  const std::string line = fmt::format("-MOVED {} {}:{}\r\n", slot, primary->host, primary->port);
  note_rejection(command);
  stats().redirects.add(1);
  stats().resp.errors.add(line);
  if (!is_silent_) {
    session_.replies_.add_answer(line);
  }
  return true;
}

void RespClient::run_in_transaction(const redis::Request& request) {
  if ((request.command.flags & redis::kNoMulti) != 0) {
    reject(request.command, "ERR Command not allowed inside a transaction");
    return;
  }
  if (request.command.in_multi == InMulti::Refused &&
      !runs_on_sole_server(target(), request, options().is_ring)) {
    reject(request.command, std::string("ERR kvferry: ")
                                .append(request.command.name)
                                .append(" is not allowed inside a transaction"));
    return;
  }
  if (request.command.key_rule == redis::KeyRule::Script) {
    note_script(request.command);  // EXEC then attaches the rules.
  }
  has_pinned_ = has_pinned_ || options().transactions.mode == TransactionMode::Session;
  if (transaction_->queue(request) && tracking_ != nullptr) {
    tracking_->on_queued(request);
  }
}

/// Implements ConnectionControl for the duration of one command. It lives on the stack, so that a
/// connection needs no second vtable pointer.
class RespClient::Control final : public ConnectionControl {
 public:
  Control(RespClient& client, const Command& command) : client_(client), command_(command) {}

  Call& defer_reply() override { return client_.make_call(command_.id); }
  void hold_later_requests() override { client_.hold_later_requests(); }
  void close_after_reply() override { client_.close_after_reply(); }
  void set_reply_mode(ReplyMode mode) override {
    if (mode == ReplyMode::On) {
      client_.mute_ = Mute::Off;
      client_.is_silent_ = false;
    } else if (client_.mute_ != Mute::On) {
      client_.mute_ = mode == ReplyMode::Off ? Mute::On : Mute::Next;
    }
  }
  void publish_buffer_sizes() override { client_.note_buffers(); }
  bool revalidate_user() override { return client_.may_stay(); }
  std::string local_address() const override { return client_.local_address(); }
  call::Target& target() const override { return client_.target(); }
  std::function<call::Target*()> target_finder() const override {
    const Service& service = client_.service_;
    if (client_.login_.is_passthrough()) {
      return [login = client_.login_.backend_login()] { return &login->target(); };
    }
    if (client_.own_target_ == nullptr) {
      return [&service] { return service.target_; };
    }
    return [&service, pool = client_.login_.access().user().additions().pool] {
      return service.context_.commands.redis_pool(pool);
    };
  }

 private:
  RespClient& client_;
  const Command& command_;
};

void RespClient::run_handler(const CommandHandler& handler, const Command& command, Args args,
                             resp::ReplyWriter& reply) {
  Control control(*this, command);
  handler.run({.service = service_,
               .worker = worker(),
               .options = options(),
               .access = login_.access(),
               .client_info = *client_info_,
               .version = version_,
               .database = database_,
               .is_subscribed = is_subscribed(),
               .is_auth_passthrough = login_.is_passthrough(),
               .connection = control},
              args, reply);
}

/// PROXY is an alias of KVFERRY.
void RespClient::dispatch_as_kvferry(Args args) {
  std::vector<std::string_view> words(args.begin(), args.end());
  words.front() = "kvferry";
  dispatch(words, {});
  service_.resp_reply_.clear();  // The nested dispatch has already sent this reply.
}

/// Lets a script obtain the reply that the session would give to a hooked request.
class RespClient::HookedAnswer final : public OwnAnswer {
 public:
  HookedAnswer(RespClient& client, const redis::Request& request)
      : client_(client), request_(request) {}

  std::uint64_t client_id() const override { return request_.client_id; }
  const Command& command() const override { return request_.command; }
  bool append_to(std::string& reply) override {
    const CommandHandler* const handler = find_handler(request_.command);
    if (handler == nullptr || handler->hook_access == HookAccess::Denied) {
      return false;
    }
    resp::ReplyWriter writer(client_.version_, reply);
    client_.run_handler(*handler, request_.command, request_.args, writer);
    return true;
  }

 private:
  RespClient& client_;
  const redis::Request& request_;
};

/// Sends a locally answered command to the script that hooks it. The script may ask for the usual
/// reply.
void RespClient::send_hooked(const redis::Request& request) {
  HookedAnswer own(*this, request);
  RedisHost* const host = worker().redis_host;
  if (host != nullptr) {
    host->lend(&own);
  }
  send(request);
  if (host != nullptr) {
    host->lend(nullptr);
  }
}

void RespClient::answer_here(const Command& command, Args args) {
  std::string& text = service_.resp_reply_;
  text.clear();
  resp::ReplyWriter reply(version_, text);
  if (const CommandHandler* const handler = find_handler(command)) {
    run_handler(*handler, command, args, reply);
  } else if (!run_state_command(command, args, reply)) {
    reject(command,
           std::string("ERR kvferry: '").append(command.name).append("' is not available here"));
    return;
  }
  RespCommandStats& counts = stats().resp.of(command.id);
  counts.calls.add(is_put_off_ ? 0 : 1);
  if (text.empty()) {
    return;  // The reply is deferred, or the command has none.
  }
  counts.latency.record(loop().latency_of(base::Nanos(0)));
  counts.failed.add(text.front() == '-' ? 1 : 0);
  if (worker().console->is_late(base::Nanos(0))) {
    request_log().record_local(command, args);
  }
  answer(text);
}

/// Builds the request for a target. It is valid until the next call.
redis::Request RespClient::request_of(const Command& command, Args args, std::string_view bytes) {
  if (bytes.empty()) {  // An inline command must be encoded as RESP.
    std::string& scratch = service_.resp_scratch_;
    scratch.clear();
    resp::append_request(args, scratch);
    bytes = scratch;
  }
  return {.command = command,
          .args = args,
          .arg_count = static_cast<std::uint32_t>(args.size()),
          .bytes = bytes,
          .version = version_,
          .database = database_,
          .client_id = client_info_->id()};
}

void RespClient::send(const redis::Request& request) {
  if (can_afford(request.command)) [[likely]] {
    target().send(make_call_for(request), request);
  }
}

Call& RespClient::make_call_for(const redis::Request& request) {
  Call& call = make_call(request.command.id);
  keep_message_prefix(call, request.bytes);
  if (request.command.key_rule == redis::KeyRule::Script) [[unlikely]] {
    note_script(request.command);
    attach_script_rules(call);
  }
  if (request.command.routing != Routing::SingleKey) [[unlikely]] {
    call.origin.lists_own_slots = options().is_cluster_port;
    start_timing();
  }
  if (tracking_ != nullptr) [[unlikely]] {
    tracking_->on_request(call, request);
  }
  if (observe::Sampler* const sampler = service_.sampler_.get()) [[unlikely]] {
    sampler->observe(call, request);
  }
  return call;
}

/// The cache answers within the loop's iteration, during which the loop's clock stands still. A
/// request that can be slow therefore reads the real clock.
void RespClient::start_timing() {
  if (!options().has_servers) {
    timed_from_ = base::SteadyTime::clock::now();
  }
}

void RespClient::note_rejection(const Command& command) {
  stats().resp.of(command.id).rejected.add(1);
  if (transaction_ != nullptr) {
    transaction_->fail();
  }
}

void RespClient::reject(const Command& command, std::string_view error) {
  note_rejection(command);
  // As in Redis, a refused EXEC ends its transaction. Later commands would otherwise be queued.
  std::string aborted;
  if (command.id == Id::Exec) {
    error = error.starts_with(kAborted) ? error : aborted.append(kAborted).append(error);
    transaction().reset();
  }
  std::string& text = service_.resp_reply_;
  text.clear();
  resp::ReplyWriter(version_, text).error(error);
  answer(text);
}

/// Runs a command that changes the state of the connection. Returns false for any other command.
bool RespClient::run_state_command(const Command& command, Args args, resp::ReplyWriter& reply) {
  switch (command.id) {
    case Id::Auth:
      login_.auth(args, prepare_login(), service_.resp_reply_);
      return true;
    case Id::ClientCaching:
      client_caching(args, reply);
      return true;
    case Id::ClientGetredir:
      client_get_redirect(reply);
      return true;
    case Id::ClientTracking:
      client_tracking(args, reply);
      return true;
    case Id::ClientTrackinginfo:
      client_tracking_info(reply);
      return true;
    case Id::Discard:
      transaction().discard(reply);
      return true;
    case Id::Exec:
      exec(args, reply);
      return true;
    case Id::Hello:
      hello(args, reply);
      return true;
    case Id::Monitor:
      monitor(reply);
      return true;
    case Id::Multi:
      multi(reply);
      return true;
    case Id::Proxy:
      dispatch_as_kvferry(args);
      return true;
    case Id::Reset:
      reset(reply);
      return true;
    case Id::Select:
      select(args, reply);
      return true;
    case Id::Subscribe:
    case Id::Psubscribe:
    case Id::Ssubscribe:
      subscribe(command, args, reply);
      return true;
    case Id::Unsubscribe:
    case Id::Punsubscribe:
    case Id::Sunsubscribe:
      unsubscribe(command, args);
      return true;
    default:
      return run_simple_command(command, reply);
  }
}

/// Continues run_state_command() with the commands whose reply is always OK.
bool RespClient::run_simple_command(const Command& command, resp::ReplyWriter& reply) {
  if (command.id == Id::Quit) {
    close_after_reply();
  } else if (command.id == Id::Readonly || command.id == Id::Readwrite) {
    allows_replicas_ = command.id == Id::Readonly;
  } else if (command.id == Id::Unwatch) {
    transaction().unwatch();
  } else {
    return false;
  }
  reply.simple("OK");
  return true;
}

}  // namespace kvferry::front
