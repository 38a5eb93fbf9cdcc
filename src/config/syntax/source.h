// Source holds the text of one configuration file, and returns its lines with secrets masked.
//
// Lifetime:  line() returns a copy; text() and raw_line() point into the Source.
// Threads:   plain value.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kvferry::config {

class Source {
 public:
  /// `name` is the file name in messages.
  Source(std::string name, std::string text);

  const std::string& name() const noexcept { return name_; }
  std::string_view text() const noexcept { return text_; }
  /// Returns line `number` (from 1) without its line end, and with *** for secrets. The result is
  /// empty beyond the last line.
  std::string line(std::uint32_t number) const;
  /// Returns the line unmasked. The caller must never print it.
  std::string_view raw_line(std::uint32_t number) const;
  /// Returns the number of the line that holds byte `offset`.
  std::uint32_t line_of(std::size_t offset) const;
  /// Masks the lines `first` to `last`, for a secret that spans lines.
  void hide_lines(std::uint32_t first, std::uint32_t last);

 private:
  std::string name_;
  std::string text_;
  std::vector<std::size_t> line_starts_;
  std::vector<std::size_t> line_ends_;
  std::vector<std::size_t> secret_starts_;  // By line: the offset from which it is hidden, or npos.
};

/// Returns true if the value of `key` is a secret in any dialect, even if the key is only reserved.
bool is_secret_key(std::string_view key) noexcept;

/// Returns true if `text` contains a secret key with a value, or has the form "user:password@host".
bool holds_secret(std::string_view text);

}  // namespace kvferry::config
