#include "store/cache/overdraft.h"

#include <utility>

#include "store/cache/frame_pool.h"
#include "store/cache/shard.h"
#include "store/cache/store.h"

namespace kvferry::store {

namespace {

std::size_t& overdraft_frames_left() noexcept {
  static thread_local std::size_t frames = 0;
  return frames;
}

}  // namespace

Overdraft::Overdraft(std::size_t bytes_max) noexcept
    : outer_frames_(std::exchange(overdraft_frames_left(), bytes_max / kFrameBytes)) {}

Overdraft::~Overdraft() {
  overdraft_frames_left() = outer_frames_;
}

bool Overdraft::take_frame() noexcept {
  std::size_t& left = overdraft_frames_left();
  if (left == 0) {
    return false;
  }
  --left;
  return true;
}

bool Store::is_overdrawn(const Key& key) {
  return shard_of(key).is_overdrawn();
}

}  // namespace kvferry::store
