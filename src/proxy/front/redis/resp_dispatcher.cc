#include "proxy/front/redis/resp_dispatcher.h"

#include <fmt/format.h>
#include <functional>
#include <string>
#include <vector>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/redis_commands/waiting.h"
#include "proxy/front/admin_commands.h"
#include "proxy/front/redis/commands/cluster_emulation.h"
#include "proxy/front/redis/commands/resp_handlers.h"
#include "proxy/front/redis/redis_host.h"
#include "proxy/front/redis/refusals.h"
#include "proxy/front/redis/resp_lookup.h"
#include "proxy/front/redis/resp_state_commands.h"

namespace kvferry::front {

using call::Call;
using redis::Command;
using redis::Id;
using redis::InMulti;
using redis::Routing;

namespace {

constexpr std::string_view kUnauthenticated = "NOAUTH Authentication required.";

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

/// Implements ConnectionControl for the duration of one command. It lives on the stack, so that a
/// connection needs no second vtable pointer.
class HandlerControl final : public ConnectionControl {
 public:
  HandlerControl(RespParts& client, RespPermissions& permissions, const Command& command)
      : client_(client), permissions_(permissions), command_(command) {}

  Call& defer_reply() override { return client_.make_call(command_.id); }
  void hold_later_requests() override { client_.hold_later_requests(); }
  void close_after_reply() override { client_.session().stop_input(); }
  void set_reply_mode(ReplyMode mode) override {
    if (mode == ReplyMode::On) {
      client_.flags().mute = RespFlags::Mute::Off;
      client_.flags().is_silent = false;
    } else if (client_.flags().mute != RespFlags::Mute::On) {
      client_.flags().mute = mode == ReplyMode::Off ? RespFlags::Mute::On : RespFlags::Mute::Next;
    }
  }
  void publish_buffer_sizes() override { client_.note_buffers(); }
  bool revalidate_user() override { return permissions_.may_stay(); }
  std::string local_address() const override { return client_.local_address(); }
  call::Target& target() const override { return client_.target(); }
  std::function<call::Target*()> target_finder() const override {
    const SessionHost& host = client_.host();
    if (client_.login.is_passthrough()) {
      return [login = client_.login.backend_login()] { return &login->target(); };
    }
    if (!client_.has_own_target()) {
      return [&host] { return &host.target(); };
    }
    return [&host, pool = client_.login.access().user().additions().pool] {
      return host.context().commands.redis_pool(pool);
    };
  }

 private:
  RespParts& client_;
  RespPermissions& permissions_;
  const Command& command_;
};

void run_handler(RespParts& client, RespPermissions& permissions, const CommandHandler& handler,
                 const Command& command, RespParts::Args args, resp::ReplyWriter& reply) {
  HandlerControl control(client, permissions, command);
  handler.run({.service = client.host(),
               .worker = client.worker(),
               .options = client.options(),
               .access = client.login.access(),
               .client_info = client.client_info(),
               .version = client.version(),
               .database = client.database(),
               .is_subscribed = client.is_subscribed(),
               .is_auth_passthrough = client.login.is_passthrough(),
               .connection = control},
              args, reply);
}

/// Lets a script obtain the reply that the session would give to a hooked request.
class HookedAnswer final : public OwnAnswer {
 public:
  HookedAnswer(RespParts& client, RespPermissions& permissions, const redis::Request& request)
      : client_(client), permissions_(permissions), request_(request) {}

  std::uint64_t client_id() const override { return request_.client_id; }
  const Command& command() const override { return request_.command; }
  bool append_to(std::string& reply) override {
    const CommandHandler* const handler = find_handler(request_.command);
    if (handler == nullptr || handler->hook_access == HookAccess::Denied) {
      return false;
    }
    resp::ReplyWriter writer(client_.version(), reply);
    run_handler(client_, permissions_, *handler, request_.command, request_.args, writer);
    return true;
  }

