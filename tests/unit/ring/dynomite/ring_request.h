// Requests of Redis clients, as words, for tests.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::ring {

/// A request with all that it views.
class RingRequest {
 public:
  explicit RingRequest(std::vector<std::string> words)
      : words_(std::move(words)), args_(words_.begin(), words_.end()) {
    resp::append_request(args_, bytes_);
  }
  RingRequest(const RingRequest&) = delete;
  RingRequest& operator=(const RingRequest&) = delete;

  redis::Request request() const {
    return {.command = *redis::resolve(args_).command,
            .args = args_,
            .arg_count = static_cast<std::uint32_t>(args_.size()),
            .bytes = bytes_};
  }

 private:
  std::vector<std::string> words_;
  std::vector<std::string_view> args_;
  std::string bytes_;
};

/// Words with blanks between them; those in quotes may have blanks, and \" and the like.
inline std::vector<std::string> read_words(std::string_view text) {
  std::vector<std::string> words;
  for (std::size_t at = 0; at < text.size(); ++at) {
    std::string& word = words.emplace_back();
    const bool is_quoted = text[at] == '"';
    at += static_cast<std::size_t>(is_quoted);
    for (; at < text.size() && text[at] != (is_quoted ? '"' : ' '); ++at) {
      at += static_cast<std::size_t>(text[at] == '\\');
      word += text[at];
    }
    at += static_cast<std::size_t>(is_quoted);
  }
  return words;
}

}  // namespace kvferry::ring
