// Text and lines for an operator's terminal.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"

namespace kvferry::cli {

/// For example "0.4 s", "59 s", "12 min", "5 h" or "3 d".
std::string duration_text(double seconds);

using TableRow = std::vector<std::string>;
/// Returns one line for each row. `alignments` has '<' or '>' for each column.
std::string table_text(const std::vector<TableRow>& rows, std::string_view alignments);

/// Returns the width of the terminal behind `file`, or nothing if lines cannot be rewritten there.
std::optional<std::size_t> terminal_columns(std::FILE* file);

/// Shows the progress of a job. On a terminal it rewrites one line, and elsewhere it prints a line
/// when the text has changed, at most once in kPlainLineInterval.
class ProgressLine {
 public:
  static constexpr base::Millis kPlainLineInterval{2'000};

  /// `columns` is the result of terminal_columns().
  /// `out` must stay open for as long as this object is used.
  ProgressLine(std::FILE* out, std::optional<std::size_t> columns) : out_(out), columns_(columns) {}

  void update(std::string_view text, base::SteadyTime now);
  /// Prints a line that stays. On a terminal it replaces the progress until the next update().
  void print(std::string_view text);
  /// Removes the progress from a terminal.
  void clear();

 private:
  std::FILE* out_;
  std::optional<std::size_t> columns_;
  std::string shown_;
  base::SteadyTime shown_at_{};
};

}  // namespace kvferry::cli
