// A Problem is an error, warning or notice about a configuration, with its position and remedy.
//
// It is printed as `file:line:column: error: pool 'p': ...`, the marked source line, and at most
// one hint (docs/reference/configuration.md). Secrets in the source line are masked.
// Threads: plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kvferry::config {

/// The reader stops after this many errors.
inline constexpr std::size_t kErrorsMax = 20;

/// The code of the warning about a no-break space or a similar character, which is often the cause
/// of the errors in its file.
inline constexpr std::string_view kLookalikeCode = "W12";

enum class Severity : std::uint8_t { Error, Warning, Notice };

/// Returns "error", "warning" or "notice".
std::string_view to_string(Severity severity) noexcept;

/// Lines and columns count from 1; line 0 means the file as a whole.
struct Position {
  std::string file;
  std::uint32_t line = 0;
  std::uint32_t column = 0;

  /// Returns a text such as "a.yml:3".
  std::string to_string() const;

  friend bool operator==(const Position&, const Position&) = default;
};

struct Problem {
  Severity severity = Severity::Error;
  std::string code{};  // "E-range", "W10", "N02".
  Position where{};
  std::uint32_t width = 1;  // Characters to mark.
  std::string pool{};       // Empty outside pools.
  std::string key{};
  std::string message{};
  bool names_pool = false;  // The message begins with a pool, so headline() puts none before it.
  std::string hint{};
  std::string source_line{};  // Empty when there is no line to show.
};

/// Returns the number of characters in UTF-8 text.
std::size_t character_count(std::string_view text);

/// Returns `text` with control bytes as spaces and invalid UTF-8 as question marks. It is cut after
/// `bytes_max` bytes, at a character boundary.
std::string printable(std::string_view text, std::size_t bytes_max);

/// Returns the one-line form: "a.yml:7:12: error: pool 'beta': ...".
std::string headline(const Problem& problem);

/// Returns the headline, the source line and the hint, each with its line end.
std::string to_text(const Problem& problem);

/// Returns the lines of all errors, for tools that leave warnings and notices to `check`. If there
/// is an error, warnings with kLookalikeCode are included.
std::string errors_text(const std::vector<Problem>& problems);

/// Returns a JSON array of objects with file, line, column, severity, code, pool, key, message and
/// hint.
std::string to_json(const std::vector<Problem>& problems);

/// Collects problems, up to a limit on errors.
class ProblemList {
 public:
  /// Keeps `problem`; errors beyond kErrorsMax are dropped.
  void add(Problem problem);

  bool has_errors() const noexcept { return error_count_ != 0; }
  std::size_t error_count() const noexcept { return error_count_; }
  bool is_full() const noexcept { return error_count_ >= kErrorsMax; }

  /// Moves the problems out, ordered by file (in order of first appearance), line and column.
  std::vector<Problem> take();

 private:
  std::vector<Problem> problems_;
  std::size_t error_count_ = 0;
};

}  // namespace kvferry::config
