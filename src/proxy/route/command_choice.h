// CommandChoice matches a Redis command against a list of words from a route's configuration.
//
//   "get", "object|freq"   a name; "object" alone matches all its subcommands
//   "@hash"                a category, as ACL CAT names it
//
// The full name wins, then the container's name, then the category that was added last. A
// transaction counts as the command "exec" in the categories @transaction and @write.
//
// Threads: It has no lock, so only one thread may use it at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/command.h"

namespace kvferry::route {

/// The command or the category that a word names.
struct CommandWord {
  const redis::Command* command = nullptr;  // Null if the word is not a command.
  std::uint32_t categories = 0;             // The bit of the category.

  /// Returns false if the word names neither a command nor a category.
  bool is_known() const noexcept { return command != nullptr || categories != 0; }
};
CommandWord read_command_word(std::string_view word) noexcept;

/// Returns the categories of `command`. EXEC has those of a transaction.
std::uint32_t categories_of(const redis::Command& command) noexcept;

class CommandChoice {
 public:
  /// Appends a word, for which CommandWord::is_known() must be true.
  void add(std::string_view word) { words_.push_back(read_command_word(word)); }
  /// Returns the index of the word that best matches `command`, if any does.
  std::optional<std::size_t> find(const redis::Command& command) const noexcept;

 private:
  std::vector<CommandWord> words_;
};

}  // namespace kvferry::route