 private:
  RespParts& client_;
  RespPermissions& permissions_;
  const redis::Request& request_;
};

}  // namespace

void RespDispatcher::dispatch(Args args, std::string_view bytes) {
  client_.flags().is_silent =
      client_.flags().mute == RespFlags::Mute::On || client_.flags().mute == RespFlags::Mute::This;
  if (client_.flags().mute == RespFlags::Mute::Next) [[unlikely]] {
    client_.flags().mute = RespFlags::Mute::This;  // CLIENT REPLY SKIP itself gets no reply either.
    client_.flags().is_silent = true;
  }
  const redis::Resolution found =
      look_up_command(client_.options(), args, static_cast<std::uint32_t>(args.size()));
  const Command& command = *found.command;
  client_.client_info().note_command(command.id, steady_ms(client_.loop().now()));
  if (!client_.login.is_authenticated() && (command.flags & redis::kNoAuth) == 0) [[unlikely]] {
    client_.reject(command, kUnauthenticated);
  } else if (!check_name_and_arity(client_.options(), found, args, client_.host().scratch().text))
      [[unlikely]] {
    client_.reject(command, client_.host().scratch().text);
  } else if (client_.subscriber != nullptr && !is_served_now(command)) [[unlikely]] {
    refuse_now(found, args);
  } else if (client_.login.access().is_free() && !command.is_gated) [[likely]] {
    run(command, args, bytes);
  } else if (permissions_.may_run(command, args)) {
    if (const std::string words = command.is_gated ? describe_admin_command(command, args) : "";
        !words.empty()) {
      client_.worker().commands.on_admin_command("redis", peer_text(client_.session().peer()),
                                                 words);
    }
    run(command, args, bytes);
  } else if (command.id == Id::Select && !client_.flags().is_put_off && !client_.is_in_multi()) {
    on_select_refused(client_, args[1]);
  }
  if (client_.flags().mute == RespFlags::Mute::This && !client_.flags().is_put_off) [[unlikely]] {
    client_.flags().mute = RespFlags::Mute::Off;
  }
  if (client_.tracking != nullptr && !client_.flags().is_put_off && !client_.is_in_multi())
      [[unlikely]] {
    client_.tracking->on_dispatched(command);
  }
}

/// In RESP2 a subscriber may run only a few commands, because it could not distinguish other
/// replies from messages.
bool RespDispatcher::is_served_now(const redis::Command& command) const {
  return client_.version() == resp::Version::Three || !client_.is_subscribed() ||
         command.name.ends_with("subscribe") || command.id == Id::Ping || command.id == Id::Quit ||
         command.id == Id::Reset;
}

void RespDispatcher::refuse_now(const redis::Resolution& found, Args args) {
  std::string text;
  if (found.state == redis::Resolution::State::UnknownCommand) {
    redis::append_unknown_command(args, text);
  } else {
    text = std::string("ERR Can't execute '")
               .append(found.command->name)
               .append(
                   "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are "
                   "allowed in this context");
  }
  client_.reject(*found.command, text);
}

/// Runs a command that has passed all checks.
void RespDispatcher::run(const Command& command, Args args, std::string_view bytes) {
  if (client_.options().is_cluster_port && redirect(command, args)) [[unlikely]] {
    return;
  }
  if (command.key_rule == redis::KeyRule::Script && permissions_.needs_script_check())
      [[unlikely]] {
    scripts().run_checked(command, args, [this](const redis::Request& request) {
      client_.is_in_multi() ? run_in_transaction(request) : forward(request);
    });
    return;
  }
  // UNWATCH is queued like other commands, and has no effect there.
  if (client_.is_in_multi() &&
      (command.in_multi == InMulti::Queued || command.in_multi == InMulti::NoEffect ||
       command.in_multi == InMulti::Refused)) [[unlikely]] {
    run_in_transaction(client_.request_of(command, args, bytes));
    return;
  }
  const bool is_ours = command.routing == Routing::Local || command.routing == Routing::Session;
  const bool is_hooked =
      is_ours && client_.options().hooked != nullptr && (*client_.options().hooked)[command.id];
  if (command.routing == Routing::Refused) [[unlikely]] {
    client_.reject(command, command_refusal(command, client_.options()));
    return;
  }
  if (client_.is_monitored() && !client_.flags().was_put_off && command.id != Id::Exec)
      [[unlikely]] {
    client_.request_log().monitor(command, args);
  }
  if (is_ours && !is_hooked && command.id != Id::Watch) [[unlikely]] {
    answer_here(command, args);
    return;
  }
  const redis::Request request = client_.request_of(command, args, bytes);
  const bool may_block =
      command.routing == Routing::Blocked || (command.flags & redis::kBlocking) != 0;
  if (is_hooked) [[unlikely]] {
    send_hooked(request);
  } else if (is_ours) [[unlikely]] {
    client_.flags().has_pinned = true;
    client_.make_transaction().watch(request);
  } else if (may_block && redis::waiting_of(command, args).is_possible) [[unlikely]] {
    client_.flags().has_pinned = true;
    client_.blocking.send(request);
  } else {
    forward(request);
  }
}

void RespDispatcher::forward(const redis::Request& request) {
  if (client_.transaction != nullptr && client_.transaction->is_bound()) [[unlikely]] {
    client_.transaction->send(request);
  } else if (!client_.options().is_routed || !is_keyless(request)) [[likely]] {
    send(request);
  } else if (!client_.puts_off_keyless()) {
    send(request);
    client_.flags().follows_keyless = true;
  }
}

/// Answers with MOVED, and returns true, if another node is the primary of the first key.
bool RespDispatcher::redirect(const Command& command, Args args) {
  if ((command.flags & redis::kPubSub) != 0) {
    return false;  // Every node has every channel.
  }
  std::size_t key_at = command.sole_key;
  if (key_at == 0 || key_at >= args.size()) {
    redis::KeyPlaces& keys = client_.host().scratch().keys;
    if (redis::find_keys(command, args, keys) != redis::KeyOutcome::Found || keys.is_empty()) {
      return false;
    }
    key_at = keys.all().front().index;
  }
  const std::uint16_t slot = client_.worker().redis_host->key_slot(args[key_at]);
  const ClusterNode* const primary = client_.options().cluster->redirect_for(
      slot, client_.flags().allows_replicas && redis::is_always_read(command));
  if (primary == nullptr) {
    return false;
  }
  // A redirect is no failure, so it does not count among the listener's error replies.
  const std::string line = fmt::format("-MOVED {} {}:{}\r\n", slot, primary->host, primary->port);
  client_.note_rejection(command);
  client_.stats().redirects.add(1);
  client_.stats().resp.errors.add(line);
  if (!client_.flags().is_silent) {
    client_.session().replies().add_answer(line);
  }
  return true;
}

void RespDispatcher::run_in_transaction(const redis::Request& request) {
  if ((request.command.flags & redis::kNoMulti) != 0) {
    client_.reject(request.command, "ERR Command not allowed inside a transaction");
    return;
  }
  if (request.command.in_multi == InMulti::Refused &&
      !runs_on_sole_server(client_.target(), request, client_.options().is_ring)) {
    client_.reject(request.command, std::string("ERR kvferry: ")
                                        .append(request.command.name)
                                        .append(" is not allowed inside a transaction"));
    return;
  }
  if (request.command.key_rule == redis::KeyRule::Script) {
    scripts().note(request.command);  // EXEC then attaches the rules.
  }
  client_.flags().has_pinned =
      client_.flags().has_pinned || client_.options().transactions.mode == TransactionMode::Session;
  if (client_.transaction->queue(request) && client_.tracking != nullptr) {
    client_.tracking->on_queued(request);
  }
}

/// PROXY is an alias of KVFERRY.
void RespDispatcher::dispatch_as_kvferry(Args args) {
  std::vector<std::string_view> words(args.begin(), args.end());
  words.front() = "kvferry";
  dispatch(words, {});
  client_.host().scratch().reply.clear();  // The nested dispatch has already sent this reply.
}

/// Sends a locally answered command to the script that hooks it. The script may ask for the usual
/// reply.
void RespDispatcher::send_hooked(const redis::Request& request) {
  HookedAnswer own(client_, permissions_, request);
  RedisHost* const host = client_.worker().redis_host;
  if (host != nullptr) {
    host->lend(&own);
  }
  send(request);
  if (host != nullptr) {
    host->lend(nullptr);
  }
}

void RespDispatcher::answer_here(const Command& command, Args args) {
  std::string& text = client_.host().scratch().reply;
  text.clear();
  resp::ReplyWriter reply(client_.version(), text);
  if (const CommandHandler* const handler = find_handler(command)) {
    run_handler(client_, permissions_, *handler, command, args, reply);
  } else if (command.id == Id::Multi) {
    multi(reply);
  } else if (command.id == Id::Exec) {
    exec(args, reply);
  } else if (command.id == Id::Proxy) {
    dispatch_as_kvferry(args);
  } else if (!run_state_command(client_, command, args, reply)) {
    client_.reject(
        command,
        std::string("ERR kvferry: '").append(command.name).append("' is not available here"));
    return;
  }
  RespCommandStats& counts = client_.stats().resp.of(command.id);
  counts.calls.add(client_.flags().is_put_off ? 0 : 1);
  if (text.empty()) {
    return;  // The reply is deferred, or the command has none.
  }
  counts.latency.record(client_.loop().latency_of(base::Nanos(0)));
  counts.failed.add(text.front() == '-' ? 1 : 0);
  if (client_.worker().console->is_late(base::Nanos(0))) {
    client_.request_log().record_local(command, args);
  }
  client_.answer(text);
}

void RespDispatcher::multi(resp::ReplyWriter& reply) {
  if (client_.make_transaction().multi(reply)) {
    permissions_.on_multi();
    if (client_.tracking != nullptr) {
      client_.tracking->on_multi();
    }
  }
}

void RespDispatcher::exec(Args args, resp::ReplyWriter& reply) {
  if (client_.is_in_multi() && !client_.transaction->names_key() && client_.puts_off_keyless()) {
    return;
  }
  if (client_.make_transaction().check_exec(client_.is_in_multi() && permissions_.may_exec(),
                                            reply)) {
    call::Call& call = client_.make_call(redis::Id::Exec);
    if (scripts_ != nullptr) {
      scripts_->attach_rules(call);
    }
    if (client_.tracking != nullptr) {
      client_.tracking->on_exec(call);
    }
    start_timing();
    client_.transaction->execute(call, args[0]);
  } else if (client_.is_monitored()) {
    client_.request_log().monitor(redis::command(redis::Id::Exec), args);
  }
}

void RespDispatcher::send(const redis::Request& request) {
  if (client_.can_afford(request.command)) [[likely]] {
    client_.target().send(make_call_for(request), request);
  }
}

Call& RespDispatcher::make_call_for(const redis::Request& request) {
  Call& call = client_.make_call(request.command.id);
  client_.keep_message_prefix(call, request.bytes);
  if (request.command.key_rule == redis::KeyRule::Script) [[unlikely]] {
    scripts().note(request.command);
    scripts_->attach_rules(call);
  }
  if (request.command.routing != Routing::SingleKey) [[unlikely]] {
    call.origin.lists_own_slots = client_.options().is_cluster_port;
    start_timing();
  }
  if (client_.tracking != nullptr && !client_.is_in_multi()) [[unlikely]] {
    client_.tracking->on_request(call, request);
  }
  if (observe::Sampler* const sampler = client_.host().sampler()) [[unlikely]] {
    sampler->observe(call, request);
  }
  return call;
}

/// The cache answers within the loop's iteration, during which the loop's clock stands still. A
/// request that can be slow therefore reads the real clock.
void RespDispatcher::start_timing() {
  if (!client_.options().has_servers) {
    timed_from_ = base::SteadyTime::clock::now();
  }
}

base::Nanos RespDispatcher::take_time_within_iteration() {
  return timed_from_ < client_.loop().now()
             ? base::Nanos(0)
             : base::SteadyTime::clock::now() - std::exchange(timed_from_, {});
}

RespScripts& RespDispatcher::scripts() {
  if (scripts_ == nullptr) {
    scripts_ = std::make_unique<RespScripts>(client_, permissions_);
  }
  return *scripts_;
}

}  // namespace kvferry::front
