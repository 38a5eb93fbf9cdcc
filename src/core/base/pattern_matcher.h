// PatternMatcher: matches a Lua pattern in bounded slices of work.
//
// Lua's own matcher is one C call that no hook can interrupt, and its backtracking can take years
// on a key that a client chooses. This matcher keeps its alternatives in an array, so it can pause
// and let the caller charge the work to the request's budget.
//
//   begin(position) -> run() -> Paused: take_steps(), run() again
//                           \-> Matched, NoMatch or an error
//
// Source:    Lua 5.4 Reference Manual, 6.4.1. As in Lua, a malformed item is an error only when
//            matching reaches it.
// Lifetime:  the subject and the pattern outlive the matcher. It has no destructor, so a Lua error
//            may unwind past it.
// Threads:   one at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

namespace kvferry::base {

/// The limits of Lua's own matcher.
inline constexpr std::size_t kPatternCapturesMax = 32;
inline constexpr std::size_t kPatternChoicesMax = 200;
/// run() pauses after this many steps. A step costs about as much as one Lua instruction.
inline constexpr std::size_t kPatternSliceSteps = 1000;

enum class PatternStatus : std::uint8_t {
  Paused,
  Matched,
  NoMatch,
  // The remaining values are errors in the pattern.
  EndsInEscape,
  OpenSet,
  BalanceWithoutPair,
  FrontierWithoutSet,
  BadBackReference,
  UnopenedCapture,
  TooManyCaptures,
  TooComplex,
};

// NOLINTBEGIN(cppcoreguidelines-pro-type-member-init): the arrays are read only where written.
class PatternMatcher {
 public:
  struct Capture {
    std::size_t begin;
    std::size_t end;
    bool is_position;  // The capture is "()".
  };

  /// `pattern` has no anchor; the caller decides where to try it.
  PatternMatcher(std::string_view subject, std::string_view pattern) noexcept
      : subject_(subject), pattern_(pattern) {}

  /// Starts a match at `position`, which is at most the size of the subject.
  void begin(std::size_t position) noexcept;
  /// Matches for one slice of work. Call it after begin(), and again only while it returns Paused.
  PatternStatus run() noexcept;
  /// Returns the steps taken since the last call.
  std::size_t take_steps() noexcept { return std::exchange(steps_, 0); }

  std::string_view subject() const noexcept { return subject_; }
  /// Returns the offset in the subject at which matching stands.
  std::size_t position() const noexcept { return at_; }
  /// After BadBackReference: the number that the pattern names.
  int bad_reference() const noexcept { return pattern_[next_ + 1] - '0'; }

  // The rest is valid after Matched.

  std::size_t match_begin() const noexcept { return start_; }
  std::size_t match_end() const noexcept { return at_; }
  std::size_t capture_count() const noexcept { return capture_count_; }
  /// Whether the closing parenthesis is missing.
  bool is_open(std::size_t index) const noexcept { return ((open_ >> index) & 1U) != 0; }
  /// Here and in is_open(), `index` must be below capture_count().
  const Capture& capture(std::size_t index) const noexcept { return captures_[index]; }

 private:
  /// A repeated item that could match another number of bytes.
  struct Choice {
    std::size_t item;  // Its place in the pattern.
    std::size_t quantifier;
    std::size_t first;  // Its place in the subject.
    std::size_t end;    // Where the repetitions that are being tried end.
    std::uint32_t open;
    std::uint32_t capture_count;
  };

  // Each of these matches the item at `next_`. They return Paused if matching can continue.
  PatternStatus match_item() noexcept;
  PatternStatus open_capture() noexcept;
  PatternStatus close_capture() noexcept;
  PatternStatus match_balance() noexcept;
  PatternStatus match_frontier() noexcept;
  PatternStatus match_back_reference() noexcept;
  PatternStatus match_class() noexcept;

  /// Takes the next alternative of the latest choice. False if no choice has one left.
  bool backtrack() noexcept;
  /// Returns where the character class at `begin` ends, or npos if the pattern ends first.
  std::size_t end_of_class(std::size_t begin) noexcept;
  /// Counts the bytes from `from` on that are in `byte_class`, up to `limit`.
  std::size_t count_matches(std::string_view byte_class, std::size_t from,
                            std::size_t limit) noexcept;
  /// Returns NUL behind the end of the pattern.
  char pattern_at(std::size_t index) const noexcept {
    return index < pattern_.size() ? pattern_[index] : '\0';
  }

  std::string_view subject_;
  std::string_view pattern_;
  std::size_t start_ = 0;
  std::size_t at_ = 0;    // In the subject.
  std::size_t next_ = 0;  // In the pattern.
  std::size_t steps_ = 0;
  std::size_t choice_count_ = 0;
  std::uint32_t capture_count_ = 0;
  std::uint32_t open_ = 0;  // One bit for each capture.
  std::array<Capture, kPatternCapturesMax> captures_;
  std::array<Choice, kPatternChoicesMax> choices_;
};
// NOLINTEND(cppcoreguidelines-pro-type-member-init)

}  // namespace kvferry::base
