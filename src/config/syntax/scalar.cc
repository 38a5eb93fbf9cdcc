#include "config/syntax/scalar.h"

#include <array>
#include <charconv>
#include <fmt/format.h>
#include <limits>
#include <ranges>
#include <span>

#include "core/base/text.h"

namespace kvferry::config {
namespace {

struct Unit {
  std::string_view suffix;
  std::int64_t factor = 1;
};

// kvferry writes these units. The times are in milliseconds.
constexpr std::array<Unit, 4> kTimeUnits = {
    {{"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}}};
constexpr std::array<Unit, 3> kByteUnits = {
    {{"kb", 1 << 10}, {"mb", 1 << 20}, {"gb", std::int64_t{1} << 30}}};

// kvferry accepts these units. Each suffix is a list of spellings, and times are in microseconds.
constexpr Unit kTimeSpellings[] = {{"us \u00b5s", 1},
                                   {"ms msec", 1000},
                                   {"s sec secs second seconds", 1'000'000},
                                   {"m min mins minute minutes", 60'000'000},
                                   {"h hr hour hours", 3'600'000'000},
                                   {"d day days", 86'400'000'000}};
constexpr Unit kByteSpellings[] = {{"b", 1},
                                   {"k kb ki kib", std::int64_t{1} << 10},
                                   {"m mb mi mib", std::int64_t{1} << 20},
                                   {"g gb gi gib", std::int64_t{1} << 30},
                                   {"t tb ti tib", std::int64_t{1} << 40},
                                   {"p pb pi pib", std::int64_t{1} << 50}};
constexpr Unit kRedisByteSpellings[] = {{"b", 1},         {"k", 1000},     {"kb", 1 << 10},
                                        {"m", 1'000'000}, {"mb", 1 << 20}, {"g", 1'000'000'000},
                                        {"gb", 1 << 30}};

constexpr std::string_view kDecimalBytes = "0123456789.";
constexpr std::int64_t kMicrosPerMilli = 1000;
constexpr std::int64_t kWholeMax = std::numeric_limits<std::int64_t>::max();
constexpr WholeNumber kTooLarge{WholeNumber::State::TooLarge, 0};

/// Returns the factor of the unit that `word` spells in any letter case, or 0.
std::int64_t factor_of(std::string_view word, std::span<const Unit> units) noexcept {
  for (const Unit& unit : units) {
    for (std::string_view rest = unit.suffix; !rest.empty();) {
      if (base::equals_any_case(base::take_until(rest, " "), word)) {
        return unit.factor;
      }
    }
  }
  return 0;
}

/// Returns `factor` times a number such as "2", "1.5" or ".5". It rounds up, so that a small
/// amount does not become 0, which often means "unlimited".
WholeNumber scale(std::string_view decimal, std::int64_t factor) noexcept {
  const bool has_point = decimal.find('.') != std::string_view::npos;
  const std::string_view whole = base::take_until(decimal, ".");
  if (factor == 0 || has_point == decimal.empty() || decimal.find('.') != std::string_view::npos) {
    return {};
  }
  std::int64_t fraction = 0;
  for (const char digit : std::views::reverse(decimal)) {
    fraction = (fraction + ((digit - '0') * factor) + 9) / 10;
  }
  const WholeNumber number = parse_whole(whole.empty() && has_point ? "0" : whole);
  if (number.state != WholeNumber::State::Good) {
    return number;
  }
  return number.value > (kWholeMax - fraction) / factor
             ? kTooLarge
             : WholeNumber{number.state, (number.value * factor) + fraction};
}

/// A number and the unit that follows it.
struct Amount {
  std::string_view decimal;
  std::string_view unit;
};

/// Removes an amount such as "1.5gb" or "30 s" from the front of `text`.
Amount take_amount(std::string_view& text) noexcept {
  const std::string_view decimal = text.substr(0, text.find_first_not_of(kDecimalBytes));
  text.remove_prefix(decimal.size());
  const std::string_view unit = text.substr(0, text.find_first_of(kDecimalBytes));
  text.remove_prefix(unit.size());
  return {.decimal = decimal, .unit = base::trim(unit, " ")};
}

WholeNumber parse_size_in(std::string_view text, std::span<const Unit> units) noexcept {
  if (const WholeNumber bytes = parse_whole(text); bytes.state != WholeNumber::State::NotNumber) {
    return bytes;
  }
  const Amount amount = take_amount(text);
  return text.empty() ? scale(amount.decimal, factor_of(amount.unit, units)) : WholeNumber{};
}

}  // namespace

WholeNumber parse_whole(std::string_view text) noexcept {
  const std::string_view digits = text.starts_with('-') ? text.substr(1) : text;
  if (digits.empty() || digits.find_first_not_of("0123456789") != std::string_view::npos) {
    return {};
  }
  WholeNumber number;
  const auto result = std::from_chars(text.data(), text.data() + text.size(), number.value);
  number.state = result.ec == std::errc() ? WholeNumber::State::Good : WholeNumber::State::TooLarge;
  return number;
}

std::optional<bool> parse_bool(std::string_view text) noexcept {
  if (text == "true" || text == "True" || text == "TRUE") {
    return true;
  }
  if (text == "false" || text == "False" || text == "FALSE") {
    return false;
  }
  return std::nullopt;
}

WholeNumber parse_micros(std::string_view text) noexcept {
  WholeNumber sum{.state = text.empty() ? WholeNumber::State::NotNumber : WholeNumber::State::Good};
  while (!text.empty()) {
    const Amount amount = take_amount(text);
    // "M" is not read as minutes, because "5M" is a size, and `max_lag` takes both times and sizes.
    const WholeNumber part =
        scale(amount.decimal, amount.unit == "M" ? 0 : factor_of(amount.unit, kTimeSpellings));
    if (part.state != WholeNumber::State::Good) {
      return part;
    }
    if (part.value > kWholeMax - sum.value) {
      return kTooLarge;
    }
    sum.value += part.value;
  }
  return sum;
}

WholeNumber parse_millis(std::string_view text, bool unit_required) noexcept {
  if (const WholeNumber bare = parse_whole(text); bare.state != WholeNumber::State::NotNumber) {
    return !unit_required || text == "0" ? bare : WholeNumber{};
  }
  WholeNumber time = parse_micros(text);
  time.value = (time.value / kMicrosPerMilli) + (time.value % kMicrosPerMilli == 0 ? 0 : 1);
  return time;
}

WholeNumber parse_bytes(std::string_view text) noexcept {
  return parse_size_in(text, kByteSpellings);
}

WholeNumber parse_bytes(std::string_view text, std::int64_t bare_unit_bytes) noexcept {
  const bool is_bare = text.find_first_not_of("0123456789") == std::string_view::npos;
  return is_bare ? scale(text, bare_unit_bytes) : parse_bytes(text);
}

WholeNumber parse_redis_bytes(std::string_view text) noexcept {
  const bool is_plain = text.find_first_of(". ") == std::string_view::npos;
  return is_plain ? parse_size_in(text, kRedisByteSpellings) : WholeNumber{};
}

bool is_switch_word(std::string_view text) noexcept {
  constexpr Unit kWords[] = {{"true false yes no on off none null ~ enabled disabled", 1}};
  return factor_of(text, kWords) != 0;
}

std::string millis_text(std::int64_t millis) {
  for (const Unit& unit : std::views::reverse(kTimeUnits)) {
    if (millis != 0 && millis % unit.factor == 0) {
      return fmt::format("{}{}", millis / unit.factor, unit.suffix);
    }
  }
  return "0s";
}

std::string bytes_text(std::uint64_t bytes) {
  for (const Unit& unit : std::views::reverse(kByteUnits)) {
    const auto factor = static_cast<std::uint64_t>(unit.factor);
    if (bytes != 0 && bytes % factor == 0) {
      return fmt::format("{}{}", bytes / factor, unit.suffix);
    }
  }
  return fmt::format("{}", bytes);
}

}  // namespace kvferry::config
