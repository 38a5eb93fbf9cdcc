#include "config/access_reader.h"

#include <algorithm>
#include <fmt/format.h>
#include <optional>
#include <utility>

#include "config/access_rules.h"
#include "config/reader.h"
#include "config/syntax/secret.h"
#include "config/syntax/suggest.h"
#include "core/base/text.h"
#include "core/base/text_file.h"
#include "core/protocol/redis_commands/command_names.h"
#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::config {
namespace {

using acl::ListProblem;
using acl::RuleError;

/// A message quotes at most this much of an invalid rule.
constexpr std::size_t kShownRuleBytesMax = 80;

/// Returns the command or category (with its @) that `name` was probably meant to be, or nothing.
std::string nearest_command(std::string_view name) {
  std::vector<std::string> known;
  known.reserve(redis::kCategoryNames.size() + redis::all_commands().size());
  for (const std::string_view category : redis::kCategoryNames) {
    known.push_back(std::string("@").append(category));
  }
  for (const redis::Command& command : redis::all_commands()) {
    known.emplace_back(command.name);
  }
  const std::vector<std::string_view> words(known.begin(), known.end());
  return std::string(suggest(name, words));
}

/// Returns a text such as "unknown command 'gett'; did you mean 'get'?". `name` may begin with @.
std::string unknown_command_text(std::string_view name) {
  const std::string near = nearest_command(name);
  return fmt::format("unknown {} '{}'{}", name.starts_with('@') ? "category" : "command",
                     printable(name, kShownRuleBytesMax),
                     near.empty() ? "" : fmt::format("; did you mean '{}'?", near));
}

/// Hides the part of `name` that may be a password. The name holds one if the real name, or the
/// space after it, was forgotten.
std::string shown_user_name(std::string_view name) {
  const std::size_t sign = name.find_first_of("><#!");
  const std::string shown = printable(name.substr(0, sign), kShownRuleBytesMax);
  return sign == std::string_view::npos ? shown : shown + "***";
}

/// Returns "word 5" for `rule` of `line`. A wrong rule is never quoted, because it may be a
/// password without its '>', or the second half of one with a space.
std::string place_of_rule(std::string_view rule, std::string_view line) {
  constexpr std::size_t kFirstRule = 2;
  const std::vector<std::string_view> words = base::split_words(line);
  const std::string_view first_word = rule.substr(0, rule.find(' '));
  for (std::size_t at = kFirstRule; at < words.size(); ++at) {
    if (words[at] == first_word) {
      return fmt::format("word {}", at + 1);
    }
  }
  return "a word";
}

std::string rule_problem_text(std::string_view rule, RuleError error, std::string_view line) {
  const std::string place = place_of_rule(rule, line);
  switch (error) {
    case RuleError::None:
    case RuleError::Syntax:
      break;
    case RuleError::UnknownCommand:
      // A name that is close to a known one is a typing error, and not a password.
      return rule.starts_with('(') || nearest_command(rule.substr(1)).empty()
                 ? place + " names an unknown command or category"
                 : unknown_command_text(rule.substr(1));
    case RuleError::FirstArgumentOfSubcommand:
      return place + " names an argument of a subcommand, which is not supported";
    case RuleError::KeysAfterAll:
      return place + " follows ~*, which allows all keys already";
    case RuleError::ChannelsAfterAll:
      return place + " follows &*, which allows all channels already";
    case RuleError::BadHash:
      return place + " must have 64 hexadecimal digits in lower case, the SHA-256 of a password";
    case RuleError::NoSuchPassword:
      return place + " removes a password that the user does not have";
    case RuleError::BadRole:
      return place + " must be role=read, role=write or role=admin";
    case RuleError::BadNumber:
      return place + " must have a number from 0 to 1000000000";
  }
  return place + " is not a rule of ACL SETUSER; a password begins with > and has no spaces";
}

std::string problem_text(const ListProblem& problem, std::string_view line) {
  const std::string user = fmt::format("user '{}'", shown_user_name(problem.user));
  switch (problem.kind) {
    case ListProblem::Kind::NotAUser:
      return "a line must be 'user NAME RULE...'";
    case ListProblem::Kind::Twice:
      return user + " is defined twice";
    case ListProblem::Kind::OpenSelector:
      return fmt::format("{}: the parenthesis of {} is not closed", user,
                         place_of_rule(problem.word, line));
    case ListProblem::Kind::Rule:
      break;
  }
  return fmt::format("{}: {}", user, rule_problem_text(problem.word, problem.error, line));
}

/// Describes what is wrong with `line`, without quoting anything that may be a secret.
std::string user_problem_text(const ListProblem& problem, std::string_view line) {
  std::string text = problem_text(problem, line);
  if (const std::optional<base::Lookalike> lookalike = base::find_lookalike(line)) {
    text += fmt::format("; the line has {}", lookalike->name);
  }
  return text;
}

/// Checks one entry of `allow` or `deny`. Returns false after reporting an error.
bool check_command_name(const Node& item, const Value& value, Reader& reader) {
  if (!item.is_scalar()) {
    reader.fail(item, "E-type", value.info->name,
                fmt::format("an entry of '{}' must be the name of a command, found {}",
                            value.info->name, item.kind_text()));
    return false;
  }
  acl::CommandRules rules;
  if (rules.apply("+" + item.text) != RuleError::None) {
    reader.fail(item, "E-enum", value.info->name,
                fmt::format("'{}' has an {}", value.info->name, unknown_command_text(item.text)),
                "entries are commands (keys), subcommands (config|set) and categories "
                "(\"@dangerous\")");
    return false;
  }
  return true;
}

/// Whether YAML read a password hash, which begins with '#', as the start of a comment.
bool is_cut_by_hash(const Node& item, const Source& source) {
  const std::string_view line = source.raw_line(item.end.line);
  const std::string_view rest =
      line.substr(std::min<std::size_t>(item.end.column - 1, line.size()));
  const std::size_t sign = rest.find_first_not_of(' ');
  return !item.is_quoted && sign != std::string_view::npos && rest[sign] == '#' &&
         acl::PasswordHash::parse(rest.substr(sign + 1, 2 * acl::kHashBytes)).has_value();
}

/// Returns the text of `line`, with each file or variable replaced by the password that it holds.
base::Result<std::string> with_secrets(const UserLine& line, const SecretFiles& files) {
  std::string out;
  for (const std::string_view word : base::split_words(line.text)) {
    const Secret secret = word.starts_with('>') ? parse_secret(word.substr(1)) : Secret();
    out += out.empty() ? "" : " ";
    if (!secret.is_set() || secret.kind == Secret::Kind::Text) {
      out += word;
      continue;
    }
    base::Result<std::string> password = read_secret(secret, files);
    if (!password) {
      return std::move(password).error();
    }
    out += "#" + acl::PasswordHash::of(*password).text();
  }
  return out;
}

Problem file_problem(const std::string& path, const ListProblem& problem, std::string_view line) {
  Problem out;
  out.code = "E-acl";
  out.where = {path, problem.line, 1};
  out.key = "acl_file";
  out.message = user_problem_text(problem, line);
  return out;
}

/// Reads a file of users, and appends the errors of its lines to `problems`.
base::Result<acl::UserList> read_user_file(const std::string& path,
                                           std::vector<Problem>& problems) {
  base::Result<std::string> text = base::read_text_file(path, kUserFileBytesMax);
  if (!text) {
    return std::move(text).error();
  }
  std::vector<ListProblem> found;
  acl::UserList users = acl::UserList::read(*text, found);
  const Source lines(path, std::move(*text));
  for (const ListProblem& problem : found) {
    problems.push_back(file_problem(path, problem, lines.raw_line(problem.line)));
  }
  return users;
}

/// Checks the users of one configuration.
class UserCheck {
 public:
  UserCheck(const Model& model, LoadState& state) : model_(model), state_(state) {}

