// ReplyCursor: reads a complete Redis reply value by value, where the proxy has to understand it.
//
//   ReplyCursor reply("*2\r\n$1\r\na\r\n:7\r\n");
//   reply.array(count); reply.text(name); reply.integer(number);     all true, and count is 2
//
// Lifetime: the returned views point into the given bytes.
// Errors:   any bytes are accepted. A read returns false if the next value is malformed or of
//           another type, and so do all later reads.
// Threads:  one user at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace kvferry::resp {

class ReplyCursor {
 public:
  explicit ReplyCursor(std::string_view bytes) noexcept : rest_(bytes) {}

  /// Returns the type byte of the next value, or 0 if there is none.
  char type() const noexcept { return rest_.empty() ? '\0' : rest_.front(); }
  /// Reads a null of either protocol version. Any other value stays, and can still be read.
  bool null() noexcept;
  /// Reads the header of an array, a set or a map, whose `count` elements follow. A map counts its
  /// keys and its values, and a null has the count -1.
  bool array(std::int64_t& count) noexcept;
  /// Reads a simple, bulk or verbatim string.
  bool text(std::string_view& text) noexcept;
  bool integer(std::int64_t& number) noexcept;
  /// Reads a value of one line, such as an error, without its type byte.
  bool line(std::string_view& text) noexcept;
  /// Reads any value with all its elements, and sets `bytes` to its encoding.
  bool value(std::string_view& bytes) noexcept;
  bool skip() noexcept {
    std::string_view bytes;
    return value(bytes);
  }
  /// Returns whether all bytes have been read without an error.
  bool is_over() const noexcept { return !has_failed_ && rest_.empty(); }

 private:
  /// Reads a line such as "$5\r\n", of any type.
  bool number_line(std::int64_t& number) noexcept;
  bool fail() noexcept {
    has_failed_ = true;
    rest_ = {};
    return false;
  }

  std::string_view rest_;
  bool has_failed_ = false;
};

// These read a reply of one RESP2 shape, and return nothing or false for any other.
std::optional<std::int64_t> integer_of(std::string_view reply) noexcept;
/// Returns the content of a bulk string that is not null.
std::optional<std::string_view> bulk_of(std::string_view reply) noexcept;
/// Sets `elements` to the whole replies in an array.
bool split_array(std::string_view reply, std::vector<std::string_view>& elements);
/// Sets `words` to the contents of an array of bulk strings, such as a command.
bool split_words(std::string_view reply, std::vector<std::string_view>& words);

/// Returns the first string in a reply, at any depth of arrays.
std::optional<std::string_view> first_text_in(std::string_view reply) noexcept;

/// Returns the value of the line `name:value` in a reply to INFO, or an empty text. A space as
/// `separator` reads memcached's `stats`.
std::string_view info_field(std::string_view info, std::string_view name,
                            char separator = ':') noexcept;

}  // namespace kvferry::resp
