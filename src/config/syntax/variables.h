// Expands ${NAME} and ${NAME:-default} in the values of a file that has `expand_env: true`.
//
// A file must ask for expansion, because a password or a key prefix may contain "${". Expansion
// works on the parsed tree, so the value of a variable cannot add YAML structure.
//
// Errors:  no message contains the value of a variable, or a default.
// Threads: expand_variables() is pure. expand_environment() reads the environment.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "config/problem.h"
#include "config/syntax/source.h"
#include "config/syntax/yaml_tree.h"

namespace kvferry::config {

/// The key of `kvferry:` that turns expansion on for its own file.
inline constexpr std::string_view kExpandEnvKey = "expand_env";
/// The code of the warning about a reference in a file without `kvferry:`.
inline constexpr std::string_view kUnexpandedCode = "W70";

/// Returns the value of a variable, which is empty if it is not set.
using VariableLookup = std::function<std::string_view(const std::string& name)>;

struct Expansion {
  std::string text{};   // The result, unless there is an error.
  std::string error{};  // Empty after a success.
  std::string hint{};
  std::string variable{};  // The variable that the error is about, if there is one.
  /// The reference is a whole word of the text, so its name is not a piece of a password.
  bool is_whole_word = false;
};

/// Replaces each reference in `text`, and each "$${" with "${". It does not expand the results
/// again, and fails if the text would grow beyond `bytes_max`.
Expansion expand_variables(std::string_view text, const VariableLookup& lookup,
                           std::size_t bytes_max);

/// Expands the values of `tree` if the file asks for it. Returns false after adding an error.
bool expand_environment(Tree& tree, const Source& source, ProblemList& problems);

}  // namespace kvferry::config
