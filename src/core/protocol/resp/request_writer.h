// Composes Redis requests as arrays of bulk strings, into a string or through a callback.
//
// Source:    redis.io, "Redis serialization protocol specification".
// Threads:   pure functions.
#pragma once

#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>

namespace kvferry::resp {

/// A line such as "*3\r\n" or "$11\r\n", formatted without an allocation.
class LengthLine {
 public:
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): bytes_ is read up to size_ only
  LengthLine(char type, std::uint64_t number) noexcept {
    bytes_[0] = type;
    char* const end = std::to_chars(bytes_.data() + 1, bytes_.data() + kDigitsEnd, number).ptr;
    end[0] = '\r';
    end[1] = '\n';
    size_ = static_cast<std::size_t>(end + 2 - bytes_.data());
  }
  std::string_view text() const noexcept { return {bytes_.data(), size_}; }

 private:
  static constexpr std::size_t kDigitsEnd = 21;  // The type and 20 digits.
  std::array<char, kDigitsEnd + 2> bytes_;
  std::size_t size_;
};

/// Passes `word` as a bulk string to `write(std::string_view)`, in one piece if it is short.
/// Each piece is valid only during that call of `write`.
template <typename Write>
void write_bulk(std::string_view word, Write write) {
  constexpr std::size_t kShortBytesMax = 96;
  const LengthLine line('$', word.size());
  if (word.size() > kShortBytesMax) {
    write(line.text());
    write(word);
    write(std::string_view("\r\n"));
    return;
  }
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): written before it is read
  std::array<char, kShortBytesMax + 32> bytes;
  const std::string_view head = line.text();
  std::memcpy(bytes.data(), head.data(), head.size());
  std::size_t size = head.size();
  if (!word.empty()) {
    std::memcpy(bytes.data() + size, word.data(), word.size());
    size += word.size();
  }
  bytes[size++] = '\r';
  bytes[size++] = '\n';
  write(std::string_view(bytes.data(), size));
}

/// Collects the bulk strings of a request and passes them to `write(std::string_view)` in few
/// pieces. Call flush() after the last one.
/// The caller must add() exactly `arg_count` words. Each piece is valid only during that call of
/// `write`, and the destructor does not flush.
template <typename Write>
class RequestBatcher {
 public:
  /// Starts a request of `arg_count` arguments.
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): bytes_ is read up to size_ only
  RequestBatcher(std::size_t arg_count, Write write) : write_(write) {
    size_ = put_length('*', arg_count, 0);
  }

  void add(std::string_view word) {
    if (size_ + word.size() + kFramingBytesMax > bytes_.size()) [[unlikely]] {
      flush();
      if (word.size() + kFramingBytesMax > bytes_.size()) {
        write_bulk(word, write_);
        return;
      }
    }
    const std::size_t at = put_length('$', word.size(), size_);
    size_ = put_line_end(at + word.copy(bytes_.data() + at, word.size()));
  }

  void flush() {
    if (size_ != 0) {
      write_(std::string_view(bytes_.data(), size_));
      size_ = 0;
    }
  }

 private:
  static constexpr std::size_t kBatchBytesMax = 2048;
  static constexpr std::size_t kDigitsMax = 20;
  static constexpr std::size_t kFramingBytesMax = kDigitsMax + 5;  // A type and two line ends.

  // Both write at the offset `at` and return the offset behind their text.
  std::size_t put_length(char type, std::size_t number, std::size_t at) {
    bytes_[at++] = type;
    if (number >= 100) {
      char* const digits = bytes_.data() + at;
      at +=
          static_cast<std::size_t>(std::to_chars(digits, digits + kDigitsMax, number).ptr - digits);
      return put_line_end(at);
    }
    if (number >= 10) {
      bytes_[at++] = static_cast<char>('0' + number / 10);
    }
    bytes_[at++] = static_cast<char>('0' + number % 10);
    return put_line_end(at);
  }
  std::size_t put_line_end(std::size_t at) {
    bytes_[at] = '\r';
    bytes_[at + 1] = '\n';
    return at + 2;
  }

  Write write_;
  std::size_t size_ = 0;
  std::array<char, kBatchBytesMax> bytes_;
};

/// Appends the request that has these arguments.
inline void append_request(std::span<const std::string_view> args, std::string& bytes) {
  RequestBatcher batcher(args.size(), [&](std::string_view piece) { bytes += piece; });
  for (const std::string_view argument : args) {
    batcher.add(argument);
  }
  batcher.flush();
}

inline constexpr std::string_view kPingRequest = "*1\r\n$4\r\nPING\r\n";

}  // namespace kvferry::resp
