// From requests of a client of Redis to answers: who may ask, what is answered here, what goes to
// the target.
#include <functional>
#include <string>
#include <vector>

#include "front/admin_commands.h"
#include "front/redis/client_registry.h"
#include "front/redis/commands/resp_handlers.h"
#include "front/redis/console.h"
#include "front/redis/redis_host.h"
#include "front/redis/request_log.h"
#include "front/redis/resp_client.h"
#include "front/redis/resp_lookup.h"
#include "front/redis/server_login.h"
#include "front/redis/tracking/resp_tracking.h"
#include "front/session.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/redis_commands/request.h"
#include "protocol/resp/request_writer.h"

namespace kvferry::front {

using call::Call;
using redis::Command;
using redis::InMulti;
using redis::Routing;

namespace {

constexpr std::string_view kUnauthenticated = "NOAUTH Authentication required.";

/// "CLUSTER ADDSLOTS" of "cluster|addslots".
std::string capitals_of(std::string_view name) {
  std::string text(name);
  for (char& byte : text) {
    byte = byte == '|'                  ? ' '
           : byte >= 'a' && byte <= 'z' ? static_cast<char>(byte - 'a' + 'A')
                                        : byte;
  }
  return text;
}

/// UNWATCH is queued as others are, and has no effect there.
bool is_queued(const Command& command) {
  return command.in_multi == InMulti::Queued || command.in_multi == InMulti::NoEffect;
}

/// Whether `request`, which the command table refuses inside a transaction, is about the whole
/// server and `target` has only one. PUBSUB stays refused, because its reply needs correction.
bool runs_on_sole_server(call::Target& target, const redis::Request& request) {
  const Command& command = request.command;
  const bool is_about_server = command.routing == Routing::Broadcast
                                   ? (command.flags & redis::kPubSub) == 0
                                   : command.name == "info";
  call::BlockPlace place;
  return is_about_server && target.join(request, place).empty() && place.is_sole_server;
}

}  // namespace

call::Target& RespClient::target() const {
  return own_target_ == nullptr ? *session_.service_.target_ : *own_target_;
}

void RespClient::dispatch(Args args, std::string_view bytes) {
  is_silent_ = mute_ == Mute::On || mute_ == Mute::This;
  if (mute_ == Mute::Next) [[unlikely]] {
    mute_ = Mute::This;  // The command that said so is answered with nothing either.
    is_silent_ = true;
  }
  const redis::Resolution found =
      look_up_command(options(), args, static_cast<std::uint32_t>(args.size()));
  const Command& command = *found.command;
  if (card_ != nullptr) {
    card_->note_command(command.id, steady_ms(session_.service_.context_.loop.now()));
  }
  if (!is_known_ && (command.flags & redis::kNoAuth) == 0) [[unlikely]] {
    reject(command, kUnauthenticated);
  } else if (!check_name_and_arity(options(), found, args, session_.service_.resp_scratch_))
      [[unlikely]] {
    reject(command, session_.service_.resp_scratch_);
  } else if (subscriber_ != nullptr && !is_served_now(command)) [[unlikely]] {
    refuse_now(found, args);
  } else if (access_.is_free() && !command.is_gated) [[likely]] {
    run(command, args, bytes);
  } else if (may_run(command, args)) {
    if (command.is_gated) {
      session_.service_.report_admin_command(session_, "redis",
                                             describe_admin_command(command, args));
    }
    run(command, args, bytes);
  }
  if (mute_ == Mute::This && !is_put_off_) [[unlikely]] {
    mute_ = Mute::Off;
  }
  if (tracking_ != nullptr) [[unlikely]] {
    tracking_->on_dispatched(command);
  }
}

/// A command that may be asked for.
void RespClient::run(const Command& command, Args args, std::string_view bytes) {
  if (transaction_ != nullptr && is_queued(command)) [[unlikely]] {
    queue(request_of(command, args, bytes));
    return;
  }
  if (transaction_ != nullptr && command.in_multi == InMulti::Refused) [[unlikely]] {
    const redis::Request request = request_of(command, args, bytes);
    if (runs_on_sole_server(target(), request)) {
      queue(request);
    } else {
      reject(command, std::string("ERR kvferry: ")
                          .append(command.name)
                          .append(" is not allowed inside a transaction"));
    }
    return;
  }
  const bool is_ours = command.routing == Routing::Local || command.routing == Routing::Session;
  const bool is_hooked = is_ours && options().hooked != nullptr && (*options().hooked)[command.id];
  if (command.routing == Routing::Refused) [[unlikely]] {
    reject(command, refusal_of(command));
    return;
  }
  if (is_monitored() && !was_put_off_) [[unlikely]] {
    report(command, args);
  }
  if (is_ours && !is_hooked) [[unlikely]] {
    static const Command* const kWatch = redis::find_command("watch");
    if (&command == kWatch) {
      watch(request_of(command, args, bytes));
      return;
    }
    answer_here(command, args);
    return;
  }
  if (is_hooked) [[unlikely]] {
    send_hooked(request_of(command, args, bytes));
    return;
  }
  const bool may_wait =
      command.routing == Routing::Blocked || (command.flags & redis::kBlocking) != 0;
  if (pins_ != nullptr || may_wait) [[unlikely]] {
    send_pinned(request_of(command, args, bytes));
    return;
  }
  send(request_of(command, args, bytes));
}

std::string RespClient::refused_text(const Command& command) {
  return std::string("ERR kvferry: '").append(command.name).append("' is refused by the proxy");
}

/// Operators are told what they can do.
std::string RespClient::refusal_of(const Command& command) const {
  std::string text = refused_text(command);
  if (options().has_servers) {
    text.append("; operators may use KVFERRY BACKEND <label> ").append(capitals_of(command.name));
  }
  return text;
}

/// Implements ConnectionControl for the duration of one command. It lives on the stack, so that a
/// connection needs no second vtable pointer.
class RespClient::Control final : public ConnectionControl {
 public:
  Control(RespClient& client, const Command& command) : client_(client), command_(command) {}

