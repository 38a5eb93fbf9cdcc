// Tap: the base of objects that watch the reply to a call by taking the place of its sink.
//
//   source --on_reply--> Tap --on_reply--> the call's own sink
//
// Taps nest with each other and with routes that replace the sink, because each one restores the
// sink that it found before it passes the last part on.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "core/call/call.h"

namespace kvferry::observe {

/// Taps of one kind that a worker may have in use. Further calls are not observed.
inline constexpr std::size_t kTapsMax = 8192;

class Tap : public call::ReplySink {
 public:
  void prefetch(const call::Call& call) const override { outer_->prefetch(call); }
  void on_blocked(call::Call& call) override { outer_->on_blocked(call); }

 protected:
  ~Tap() = default;

  /// Makes this tap the sink of `call`, which must have a sink. The tap must live until detach().
  void attach(call::Call& call) noexcept { outer_ = std::exchange(call.sink, this); }
  void detach(call::Call& call) const noexcept { call.sink = outer_; }
  call::ReplySink& outer() const noexcept { return *outer_; }

 private:
  call::ReplySink* outer_ = nullptr;
};

/// Reuses taps, so that sampling allocates nothing in the steady state.
template <typename TapType>
class TapPool {
 public:
  /// Returns null if kTapsMax are in use. `owner` is passed to the constructor of a new tap.
  template <typename Owner>
  TapType* acquire(Owner& owner) {
    if (!idle_.empty()) {
      TapType* const tap = idle_.back();
      idle_.pop_back();
      return tap;
    }
    return all_.size() < kTapsMax ? all_.emplace_back(std::make_unique<TapType>(owner)).get()
                                  : nullptr;
  }
  /// Makes a detached tap from acquire() available again, without resetting it. The pool owns all
  /// taps, so it must outlive their calls.
  void release(TapType& tap) { idle_.push_back(&tap); }

 private:
  std::vector<std::unique_ptr<TapType>> all_;
  std::vector<TapType*> idle_;
};

}  // namespace kvferry::observe
