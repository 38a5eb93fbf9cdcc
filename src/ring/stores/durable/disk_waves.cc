#include "ring/stores/durable/disk_waves.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <string_view>
#include <unordered_map>

namespace kvferry::convergence {
namespace {

/// Keys that lie further apart are looked up one by one.
constexpr std::size_t kScannedSegmentsPerKeyMax = 8;
/// A scan gives way to lookups once it has passed over this many bytes that the wave cannot use.
constexpr std::size_t kPassedBytesMax = kWaveBytesMax / 4;
/// What passing over an item counts beside its value.
constexpr std::size_t kPassedItemBytes = 128;

class DiskWaveLoad {
 public:
  DiskWaveLoad(DiskReplica& disk, std::span<const std::string> keys)
      : disk_(disk), keys_(keys), is_loaded_(keys.size()) {
    wave_.results.reserve(keys.size());
  }

  DiskWave<Loaded> run() && {
    const auto segment = [](const std::string& key) { return segment_of(key); };
    const auto [lowest, highest] = std::ranges::minmax_element(keys_, {}, segment);
    const std::uint32_t first = segment_of(*lowest);
    const std::uint32_t last = segment_of(*highest);
    if (keys_.size() > kBlindLoadsMax && last - first < keys_.size() * kScannedSegmentsPerKeyMax) {
      scan(first, last);
    }
    // The scan leaves out tombstones, and values that do not carry their versions.
    for (std::size_t i = 0; i < keys_.size() && bytes_ < kWaveBytesMax; ++i) {
      if (!is_loaded_[i]) {
        add(i, disk_.load(keys_[i]));
      }
    }
    return std::move(wave_);
  }

 private:
  void add(std::size_t index, Loaded&& loaded) {
    bytes_ += loaded.item.value.bytes.size();
    is_loaded_[index] = true;
    wave_.results.emplace_back(index, std::move(loaded));
  }

  void scan(std::uint32_t first, std::uint32_t last) {
    std::unordered_map<std::string_view, std::size_t> wanted(keys_.size());
    for (std::size_t i = 0; i < keys_.size(); ++i) {
      wanted.emplace(keys_[i], i);
    }
    std::size_t passed_bytes = 0;
    const auto visit = [&](std::string_view key, const TableEntry& entry,
                           const durable::Item& item) {
      const auto found = wanted.find(key);
      if (found == wanted.end() || entry.version.is_zero()) {
        passed_bytes += kPassedItemBytes + item.value.size();
      } else {
        add(found->second, loaded_of(entry, &item));
      }
      return wave_.results.size() < wanted.size() && bytes_ < kWaveBytesMax &&
             passed_bytes < kPassedBytesMax;
    };
    disk_.walk(first, last, visit);
  }

  DiskReplica& disk_;
  const std::span<const std::string> keys_;
  std::vector<bool> is_loaded_;
  DiskWave<Loaded> wave_{.outcome = StoreOutcome::Done};
  std::size_t bytes_ = 0;
};

}  // namespace

Listing list_disk_segments(DiskReplica& disk, std::span<const std::uint16_t> segments) {
  Listing listing{.outcome = StoreOutcome::Done};
  while (!segments.empty()) {
    std::size_t count = 1;
    while (count < segments.size() && segments[count] == segments.front() + count) {
      ++count;
    }
    std::ranges::move(disk.list(segments.front(), segments[count - 1]).records,
                      std::back_inserter(listing.records));
    segments = segments.subspan(count);
  }
  return listing;
}

DiskWave<Loaded> load_disk_wave(DiskReplica& disk, std::span<const std::string> keys) {
  return DiskWaveLoad(disk, keys).run();
}

DiskWave<StoreOutcome> install_disk_wave(DiskReplica& disk, std::span<const KeyedItem> items) {
  DiskWave<StoreOutcome> wave{.outcome = StoreOutcome::Done};
  wave.results.reserve(items.size());
  for (const auto& [key, item] : items) {
    wave.results.emplace_back(wave.results.size(), disk.install(key, item));
  }
  return wave;
}

}  // namespace kvferry::convergence
