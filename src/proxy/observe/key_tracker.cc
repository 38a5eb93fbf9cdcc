#include "proxy/observe/key_tracker.h"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <functional>
#include <memory>
#include <xxhash.h>

#include "core/base/json_text.h"
#include "core/base/number_text.h"

namespace kvferry::observe {
namespace {

/// Returns the `count` values of `merged` that rank highest.
template <typename Id, typename Key, typename Rank>
std::vector<Key> take_top_keys(std::map<Id, Key>& merged, std::size_t count, Rank rank) {
  std::vector<Key> keys;
  keys.reserve(merged.size());
  for (auto& [id, key] : merged) {
    keys.push_back(std::move(key));
  }
  std::ranges::sort(keys, std::greater<>(), rank);
  keys.resize(std::min(count, keys.size()));
  return keys;
}

}  // namespace

std::uint64_t hash_key(std::string_view key) noexcept {
  return XXH3_64bits(key.data(), key.size());
}

std::string hash_text(std::uint64_t hash) {
  return fmt::format("{:016x}", hash);
}

std::string escape_key(std::string_view key, bool escapes_spaces) {
  const char first_plain = escapes_spaces ? '!' : ' ';
  std::string text;
  for (const char byte : key) {
    if (byte >= first_plain && byte <= '~' && byte != '\\') {
      text += byte;
    } else {
      base::append_hex_escape(text, byte);
    }
  }
  return text;
}

std::optional<std::size_t> parse_report_count(std::string_view word) noexcept {
  std::size_t count = 0;
  if (!base::read_number(word, count) || count == 0 || count > kReportedKeysMax) {
    return std::nullopt;
  }
  return count;
}

base::Seconds age_of(const BigKey& key, base::SteadyTime now) noexcept {
  // Another worker's loop may have read the clock later than the caller's.
  return std::max(std::chrono::floor<base::Seconds>(now - key.size.seen_at), base::Seconds(0));
}

void PoolKeys::count(std::uint64_t hash, std::string_view key) {
  const std::lock_guard lock(mutex_);
  sketch_.add(hash, name_of(key));
}

void PoolKeys::note_size(const KeySize& size, std::string_view key) {
  if (size.bytes >= kBigKeyBytesMin) {
    const std::lock_guard lock(mutex_);
    big_keys_.add(size, name_of(key));
  }
}

void KeyTracker::configure(const KeySettings& settings, base::SteadyTime now) {
  const std::lock_guard lock(mutex_);
  if (settings.sampling != settings_.sampling || settings.exposes_keys != settings_.exposes_keys) {
    pools_.clear();
    known_hot_.clear();
    counted_since_ = now;
    halved_at_ = now;
  }
  settings_ = settings;
}

KeySettings KeyTracker::settings() const {
  const std::lock_guard lock(mutex_);
  return settings_;
}

std::shared_ptr<PoolKeys> KeyTracker::open(std::size_t worker, const std::string& pool) {
  const std::lock_guard lock(mutex_);
  if (settings_.sampling == 0) {
    return nullptr;
  }
  std::shared_ptr<PoolKeys>& keys = pools_[{pool, worker}];
  if (keys == nullptr) {
    keys = std::make_shared<PoolKeys>(settings_.exposes_keys);
  }
  return keys;
}

std::set<std::string> KeyTracker::pools() const {
  std::set<std::string> names;
  for (const Source& source : sources_of({})) {
    names.insert(source.first);
  }
  return names;
}

void KeyTracker::maintain(base::SteadyTime now) {
  const std::lock_guard lock(mutex_);
  if (now - halved_at_ < kHalvingInterval) {
    return;
  }
  halved_at_ = now;
  counted_since_ += (now - counted_since_) / 2;
  // Forget the pools that no worker refers to, which a reload has removed.
  std::erase_if(pools_, [](const auto& entry) { return entry.second.use_count() == 1; });
  for (const auto& [place, keys] : pools_) {
    const std::lock_guard pool_lock(keys->mutex_);
    keys->sketch_.halve();
    keys->big_keys_.expire(now);
  }
}

std::vector<HotKey> KeyTracker::take_newly_hot(base::SteadyTime now) {
  const double threshold = settings().hot_threshold;
  std::vector<HotKey> keys;
  if (threshold != 0) {
    keys = hot_keys({}, kReportedKeysMax, now);
  }
  const std::lock_guard lock(mutex_);
  std::set<KeyId> still_hot;
  std::vector<HotKey> fresh;
  for (HotKey& key : keys) {
    const KeyId id{key.pool, key.hash};
    if (known_hot_.contains(id) && key.requests_per_second >= threshold / 2) {
      still_hot.insert(id);
    } else if (key.requests_per_second >= threshold && key.samples >= kHotSamplesMin) {
      still_hot.insert(id);
      fresh.push_back(std::move(key));
    }
  }
  known_hot_ = std::move(still_hot);
  return fresh;
}

std::vector<KeyTracker::Source> KeyTracker::sources_of(std::string_view pool) const {
  const std::lock_guard lock(mutex_);
  std::vector<Source> sources;
  for (const auto& [place, keys] : pools_) {
    if (pool.empty() || place.first == pool) {
      sources.emplace_back(place.first, keys);
    }
  }
  return sources;
}

/// Returns the requests per second for which one sample stands.
double KeyTracker::weight_of_sample(base::SteadyTime now) const {
  const std::lock_guard lock(mutex_);
  const double seconds = std::chrono::duration<double>(now - counted_since_).count();
  return settings_.sampling == 0 ? 0 : 1 / (settings_.sampling * std::max(seconds, 1.0));
}

std::vector<HotKey> KeyTracker::hot_keys(std::string_view pool, std::size_t count,
                                         base::SteadyTime now) const {
  std::map<KeyId, HotKey> merged;
  std::map<std::string, std::uint64_t> totals;
  for (const auto& [pool_name, keys] : sources_of(pool)) {
    // The worker waits only for the copy, not for the merge.
    std::unique_lock lock(keys->mutex_);
    const auto sketch = std::make_unique<KeySketch>(keys->sketch_);
    lock.unlock();
    totals[pool_name] += sketch->total();
    for (const KeySketch::Count& entry : sketch->counts()) {
      HotKey& key = merged[{pool_name, entry.hash}];
      key.pool = pool_name;
      key.hash = entry.hash;
      key.samples += entry.samples;
      if (keys->keeps_names_) {
        key.name = entry.name;
      }
    }
  }
  std::vector<HotKey> top = take_top_keys(merged, count, &HotKey::samples);
  const double weight = weight_of_sample(now);
  // A key is in the report only because it was sampled at all, which happens to any rare key now
  // and then. Its first sample therefore stands for one request, and not for 1 / sampling of them.
  const double first_sample = settings().sampling;
  for (HotKey& key : top) {
    const auto samples = static_cast<double>(key.samples);
    key.requests_per_second = (first_sample + (samples - 1)) * weight;
    key.share = samples / static_cast<double>(std::max(totals[key.pool], key.samples));
  }
  return top;
}

std::vector<BigKey> KeyTracker::big_keys(std::string_view pool, std::size_t count) const {
  std::map<KeyId, BigKey> merged;
  for (const auto& [pool_name, keys] : sources_of(pool)) {
    std::unique_lock lock(keys->mutex_);
    const BigKeyList list = keys->big_keys_;
    lock.unlock();
    for (const BigKeyList::Entry& entry : list.entries()) {
      BigKey& key = merged[{pool_name, entry.size.hash}];
      if (entry.size.bytes > key.size.bytes) {
        key = {.pool = pool_name,
               .name = keys->keeps_names_ ? std::optional(entry.name) : std::nullopt,
               .size = entry.size};
      }
    }
  }
  return take_top_keys(merged, count, [](const BigKey& key) { return key.size.bytes; });
}

}  // namespace kvferry::observe