  void check(bool reads_files);

 private:
  std::optional<acl::UserList> load(bool reads_files);
  std::optional<acl::UserList> load_file();
  void check_pool(const acl::User& user);
  Problem place() const { return state_.users_place.value_or(Problem{}); }

  const Model& model_;
  LoadState& state_;
};

std::optional<acl::UserList> UserCheck::load_file() {
  std::vector<Problem> problems;
  auto users = read_user_file(model_.process.acl_file, problems);
  if (!users) {
    Problem problem = place();
    problem.code = "E-file";
    problem.message = users.error().text();
    state_.problems.add(std::move(problem));
    return std::nullopt;
  }
  for (const Problem& problem : problems) {
    state_.problems.add(problem);
  }
  return problems.empty() ? std::optional(std::move(users).value()) : std::nullopt;
}

std::optional<acl::UserList> UserCheck::load(bool reads_files) {
  if (!model_.process.acl_file.empty()) {
    return reads_files ? load_file() : std::nullopt;
  }
  if (reads_files) {
    if (auto users = load_users(model_.process); !users) {
      Problem problem = place();
      problem.code = "E-file";
      problem.message = users.error().text();
      state_.problems.add(std::move(problem));
      return std::nullopt;
    }
  }
  acl::UserListReader users;
  std::vector<ListProblem> told;  // These were already reported when the lines were read.
  for (const UserLine& line : model_.process.users) {
    users.read_line(line.text, line.where.line, told);
  }
  return told.empty() ? std::optional(users.list()) : std::nullopt;
}

void UserCheck::check_pool(const acl::User& user) {
  const std::string& name = user.additions().pool;
  const PoolConfig* const pool = model_.find_pool(name);
  const bool is_redis = pool != nullptr && pool->is_redis();
  if (name.empty() ||
      (is_redis && pool->options.redis.auth_mode != backend::AuthMode::Passthrough)) {
    return;
  }
  Problem problem = place();
  problem.code = "E-missing";
  problem.message = fmt::format("user '{}': there is no pool '{}' of Redis servers{}",
                                shown_user_name(user.name()), printable(name, kShownRuleBytesMax),
                                is_redis ? " without 'auth_mode: passthrough'" : "");
  state_.problems.add(std::move(problem));
}

void UserCheck::check(bool reads_files) {
  const std::optional<acl::UserList> users = load(reads_files);
  if (users) {
    for (const acl::UserPtr& user : users->all()) {
      check_pool(*user);
    }
  }
  check_logins(model_, users ? &*users : nullptr, state_);
}

}  // namespace

