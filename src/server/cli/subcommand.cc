#include "server/cli/subcommand.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "core/base/printable.h"
#include "server/cli/exit_status.h"

namespace kvferry::cli {
namespace {

/// Applies the option at the front of `words`, and removes its words. Returns the mistake, if any.
std::string take_option(const Option& option, std::span<const std::string>& words) {
  const std::string_view word = words.front();
  const bool has_inline_value = word.size() > option.name.size();
  words = words.subspan(1);
  if (bool* const* const is_on = std::get_if<bool*>(&option.target)) {
    if (*is_on != nullptr) {
      **is_on = true;
    }
    return has_inline_value ? fmt::format("'{}' takes no value", option.name) : "";
  }
  if (!has_inline_value && words.empty()) {
    return fmt::format("'{}' needs exactly one value", option.name);
  }
  std::string* const* const last = std::get_if<std::string*>(&option.target);
  std::string& value =
      last != nullptr ? **last : std::get<std::vector<std::string>*>(option.target)->emplace_back();
  value = has_inline_value ? word.substr(option.name.size() + 1) : words.front();
  words = words.subspan(has_inline_value ? 0 : 1);
  return {};
}

/// Commands that share a usage text do not share all its options. A user who has just read an
/// option there must not be told that it is unknown.
std::string refusal_of_option(std::string_view word, std::string_view usage) {
  const bool is_listed = std::ranges::any_of(std::string_view(" ],\n"), [&](char after) {
    return usage.find(fmt::format("{}{}", word, after)) != std::string_view::npos;
  });
  return fmt::format("{} option '{}'", is_listed ? "this command has no" : "unknown", word);
}

/// Returns the first form in `usage` that has the last word of the command's name.
std::string_view usage_line_of(std::string_view name, std::string_view usage) {
  const std::string_view word = name.substr(name.rfind(' ') + 1);
  const std::size_t begin = usage.rfind("kvferry ", usage.find(word));
  return usage.substr(begin, usage.find('\n', begin) - begin);
}

}  // namespace

Subcommand::Reading Subcommand::read(std::span<const std::string> words,
                                     std::vector<std::string>& operands) const {
  Reading reading;
  while (!words.empty() && words.front() != "--") {
    const std::string_view word = words.front();
    const bool is_long = word.starts_with("--");
    const auto option =
        std::ranges::find(options, is_long ? word.substr(0, word.find('=')) : word, &Option::name);
    std::string mistake;
    if (option != options.end()) {
      mistake = take_option(*option, words);
    } else {
      words = words.subspan(1);
      if (word == "-h" || word == "--help") {
        reading.wants_help = true;
      } else if (is_long || (word.starts_with('-') && !allows_dashed_operands)) {
        mistake = refusal_of_option(word, usage);
      } else {
        operands.emplace_back(word);
      }
    }
    if (reading.mistake.empty()) {
      reading.mistake = std::move(mistake);
    }
  }
  if (!words.empty()) {
    operands.insert(operands.end(), words.begin() + 1, words.end());
  }
  return reading;
}

std::optional<int> Subcommand::parse(std::span<const std::string> words,
                                     std::vector<std::string>& operands) const {
  const Reading reading = read(words, operands);
  if (reading.wants_help) {
    fmt::print("{}", usage);
    return 0;
  }
  return reading.mistake.empty() ? std::nullopt : std::optional(refuse(reading.mistake));
}

int Subcommand::refuse(std::string_view mistake) const {
  fmt::print(stderr, "kvferry {}: {}\nusage: {}\n", name, base::terminal_safe(mistake),
             usage_line_of(name, usage));
  return kExitUsage;
}

/// -c has no value of its own, so that it may stand anywhere before its file.
std::string shell_word(std::string_view word) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./:,-";
  if (word.find_first_not_of(kPlain) == std::string_view::npos) {
    return std::string(word);
  }
  std::string quoted = "'";
  for (const char byte : word) {
    quoted += byte == '\'' ? std::string("'\\''") : std::string(1, byte);
  }
  return quoted + "'";
}

std::vector<Option> with_config_options(std::vector<Option> options,
                                        std::vector<std::string>& operands) {
  options.push_back({"-c", static_cast<bool*>(nullptr)});
  options.push_back({"--config", &operands});
  return options;
}

}  // namespace kvferry::cli
