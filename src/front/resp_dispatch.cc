// From requests of a client of Redis to answers: who may ask, what is answered here, what goes to
// the target.
#include <algorithm>
#include <array>
#include <chrono>
#include <iterator>
#include <vector>

#include "front/client_registry.h"
#include "front/console.h"
#include "front/later_reply.h"
#include "front/redis_host.h"
#include "front/resp_client.h"
#include "front/resp_server_commands.h"
#include "front/session.h"
#include "protocol/redis_commands/command_errors.h"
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

}  // namespace

/// Whether the request can be run as far as its name and its count tell; else `error` gets the
/// text.
bool RespClient::is_good(const redis::Resolution& found, Args args, std::string& error) const {
  error.clear();
  const bool is_unknown = found.state == redis::Resolution::State::UnknownCommand;
  if (is_unknown && (!options().passes_unknown || args.size() < 2)) {
    redis::append_unknown_command(args, error);
    return false;
  }
  return redis::check_count(found, args, static_cast<std::uint32_t>(args.size()), error);
}

call::Target& RespClient::target() const {
  return own_target_ == nullptr ? *session_.service_.redis_target_ : *own_target_;
}

void RespClient::dispatch(Args args, std::string_view bytes) {
  is_silent_ = mute_ == Mute::On || mute_ == Mute::This;
  if (mute_ == Mute::Next) [[unlikely]] {
    mute_ = Mute::This;  // The command that said so is answered with nothing either.
    is_silent_ = true;
  }
  const redis::Resolution found = resolve(args, static_cast<std::uint32_t>(args.size()));
  const Command& command = *found.command;
  if (card_ != nullptr) {
    card_->note_command(command.id, steady_ms());
  }
  if (!is_known_ && (command.flags & redis::kNoAuth) == 0) [[unlikely]] {
    reject(command, kUnauthenticated);
  } else if (!is_good(found, args, session_.service_.resp_scratch_)) [[unlikely]] {
    reject(command, session_.service_.resp_scratch_);
  } else if (subscriber_ != nullptr && !is_served_now(command)) [[unlikely]] {
    refuse_now(found, args);
  } else if ((access_.is_free() && !command.is_gated) || may_run(command, args)) [[likely]] {
    run(command, args, bytes);
  }
  if (mute_ == Mute::This && !is_put_off_) [[unlikely]] {
    mute_ = Mute::Off;
  }
}

