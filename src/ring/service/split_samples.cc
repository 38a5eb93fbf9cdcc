#include "ring/service/split_samples.h"

#include <algorithm>
#include <bit>
#include <fmt/format.h>
#include <map>
#include <optional>

#include "ring/model/key_name.h"
#include "ring/model/version.h"

namespace kvferry::convergence {
namespace {

constexpr std::array<std::string_view, 5> kSampleKindNames = {
    "transactions", "scripts", "blocking commands", "multi-key commands such as RENAME or SUNION",
    "SORT with patterns, or transactions that list or flush all keys"};

std::int64_t slot_time_of(base::SteadyTime now) {
  return std::chrono::floor<base::Seconds>(now.time_since_epoch()).count() + 1;
}

bool is_split_in(const ring::Ring& ring, const SplitSample& sample) {
  if (sample.kind == SplitSample::Kind::AllKeys) {
    return ring.group_count() != 1;
  }
  return ring.group_at(std::min(sample.first_place, ring.last_place())) !=
         ring.group_at(std::min(sample.second_place, ring.last_place()));
}

}  // namespace

void SplitSamples::note(SplitSample::Kind kind, const ring::Ring& ring,
                        std::span<const std::string_view> keys, base::SteadyTime now) {
  if (keys.size() < 2) {
    return;
  }
  const std::string_view first = plain_key_of(keys.front());
  const std::string_view tag = ring.hashed_part(first);
  std::optional<std::uint64_t> first_place;
  for (const std::string_view name : keys.subspan(1, std::min(keys.size(), kSampledKeysMax) - 1)) {
    if (const std::string_view key = plain_key_of(name); ring.hashed_part(key) != tag) {
      first_place = first_place ? *first_place : ring.place_of(first);
      put({.kind = kind, .first_place = *first_place, .second_place = ring.place_of(key)}, now);
    }
  }
}

void SplitSamples::put(const SplitSample& sample, base::SteadyTime now) {
  // The positions are hashed again, because those of cluster slots all have the same low bits.
  const auto bytes = std::bit_cast<std::array<char, 2 * sizeof(std::uint64_t)>>(
      std::array{sample.first_place, sample.second_place});
  const std::size_t slot =
      hash_bytes({bytes.data(), bytes.size()}, static_cast<std::uint64_t>(sample.kind)) %
      kSplitSamplesMax;
  const std::int64_t time = slot_time_of(now);
  if (written_at_.at(slot).load(std::memory_order_relaxed) >= time) {
    return;
  }
  const std::scoped_lock lock(mutex_);
  samples_.at(slot) = sample;
  written_at_.at(slot).store(time, std::memory_order_relaxed);
}

std::vector<SplitSample> SplitSamples::recent(base::SteadyTime now) const {
  std::vector<SplitSample> found;
  const std::scoped_lock lock(mutex_);
  for (std::size_t slot = 0; slot < kSplitSamplesMax; ++slot) {
    const std::int64_t time = written_at_.at(slot).load(std::memory_order_relaxed);
    const std::int64_t age = std::max<std::int64_t>(slot_time_of(now) - time, 0);
    if (time != 0 && age <= kSplitSampleLifetime.count()) {
      found.emplace_back(samples_.at(slot)).age_seconds = static_cast<std::uint32_t>(age);
    }
  }
  return found;
}

bool splits_a_range(const ring::Ring& present, const ring::Ring& next) {
  std::map<std::uint32_t, std::uint32_t> next_groups;
  const auto splits = [&](const ring::Ring::Arc& arc) {
    const std::uint64_t place = std::min(arc.last, present.last_place());
    const std::uint32_t group = next.group_at(place);
    return next_groups.try_emplace(present.group_at(place), group).first->second != group;
  };
  return std::ranges::any_of(present.arcs(), splits) || std::ranges::any_of(next.arcs(), splits);
}

std::string describe_split_requests(std::span<const SplitSample> samples, const ring::Ring& present,
                                    const ring::Ring& next) {
  std::map<std::size_t, base::Seconds> ages;
  for (const SplitSample& sample : samples) {
    const auto kind = static_cast<std::size_t>(sample.kind);
    if (kind < kSampleKindNames.size() && !is_split_in(present, sample) &&
        is_split_in(next, sample)) {
      const base::Seconds age(sample.age_seconds);
      base::Seconds& youngest = ages.try_emplace(kind, age).first->second;
      youngest = std::min(youngest, age);
    }
  }
  std::string text;
  for (const auto& [kind, age] : ages) {
    text += fmt::format("{}{} (in the last {} min)", text.empty() ? "" : ", ",
                        kSampleKindNames.at(kind),
                        std::chrono::floor<std::chrono::minutes>(age).count() + 1);
  }
  return text;
}

}  // namespace kvferry::convergence
