// The schedule of an open-loop run: a Poisson process whose arrivals go to random connections.
//
// The schedule depends on the options alone, and never on replies or on the clock.
#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <random>

#include "load/options.h"
#include "load/poller.h"

namespace kvferry::load {

class Arrivals {
 public:
  /// The rate in `options` must be positive.
  Arrivals(const Options& options, std::uint64_t start_ns)
      : random_(options.seed),
        gap_seconds_(options.rate),
        connections_(0, options.connections - 1),
        start_ns_(start_ns),
        warmup_ns_(nanos_of(options.warmup_seconds)),
        length_ns_(warmup_ns_ + nanos_of(options.seconds)),
        left_(options.requests_max == 0 ? UINT64_MAX : options.requests_max) {
    draw();
  }

  bool has_next() const { return left_ > 0 && offset_ns_ < length_ns_; }
  /// Returns when the next request is to be sent, or kNever after the last one.
  std::uint64_t due_ns() const { return has_next() ? start_ns_ + offset_ns_ : kNever; }
  std::size_t connection() const { return connection_; }
  /// Whether a request that is due at this time comes after the warm-up.
  bool is_measured(std::uint64_t due_ns) const { return due_ns >= start_ns_ + warmup_ns_; }

  void advance() {
    --left_;
    draw();
  }

 private:
  void draw() {
    offset_ns_ += static_cast<std::uint64_t>(
        std::llround(gap_seconds_(random_) * static_cast<double>(kNanosPerSecond)));
    connection_ = connections_(random_);
  }

  std::mt19937_64 random_;
  std::exponential_distribution<double> gap_seconds_;
  std::uniform_int_distribution<std::size_t> connections_;
  std::uint64_t start_ns_;
  std::uint64_t warmup_ns_;
  std::uint64_t length_ns_;
  std::uint64_t left_;
  std::uint64_t offset_ns_ = 0;
  std::size_t connection_ = 0;
};

}  // namespace kvferry::load
