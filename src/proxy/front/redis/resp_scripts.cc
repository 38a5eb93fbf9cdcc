// Makes the scripts of a Redis client obey the rules of its user and of the listener.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/acl/script_check.h"
#include "core/acl/script_rules.h"
#include "core/base/check.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "proxy/front/redis/redis_host.h"
#include "proxy/front/redis/resp_client.h"

namespace kvferry::front {
namespace {

const CommandLimits& limits_or_none(const RespOptions& options) {
  static const CommandLimits kNoLimits;
  return options.limits != nullptr ? *options.limits : kNoLimits;
}

}  // namespace

/// Returns true if a script would run on a Redis server with more rights than the client has.
bool RespClient::needs_script_check() const {
  const acl::User& user = login_.access().user();
  const acl::CommandRules& denied = limits_or_none(options()).denied;
  if (user.additions().trusts_scripts) {
    return false;
  }
  if (login_.is_passthrough()) {
    return !denied.has_none();  // The servers check the user's own rules.
  }
  const bool reaches_server =
      options().script_checker != ScriptChecker::Store || !user.additions().pool.empty();
  return reaches_server && acl::is_restricted(user, denied);
}

/// Sends the script with the check of its calls, or refuses it.
void RespClient::run_checked_script(const redis::Command& command, Args args) {
  using redis::Id;
  const acl::User& user = login_.access().user();
  if (options().script_checker != ScriptChecker::Script || !user.additions().pool.empty() ||
      command.id == Id::Fcall || command.id == Id::FcallRo) {
    stats().denials.add(1);
    login_.log_denial("command", command.name, user.name(), is_in_multi());
    reject(command, std::string("NOPERM kvferry: '")
                        .append(command.name)
                        .append("' would run on a server without this user's rules and the "
                                "listener's 'deny'; to allow that, give the user scripts=trusted"));
    return;
  }
  RedisHost* const host = worker().redis_host;
  KVF_CHECK(host != nullptr);
  const bool has_body = command.id == Id::Eval || command.id == Id::EvalRo;
  const std::shared_ptr<const std::string> known = has_body ? nullptr : host->find_script(args[1]);
  if (!has_body && known == nullptr && has_outstanding()) {
    put_off();  // An earlier request may load the script.
    return;
  }
  if (is_monitored() && !is_in_multi()) {
    request_log().monitor(command, args);
  }
  note_script(command);
  std::vector<std::string_view> words(args.begin(), args.end());
  std::string script;
  if (has_body || known != nullptr) {
    if (has_body) {
      host->keep_script(args[1]);
    }
    renew_check_argument();
    script = acl::with_check(has_body ? args[1] : *known);
    words[0] = (command.flags & redis::kReadonly) != 0 ? "EVAL_RO" : "EVAL";
    words[1] = script;
    words.emplace_back(script_rules_->check_argument);
  } else {
    words[1] = "0";  // No script has this digest, whereas the client's may become known.
  }
  const redis::Request request = request_of(*redis::find_command(words[0]), words, {});
  if (is_in_multi()) {
    run_in_transaction(request);
  } else {
    forward(request);
  }
}

void RespClient::renew_check_argument() {
  renew_script_rules();
  // A SELECT that is queued in a transaction can still fail.
  const std::array databases = {
      database_, is_in_multi() ? transaction_->selected().value_or(database_) : database_};
  if (std::exchange(script_rules_->check_databases, databases) != databases ||
      script_rules_->check_argument.empty()) {
    const CommandLimits& limits = limits_or_none(options());
    script_rules_->check_argument =
        acl::check_argument(login_.access().user(), limits.denied,
                            may_administer() ? nullptr : &limits.open, databases);
  }
}

void RespClient::note_script(const redis::Command& command) {
  has_sent_script_ =
      has_sent_script_ || command.id == redis::Id::Eval || command.id == redis::Id::EvalRo;
  if (script_rules_ == nullptr) {
    script_rules_ = std::make_unique<ScriptRules>();
  }
}

void RespClient::renew_script_rules() {
  const RespAccess& access = login_.access();
  if (std::exchange(script_rules_->user_changes, access.changes()) != access.changes()) {
    script_rules_->is_described = false;
    script_rules_->check_argument.clear();
  }
}

/// Lets the store that runs a script of `call` check the script's commands as find_denial() would.
void RespClient::attach_script_rules(call::Call& call) {
  renew_script_rules();
  if (!std::exchange(script_rules_->is_described, true)) {
    const CommandLimits& limits = limits_or_none(options());
    script_rules_->rules.set(call.origin.client,
                             acl::ScriptRules::describe(login_.access().user(), limits.denied,
                                                        may_administer() ? nullptr : &limits.open));
  }
  script_rules_->rules.attach(call.origin);
}

}  // namespace kvferry::front
