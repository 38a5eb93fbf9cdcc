// Checks the requests of a Redis client against the rules of its user and of the listener.
#include <algorithm>
#include <fmt/format.h>
#include <string>
#include <utility>

#include "core/base/check.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/key_places.h"
#include "proxy/front/redis/redis_host.h"
#include "proxy/front/redis/resp_client.h"
#include "proxy/front/redis/resp_subscriber.h"

namespace kvferry::front {

using acl::Denial;
using redis::Command;

namespace {

/// Every client may run AUTH and the other commands that need no login.
bool is_always_allowed(const Command& command) {
  return (command.flags & redis::kNoAuth) != 0;
}

/// Returns the command's name for messages. An unknown command is shown as the client wrote it.
std::string_view name_of(const Command& command, RespClient::Args args) {
  return &command == &redis::unknown_command() ? args[0].substr(0, redis::kErrorPartBytesMax)
                                               : command.name;
}

/// Whether `command` acts on all pools, instead of confining itself to the caller's Reach.
bool acts_on_process(const Command& command) {
  switch (command.id) {
    case redis::Id::ClientKill:
    case redis::Id::ClientList:
    case redis::Id::ClientUnblock:
    case redis::Id::KvferryBackend:
    case redis::Id::KvferryBigkeys:
    case redis::Id::KvferryHotkeys:
    case redis::Id::Monitor:
    case redis::Id::SlowlogGet:
    case redis::Id::SlowlogLen:
      return false;
    default:
      return command.is_gated && command.routing == redis::Routing::Local;
  }
}

/// Forwards a slow request to the backend connections that are reserved for such requests. The
/// client's later requests use other connections, so they wait for its reply.
class SlowLane final : public call::Target {
 public:
  using call::Target::send;
  SlowLane(RespConnection& connection, call::Target& target)
      : connection_(connection), target_(target) {}

  void send(call::Call& call, const redis::Request& request) override {
    target_.send(call, request);
    connection_.hold_later_requests();
  }

