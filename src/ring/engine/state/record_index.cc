#include "ring/engine/state/record_index.h"

#include <algorithm>
#include <iterator>
#include <numeric>
#include <ranges>
#include <utility>

#include "ring/engine/state/join.h"
#include "ring/engine/state/local_state.h"
#include "ring/engine/state/node_runtime.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

/// A rebuild of the index lists this many parts of the store's keys in parallel. It must be fast,
/// because a replica that has lost data waits for the index before it can recover.
constexpr std::uint32_t kRebuildLanes = 4;
/// Each parallel listing of a rebuild covers at most about this many keys, because clients' writes
/// wait while the store lists.
constexpr std::uint64_t kRecordsPerLaneMax = 512;
/// When the store's keys are listed, empty segments (hash buckets) are skipped only in whole blocks
/// of this many. Each skipped block splits the listing, which costs an on-disk store another scan,
/// and the store's writes wait meanwhile.
constexpr std::size_t kSegmentsPerGap = 16;

std::uint64_t record_hash(std::uint64_t key_hash, const Version& version) {
  const auto packed = pack_version(version);
  return version.is_zero() ? 0 : hash_bytes({packed.data(), packed.size()}, key_hash);
}

}  // namespace

RecordIndex::RecordIndex(NodeRuntime& node, const LocalState& state)
    : node_(node), state_(state), counts_(std::size_t{1} << node.settings.segment_bits) {}

bool RecordIndex::is_valid() const noexcept {
  return is_built_ && state_.is_ready();
}

void RecordIndex::rebuild(bool may_have_records) {
  are_counts_exact_ = !may_have_records;
  if (are_counts_exact_) {
    std::ranges::fill(counts_, 0);
    count_ = 0;
  }
  follow_layout();
}

void RecordIndex::follow_layout() {
  layout_ = node_.roster.layout();
  digests_.clear();
  toggles_.clear();
  for (const NodeId partner : layout_->partners()) {
    digests_[partner].resize(segment_count());
  }
  digests_by_range_.assign(layout_->ranges().size(), {});
  for (const Range& range : layout_->ranges()) {
    for (std::size_t i = 1; range.is_own && i < range.owners.size(); ++i) {
      digests_by_range_[range.index].push_back(digests_[range.owners[i].id].data());
    }
  }
  ++rebuild_;
  is_built_ = are_counts_exact_ && count_ == 0;
  if (!is_built_ && state_.is_ready()) {
    rebuild_from(0, rebuild_);
  }
}

void RecordIndex::rebuild_from(std::uint32_t first, std::uint64_t rebuild) {
  if (first >= segment_count()) {
    KVF_AUDIT(std::ranges::min(counts_) >= 0);
    KVF_AUDIT(count_ == std::reduce(counts_.begin(), counts_.end(), std::int64_t{0}));
    is_built_ = true;
    are_counts_exact_ = true;
    node_.wake();
    return;
  }
  // Estimate how many keys the next kSegmentsPerStep segments (hash buckets) hold. Use the larger
  // of two estimates: the count in the segments just listed, and the average over the whole store,
  // which is all that is known at the start.
  const auto density = std::max<std::uint64_t>(
      records_before(first), state_.figures().items * kSegmentsPerStep / segment_count());
  const auto count = static_cast<std::uint32_t>(std::clamp<std::uint64_t>(
      kRecordsPerLaneMax * kSegmentsPerStep / density, 1, step_at(first)));
  const std::uint32_t end = std::min(first + (kRebuildLanes * count), segment_count());
  const auto join = Join::start([this, end, rebuild](bool is_listed) {
    if (is_listed && rebuild == rebuild_) {
      rebuild_from(end, rebuild);
    }
  });
  for (std::uint32_t lane = first; lane < end; lane += count) {
    list_from(lane, count,
              [step = join->branch()](const auto* records) { step(records != nullptr); });
  }
  join->close();
}

void RecordIndex::toggle(std::uint32_t segment, std::string_view key, std::uint64_t hash) {
  for (std::uint64_t* const digests : digests_by_range_[layout_->range_of(key).index]) {
    toggles_.push_back({digests + segment, hash});
  }
  if (toggles_.size() >= kTogglesPendingMax) {
    apply_toggles();
  }
}

void RecordIndex::apply_toggles() {
  for (const auto& [digest, hash] : toggles_) {
    *digest ^= hash;
  }
  toggles_.clear();
}

void RecordIndex::raise_latest(std::uint64_t key_hash, const Version& version) {
  std::uint64_t& latest = latest_.at(key_hash % kStampGroups);
  latest = std::max(latest, version.stamp.time);
  if (!version.is_logged()) {
    std::uint64_t& unordered = latest_unordered_by_group_.at(key_hash % kStampGroups);
    unordered = std::max(unordered, version.stamp.time);
    latest_unordered_ = std::max(latest_unordered_, unordered);
  }
}

bool RecordIndex::is_below(const std::string& key, const Stamp& stamp) const {
  return is_valid() && latest_.at(hash_bytes(key) % kStampGroups) < stamp.time;
}

std::uint64_t RecordIndex::latest() const {
  KVF_AUDIT(is_valid());
  return std::ranges::max(latest_);
}

/// Returns the zero version if a FLUSHDB has removed the key, and otherwise `version`. Each store
/// deletes the leftover versions of flushed keys at its own pace, so the anti-entropy digests must
/// ignore those versions. As a side effect, deleting a leftover version does not lower the key
/// count of its segment (hash bucket). That errs on the safe side: the next listing of the segment
/// corrects a count that is too high, whereas a count of 0 could make listings skip a segment that
/// has keys.
Version RecordIndex::unless_flushed(std::string_view key, const Version& version) const {
  return node_.known_flushes.covers(key, version.stamp) ? Version() : version;
}

