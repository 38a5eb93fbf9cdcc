// CommandBatch: commands that go to one side as a pipeline, and then their replies.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/resp/reply_cursor.h"
#include "ring/stores/resp_text.h"

namespace kvferry::cli {

class CommandBatch {
 public:
  struct Answer {
    std::string reply{};  // It is empty if it was too large, or if the connection has failed.
    std::size_t connection = 0;
  };

  /// `key` selects the node of a cluster, and names the command in errors.
  void add(std::string_view key, std::initializer_list<std::string_view> words) {
    const std::size_t begin = commands_.size();
    convergence::append_command(commands_, words);
    keys_.emplace_back(key);
    entries_.push_back({keys_.size() - 1, begin, commands_.size() - begin});
  }

  /// Adds any number of encoded commands for one key.
  void add_encoded(std::string_view key, std::string_view commands) {
    keys_.emplace_back(key);
    std::string_view command;
    for (resp::ReplyCursor cursor(commands); cursor.value(command);) {
      entries_.push_back({keys_.size() - 1, commands_.size(), command.size()});
      commands_ += command;
    }
  }

  std::size_t size() const noexcept { return entries_.size(); }
  std::size_t bytes() const noexcept { return commands_.size(); }
  std::string_view key(std::size_t index) const { return keys_[entries_[index].key]; }
  std::string_view command(std::size_t index) const {
    return std::string_view(commands_).substr(entries_[index].begin, entries_[index].size);
  }
  Answer& answer(std::size_t index) { return entries_[index].answer; }

 private:
  struct Entry {
    std::size_t key = 0;
    std::size_t begin = 0;
    std::size_t size = 0;
    Answer answer{};
  };

  std::string commands_;
  std::vector<std::string> keys_;
  std::vector<Entry> entries_;
};

}  // namespace kvferry::cli
