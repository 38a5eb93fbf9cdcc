#include "proxy/front/redis/resp_scripts.h"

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

namespace kvferry::front {

void RespScripts::run_checked(const redis::Command& command, Args args,
                              const std::function<void(const redis::Request&)>& send) {
  using redis::Id;
  const acl::User& user = client_.login.access().user();
  if (client_.options().script_checker != ScriptChecker::Script || !user.additions().pool.empty() ||
      command.id == Id::Fcall || command.id == Id::FcallRo) {
    client_.stats().denials.add(1);
    client_.login.log_denial("command", command.name, user.name(), client_.is_in_multi());
    client_.reject(command,
                   std::string("NOPERM kvferry: '")
                       .append(command.name)
                       .append("' would run on a server without this user's rules and the "
                               "listener's 'deny'; to allow that, give the user scripts=trusted"));
    return;
  }
  RedisHost* const host = client_.worker().redis_host;
  KVF_CHECK(host != nullptr);
  const bool has_body = command.id == Id::Eval || command.id == Id::EvalRo;
  const std::shared_ptr<const std::string> known = has_body ? nullptr : host->find_script(args[1]);
  if (!has_body && known == nullptr && client_.has_outstanding()) {
    client_.put_off();  // An earlier request may load the script.
    return;
  }
  if (client_.is_monitored() && !client_.is_in_multi()) {
    client_.request_log().monitor(command, args);
  }
  note(command);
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
    words.emplace_back(check_argument_);
  } else {
    words[1] = "0";  // No script has this digest, whereas the client's may become known.
  }
  send(client_.request_of(*redis::find_command(words[0]), words, {}));
}

void RespScripts::renew_check_argument() {
  renew_rules();
  // A SELECT that is queued in a transaction can still fail.
  const std::array databases = {client_.database(),
                                client_.is_in_multi()
                                    ? client_.transaction->selected().value_or(client_.database())
                                    : client_.database()};
  if (std::exchange(check_databases_, databases) != databases || check_argument_.empty()) {
    check_argument_ = acl::check_argument(client_.login.access().user(),
                                          permissions_.limits().denied, open_commands(), databases);
  }
}

void RespScripts::renew_rules() {
  const RespAccess& access = client_.login.access();
  if (std::exchange(user_changes_, access.changes()) != access.changes()) {
    is_described_ = false;
    check_argument_.clear();
  }
}

void RespScripts::attach_rules(call::Call& call) {
  renew_rules();
  if (!std::exchange(is_described_, true)) {
    rules_.set(call.origin.client,
               acl::ScriptRules::describe(client_.login.access().user(),
                                          permissions_.limits().denied, open_commands()));
  }
  rules_.attach(call.origin);
}

void RespScripts::note(const redis::Command& command) {
  has_sent_body_ =
      has_sent_body_ || command.id == redis::Id::Eval || command.id == redis::Id::EvalRo;
}

/// Returns the administrative commands that the client may run, or null if it may run all.
const acl::CommandRules* RespScripts::open_commands() const {
  return permissions_.may_administer() ? nullptr : &permissions_.limits().open;
}

}  // namespace kvferry::front
