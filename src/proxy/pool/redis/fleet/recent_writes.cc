#include "proxy/pool/redis/fleet/recent_writes.h"

#include <algorithm>

namespace kvferry::pool {
namespace {

constexpr std::size_t kRecentCells = std::size_t{1} << RecentWrites::kCellBits;

template <typename Use>
void for_each_bucket(std::uint32_t shard, Use use) {
  if (shard != RecentWrites::kAllShards) {
    use(shard);
    return;
  }
  for (std::uint32_t bucket = 0; bucket < RecentWrites::kShardBuckets; ++bucket) {
    use(bucket);
  }
}

}  // namespace

/// Fibonacci hashing spreads the consecutive numbers of clients evenly.
std::size_t RecentWrites::index_of(std::uint64_t client, std::uint32_t shard) {
  const std::uint64_t first = (client * 0x9e3779b97f4a7c15U) >> (64 - kCellBits);
  return (first + shard % kShardBuckets) % kRecentCells;
}

RecentWrites::Ticket RecentWrites::begin(std::uint64_t client, std::uint32_t shard) {
  cells_.resize(kRecentCells);
  for_each_bucket(shard, [&](std::uint32_t each) { ++cells_[index_of(client, each)].inflight; });
  ++inflight_;
  return {.client = client, .shard = shard, .epoch = epoch_};
}

void RecentWrites::end(const Ticket& ticket, base::SteadyTime now) {
  for_each_bucket(ticket.shard, [&](std::uint32_t each) {
    Cell& cell = cells_[index_of(ticket.client, each)];
    --cell.inflight;
    cell.until = std::max(cell.until, now + window_);
  });
  --inflight_;
  if (ticket.epoch != epoch_) {
    --inflight_older_;
    moved_until_ = now + window_;
  }
}

void RecentWrites::note_move(base::SteadyTime now) {
  ++epoch_;
  inflight_older_ = inflight_;
  moved_until_ = now + window_;
}

bool RecentWrites::covers(std::uint64_t client, std::uint32_t shard, base::SteadyTime now) const {
  if (cells_.empty() || !is_on()) {
    return false;
  }
  const bool has_moved = inflight_older_ != 0 || now < moved_until_;
  bool is_recent = false;
  for_each_bucket(has_moved ? kAllShards : shard, [&](std::uint32_t each) {
    const Cell& cell = cells_[index_of(client, each)];
    is_recent = is_recent || cell.inflight != 0 || now < cell.until;
  });
  return is_recent;
}

}  // namespace kvferry::pool
