#include "proxy/front/redis/resp_permissions.h"

#include <algorithm>
#include <fmt/format.h>
#include <string>
#include <utility>

#include "core/acl/script_check.h"
#include "core/acl/script_rules.h"
#include "core/base/check.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/key_places.h"
#include "proxy/front/redis/redis_host.h"

namespace kvferry::front {

using acl::Denial;
using redis::Command;

namespace {

/// Every client may run AUTH and the other commands that need no login.
bool is_always_allowed(const Command& command) {
  return (command.flags & redis::kNoAuth) != 0;
}

/// Returns the command's name for messages. An unknown command is shown as the client wrote it.
std::string_view name_of(const Command& command, RespConnection::Args args) {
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

const CommandLimits& RespPermissions::limits() const {
  static const CommandLimits kNoLimits;
  return client_.options().limits != nullptr ? *client_.options().limits : kNoLimits;
}

bool RespPermissions::may_administer() const {
  const acl::Role role = client_.login.access().user().additions().role;
  return role == acl::Role::Admin ||
         (role == acl::Role::Unset &&
          (client_.host().options().allows_admin || is_local(client_.session().peer())));
}

/// Returns true if the command is only for administrators, and the client is none.
bool RespPermissions::is_reserved(const Command& command, Args args) const {
  const bool is_ours =
      command.routing == redis::Routing::Local || command.routing == redis::Routing::Session;
  return command.is_gated && (is_ours || !client_.login.is_passthrough()) &&
         !limits().open.has(command, args) && !may_administer();
}

/// Checks the listener's limits and the user's rules. `args` may be only the first of `arg_count`
/// arguments.
Denial RespPermissions::find_denial(const Command& command, Args args, std::uint32_t arg_count) {
  if (is_always_allowed(command)) {
    return {};
  }
  if (limits().denied.has(command, args) || is_reserved(command, args)) {
    return {.kind = Denial::Kind::Command};
  }
  if (client_.login.is_passthrough()) {
    return {};  // The backend checks its own ACL.
  }
  const acl::User& user = client_.login.access().user();
  if (user.has_everything()) {
    return {};
  }
  redis::KeyPlaces& keys = client_.host().scratch().keys;
  redis::find_keys(command, args, arg_count, keys);
  // A SELECT within a transaction applies to the commands that are queued after it.
  const std::uint32_t database = client_.transaction == nullptr
                                     ? client_.database()
                                     : client_.transaction->selected().value_or(client_.database());
  const acl::Denial denial =
      user.check({.command = command, .args = args, .keys = keys, .database = database});
  // That SELECT can still fail during EXEC, which leaves the command in the present database.
  return denial || database == client_.database() ? denial
                                                  : user.check({.command = command,
                                                                .args = args,
                                                                .keys = keys,
                                                                .database = client_.database()});
}

bool RespPermissions::may_run(const Command& command, Args args) {
  RespAccess& access = client_.login.access();
  const bool has_user = access.renew();
  if (!client_.login.is_passthrough()) {
    client_.set_target(nullptr);
    if (!has_user) {
      client_.session().stop_input();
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
  const bool needs_checks =
      !limits().denied.has_none() || client_.flags().selection == RespFlags::Selection::Refused;
  if (client_.login.is_passthrough()) {
    access.set_free(has_user && !needs_checks);
    return true;
  }
  const bool goes_aside = client_.options().slow_commands != nullptr && is_slow(command, args);
  if (goes_aside && client_.has_outstanding()) {
    client_.put_off();
    return false;
  }
  const acl::User& user = access.user();
  const acl::Additions& additions = user.additions();
  const bool has_limits = client_.options().slow_commands != nullptr ||
                          additions.requests_per_second != 0 || !additions.pool.empty() ||
                          needs_checks;
  access.set_free(user.has_everything() && !has_limits);
  if (additions.requests_per_second != 0 && !is_always_allowed(command) &&
      !user.meter().take_request(additions.requests_per_second, client_.loop().now())) {
    client_.reject(command, "OVERLOAD kvferry: rate limit of user " + user.name());
    return false;
  }
  if (!additions.pool.empty()) {
    client_.set_target(client_.worker().commands.redis_pool(additions.pool));
    if (!client_.has_own_target() && !is_always_allowed(command)) {
      client_.reject(command,
                     "UNAVAIL kvferry: the pool of user " + user.name() + " does not exist");
      return false;
    }
  } else if (goes_aside) {
    take_slow_lane();
  }
  return true;
}

/// Refuses a command that acts on the whole process, unless the client has logged in to all pools.
bool RespPermissions::may_reach(const Command& command) {
  if (!acts_on_process(command) || client_.reach().is_total()) {
    return true;
  }
  client_.stats().denials.add(1);
  client_.reject(command,
                 std::string("NOPERM kvferry: '")
                     .append(command.name)
                     .append("' concerns all pools of this process, and another one needs a "
                             "different login; log in as one of 'users', or use the admin server"));
  return false;
}

/// Refuses a command that would use another database than the one that the client asked for.
bool RespPermissions::is_database_meant(const Command& command) {
  if (client_.flags().selection == RespFlags::Selection::Granted ||
      (client_.is_in_multi() && client_.transaction->selected())) {
    return true;
  }
  const bool is_ours =
      command.routing == redis::Routing::Local || command.routing == redis::Routing::Session;
  const bool uses_data =
      (!is_ours || command.id == redis::Id::Watch) && (command.flags & redis::kPubSub) == 0;
  if (client_.flags().selection == RespFlags::Selection::Refused
          ? !uses_data
          : command.id != redis::Id::Flushdb) {
    return true;
  }
  client_.reject(command,
                 fmt::format("ERR kvferry: this connection's SELECT was refused, so {} database "
                             "{} instead; select a database that exists",
                             command.id == redis::Id::Flushdb ? "FLUSHDB would empty"
                                                              : "the command would use",
                             client_.database()));
  return false;
}

/// Returns true if a request uses the backend connections that are reserved for slow commands. A
/// request in a transaction stays on the transaction's connection.
bool RespPermissions::is_slow(const Command& command, Args args) const {
  const bool is_ours =
      command.routing == redis::Routing::Local || command.routing == redis::Routing::Session ||
      command.routing == redis::Routing::Blocked || command.routing == redis::Routing::Refused;
  return !is_ours && !client_.is_in_multi() && !client_.flags().has_pinned &&
         client_.options().slow_commands->has(command, args);
}

/// Sends the current request over those connections. The client must have no call outstanding.
void RespPermissions::take_slow_lane() {
  if (call::Target* const target = client_.worker().redis_host->slow_lane(client_.options())) {
    slow_lane_ = std::make_unique<SlowLane>(client_, *target);
    client_.set_target(slow_lane_.get());
  }
}

bool RespPermissions::may_begin(const Command& command, const resp::RequestRun& run) {
  if (client_.login.access().is_free()) {
    return true;
  }
  if (client_.flags().selection == RespFlags::Selection::Refused) {
    return false;
  }
  if (client_.login.is_passthrough()) {
    return !find_denial(command, run.args, run.arg_count);
  }
  client_.set_target(nullptr);
  if (!client_.login.access().renew()) {
    return false;
  }
  const acl::Additions& additions = client_.login.access().user().additions();
  return additions.requests_per_second == 0 && additions.pool.empty() &&
         !find_denial(command, run.args, run.arg_count);
}

bool RespPermissions::may_exec() {
  if (client_.login.access().changes() == rules_at_multi_ || client_.login.is_passthrough()) {
    return true;
  }
  if (client_.transaction->is_queued_by_backend()) {
    return client_.login.access().is_free() &&
           may_administer();  // The backend has the commands, so they cannot be checked again.
  }
  if (client_.transaction->selected() && client_.login.access().user().has_database_rules()) {
    return false;  // The check below knows only the database in which the transaction began.
  }
  const redis::Block block = client_.transaction->block();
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

void RespPermissions::deny(const Command& command, Args args, const Denial& denial) {
  const std::string_view name = name_of(command, args);
  client_.stats().denials.add(1);
  if (denial.kind != Denial::Kind::SortBy && denial.kind != Denial::Kind::SortGet) {
    client_.login.log_denial(acl::denial_reason(denial.kind),
                             denial.argument == 0 ? name : args[denial.argument],
                             client_.login.access().user().name(), client_.is_in_multi());
  }
  std::string error = acl::denial_error(denial.kind, name);
  if (client_.login.access().user().additions().role == acl::Role::Unset &&
      is_reserved(command, args)) {
    error +=
        " (kvferry: it is for administrators; name it in 'allow', or give the user role=admin)";
  }
  client_.reject(command, error);
}

bool RespPermissions::needs_script_check() const {
  const acl::User& user = client_.login.access().user();
  const acl::CommandRules& denied = limits().denied;
  if (user.additions().trusts_scripts) {
    return false;
  }
  if (client_.login.is_passthrough()) {
    return !denied.has_none();  // The servers check the user's own rules.
  }
  const bool reaches_server =
      client_.options().script_checker != ScriptChecker::Store || !user.additions().pool.empty();
  return reaches_server && acl::is_restricted(user, denied);
}

bool RespPermissions::may_stay() {
  if (client_.login.is_passthrough()) {
    return true;
  }
  if (!client_.login.access().renew()) {
    return false;
  }
  const auto may_hear = [this](call::ChannelKind kind) {
    return std::ranges::all_of(client_.subscriber->channels(kind),
                               [&](const call::Channel* channel) {
                                 return client_.login.access().user().may_use_channel(
                                     channel->name, kind == call::ChannelKind::Pattern);
                               });
  };
  return !client_.is_subscribed() || std::ranges::all_of(call::kAllChannelKinds, may_hear);
}

}  // namespace kvferry::front
