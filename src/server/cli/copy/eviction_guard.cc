#include "server/cli/copy/eviction_guard.h"

#include <algorithm>
#include <fmt/format.h>
#include <ranges>

#include "server/cli/backup/transfer_text.h"

namespace kvferry::cli {
namespace {

constexpr std::uint64_t kMebibyte = std::uint64_t{1} << 20;
/// The most memory that replies take on a server, apart from a value or an element that is read
/// whole.
constexpr std::uint64_t kReplyMemoryBytes = 8 * kMebibyte;
/// Below this, even the connections and the smallest requests could cause evictions.
constexpr std::uint64_t kFreeBytesMin = kMebibyte;

}  // namespace

void EvictionGuard::check(Side& source, const SurveyedServers& servers) {
  std::uint64_t least = UINT64_MAX;
  for (const ServerFacts& facts : servers | std::views::values) {
    if (!facts.free_bytes || !source.is_sound()) {
      continue;
    }
    const bool is_new = !first_evictions_.contains(facts.run);
    const std::optional<std::uint64_t> evicted = count_evicted(facts);
    if (evicted > 0U) {
      has_seen_evictions_ = true;
      source.fail(SideFailure::Permanent,
                  fmt::format("it has evicted {} since the command began, perhaps to make room for "
                              "its replies; raise its maxmemory. A target may have the only copy "
                              "of those keys, which --replace would delete",
                              contents_text(evicted.value_or(0), 0)));
    } else if (evicted && is_new && *facts.free_bytes < kFreeBytesMin) {
      source.fail(SideFailure::Permanent,
                  "it is so full that reading would make it evict keys; raise its maxmemory by 8 "
                  "MiB");
    }
    least = std::min(least, std::max(*facts.free_bytes, evicted ? 0 : kReplyMemoryBytes));
  }
  source.set_free_bytes(least);
}

std::optional<std::uint64_t> EvictionGuard::count_evicted(const ServerFacts& facts) {
  const bool is_full =
      facts.evictions != 0 && facts.free_bytes.value_or(UINT64_MAX) < kReplyMemoryBytes;
  const std::optional<std::uint64_t> first =
      first_evictions_
          .try_emplace(facts.run, is_full ? std::nullopt : std::optional(facts.evictions))
          .first->second;
  return first.transform(
      [&](std::uint64_t count) { return facts.evictions - std::min(count, facts.evictions); });
}

std::string EvictionGuard::warning() const {
  const auto is_exempt = [](const auto& entry) { return !entry.second; };
  return std::ranges::none_of(first_evictions_, is_exempt)
             ? ""
             : "warning: the source is full and evicts keys, so reading it can displace 8 MiB more";
}

/// The server may hold the value's serialized form and the reply at the same time.
void require_free_bytes(Side& side, std::string_view key, std::uint64_t bytes) {
  if (2 * bytes > side.free_bytes()) {
    side.fail(SideFailure::Permanent,
              fmt::format("reading {} would make it evict keys; raise its maxmemory by {} MiB",
                          key_text(side.database(), key), (2 * bytes / kMebibyte) + 1));
  }
}

}  // namespace kvferry::cli