void RecordIndex::note(std::string_view key, Version before, Version after) {
  for (OpenListing& listing : listings_) {
    if (std::ranges::binary_search(listing.segments,
                                   segment_of(key, node_.settings.segment_bits))) {
      listing.written.insert_or_assign(std::string(key), after);
    }
  }
  const bool has_record = !after.is_zero();
  before = unless_flushed(key, before);
  after = unless_flushed(key, after);
  const std::uint64_t key_hash = hash_bytes(key);
  const auto segment = static_cast<std::uint32_t>(key_hash >> (64 - node_.settings.segment_bits));
  toggle(segment, key, record_hash(key_hash, before) ^ record_hash(key_hash, after));
  raise_latest(key_hash, after);
  const int added = static_cast<int>(before.is_zero()) - static_cast<int>(!has_record);
  if (added != 0) {
    counts_[segment] += added;
    count_ += added;
  }
}

bool RecordIndex::lacks(const std::string& key) const {
  return is_valid() && are_counts_exact_ &&
         counts_[segment_of(key, node_.settings.segment_bits)] == 0;
}

void RecordIndex::list(std::span<const std::uint16_t> segments, Listed done) {
  const bool skips_empty = are_counts_exact_ && state_.is_ready();
  std::vector<std::uint16_t> needed;
  std::ranges::copy_if(segments, std::back_inserter(needed), [&](std::uint16_t segment) {
    const auto block = std::span(counts_).subspan(segment - (segment % kSegmentsPerGap));
    return !skips_empty || std::ranges::any_of(block | std::views::take(kSegmentsPerGap),
                                               [](auto count) { return count != 0; });
  });
  if (needed.empty()) {
    node_.environment.after(base::Millis(0), [done = std::move(done)]() mutable {
      std::vector<Record> none;
      done(&none);
    });
    return;
  }
  // A peer may name the segments in any order.
  std::ranges::sort(needed);
  needed.erase(std::ranges::unique(needed).begin(), needed.end());
  const auto open = listings_.insert(listings_.end(), {.segments = std::move(needed)});
  node_.store.list(open->segments, [this, open, done = std::move(done)](Listing&& listing) mutable {
    const bool is_listed = listing.outcome == StoreOutcome::Done;
    if (is_listed) {
      finish_listing(*open, listing.records);
    }
    listings_.erase(open);
    done(is_listed ? &listing.records : nullptr);
  });
}

/// The hash spreads the keys evenly, so the segments just listed are a sample of the next segments.
std::uint32_t RecordIndex::records_before(std::uint32_t first) const {
  if (first < kSegmentsPerStep) {
    return kRecordsPerStep;
  }
  const auto sample = std::span(counts_).subspan(first - kSegmentsPerStep, kSegmentsPerStep);
  return static_cast<std::uint32_t>(std::max(1, std::reduce(sample.begin(), sample.end())));
}

std::uint32_t RecordIndex::step_at(std::uint32_t first) const {
  return std::clamp(kRecordsPerStep * kSegmentsPerStep / records_before(first), kSegmentsPerStep,
                    kSegmentsPerStepMax);
}

void RecordIndex::list_from(std::uint32_t first, std::uint32_t count, Listed done) {
  KVF_AUDIT(first <= segment_count());
  std::vector<std::uint16_t> segments(std::min(count, segment_count() - first));
  std::iota(segments.begin(), segments.end(), static_cast<std::uint16_t>(first));
  list(segments, std::move(done));
}

/// Adds the writes that happened during a listing to its result, `records`. It then recomputes the
/// counts and digests of the listed segments from that result.
void RecordIndex::finish_listing(const OpenListing& listing, std::vector<Record>& records) {
  KVF_AUDIT(std::ranges::is_sorted(listing.segments));
  const unsigned bits = node_.settings.segment_bits;
  // Drop the records that were overwritten during the listing. Also drop any record that belongs to
  // another segment, which only a damaged store can return.
  std::erase_if(records, [&](const Record& record) {
    return listing.written.contains(record.key) ||
           !std::ranges::binary_search(listing.segments, segment_of(record.key, bits));
  });
  for (const auto& [key, version] : listing.written) {
    if (!version.is_zero()) {
      records.push_back({key, version});
    }
  }
  apply_toggles();
  for (const std::uint16_t segment : listing.segments) {
    for (auto& [partner, digests] : digests_) {
      digests[segment] = 0;
    }
    count_ -= std::exchange(counts_[segment], 0);
  }
  for (const Record& record : records) {
    const std::uint64_t key_hash = hash_bytes(record.key);
    const auto segment = static_cast<std::uint32_t>(key_hash >> (64 - bits));
    toggle(segment, record.key, record_hash(key_hash, unless_flushed(record.key, record.version)));
    raise_latest(key_hash, record.version);
    ++counts_[segment];
  }
  count_ += std::ssize(records);
}

std::vector<std::uint64_t> RecordIndex::children(NodeId peer, unsigned depth,
                                                 std::span<const std::uint16_t> nodes) {
  apply_toggles();
  const auto digests = digests_.find(peer);
  if (digests == digests_.end()) {
    return {};
  }
  const std::size_t width = segment_count() >> ((depth + 1) * kFanOutBits);
  KVF_AUDIT(width != 0);
  std::vector<std::uint64_t> children;
  children.reserve(nodes.size() * kFanOut);
  for (const std::size_t node : nodes) {
    for (std::size_t child = node * kFanOut; child < (node + 1) * kFanOut; ++child) {
      const auto below = std::span(digests->second).subspan(child * width, width);
      children.push_back(std::reduce(below.begin(), below.end(), std::uint64_t{0}, std::bit_xor()));
    }
  }
  return children;
}

}  // namespace kvferry::convergence
