#include "core/acl/acl_replies.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "core/acl/rule_words.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_help.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_names.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"

namespace kvferry::acl {
namespace {

using Args = std::span<const std::string_view>;
using resp::is_word;
using resp::ReplyWriter;

constexpr std::size_t kLogEntriesDefault = 10;
constexpr std::string_view kNoInteger = "ERR value is not an integer or out of range";

/// Returns how many fields Answer::rules_of() writes.
std::uint64_t field_count_of(const Selector& selector) {
  return selector.databases().has_all() ? 3 : 4;
}

/// Composes the reply to one ACL request.
class Answer {
 public:
  Answer(Args args, const AclContext& context, ReplyWriter& reply)
      : args_(args), context_(context), reply_(reply) {}

  void cat();
  void delete_users();
  void dry_run();
  void generate();
  void get_user();
  void help() { redis::compose_help(redis::command(redis::Id::Acl), reply_); }
  void list();
  void log();
  void set_user();
  void users();
  void who_am_i() { reply_.bulk(context_.asker); }

 private:
  void fail_use(std::string_view word);
  void rules_of(const Selector& selector);
  void entry(const DenialLog::Entry& entry);

  Args args_;
  const AclContext& context_;
  ReplyWriter& reply_;
};

void Answer::fail_use(std::string_view word) {
  reply_.error(std::string("ERR unknown subcommand or wrong number of arguments for '")
                   .append(word)
                   .append("'. Try ACL HELP."));
}

void Answer::cat() {
  if (args_.size() > 3) {
    fail_use(args_[1]);
    return;
  }
  std::vector<std::string_view> names(redis::kCategoryNames.begin(), redis::kCategoryNames.end());
  if (args_.size() == 3) {
    const auto found = std::ranges::find_if(
        names, [this](std::string_view name) { return is_word(args_[2], name); });
    if (found == names.end()) {
      reply_.error(std::string("ERR Unknown category '").append(args_[2]).append("'"));
      return;
    }
    const std::uint32_t category = redis::category_bit(*found);
    names.clear();
    for (const redis::Command& command : redis::all_commands()) {
      if ((command.categories & category) != 0) {
        names.push_back(command.name);
      }
    }
  }
  reply_.array(names.size());
  for (const std::string_view name : names) {
    reply_.bulk(name);
  }
}

void Answer::delete_users() {
  const Args names = args_.subspan(2);
  if (std::ranges::find(names, kDefaultName) != names.end()) {
    reply_.error("ERR The 'default' user cannot be removed");
    return;
  }
  reply_.integer(static_cast<std::int64_t>(context_.registry.remove({names.begin(), names.end()})));
}

void Answer::dry_run() {
  const UserPtr user = context_.registry.users()->find(args_[2]);
  if (user == nullptr) {
    reply_.error(std::string("ERR User '").append(args_[2]).append("' not found"));
    return;
  }
  const Args request = args_.subspan(3);
  const redis::Resolution found = redis::resolve(request);
  if (found.state != redis::Resolution::State::Known) {
    reply_.error(std::string("ERR Command '").append(request[0]).append("' not found"));
    return;
  }
  const redis::Command& command = *found.command;
  std::string error;
  if (!redis::check_count(found, request, static_cast<std::uint32_t>(request.size()), error)) {
    reply_.error(error);
    return;
  }
  redis::KeyPlaces keys;
  redis::find_keys(command, request, keys);
  const Denial denial = user->check({.command = command, .args = request, .keys = keys});
  if (denial) {
    reply_.bulk(
        dry_run_text(denial.kind, denial.argument == 0 ? command.name : request[denial.argument]));
  } else {
    reply_.simple("OK");
  }
}

void Answer::generate() {
  std::int64_t bits = kGeneratedBitsDefault;
  if (args_.size() > 3) {
    fail_use(args_[1]);
  } else if (args_.size() == 3 && !resp::read_integer(args_[2], bits)) {
    reply_.error(kNoInteger);
  } else if (bits <= 0 || bits > kGeneratedBitsMax) {
    reply_.error(
        "ERR ACL GENPASS argument must be the number of bits for the output password, a positive "
        "number up to 4096");
  } else {
    reply_.bulk(generate_password(static_cast<unsigned>(bits)));
  }
}

void Answer::rules_of(const Selector& selector) {
  reply_.bulk("commands");
  reply_.bulk(selector.commands_text());
  reply_.bulk("keys");
  reply_.bulk(selector.keys_text());
  reply_.bulk("channels");
  reply_.bulk(selector.channels_text());
  if (!selector.databases().has_all()) {
    reply_.bulk("databases");
    reply_.bulk(selector.databases().text());
  }
}

void Answer::get_user() {
  const UserPtr user = context_.registry.users()->find(args_[2]);
  if (user == nullptr) {
    reply_.null();
    return;
  }
  const std::string additions = user->additions_text();
  reply_.map((additions.empty() ? 3U : 4U) + field_count_of(user->selectors().front()));
  const std::vector<std::string_view> flags = user->flag_names();
  reply_.bulk("flags");
  reply_.set(flags.size());
  for (const std::string_view flag : flags) {
    reply_.bulk(flag);
  }
  reply_.bulk("passwords");
  const auto hashes = user->passwords().entries();
  reply_.array(hashes.size());
  for (const auto* const hash : hashes) {
    reply_.bulk(hash->text);
  }
  rules_of(user->selectors().front());
  const std::span<const Selector> others = user->selectors().subspan(1);
  reply_.bulk("selectors");
  reply_.array(others.size());
  for (const Selector& selector : others) {
    reply_.map(field_count_of(selector));
    rules_of(selector);
  }
  if (!additions.empty()) {
    reply_.bulk("kvferry");
    reply_.bulk(std::string_view(additions).substr(1));
  }
}

void Answer::list() {
  const auto users = context_.registry.users();
  reply_.array(users->all().size());
  for (const UserPtr& user : users->all()) {
    reply_.bulk(user_line(*user));
  }
}

void Answer::entry(const DenialLog::Entry& entry) {
  reply_.map(7);
  reply_.bulk("count");
  reply_.integer(static_cast<std::int64_t>(entry.count));
  reply_.bulk("reason");
  reply_.bulk(entry.use.reason);
  reply_.bulk("context");
  reply_.bulk(entry.use.context);
  reply_.bulk("object");
  reply_.bulk(entry.use.object);
  reply_.bulk("username");
  reply_.bulk(entry.use.user);
  reply_.bulk("age-seconds");
  const auto age = std::chrono::duration_cast<base::Millis>(context_.now - entry.last);
  reply_.number(static_cast<double>(std::max<std::int64_t>(age.count(), 0)) / 1000);
  reply_.bulk("client-info");
  reply_.bulk(entry.use.client);
}

void Answer::log() {
  std::int64_t count = kLogEntriesDefault;
  if (args_.size() > 3) {
    fail_use(args_[1]);
    return;
  }
  if (args_.size() == 3 && is_word(args_[2], "reset")) {
    context_.registry.denials().clear();
    reply_.simple("OK");
    return;
  }
  if (args_.size() == 3 && !resp::read_integer(args_[2], count)) {
    reply_.error(kNoInteger);
    return;
  }
  const std::vector<DenialLog::Entry> entries =
      context_.registry.denials().list(static_cast<std::size_t>(std::max<std::int64_t>(count, 0)));
  reply_.array(entries.size());
  for (const DenialLog::Entry& one : entries) {
    entry(one);
  }
}

void Answer::set_user() {
  if (!is_good_user_name(args_[2])) {
    reply_.error("ERR Usernames can't contain spaces or null characters");
    return;
  }
  std::vector<std::string> rules;
  if (const auto opening = join_selectors(args_.subspan(3), rules); !opening.empty()) {
    reply_.error(std::string("ERR Unmatched parenthesis in acl selector starting at '")
                     .append(opening)
                     .append("'."));
    return;
  }
  std::string bad_rule;
  const RuleError error = context_.registry.change(args_[2], rules, bad_rule);
  if (error == RuleError::None) {
    reply_.simple("OK");
  } else {
    reply_.error(std::string("ERR Error in ACL SETUSER modifier '")
                     .append(bad_rule)
                     .append("': ")
                     .append(rule_error_text(error)));
  }
}

void Answer::users() {
  const auto users = context_.registry.users();
  reply_.array(users->all().size());
  for (const UserPtr& user : users->all()) {
    reply_.bulk(user->name());
  }
}

}  // namespace

void answer_acl(Args args, const AclContext& context, ReplyWriter& reply) {
  struct Row {
    std::string_view word;
    void (Answer::*answer)();
  };
  static constexpr Row kRows[] = {
      {"cat", &Answer::cat},          {"deluser", &Answer::delete_users},
      {"dryrun", &Answer::dry_run},   {"genpass", &Answer::generate},
      {"getuser", &Answer::get_user}, {"list", &Answer::list},
      {"log", &Answer::log},          {"setuser", &Answer::set_user},
      {"users", &Answer::users},      {"whoami", &Answer::who_am_i},
  };
  const auto* const row =
      std::ranges::find_if(kRows, [args](const Row& one) { return is_word(args[1], one.word); });
  Answer answer(args, context, reply);
  if (row == std::end(kRows)) {
    answer.help();
  } else {
    (answer.*row->answer)();
  }
}

}  // namespace kvferry::acl
