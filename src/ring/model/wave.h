// A wave is one operation of a store on many keys, which copies and backups use.
//
// A wave is not atomic. Each key gets its result as if it had an operation of its own, and so keeps
// its place in the order of the store's callbacks.
//
// Threads: that of the engine.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>

#include "core/base/callback.h"
#include "core/base/check.h"

namespace kvferry::convergence {

/// These limits bound the memory that one wave takes, and the time for which clients wait behind
/// it.
inline constexpr std::size_t kWaveKeysMax = 512;
/// A wave takes no further key once its values have this many bytes.
inline constexpr std::size_t kWaveBytesMax = std::size_t{1} << 20;
/// A store loads this many keys at once without knowing their sizes.
inline constexpr std::size_t kBlindLoadsMax = 8;

/// The callbacks of a wave. Neither may close the store.
template <typename Result>
struct WaveDone {
  /// It runs at most once for each key, whose position in the request is `index`.
  base::Callback<void(std::size_t index, Result&&)> on_key{};
  /// It runs once, after the last call of `on_key`.
  base::Callback<void()> on_end{};
};

/// Passes on the results of a wave, and ends it after the last of `count` parts.
template <typename Result>
class OpenWave : public std::enable_shared_from_this<OpenWave<Result>> {
 public:
  OpenWave(std::size_t count, WaveDone<Result> done) : open_(count), done_(std::move(done)) {}
  static std::shared_ptr<OpenWave> start(std::size_t count, WaveDone<Result> done) {
    return std::make_shared<OpenWave>(count, std::move(done));
  }

  void report(std::size_t index, Result&& result) { done_.on_key(index, std::move(result)); }
  void end_part() {
    KVF_CHECK(open_ != 0);
    --open_;
    if (open_ == 0) {
      done_.on_end();
    }
  }
  /// Returns the callback for a part that consists of one key.
  auto part_for(std::size_t index) {
    return [self = this->shared_from_this(), index](Result&& result) {
      self->report(index, std::move(result));
      self->end_part();
    };
  }

 private:
  std::size_t open_;
  WaveDone<Result> done_;
};

}  // namespace kvferry::convergence