 private:
  RespConnection& connection_;
  call::Target& target_;
};

}  // namespace

/// Only administrators may run commands that affect all data or other clients. A user without a
/// role is an administrator on an admin listener, or when connected from this machine.
bool RespClient::may_administer() const {
  const acl::Role role = login_.access().user().additions().role;
  return role == acl::Role::Admin || (role == acl::Role::Unset && (service_.options_.allows_admin ||
                                                                   is_local(session_.peer())));
}

/// Returns true if the command is only for administrators, and the client is none.
bool RespClient::is_reserved(const Command& command, Args args) const {
  const bool is_ours =
      command.routing == redis::Routing::Local || command.routing == redis::Routing::Session;
  return command.is_gated && (is_ours || !login_.is_passthrough()) &&
         (options().limits == nullptr || !options().limits->open.has(command, args)) &&
         !may_administer();
}

/// Checks the listener's limits and the user's rules. `args` may be only the first of `arg_count`
/// arguments.
Denial RespClient::find_denial(const Command& command, Args args, std::uint32_t arg_count) {
  const CommandLimits* const limits = options().limits.get();
  if (is_always_allowed(command)) {
    return {};
  }
  if ((limits != nullptr && limits->denied.has(command, args)) || is_reserved(command, args)) {
    return {.kind = Denial::Kind::Command};
  }
  if (login_.is_passthrough()) {
    return {};  // The backend checks its own ACL.
  }
  const acl::User& user = login_.access().user();
  if (user.has_everything()) {
    return {};
  }
  redis::KeyPlaces& keys = service_.resp_keys_;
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

/// Returns false if the request was refused with an error, or the connection is closing.
bool RespClient::may_run(const Command& command, Args args) {
  RespAccess& access = login_.access();
  const bool has_user = access.renew();
  if (!login_.is_passthrough()) {
    own_target_ = nullptr;
    if (!has_user) {
      close_after_reply();
      return false;
    }
  }
  if (const Denial denial = find_denial(command, args, static_cast<std::uint32_t>(args.size()))) {
    deny(command, args, denial);
    return false;
  }
  if (!may_reach(command) || !is_database_meant(command)) {
    return false;
  }
  const CommandLimits* const limits = options().limits.get();
  const bool needs_checks =
      (limits != nullptr && !limits->denied.has_none()) || selection_ == Selection::Refused;
  if (login_.is_passthrough()) {
    access.set_free(has_user && !needs_checks);
    return true;
  }
  const bool goes_aside = options().slow_commands != nullptr && is_slow(command, args);
  if (goes_aside && has_outstanding()) {
    put_off();
    return false;
  }
  const acl::User& user = access.user();
  const acl::Additions& additions = user.additions();
  const bool has_limits = options().slow_commands != nullptr ||
                          additions.requests_per_second != 0 || !additions.pool.empty() ||
                          needs_checks;
  access.set_free(user.has_everything() && !has_limits);
  if (additions.requests_per_second != 0 && !is_always_allowed(command) &&
      !user.meter().take_request(additions.requests_per_second, loop().now())) {
    reject(command, "OVERLOAD kvferry: rate limit of user " + user.name());
    return false;
  }
  if (!additions.pool.empty()) {
    own_target_ = worker().commands.redis_pool(additions.pool);
    if (own_target_ == nullptr && !is_always_allowed(command)) {
      reject(command, "UNAVAIL kvferry: the pool of user " + user.name() + " does not exist");
      return false;
    }
  } else if (goes_aside) {
    take_slow_lane();
  }
  return true;
}

Reach RespClient::reach() const {
  return service_.reach_of(login_.is_passthrough() ? nullptr : &login_.access().user());
}

/// Refuses a command that acts on the whole process, unless the client has logged in to all pools.
bool RespClient::may_reach(const Command& command) {
  if (!acts_on_process(command) || reach().is_total()) {
    return true;
  }
  stats().denials.add(1);
  reject(command,
         std::string("NOPERM kvferry: '")
             .append(command.name)
             .append("' concerns all pools of this process, and another one needs a "
                     "different login; log in as one of 'users', or use the admin server"));
  return false;
}

/// Refuses a command that would use another database than the one that the client asked for.
bool RespClient::is_database_meant(const Command& command) {
  if (selection_ == Selection::Granted || (is_in_multi() && transaction_->selected())) {
    return true;
  }
  const bool is_ours =
      command.routing == redis::Routing::Local || command.routing == redis::Routing::Session;
  const bool uses_data =
      (!is_ours || command.id == redis::Id::Watch) && (command.flags & redis::kPubSub) == 0;
  if (selection_ == Selection::Refused ? !uses_data : command.id != redis::Id::Flushdb) {
    return true;
  }
  reject(command, fmt::format("ERR kvferry: this connection's SELECT was refused, so {} database "
                              "{} instead; select a database that exists",
                              command.id == redis::Id::Flushdb ? "FLUSHDB would empty"
                                                               : "the command would use",
                              database_));
  return false;
}

/// Returns true if a request uses the backend connections that are reserved for slow commands. A
/// request in a transaction stays on the transaction's connection.
bool RespClient::is_slow(const Command& command, Args args) const {
  const bool is_ours =
      command.routing == redis::Routing::Local || command.routing == redis::Routing::Session ||
      command.routing == redis::Routing::Blocked || command.routing == redis::Routing::Refused;
  return !is_ours && !is_in_multi() && !has_pinned_ && options().slow_commands->has(command, args);
}

/// Sends the current request over those connections. The client must have no call outstanding.
void RespClient::take_slow_lane() {
  if (call::Target* const target = worker().redis_host->slow_lane(options())) {
    slow_lane_ = std::make_unique<SlowLane>(*this, *target);
    own_target_ = slow_lane_.get();
  }
}

/// Returns true if a long request, whose key has arrived, may be streamed. If the checks need more
/// than that, the request is buffered and checked when it is complete.
bool RespClient::may_begin(const Command& command, const resp::RequestRun& run) {
  if (login_.access().is_free()) {
    return true;
  }
  if (selection_ == Selection::Refused) {
    return false;
  }
  if (login_.is_passthrough()) {
    return !find_denial(command, run.args, run.arg_count);
  }
  own_target_ = nullptr;
  if (!login_.access().renew()) {
    return false;
  }
  const acl::Additions& additions = login_.access().user().additions();
  return additions.requests_per_second == 0 && additions.pool.empty() &&
         !find_denial(command, run.args, run.arg_count);
}

/// Returns true if the whole transaction is still allowed. The rules may have changed since its
/// commands were queued.
bool RespClient::may_exec() {
  if (login_.access().changes() == rules_at_multi_ || login_.is_passthrough()) {
    return true;
  }
  if (transaction_->is_queued_by_backend()) {
    return login_.access().is_free() &&
           may_administer();  // The backend has the commands, so they cannot be checked again.
  }
  if (transaction_->selected() && login_.access().user().has_database_rules()) {
    return false;  // The check below knows only the database in which the transaction began.
  }
  const redis::Block block = transaction_->block();
  resp::RequestParser parser({.stream_bytes_min = block.bytes.size() + 1});
  return std::ranges::all_of(block.commands, [&](const redis::QueuedCommand& queued) {
    const auto parsed = parser.parse(block.bytes.substr(queued.begin, queued.size_bytes));
    KVF_CHECK(parsed.is_done());  // It was parsed when it was queued.
    if (queued.command->key_rule == redis::KeyRule::Script && needs_script_check()) {
      return false;  // The script carries the earlier rules, or none.
    }
    return !find_denial(*queued.command, parsed.value().args, queued.arg_count);
  });
}

void RespClient::deny(const Command& command, Args args, const Denial& denial) {
  const std::string_view name = name_of(command, args);
  stats().denials.add(1);
  if (denial.kind != Denial::Kind::SortBy && denial.kind != Denial::Kind::SortGet) {
    login_.log_denial(acl::denial_reason(denial.kind),
                      denial.argument == 0 ? name : args[denial.argument],
                      login_.access().user().name(), is_in_multi());
  }
  std::string error = acl::denial_error(denial.kind, name);
  if (login_.access().user().additions().role == acl::Role::Unset && is_reserved(command, args)) {
    error +=
        " (kvferry: it is for administrators; name it in 'allow', or give the user role=admin)";
  }
  reject(command, error);
}

void RespClient::follow_rules() {
  if (!may_stay()) {
    kill();
  } else if (is_tracking()) {
    check_again();  // The user may have another pool now.
  }
}

bool RespClient::may_stay() {
  if (login_.is_passthrough()) {
    return true;
  }
  if (!login_.access().renew()) {
    return false;
  }
  const auto may_hear = [this](call::ChannelKind kind) {
    return std::ranges::all_of(subscriber_->channels(kind), [&](const call::Channel* channel) {
      return login_.access().user().may_use_channel(channel->name,
                                                    kind == call::ChannelKind::Pattern);
    });
  };
  return !is_subscribed() || std::ranges::all_of(call::kAllChannelKinds, may_hear);
}

}  // namespace kvferry::front
