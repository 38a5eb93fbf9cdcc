#include "core/base/pattern_matcher.h"

#include <algorithm>
#include <bit>
#include <bitset>
#include <cctype>
#include <climits>
#include <type_traits>

namespace kvferry::base {
namespace {

static_assert(std::is_trivially_destructible_v<PatternMatcher>);

/// A loop over bytes is cheaper than a step, so it is charged one step for this many comparisons.
constexpr std::size_t kComparisonsPerStep = 8;

/// Whether `byte` is in the class that a percent sign and `letter` stand for.
bool is_in_escape(unsigned char letter, unsigned char byte) {
  const bool is_complement = letter >= 'A' && letter <= 'Z';
  const auto verdict = [is_complement](int test) { return (test != 0) != is_complement; };
  switch (is_complement ? letter - 'A' + 'a' : letter) {
    case 'a':
      return verdict(std::isalpha(byte));
    case 'c':
      return verdict(std::iscntrl(byte));
    case 'd':
      return verdict(std::isdigit(byte));
    case 'g':
      return verdict(std::isgraph(byte));
    case 'l':
      return verdict(std::islower(byte));
    case 'p':
      return verdict(std::ispunct(byte));
    case 's':
      return verdict(std::isspace(byte));
    case 'u':
      return verdict(std::isupper(byte));
    case 'w':
      return verdict(std::isalnum(byte));
    case 'x':
      return verdict(std::isxdigit(byte));
    case 'z':  // The manual omits this class of Lua 5.1, but Lua 5.4 still has it.
      return (byte == 0) != is_complement;
    default:
      return letter == byte;
  }
}

/// `set` includes its brackets.
bool is_in_set(std::string_view set, unsigned char byte) {
  const bool is_complement = set[1] == '^';
  const std::size_t end = set.size() - 1;
  const auto member = [set](std::size_t index) { return static_cast<unsigned char>(set[index]); };
  bool is_found = false;
  for (std::size_t at = is_complement ? 2 : 1; at < end && !is_found;) {
    if (set[at] == '%') {
      is_found = is_in_escape(member(at + 1), byte);
      at += 2;
    } else if (at + 2 < end && set[at + 1] == '-') {
      is_found = byte >= member(at) && byte <= member(at + 2);
      at += 3;
    } else {
      is_found = byte == member(at);
      ++at;
    }
  }
  return is_found != is_complement;
}

bool is_in_class(std::string_view byte_class, char byte) {
  switch (byte_class.front()) {
    case '.':
      return true;
    case '%':
      return is_in_escape(static_cast<unsigned char>(byte_class[1]),
                          static_cast<unsigned char>(byte));
    case '[':
      return is_in_set(byte_class, static_cast<unsigned char>(byte));
    default:
      return byte_class.front() == byte;
  }
}

}  // namespace

void PatternMatcher::begin(std::size_t position) noexcept {
  start_ = at_ = position;
  next_ = choice_count_ = 0;
  capture_count_ = open_ = 0;
}

PatternStatus PatternMatcher::run() noexcept {
  while (++steps_ < kPatternSliceSteps) {
    if (next_ == pattern_.size()) {
      return PatternStatus::Matched;
    }
    const PatternStatus status = match_item();
    if (status != PatternStatus::Paused && (status != PatternStatus::NoMatch || !backtrack())) {
      return status;
    }
  }
  return PatternStatus::Paused;
}

PatternStatus PatternMatcher::match_item() noexcept {
  const char first = pattern_[next_];
  if (first == '(') {
    return open_capture();
  }
  if (first == ')') {
    return close_capture();
  }
  if (first == '$' && next_ + 1 == pattern_.size()) {
    ++next_;
    return at_ == subject_.size() ? PatternStatus::Paused : PatternStatus::NoMatch;
  }
  const char escaped = first == '%' ? pattern_at(next_ + 1) : '\0';
  if (escaped == 'b') {
    return match_balance();
  }
  if (escaped == 'f') {
    return match_frontier();
  }
  return escaped >= '0' && escaped <= '9' ? match_back_reference() : match_class();
}

PatternStatus PatternMatcher::open_capture() noexcept {
  if (capture_count_ == captures_.size()) {
    return PatternStatus::TooManyCaptures;
  }
  const bool is_position = pattern_at(next_ + 1) == ')';
  captures_[capture_count_] = {.begin = at_, .end = at_, .is_position = is_position};
  open_ |= is_position ? 0U : 1U << capture_count_;
  ++capture_count_;
  next_ += is_position ? 2 : 1;
  return PatternStatus::Paused;
}

PatternStatus PatternMatcher::close_capture() noexcept {
  if (open_ == 0) {
    return PatternStatus::UnopenedCapture;
  }
  const std::uint32_t innermost = std::bit_floor(open_);
  captures_[static_cast<std::size_t>(std::countr_zero(innermost))].end = at_;
  open_ ^= innermost;
  ++next_;
  return PatternStatus::Paused;
}

PatternStatus PatternMatcher::match_balance() noexcept {
  constexpr std::size_t kItemBytes = 4;  // As in "%b()".
  if (pattern_.size() - next_ < kItemBytes) {
    return PatternStatus::BalanceWithoutPair;
  }
  const char opener = pattern_[next_ + 2];
  const char closer = pattern_[next_ + 3];
  if (at_ == subject_.size() || subject_[at_] != opener) {
    return PatternStatus::NoMatch;
  }
  std::size_t depth = 1;
  std::size_t end = at_ + 1;
  for (; depth != 0 && end < subject_.size(); ++end) {
    if (subject_[end] == closer) {
      --depth;
    } else if (subject_[end] == opener) {
      ++depth;
    }
  }
  steps_ += (end - at_) / kComparisonsPerStep;
  at_ = end;
  next_ += kItemBytes;
  return depth == 0 ? PatternStatus::Paused : PatternStatus::NoMatch;
}

PatternStatus PatternMatcher::match_frontier() noexcept {
  const std::size_t begin = next_ + 2;
  if (pattern_at(begin) != '[') {
    return PatternStatus::FrontierWithoutSet;
  }
  next_ = end_of_class(begin);
  if (next_ == std::string_view::npos) {
    return PatternStatus::OpenSet;
  }
  const std::string_view set = pattern_.substr(begin, next_ - begin);
  const char before = at_ == 0 ? '\0' : subject_[at_ - 1];
  const char after = at_ == subject_.size() ? '\0' : subject_[at_];
  return !is_in_class(set, before) && is_in_class(set, after) ? PatternStatus::Paused
                                                              : PatternStatus::NoMatch;
}

PatternStatus PatternMatcher::match_back_reference() noexcept {
  const auto number = static_cast<std::size_t>(pattern_[next_ + 1] - '0');
  if (number == 0 || number > capture_count_ || is_open(number - 1)) {
    return PatternStatus::BadBackReference;
  }
  const Capture& earlier = captures_[number - 1];
  const std::string_view text = subject_.substr(earlier.begin, earlier.end - earlier.begin);
  steps_ += text.size() / kComparisonsPerStep;
  if (earlier.is_position || !subject_.substr(at_).starts_with(text)) {
    return PatternStatus::NoMatch;
  }
  at_ += text.size();
  next_ += 2;
  return PatternStatus::Paused;
}

PatternStatus PatternMatcher::match_class() noexcept {
  const std::size_t item = next_;
  const std::size_t end = end_of_class(item);
  if (end == std::string_view::npos) {
    return pattern_[item] == '%' ? PatternStatus::EndsInEscape : PatternStatus::OpenSet;
  }
  const std::string_view byte_class(pattern_.data() + item, end - item);
  const char quantifier = pattern_at(end);
  const bool is_greedy = quantifier == '*' || quantifier == '+';
  const bool is_optional = quantifier == '*' || quantifier == '?' || quantifier == '-';
  const std::size_t count = count_matches(byte_class, at_, is_greedy ? subject_.size() : 1);
  const std::size_t required = is_optional ? 0 : 1;
  if (count < required) {
    return PatternStatus::NoMatch;
  }
  const std::size_t first = at_ + required;
  at_ += quantifier == '-' ? 0 : count;
  next_ = is_greedy || is_optional ? end + 1 : end;
  if (count == required) {
    return PatternStatus::Paused;
  }
  if (choice_count_ == choices_.size()) {
    return PatternStatus::TooComplex;
  }
  choices_[choice_count_++] = {.item = item,
                               .quantifier = end,
                               .first = first,
                               .end = at_,
                               .open = open_,
                               .capture_count = capture_count_};
  return PatternStatus::Paused;
}

bool PatternMatcher::backtrack() noexcept {
  for (; choice_count_ != 0; --choice_count_) {
    Choice& choice = choices_[choice_count_ - 1];
    const bool is_lazy = pattern_[choice.quantifier] == '-';
    const std::string_view byte_class(pattern_.data() + choice.item,
                                      choice.quantifier - choice.item);
    if (is_lazy ? count_matches(byte_class, choice.end, 1) != 0 : choice.end != choice.first) {
      choice.end = is_lazy ? choice.end + 1 : choice.end - 1;
      at_ = choice.end;
      next_ = choice.quantifier + 1;
      open_ = choice.open;
      capture_count_ = choice.capture_count;
      return true;
    }
  }
  return false;
}

std::size_t PatternMatcher::end_of_class(std::size_t begin) noexcept {
  if (pattern_[begin] == '%') {
    return begin + 1 < pattern_.size() ? begin + 2 : std::string_view::npos;
  }
  if (pattern_[begin] != '[') {
    return begin + 1;
  }
  // The first member may be a closing bracket.
  const std::size_t first = begin + (pattern_at(begin + 1) == '^' ? 2 : 1);
  for (std::size_t at = first; at < pattern_.size(); at += pattern_[at] == '%' ? 2U : 1U) {
    if (pattern_[at] == ']' && at != first) {
      steps_ += (at - begin) / kComparisonsPerStep;
      return at + 1;
    }
  }
  return std::string_view::npos;
}

std::size_t PatternMatcher::count_matches(std::string_view byte_class, std::size_t from,
                                          std::size_t limit) noexcept {
  const std::size_t count_max = std::min(limit, subject_.size() - from);
  if (byte_class.front() == '.') {
    return count_max;
  }
  // Each byte value is looked up once, because a long run times a long set could take hours.
  std::bitset<UCHAR_MAX + 1> members;
  std::size_t count = 0;
  for (; count < count_max; ++count) {
    const char byte = subject_[from + count];
    auto is_member = members[static_cast<unsigned char>(byte)];
    if (!is_member && !is_in_class(byte_class, byte)) {
      break;
    }
    is_member = true;
  }
  steps_ += count * byte_class.size() / kComparisonsPerStep;
  return count;
}

}  // namespace kvferry::base
