// ReplyWriter: appends replies for a Redis client to a string, in RESP2 or RESP3.
//
// Source:   redis.io, "Redis serialization protocol specification"; redis-server 7.0.
// Lifetime: the string must outlive the writer.
// Threads:  one user at a time.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kvferry::resp {

enum class Version : std::uint8_t { Two = 2, Three = 3 };

class ReplyWriter {
 public:
  ReplyWriter(Version version, std::string& text) noexcept : version_(version), text_(text) {}

  /// `text` must not contain a line end.
  void simple(std::string_view text) { line('+', text); }
  /// `text` must begin with an error code such as ERR. Line ends in it become spaces.
  void error(std::string_view text);
  void integer(std::int64_t number);
  void bulk(std::string_view bytes);
  /// Writes the first line of a bulk string, and reserves room for `reserved_bytes` of it. The
  /// caller appends them and the line end to the returned text, which is null if the reply is cut.
  std::string* begin_bulk(std::size_t bytes, std::size_t reserved_bytes);
  void null() { text_.append(version_ == Version::Two ? "$-1\r\n" : "_\r\n"); }
  void null_array() { text_.append(version_ == Version::Two ? "*-1\r\n" : "_\r\n"); }
  void boolean(bool is_true);
  /// Writes the shortest text that reads back as the same number, in RESP2 as a bulk string.
  void number(double number);
  /// `format` must have three letters, such as txt.
  void verbatim(std::string_view format, std::string_view bytes);

  /// These write only the header. The caller then writes `count` elements, or pairs for a map.
  void array(std::uint64_t count) { begin('*', count); }
  /// RESP2 gets an array of twice as many elements.
  void map(std::uint64_t count);
  void set(std::uint64_t count) { begin(version_ == Version::Two ? '*' : '~', count); }
  void push(std::uint64_t count) { begin(version_ == Version::Two ? '*' : '>', count); }

  Version version() const noexcept { return version_; }

  /// Omits further bulk strings once the text is longer than `bytes`, because a short request can
  /// name a large value many times. One value of any size still fits.
  void set_limit(std::size_t bytes) noexcept { limit_bytes_ = bytes; }
  /// Whether a bulk string was omitted, in which case the text must not be sent.
  bool is_cut() const noexcept { return is_cut_; }

 private:
  void line(char type, std::string_view text);
  void begin(char type, std::uint64_t count);

  Version version_;
  bool is_cut_ = false;
  std::string& text_;
  std::size_t limit_bytes_ = std::string::npos;
};

}  // namespace kvferry::resp
