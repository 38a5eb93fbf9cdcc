#include "config/syntax/output_limit_text.h"

#include <array>
#include <fmt/format.h>
#include <vector>

#include "config/syntax/scalar.h"
#include "core/base/text.h"

namespace kvferry::config {

namespace {

constexpr std::size_t kWordsPerClass = 4;
constexpr std::int64_t kBytesMin = std::int64_t{64} << 10;
constexpr std::int64_t kSecondsMax = 86'400;

bool is_good(const WholeNumber& number, std::int64_t least, std::int64_t most) {
  return number.state == WholeNumber::State::Good && number.value <= most &&
         (number.value == 0 || number.value >= least);
}

std::string class_text(std::string_view name, const ClientOutputLimit& limit) {
  return fmt::format("{} {} {} {}", name, bytes_text(limit.hard_bytes),
                     bytes_text(limit.soft_bytes), limit.soft_time.count());
}

}  // namespace

std::optional<std::string> read_output_limits(std::string_view text, ClientOutputLimits& limits) {
  const std::vector<std::string_view> words = base::split_words(text);
  if (words.empty() || words.size() % kWordsPerClass != 0) {
    return fmt::format("found '{}'", text);
  }
  for (std::size_t i = 0; i < words.size(); i += kWordsPerClass) {
    if (words[i] != "normal" && words[i] != "pubsub") {
      return fmt::format("found the class '{}'; there are normal and pubsub", words[i]);
    }
    ClientOutputLimit& limit = words[i] == "normal" ? limits.normal : limits.pubsub;
    const std::array<WholeNumber, 2> bytes = {parse_bytes(words[i + 1]), parse_bytes(words[i + 2])};
    const WholeNumber seconds = parse_whole(words[i + 3]);
    constexpr std::int64_t kBytesMax = std::int64_t{1} << 40;
    if (!is_good(bytes[0], kBytesMin, kBytesMax) || !is_good(bytes[1], kBytesMin, kBytesMax)) {
      return fmt::format("a limit must be 0 or at least 64kb, found '{}' and '{}'", words[i + 1],
                         words[i + 2]);
    }
    if (!is_good(seconds, 0, kSecondsMax)) {
      return fmt::format("the time must be a number of seconds, found '{}'", words[i + 3]);
    }
    limit = {.hard_bytes = static_cast<std::uint64_t>(bytes[0].value),
             .soft_bytes = static_cast<std::uint64_t>(bytes[1].value),
             .soft_time = base::Seconds(seconds.value)};
  }
  return std::nullopt;
}

std::string output_limits_text(const ClientOutputLimits& limits) {
  return class_text("normal", limits.normal) + " " + class_text("pubsub", limits.pubsub);
}

}  // namespace kvferry::config
