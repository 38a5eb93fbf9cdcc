#include "core/acl/user.h"

#include <algorithm>
#include <utility>

#include "core/acl/rule_words.h"
#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/key_spec.h"
#include "core/protocol/resp/words.h"

namespace kvferry::acl {
namespace {

using redis::Command;
using resp::is_word;

constexpr std::uint32_t kNumberMax = 1'000'000'000;
constexpr std::string_view kRoleWords[] = {"", "read", "write", "admin"};  // In the order of Role.

/// Whether a command may change what other clients see. A script may, unless its command is
/// read-only.
bool changes_data(const Command& command) noexcept {
  const auto is_changed = [](const redis::KeySpec& spec) { return redis::is_written(spec.access); };
  return command.is_write() || std::ranges::any_of(command.key_specs, is_changed) ||
         command.has(redis::Trait::Publishes);
}

RuleError read_number(std::string_view text, std::uint32_t& number) {
  std::uint32_t read = 0;
  if (!text.empty() && (!base::read_number(text, read) || read > kNumberMax)) {
    return RuleError::BadNumber;
  }
  number = read;
  return RuleError::None;
}

RuleError read_role(std::string_view text, Role& role) {
  const auto* const found = std::ranges::find_if(
      kRoleWords, [text](std::string_view word) { return is_word(text, word); });
  if (found == std::end(kRoleWords)) {
    return RuleError::BadRole;
  }
  role = static_cast<Role>(found - std::begin(kRoleWords));
  return RuleError::None;
}

}  // namespace

User User::open_default() {
  User made{std::string(kDefaultName)};
  made.selectors_.front() = Selector::everything();
  made.is_on_ = made.needs_no_password_ = true;
  return made;
}

void User::reset() {
  User fresh(std::move(name_));
  fresh.meter_ = std::move(meter_);
  fresh.sanitizing_ = Sanitizing::On;
  *this = std::move(fresh);
}

/// Applies one of the rules >password, <password, #hash and !hash.
RuleError User::change_password(char sign, std::string_view text) {
  const bool is_hash = sign == '#' || sign == '!';
  const std::optional<PasswordHash> hash =
      is_hash ? PasswordHash::parse(text) : PasswordHash::of(text);
  if (!hash) {
    return RuleError::BadHash;
  }
  if (sign == '<' || sign == '!') {
    return passwords_.erase(hash->text()) ? RuleError::None : RuleError::NoSuchPassword;
  }
  passwords_.add(hash->text(), *hash);
  needs_no_password_ = false;
  return RuleError::None;
}

/// `rules` is the text between a selector's parentheses.
RuleError User::add_selector(std::string_view rules) {
  Selector selector;
  for (const std::string_view rule : base::split_words(rules)) {
    // Refuse a rule that ends with ')', because it would close the selector when it is parsed
    // again.
    const RuleError error = rule.ends_with(')') ? RuleError::Syntax : selector.apply(rule);
    if (error != RuleError::None) {
      return error;
    }
  }
  selectors_.push_back(std::move(selector));
  return RuleError::None;
}

bool User::apply_word(std::string_view rule) {
  if (is_word(rule, "on") || is_word(rule, "off")) {
    is_on_ = is_word(rule, "on");
  } else if (is_word(rule, "nopass") || is_word(rule, "resetpass")) {
    passwords_.clear();
    needs_no_password_ = is_word(rule, "nopass");
  } else if (is_word(rule, "sanitize-payload")) {
    sanitizing_ = Sanitizing::On;
  } else if (is_word(rule, "skip-sanitize-payload")) {
    sanitizing_ = Sanitizing::Off;
  } else if (is_word(rule, "clearselectors")) {
    selectors_.resize(1);
  } else if (is_word(rule, "reset")) {
    reset();
  } else {
    return false;
  }
  return true;
}

std::optional<RuleError> User::apply_addition(std::string_view rule) {
  const std::size_t equals = rule.find('=');
  if (equals == std::string_view::npos) {
    return std::nullopt;
  }
  const std::string_view name = rule.substr(0, equals);
  const std::string_view value = rule.substr(equals + 1);
  if (is_word(name, "role")) {
    return read_role(value, additions_.role);
  }
  if (is_word(name, "pool")) {
    if (has_blank(value)) {
      return RuleError::Syntax;
    }
    additions_.pool = value;
    return RuleError::None;
  }
  if (is_word(name, "scripts")) {
    if (!value.empty() && !is_word(value, "trusted")) {
      return RuleError::Syntax;
    }
    additions_.trusts_scripts = !value.empty();
    return RuleError::None;
  }
  if (is_word(name, "rps")) {
    return read_number(value, additions_.requests_per_second);
  }
  if (is_word(name, "max_clients")) {
    return read_number(value, additions_.clients_max);
  }
  return std::nullopt;
}

RuleError User::apply(std::string_view rule) {
  if (rule.empty()) {
    return RuleError::None;
  }
  switch (rule.front()) {
    case '>':
    case '<':
    case '#':
    case '!':
      return change_password(rule.front(), rule.substr(1));
    case '(':
      return rule.ends_with(')') ? add_selector(rule.substr(1, rule.size() - 2))
                                 : RuleError::Syntax;
    default:
      break;
  }
  if (apply_word(rule)) {
    return RuleError::None;
  }
  if (const std::optional<RuleError> error = apply_addition(rule)) {
    return *error;
  }
  return selectors_.front().apply(rule);
}

bool User::accepts(const PasswordHash& password) const noexcept {
  bool is_one = false;
  passwords_.any_of([&](const auto& known) {
    is_one = known.value == password || is_one;
    return false;  // The time must not show which password has matched.
  });
  return is_on_ && (is_one || needs_no_password_);
}

bool User::has_everything() const noexcept {
  return selectors_.front().has_everything() && additions_.role != Role::Read;
}

bool User::has_database_rules() const noexcept {
  return std::ranges::any_of(selectors_,
                             [](const Selector& one) { return !one.databases().has_all(); });
}

Denial User::check(const AccessRequest& ask) const noexcept {
  if (additions_.role == Role::Read && changes_data(ask.command)) {
    return {.kind = Denial::Kind::Command};
  }
  Denial nearest{.kind = Denial::Kind::Command};
  for (const Selector& selector : selectors_) {
    const Denial denial = selector.check(ask);
    if (!denial) {
      nearest = {};
      break;
    }
    if (denial.kind > nearest.kind ||
        (denial.kind == nearest.kind && denial.argument > nearest.argument)) {
      nearest = denial;
    }
  }
  if (nearest || ask.command.key_rule != redis::KeyRule::Sort) {
    return nearest;
  }
  // SORT's patterns turn elements into key names, so the user must be allowed to read all keys.
  const redis::SortPatterns patterns = redis::find_sort_patterns(ask.args);
  const auto may_read_all = [&ask](const Selector& one) {
    return one.commands().has(ask.command, ask.args) && one.may_read_all_keys() &&
           !one.databases().check(ask.command, ask.args, ask.database);
  };
  if ((!patterns.has_by && !patterns.has_any_get) ||
      std::ranges::any_of(selectors_, may_read_all)) {
    return {};
  }
  return {.kind = patterns.has_by ? Denial::Kind::SortBy : Denial::Kind::SortGet};
}

bool User::may_use_channel(std::string_view channel, bool is_pattern) const noexcept {
  return std::ranges::any_of(selectors_, [channel, is_pattern](const Selector& one) {
    return one.may_use_channel(channel, is_pattern);
  });
}

std::vector<std::string_view> User::flag_names() const {
  std::vector<std::string_view> names{is_on_ ? "on" : "off"};
  if (needs_no_password_) {
    names.emplace_back("nopass");
  }
  if (sanitizing_ != Sanitizing::Unsaid) {
    names.emplace_back(sanitizing_ == Sanitizing::On ? "sanitize-payload"
                                                     : "skip-sanitize-payload");
  }
  return names;
}

std::string User::additions_text() const {
  std::string text;
  const auto add_number = [&text](std::string_view name, std::uint32_t number) {
    if (number != 0) {
      text.append(name).append(std::to_string(number));
    }
  };
  if (additions_.role != Role::Unset) {
    text.append(" role=").append(kRoleWords[static_cast<std::size_t>(additions_.role)]);
  }
  if (!additions_.pool.empty()) {
    text.append(" pool=").append(additions_.pool);
  }
  add_number(" rps=", additions_.requests_per_second);
  add_number(" max_clients=", additions_.clients_max);
  if (additions_.trusts_scripts) {
    text.append(" scripts=trusted");
  }
  return text;
}

std::string User::rules_text() const {
  std::string text;
  for (const std::string_view name : flag_names()) {
    text.append(name).append(" ");
  }
  for (const auto* const hash : passwords_.entries()) {
    text.append("#").append(hash->text).append(" ");
  }
  selectors_.front().append_to(text);
  for (const Selector& selector : std::span(selectors_).subspan(1)) {
    text.append(" (");
    selector.append_to(text);
    text.append(")");
  }
  return text.append(additions_text());
}

void User::take_over_meter(const User& before) {
  meter_ = before.meter_;
}

bool operator==(const User& left, const User& right) {
  return left.name_ == right.name_ && left.selectors_ == right.selectors_ &&
         left.passwords_ == right.passwords_ && left.additions_ == right.additions_ &&
         left.sanitizing_ == right.sanitizing_ && left.is_on_ == right.is_on_ &&
         left.needs_no_password_ == right.needs_no_password_;
}

}  // namespace kvferry::acl
