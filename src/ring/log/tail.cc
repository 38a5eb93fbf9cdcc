#include "ring/log/tail.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"

namespace kvferry::convergence::log {

const Entry& Tail::at(Sequence sequence) const {
  KVF_CHECK(sequence > base_.sequence && sequence <= last().sequence);
  return slots_[sequence - base_.sequence - 1].entry;
}

const Entry* Tail::find(const SubmissionId& id) const {
  const auto found = sequences_.find(id);
  return found == sequences_.end() ? nullptr : &at(found->second);
}

std::size_t Tail::bytes_after(Sequence sequence) const {
  const std::size_t skipped = std::max(sequence, base_.sequence) - base_.sequence;
  return skipped < slots_.size() ? bytes_appended_ - slots_[skipped].bytes_before : 0;
}

void Tail::append(Entry entry, base::SteadyTime now) {
  KVF_CHECK(entry.position.sequence == last().sequence + 1 && entry.position.term >= last().term);
  sequences_.insert_or_assign(entry.submission, entry.position.sequence);
  const std::uint64_t bytes_before = bytes_appended_;
  bytes_appended_ += entry.bytes();
  bytes_held_ += entry.bytes();
  slots_.push_back({std::move(entry), bytes_before, now});
}

void Tail::drop_oldest() {
  const Entry& entry = slots_.front().entry;
  base_ = entry.position;
  bytes_held_ -= entry.bytes();
  sequences_.erase(entry.submission);
  slots_.pop_front();
}

void Tail::release(Sequence stable, base::SteadyTime expired) {
  for (released_ = oldest(); released_ < std::min(stable, last().sequence); ++released_) {
    std::string& effects = slots_[released_ - base_.sequence].entry.effects;
    bytes_held_ -= effects.size();
    std::string().swap(effects);
  }
  while (base_.sequence < released_ && slots_.front().appended_at < expired) {
    drop_oldest();
  }
}

void Tail::trim(std::size_t bytes_max, Sequence last_dropped) {
  while (base_.sequence < last_dropped && bytes_held_ > bytes_max) {
    drop_oldest();
  }
}

}  // namespace kvferry::convergence::log
