#include "server/cli/copy/key_sizes.h"

#include <algorithm>
#include <array>
#include <utility>

#include "core/protocol/resp/reply_cursor.h"
#include "ring/stores/resp_text.h"

namespace kvferry::cli {
namespace {

/// A reply can be five times as large as a set of integers in memory. This goal keeps even such
/// replies within the 8 MiB that the manual promises.
constexpr std::uint64_t kReplyGoalBytesMax = std::uint64_t{1} << 20;
constexpr std::uint64_t kReplyGoalBytesMin = std::uint64_t{64} << 10;
constexpr std::uint64_t kFreeBytesPerGoal = 8;
/// A server takes a few milliseconds for this many elements, or blocks of a list or a stream.
constexpr std::string_view kValueSamples = "100000";

std::optional<std::uint64_t> size_in(std::string_view reply) {
  const std::int64_t number = resp::integer_of(reply).value_or(-1);
  return number < 0 ? std::nullopt : std::optional(static_cast<std::uint64_t>(number));
}

}  // namespace

std::vector<KeySize> measure_keys(Side& side, std::span<const std::string_view> keys) {
  const convergence::Decimal samples(kSmallValueElements);
  CommandBatch batch;
  for (const std::string_view key : keys) {
    batch.add(key, {"TYPE", key});
    if (side.traits().has_memory_usage) {
      batch.add(key, {"MEMORY", "USAGE", key, "SAMPLES", samples.text()});
    } else {
      batch.add(key, {"STRLEN", key});
    }
  }
  side.exchange(batch);
  std::vector<KeySize> sizes;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    std::string_view type;
    if (!resp::ReplyCursor(batch.answer(2 * i).reply).text(type)) {
      side.reject_key(keys[i], batch.answer(2 * i).reply);
    }
    sizes.push_back({std::string(type), type == "none" ? std::optional<std::uint64_t>(0)
                                                       : size_in(batch.answer((2 * i) + 1).reply)});
  }
  return sizes;
}

ValueSize measure_value(Side& side, std::string_view key, std::string_view type) {
  CommandBatch batch;
  batch.add(key, {"MEMORY", "USAGE", key, "SAMPLES", kValueSamples});
  if (const std::string_view command = length_command_of(type); command != "DUMP") {
    batch.add(key, {command, key});
  }
  side.exchange(batch);
  // The read that follows notices a key that has changed, and a side that has failed.
  return {size_in(batch.answer(0).reply).value_or(0),
          batch.size() == 1 ? 1 : size_in(batch.answer(1).reply).value_or(0)};
}

std::string_view length_command_of(std::string_view type) noexcept {
  constexpr auto kCommands =
      std::to_array<std::pair<std::string_view, std::string_view>>({{"string", "STRLEN"},
                                                                    {"list", "LLEN"},
                                                                    {"set", "SCARD"},
                                                                    {"hash", "HLEN"},
                                                                    {"zset", "ZCARD"},
                                                                    {"stream", "XLEN"}});
  for (const auto& [name, command] : kCommands) {
    if (name == type) {
      return command;
    }
  }
  return "DUMP";
}

std::uint64_t reply_goal_bytes(const Side& side) noexcept {
  return std::clamp(side.free_bytes() / kFreeBytesPerGoal, kReplyGoalBytesMin, kReplyGoalBytesMax);
}

}  // namespace kvferry::cli