acl::CommandRules command_rules(const std::vector<std::string>& names) {
  acl::CommandRules rules;
  for (const std::string& name : names) {
    static_cast<void>(rules.apply("+" + name));  // The loader has validated the name.
  }
  return rules;
}

void read_denied_commands(const Value& value, Reader& reader, std::vector<std::string>& out) {
  for (const Node* item : value.node->items) {
    if (check_command_name(*item, value, reader)) {
      out.push_back(item->text);
    }
  }
}

void read_open_commands(const Value& value, Reader& reader, std::vector<std::string>& out) {
  for (const Node* item : value.node->items) {
    if (!check_command_name(*item, value, reader)) {
      continue;
    }
    const acl::CommandRules rules = command_rules({item->text});
    const bool has_effect =
        std::ranges::any_of(redis::all_commands(), [&rules](const redis::Command& command) {
          return command.is_gated && command.routing != redis::Routing::Refused &&
                 rules.has(command, {});
        });
    if (!has_effect) {
      reader.fail(*item, "E-range", value.info->name,
                  fmt::format("'{}' has no use for '{}': it is for commands that only "
                              "administrators may run otherwise, such as keys and flushall",
                              value.info->name, item->text),
                  "use 'deny' to forbid commands");
      continue;
    }
    out.push_back(item->text);
  }
}

void read_users(const Value& value, Reader& reader, std::vector<UserLine>& out) {
  acl::UserListReader seen;
  for (const Node* item : value.node->items) {
    if (!item->is_scalar() || item->text.find_first_not_of(' ') == std::string::npos) {
      reader.fail(*item, "E-acl", "users",
                  fmt::format("an entry of 'users' must be text, found {}",
                              item->is_scalar() ? "nothing" : item->kind_text()),
                  "write \"user app on >secret ~app:* +@all\"");
      continue;
    }
    if (is_cut_by_hash(*item, reader.source())) {
      reader.fail(*item, "E-acl", "users",
                  "the hash of a password begins a comment here, which ends the rules before it",
                  "write the whole entry in quotes");
      continue;
    }
    std::vector<ListProblem> problems;
    seen.read_line(item->text, item->start.line, problems);
    for (const ListProblem& problem : problems) {
      reader.fail(*item, "E-acl", "users", user_problem_text(problem, item->text));
    }
    out.push_back({.text = item->text, .where = reader.position(*item)});
  }
}

base::Result<acl::UserList> load_user_file(const std::string& path) {
  std::vector<Problem> problems;
  auto users = read_user_file(path, problems);
  if (!users || problems.empty()) {
    return users;
  }
  std::string text;
  for (const Problem& problem : problems) {
    text += fmt::format("{}{}: {}", text.empty() ? "" : "; ", problem.where.to_string(),
                        problem.message);
  }
  return base::Error(base::ErrorCode::InvalidInput, text);
}

base::Result<acl::UserList> load_users(const ProcessOptions& process) {
  if (!process.acl_file.empty()) {
    return load_user_file(process.acl_file);
  }
  acl::UserListReader users;
  std::vector<ListProblem> problems;
  for (const UserLine& line : process.users) {
    const base::Result<std::string> text = with_secrets(line, process.secret_files);
    if (!text) {
      return base::Error(text.error().code(),
                         line.where.to_string() + ": users: " + text.error().text());
    }
    users.read_line(*text, line.where.line, problems);
    if (!problems.empty()) {
      return base::Error(base::ErrorCode::InvalidInput,
                         "users: " + user_problem_text(problems.front(), *text));
    }
  }
  return users.list();
}

void check_users(const Model& model, bool reads_files, LoadState& state) {
  const bool has_list = !model.process.users.empty();
  const bool has_file = !model.process.acl_file.empty();
  if (has_list && has_file) {
    Problem problem = state.users_place.value_or(Problem{});
    problem.code = "E-range";
    problem.message = "'users' and 'acl_file' cannot be used together";
    problem.hint = "remove one of the two";
    state.problems.add(std::move(problem));
  } else {
    UserCheck(model, state).check(reads_files);
  }
}

}  // namespace kvferry::config
