// The operations of a durable store on many keys, each of which is one job of its database.
//
// Threads: the database's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "ring/model/store.h"
#include "ring/stores/durable/disk_replica.h"

namespace kvferry::convergence {

/// The results of a wave, each with the index of its key. There are none unless the job is Done.
template <typename Result>
struct DiskWave {
  StoreOutcome outcome = StoreOutcome::Failed;
  std::vector<std::pair<std::size_t, Result>> results{};
};

/// Works like Store::list(), with one scan for each run of adjacent segments.
Listing list_disk_segments(DiskReplica& disk, std::span<const std::uint16_t> segments);
/// Loads keys until their values have kWaveBytesMax. Keys that lie close together share one scan.
DiskWave<Loaded> load_disk_wave(DiskReplica& disk, std::span<const std::string> keys);
/// Works like Store::inspect(). A sweep asks for the presence of all keys in a run of segments, and
/// such keys share one scan.
Inspection inspect_disk_keys(DiskReplica& disk, std::span<const std::string> keys, Detail detail);
DiskWave<StoreOutcome> install_disk_wave(DiskReplica& disk, std::span<const KeyedItem> items);

}  // namespace kvferry::convergence
