#include "ring/stores/durable/segment_runs.h"

#include <utility>

#include "ring/stores/durable/record_format.h"

namespace kvferry::convergence {

SegmentRuns::SegmentRuns(net::Loop& loop, Scan scan)
    : loop_(loop),
      scan_(std::move(scan)),
      flush_task_(net::Task::Callback::to<&SegmentRuns::flush>(this)) {}

void SegmentRuns::list(std::uint32_t segment, Store::Done<Listing> done) {
  if (segment != first_ + waiters_.size() || segment % kSegmentsPerPrefixByte == 0) {
    flush();
  }
  if (waiters_.empty()) {
    first_ = segment;
    loop_.defer(flush_task_);
  }
  waiters_.push_back(std::move(done));
}

void SegmentRuns::flush() {
  if (waiters_.empty()) {
    return;
  }
  const auto last = static_cast<std::uint32_t>(first_ + waiters_.size() - 1);
  scan_(first_, last,
        [first = first_, waiters = std::exchange(waiters_, {})](Listing&& all) mutable {
          std::vector<Listing> parts(waiters.size(), {.outcome = all.outcome});
          for (Record& record : all.records) {
            // Only damage could have put a record under the prefix of another segment.
            if (const std::uint32_t index = segment_of(record.key) - first; index < parts.size()) {
              parts[index].records.push_back(std::move(record));
            }
          }
          for (std::size_t i = 0; i < waiters.size(); ++i) {
            waiters[i](std::move(parts[i]));
          }
        });
}

}  // namespace kvferry::convergence