  Call& defer_reply() override { return client_.make_call(command_); }
  void hold_later_requests() override { client_.session_.hold(Session::kBarrier); }
  void close_after_reply() override { client_.session_.phase_ = Session::Phase::Ending; }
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
    const Service& service = client_.session_.service_;
    if (client_.server_login_ != nullptr) {
      return [login = client_.server_login_->held()] { return &login->target(); };
    }
    if (client_.own_target_ == nullptr) {
      return [&service] { return service.target_; };
    }
    return [&service, pool = client_.access_.user().additions().pool] {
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
  handler.run({.service = session_.service_,
               .worker = session_.service_.context_,
               .options = options(),
               .access = access_,
               .card = card_.get(),
               .version = version_,
               .database = database_,
               .is_subscribed = is_subscribed(),
               .is_auth_passthrough = server_login_ != nullptr,
               .connection = control},
              args, reply);
}

/// PROXY is an alias of KVFERRY.
void RespClient::dispatch_as_kvferry(Args args, resp::ReplyWriter& /*reply*/) {
  std::vector<std::string_view> words(args.begin(), args.end());
  words.front() = "kvferry";
  dispatch(words, {});
  session_.service_.resp_reply_.clear();  // The nested dispatch has already sent this reply.
}

/// The answer that the session has to a request which a script is looking at.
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

/// A command of the session that a script answers, which may ask for the usual answer.
void RespClient::send_hooked(const redis::Request& request) {
  HookedAnswer own(*this, request);
  RedisHost* const host = session_.service_.context_.redis_host;
  if (host != nullptr) {
    host->lend(&own);
  }
  send(request);
  if (host != nullptr) {
    host->lend(nullptr);
  }
}

void RespClient::answer_here(const Command& command, Args args) {
  std::string& text = session_.service_.resp_reply_;
  text.clear();
  resp::ReplyWriter reply(version_, text);
  if (const CommandHandler* const handler = find_handler(command)) {
    run_handler(*handler, command, args, reply);
  } else if (const StateCommand state_command = find_state_command(command)) {
    (this->*state_command)(args, reply);
  } else {
    reject(command,
           std::string("ERR kvferry: '").append(command.name).append("' is not available here"));
    return;
  }
  RespCommandStats& stats = session_.service_.stats_->resp.of(command.id);
  stats.calls.add(is_put_off_ ? 0 : 1);
  if (text.empty()) {
    return;  // It is answered later, or with nothing.
  }
  stats.latency.record(base::Nanos(0));
  stats.failed.add(text.front() == '-' ? 1 : 0);
  if (session_.service_.console().is_late(base::Nanos(0))) {
    request_log().record_local(command, args);
  }
  answer(command, text);
}

/// What a target is sent; valid until the next one is made.
redis::Request RespClient::request_of(const Command& command, Args args, std::string_view bytes) {
  if (bytes.empty()) {  // It came inline.
    std::string& scratch = session_.service_.resp_scratch_;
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
          .client_id = card_ == nullptr ? 0 : card_->id()};
}

/// Counts a request that is passed on. False: there is no memory for it, and it is refused.
bool RespClient::can_afford(const Command& command) {
  if (session_.service_.context_.budget.is_exhausted()) [[unlikely]] {
    session_.service_.stats_->memory_refusals.add(1);
    reject(command, "OVERLOAD kvferry: memory limit reached");
    return false;
  }
  session_.service_.stats_->resp.of(command.id).calls.add(1);
  return true;
}

void RespClient::send(const redis::Request& request) {
  if (can_afford(request.command)) [[likely]] {
    target().send(make_call(request), request);
  }
}

Call& RespClient::make_call(const redis::Request& request) {
  Call& call = make_call(request.command);
  keep_brief(call, request.bytes);
  if (tracking_ != nullptr) [[unlikely]] {
    tracking_->on_request(call, request);
  }
  if (observe::Sampler* const sampler = session_.service_.sampler_.get()) [[unlikely]] {
    sampler->observe(call, request);
  }
  return call;
}

Call& RespClient::make_call(const Command& command) {
  Call& call = session_.begin_call();
  call.origin.allows_replicas = allows_replicas_;
  call.sink = this;
  call.redis_command = command.id;
  call.quiet = is_silent_ ? call::Quiet::All : call::Quiet::No;
  return call;
}

void RespClient::reject(const Command& command, std::string_view error) {
  session_.service_.stats_->resp.of(command.id).rejected.add(1);
  if (transaction_ != nullptr) {
    transaction_->fail();
  }
  std::string& text = session_.service_.resp_reply_;
  text.clear();
  resp::ReplyWriter(version_, text).error(error);
  answer(command, text);
}

void RespClient::answer(const Command& /*command*/, std::string_view reply) {
  if (reply.front() == '-') [[unlikely]] {
    session_.service_.stats_->resp.errors.add(reply);
  }
  if (!is_silent_) {
    session_.answer_with(reply, call::redis_reply_code(reply[0], reply[1]));
  }
}

RespClient::StateCommand RespClient::find_state_command(const Command& command) {
  struct Row {
    std::string_view name;
    StateCommand run;
  };
  using C = RespClient;
  static constexpr Row kRows[] = {
      {"auth", &C::authenticate},
      {"client|caching", &C::client_caching},
      {"client|getredir", &C::client_get_redirect},
      {"client|tracking", &C::client_tracking},
      {"client|trackinginfo", &C::client_tracking_info},
      {"discard", &C::discard},
      {"exec", &C::exec},
      {"hello", &C::hello},
      {"monitor", &C::monitor},
      {"multi", &C::multi},
      {"proxy", &C::dispatch_as_kvferry},
      {"psubscribe", &C::subscribe},
      {"punsubscribe", &C::unsubscribe},
      {"quit", &C::quit},
      {"readonly", &C::readonly},
      {"readwrite", &C::readwrite},
      {"reset", &C::reset},
      {"select", &C::select},
      {"ssubscribe", &C::subscribe},
      {"subscribe", &C::subscribe},
      {"sunsubscribe", &C::unsubscribe},
      {"unwatch", &C::unwatch},
      {"unsubscribe", &C::unsubscribe},
  };
  static const std::vector<StateCommand> kById = [] {
    std::vector<StateCommand> by_id(redis::command_count() + 1, nullptr);
    for (const Row& row : kRows) {
      by_id[redis::find_full_name(row.name)->id] = row.run;
    }
    return by_id;
  }();
  return kById[command.id];
}

}  // namespace kvferry::front
