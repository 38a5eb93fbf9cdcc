// KeyTracker: the hot keys and big keys of the whole process.
//
// Each worker counts the samples of each pool in its own PoolKeys. Reports merge them.
//
// Threads: any. A PoolKeys has a lock, which its worker takes for sampled requests only, and which
//          is contended only while a report reads that one sketch.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/clock.h"
#include "proxy/observe/big_key_list.h"
#include "proxy/observe/key_sketch.h"
#include "proxy/observe/settings.h"

namespace kvferry::observe {

/// Reports show this much of a key's name. The hash covers all of it.
inline constexpr std::size_t kKeyNameBytesMax = 250;
/// All counts are halved at this interval.
inline constexpr base::Seconds kHalvingInterval{10};
/// A rate that rests on fewer samples is too uncertain to be compared with the threshold.
inline constexpr std::uint64_t kHotSamplesMin = 10;
/// How many entries a report has unless the operator asks for a number, and the largest number.
inline constexpr std::size_t kReportedKeysDefault = 32;
inline constexpr std::size_t kReportedKeysMax = 1000;

/// Returns XXH3-64 of `key`.
std::uint64_t hash_key(std::string_view key) noexcept;
/// Returns the 16 hexadecimal digits by which reports show a hash.
std::string hash_text(std::uint64_t hash);
/// Writes each byte outside printable ASCII, and the backslash, as \xHH. With `escapes_spaces` the
/// result is one word.
std::string escape_key(std::string_view key, bool escapes_spaces = false);
/// Reads the number of entries that an operator asks for, from 1 to kReportedKeysMax.
std::optional<std::size_t> parse_report_count(std::string_view word) noexcept;

struct HotKey {
  std::string pool{};
  std::uint64_t hash = 0;
  std::optional<std::string> name{};  // Set only if KeySettings::exposes_keys is.
  std::uint64_t samples = 0;
  double requests_per_second = 0;
  double share = 0;  // Of the sampled keys of the pool, from 0 to 1.
};

struct BigKey {
  std::string pool{};
  std::optional<std::string> name{};  // Set only if KeySettings::exposes_keys is.
  KeySize size{};
};

/// Returns the time since the key last reached its size.
base::Seconds age_of(const BigKey& key, base::SteadyTime now) noexcept;

/// The samples of one pool on one worker.
class PoolKeys {
 public:
  explicit PoolKeys(bool keeps_names) : keeps_names_(keeps_names) {}

  /// Counts one sampled request for `key`, whose hash_key() is `hash`.
  void count(std::uint64_t hash, std::string_view key);
  /// Offers `key` to the list of big keys. It keeps `size.command`, which must have static storage.
  void note_size(const KeySize& size, std::string_view key);

 private:
  friend class KeyTracker;

  std::string_view name_of(std::string_view key) const {
    return keeps_names_ ? key.substr(0, kKeyNameBytesMax) : std::string_view();
  }

  const bool keeps_names_;
  std::mutex mutex_;
  KeySketch sketch_;
  BigKeyList big_keys_;
};

class KeyTracker {
 public:
  /// Forgets all samples if the sampling rate or the exposure of names changes. Workers must then
  /// call open() again.
  void configure(const KeySettings& settings, base::SteadyTime now);
  KeySettings settings() const;

  /// Returns where `worker` records the samples of `pool`, or null if tracking is off.
  std::shared_ptr<PoolKeys> open(std::size_t worker, const std::string& pool);

  /// Returns the names of the pools that workers have opened.
  std::set<std::string> pools() const;

  /// Ages the samples. Call it about once a second.
  void maintain(base::SteadyTime now);
  /// Returns the keys that have reached the hot threshold since the last call. A key is returned
  /// again only after its rate has fallen below half of the threshold.
  std::vector<HotKey> take_newly_hot(base::SteadyTime now);

  // These return up to `count` keys of `pool`, or of all pools if that is empty, in falling order.
  std::vector<HotKey> hot_keys(std::string_view pool, std::size_t count,
                               base::SteadyTime now) const;
  std::vector<BigKey> big_keys(std::string_view pool, std::size_t count) const;

 private:
  using KeyId = std::pair<std::string, std::uint64_t>;  // The pool and the hash.
  using Source = std::pair<std::string, std::shared_ptr<PoolKeys>>;

  std::vector<Source> sources_of(std::string_view pool) const;
  double weight_of_sample(base::SteadyTime now) const;

  mutable std::mutex mutex_;
  KeySettings settings_;
  std::map<std::pair<std::string, std::size_t>, std::shared_ptr<PoolKeys>> pools_;
  /// The counts are those that a steady load would have reached since this instant. Halving them
  /// moves it half of the way to the present.
  base::SteadyTime counted_since_{};
  base::SteadyTime halved_at_{};
  std::set<KeyId> known_hot_;
};

}  // namespace kvferry::observe
