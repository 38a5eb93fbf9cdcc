// Subcommand: reads the options of `kvferry check`, `ring` and the like from one table, and prints
// their help and usage errors. The modes that imitate another program keep that program's rules.
//
// An option's value is the next word, or follows `=`. Options and operands may be mixed, and every
// word after `--` is an operand.
//
// Threads: one.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace kvferry::cli {

struct Option {
  std::string_view name;  // With its dashes.
  /// A bool makes the option a switch, and null makes it one without effect. A list collects the
  /// values of all occurrences, and a string keeps the last.
  std::variant<bool*, std::string*, std::vector<std::string>*> target;
};

struct Subcommand {
  struct Reading {
    bool wants_help = false;
    std::string mistake{};  // The first one, if any.
  };

  /// Stores the options in their targets, and appends the other words to `operands`.
  Reading read(std::span<const std::string> words, std::vector<std::string>& operands) const;
  /// Also prints the help or a usage error, and then returns the exit status.
  std::optional<int> parse(std::span<const std::string> words,
                           std::vector<std::string>& operands) const;
  /// Prints `mistake` and one line of the usage, and returns the exit status.
  int refuse(std::string_view mistake) const;

  std::string name;  // Such as "ring init".
  std::string usage;
  std::vector<Option> options{};
  bool allows_dashed_operands = false;  // An unknown word with one dash, such as -1, is an operand.
};

/// Quotes `word` if necessary, for a command that the user will paste into a shell.
std::string shell_word(std::string_view word);

/// Returns -c and --config for a subcommand whose operands are its files. They add to those.
std::vector<Option> with_config_options(std::vector<Option> options,
                                        std::vector<std::string>& operands);

}  // namespace kvferry::cli
