// What a client of Redis may do: the rules of its user, and those of the listener.
#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "front/redis/client_list.h"
#include "front/redis/client_registry.h"
#include "front/redis/redis_host.h"
#include "front/redis/resp_client.h"
#include "front/redis/resp_pins.h"
#include "front/redis/server_login.h"
#include "front/redis/slow_lane.h"
#include "front/session.h"
#include "protocol/redis_commands/command_errors.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/redis_commands/key_places.h"

namespace kvferry::front {

using acl::Denial;
using redis::Command;

namespace {

/// AUTH and its like are for everybody.
bool is_always_allowed(const Command& command) {
  return (command.flags & redis::kNoAuth) != 0;
}

/// The name for people; that of a command which the table does not have is what the client wrote.
std::string_view name_of(const Command& command, RespClient::Args args) {
  return &command == &redis::unknown_command() ? args[0].substr(0, redis::kErrorPartBytesMax)
                                               : command.name;
}

}  // namespace

/// Commands that touch everybody's data, or other clients, are for administrators. A user without a
/// role is one on the same machine.
bool RespClient::may_administer() const {
  const acl::Role role = access_.user().additions().role;
  return role == acl::Role::Admin ||
         (role == acl::Role::Unset &&
          (session_.service_.options_.allows_admin || is_local(session_.peer())));
}

/// Looks at all rules; `args` may be the first ones of `arg_count`.
Denial RespClient::find_denial(const Command& command, Args args, std::uint32_t arg_count) {
  const CommandLimits* const limits = options().limits.get();
  if (is_always_allowed(command)) {
    return {};
  }
  const bool is_open = limits != nullptr && limits->open.has(command, args);
  const bool is_ours =
      command.routing == redis::Routing::Local || command.routing == redis::Routing::Session;
  const bool is_gated = command.is_gated && (is_ours || server_login_ == nullptr);
  if ((limits != nullptr && limits->denied.has(command, args)) ||
      (is_gated && !is_open && !may_administer())) {
    return {.kind = Denial::Kind::Command};
  }
  if (server_login_ != nullptr) {
    return {};  // The server says the rest.
  }
  const acl::User& user = access_.user();
  if (user.has_everything()) {
    return {};
  }
  redis::KeyPlaces& keys = session_.service_.resp_keys_;
  redis::find_keys(command, args, arg_count, keys);
  // A SELECT within a transaction applies to the commands that are queued after it.
  const std::uint32_t database =
      transaction_ == nullptr ? database_ : transaction_->selected().value_or(database_);
  const acl::Denial denial =
      user.check({.command = command, .args = args, .keys = keys, .database = database});
  // That SELECT can still fail during EXEC, which leaves the command in the present database.
  return denial || database == database_
             ? denial
             : user.check({.command = command, .args = args, .keys = keys, .database = database_});
}

/// False: the client has been told why not, or is being closed.
bool RespClient::may_run(const Command& command, Args args) {
  if (server_login_ != nullptr) {
    return may_pass(command, args);
  }
  own_target_ = nullptr;
  if (!access_.renew()) {
    session_.phase_ = Session::Phase::Ending;  // Its user is gone, and so is its right to be here.
    return false;
  }
  if (const Denial denial = find_denial(command, args, static_cast<std::uint32_t>(args.size()))) {
    deny(command, args, denial);
    return false;
  }
  const bool goes_aside = options().slow_commands != nullptr && is_slow(command, args);
  if (goes_aside && has_outstanding()) {
    put_off();
    return false;
  }
  const acl::User& user = access_.user();
  const acl::Additions& additions = user.additions();
  const CommandLimits* const limits = options().limits.get();
  const bool has_limits = options().slow_commands != nullptr ||
                          additions.requests_per_second != 0 || !additions.pool.empty() ||
                          (limits != nullptr && !limits->denied.has_none());
  access_.set_free(user.has_everything() && !has_limits);
  if (additions.requests_per_second != 0 && !is_always_allowed(command) &&
      !user.meter().take_request(additions.requests_per_second,
                                 session_.service_.context_.loop.now())) {
    reject(command, "OVERLOAD kvferry: rate limit of user " + user.name());
    return false;
  }
  if (!additions.pool.empty()) {
    own_target_ = session_.service_.context_.commands.redis_pool(additions.pool);
    if (own_target_ == nullptr && !is_always_allowed(command)) {
      reject(command, "UNAVAIL kvferry: the pool of user " + user.name() + " is not there");
      return false;
    }
  } else if (goes_aside) {
    take_slow_lane();
  }
  return true;
}

/// Whether a request goes over connections that carry slow ones only. What belongs to a transaction
/// goes where that does.
bool RespClient::is_slow(const Command& command, Args args) const {
  const bool is_ours =
      command.routing == redis::Routing::Local || command.routing == redis::Routing::Session ||
      command.routing == redis::Routing::Blocked || command.routing == redis::Routing::Refused;
  return !is_ours && transaction_ == nullptr && pins_ == nullptr &&
         options().slow_commands->has(command, args);
}

/// For the request that is being handled, before which nothing of this client is outstanding.
void RespClient::take_slow_lane() {
  call::Target* const target =
      session_.service_.context_.redis_host->slow_lane(session_.service_.options_.resp);
  if (target == nullptr) {
    return;
  }
  if (slow_lane_ == nullptr) {
    slow_lane_ = std::make_unique<SlowLane>(*this);
  }
  slow_lane_->lead_to(*target);
  own_target_ = slow_lane_.get();
}

/// As may_run(), where the servers judge who may do what: the listener has a say all the same.
bool RespClient::may_pass(const Command& command, Args args) {
  const bool is_new = access_.renew();
  if (const Denial denial = find_denial(command, args, static_cast<std::uint32_t>(args.size()))) {
    deny(command, args, denial);
    return false;
  }
  const CommandLimits* const limits = options().limits.get();
  access_.set_free(is_new && (limits == nullptr || limits->denied.has_none()));
  return true;
}

/// Whether the rest of a long request, whose key is here, may be passed on while it comes. What
/// cannot be told yet is told when the request is whole.
bool RespClient::may_begin(const Command& command, const resp::RequestRun& run) {
  if (access_.is_free()) {
    return true;
  }
  if (server_login_ != nullptr) {
    return !find_denial(command, run.args, run.arg_count);
  }
  own_target_ = nullptr;
  if (!access_.renew()) {
    return false;
  }
  const acl::Additions& additions = access_.user().additions();
  return additions.requests_per_second == 0 && additions.pool.empty() &&
         !find_denial(command, run.args, run.arg_count);
}

/// Whether all of a transaction is allowed still. It was when it was queued, but rules may have
/// changed since.
bool RespClient::may_still_run(const RespTransaction& transaction) {
  if (access_.changes() == rules_at_multi_ || server_login_ != nullptr) {
    return true;
  }
  if (pins_ != nullptr && pins_->queueing != RespPins::Queueing::No) {
    return access_.is_free() && may_administer();  // The server has it; it cannot be read again.
  }
  if (transaction.selected() && access_.user().has_database_rules()) {
    return false;  // The check below knows only the database in which the transaction began.
  }
  const redis::Block block = transaction.block(version_, database_);
  resp::RequestParser parser({.stream_bytes_min = block.bytes.size() + 1});
  return std::ranges::all_of(block.commands, [&](const redis::QueuedCommand& queued) {
    const auto parsed = parser.parse(block.bytes.substr(queued.begin, queued.size_bytes));
    KVF_CHECK(parsed.is_done());  // It was parsed when it was queued.
    return !find_denial(*queued.command, parsed.value().args, queued.arg_count);
  });
}

void RespClient::deny(const Command& command, Args args, const Denial& denial) {
  static const Command* const kExec = redis::find_command("exec");
  const std::string_view name = name_of(command, args);
  session_.service_.stats_->denials.add(1);
  if (denial.kind != Denial::Kind::SortBy && denial.kind != Denial::Kind::SortGet) {
    note_denial(acl::denial_reason(denial.kind),
                denial.argument == 0 ? name : args[denial.argument], access_.user().name());
  }
  std::string error = acl::denial_error(denial.kind, name);
  if (&command == kExec) {
    forget_transaction();
    error.insert(0, "EXECABORT Transaction discarded because of: ");
  }
  reject(command, error);
}

void RespClient::note_denial(std::string_view reason, std::string_view object,
                             std::string_view user) {
  const ServiceContext& context = session_.service_.context_;
  std::string client =
      card_ == nullptr ? std::string() : client_line(*card_, steady_ms(context.loop.now()));
  context.users->denials().add({.reason = reason,
                                .context = transaction_ == nullptr ? "toplevel" : "multi",
                                .object = std::string(object),
                                .user = std::string(user),
                                .client = std::move(client)},
                               context.loop.now());
}

}  // namespace kvferry::front