/// A command that may be asked for.
void RespClient::run(const Command& command, Args args, std::string_view bytes) {
  if (transaction_ != nullptr && is_queued(command)) [[unlikely]] {
    queue(request_of(command, args, bytes));
    return;
  }
  if (transaction_ != nullptr && command.in_multi == InMulti::Refused) [[unlikely]] {
    reject(command, std::string("ERR kvferry: ")
                        .append(command.name)
                        .append(" is not allowed inside a transaction"));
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

/// What a session answers to `command`; false: there is nothing that does.
bool RespClient::write_answer(const Command& command, Args args, resp::ReplyWriter& reply) {
  if (const Local local = find_local(command)) {
    (this->*local)(args, reply);
    return true;
  }
  const ServerCommand about_server = find_server_command(command);
  if (about_server == nullptr) {
    return false;
  }
  about_server({.context = session_.service_.context_,
                .options = options(),
                .local_address = local_address()},
               args, reply);
  return true;
}

/// The answer that the session has to a request which a script is looking at.
class RespClient::HookedAnswer final : public OwnAnswer {
 public:
  HookedAnswer(RespClient& client, const redis::Request& request)
      : client_(client), request_(request) {}

  std::uint64_t client_id() const override { return request_.client_id; }
  const Command& command() const override { return request_.command; }
  bool append_to(std::string& reply) override {
    // Others change the connection, or are answered by other threads.
    static constexpr std::string_view kPlain[] = {"acl|cat",
                                                  "acl|users",
                                                  "acl|whoami",
                                                  "client|getname",
                                                  "client|id",
                                                  "command",
                                                  "command|count",
                                                  "command|docs",
                                                  "command|getkeys",
                                                  "command|getkeysandflags",
                                                  "command|info",
                                                  "command|list",
                                                  "echo",
                                                  "ping",
                                                  "time"};
    const bool is_plain = std::ranges::find(kPlain, request_.command.name) != std::end(kPlain);
    if (!is_plain && find_local(request_.command) != nullptr) {
      return false;
    }
    resp::ReplyWriter writer(client_.version_, reply);
    return client_.write_answer(request_.command, request_.args, writer);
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
  if (!write_answer(command, args, reply)) {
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
    log_late(command, slow_words(args, args.size()), base::Nanos(0), base::Millis(0));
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
  return call;
}

Call& RespClient::make_call(const Command& command) {
  Call& call = session_.begin_call();
  call.sink = this;
  call.redis_command = command.id;
  call.quiet = is_silent_ ? call::Quiet::All : call::Quiet::No;
  return call;
}

/// The request of `args`, which is being handled, is answered once other threads have said what.
std::shared_ptr<LaterReply> RespClient::answer_later(Args args) {
  return std::make_shared<LaterReply>(make_call(*redis::resolve(args).command),
                                      session_.service_.context_.loop.mailbox());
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

RespClient::Local RespClient::find_local(const Command& command) {
  struct Row {
    std::string_view name;
    Local local;
  };
  using C = RespClient;
  static constexpr Row kRows[] = {
      {"acl|cat", &C::run_acl},
      {"acl|deluser", &C::run_acl},
      {"acl|dryrun", &C::run_acl},
      {"acl|genpass", &C::run_acl},
      {"acl|getuser", &C::run_acl},
      {"acl|help", &C::run_acl},
      {"acl|list", &C::run_acl},
      {"acl|load", &C::run_acl_file},
      {"acl|log", &C::run_acl},
      {"acl|save", &C::run_acl_file},
      {"acl|setuser", &C::run_acl},
      {"acl|users", &C::run_acl},
      {"acl|whoami", &C::run_acl},
      {"auth", &C::authenticate},
      {"client|caching", &C::client_caching},
      {"client|capa", &C::client_capabilities},
      {"client|getname", &C::client_get_name},
      {"client|getredir", &C::client_get_redirection},
      {"client|id", &C::client_id},
      {"client|info", &C::client_info},
      {"client|kill", &C::client_kill},
      {"client|list", &C::client_list},
      {"client|no-evict", &C::client_switch},
      {"client|no-touch", &C::client_switch},
      {"client|reply", &C::client_reply},
      {"client|setinfo", &C::client_set_info},
      {"client|setname", &C::client_set_name},
      {"client|tracking", &C::client_tracking},
      {"client|trackinginfo", &C::client_tracking_info},
      {"client|unblock", &C::client_unblock},
      {"cluster|countkeysinslot", &C::count_keys_in_slot},
      {"cluster|getkeysinslot", &C::get_keys_in_slot},
      {"command", &C::command_info},
      {"command|count", &C::command_info},
      {"command|docs", &C::command_info},
      {"command|getkeys", &C::command_info},
      {"command|getkeysandflags", &C::command_info},
      {"command|help", &C::command_info},
      {"command|info", &C::command_info},
      {"command|list", &C::command_info},
      {"discard", &C::discard},
      {"echo", &C::echo},
      {"exec", &C::exec},
      {"hello", &C::hello},
      {"info", &C::info},
      {"kvferry|admit", &C::operate},
      {"kvferry|backend", &C::ask_backend},
      {"kvferry|backends", &C::operate},
      {"kvferry|config", &C::operate},
      {"kvferry|drain", &C::operate},
      {"kvferry|eject", &C::operate},
      {"kvferry|explain", &C::explain},
      {"kvferry|lanes", &C::operate},
      {"kvferry|pools", &C::operate},
      {"kvferry|reload", &C::operate},
      {"kvferry|topology", &C::operate},
      {"kvferry|version", &C::operate},
      {"monitor", &C::monitor},
      {"multi", &C::multi},
      {"ping", &C::ping},
      {"proxy", &C::ask_as_kvferry},
      {"psubscribe", &C::subscribe},
      {"punsubscribe", &C::unsubscribe},
      {"quit", &C::quit},
      {"readonly", &C::accept},
      {"readwrite", &C::accept},
      {"reset", &C::reset},
      {"select", &C::select},
      {"ssubscribe", &C::subscribe},
      {"subscribe", &C::subscribe},
      {"sunsubscribe", &C::unsubscribe},
      {"time", &C::time},
      {"unwatch", &C::unwatch},
      {"unsubscribe", &C::unsubscribe},
  };
  static const std::vector<Local> kById = [] {
    std::vector<Local> by_id(redis::command_count() + 1, nullptr);
    for (const Row& row : kRows) {
      by_id[redis::find_full_name(row.name)->id] = row.local;
    }
    return by_id;
  }();
  return kById[command.id];
}

}  // namespace kvferry::front
