// LateHints: hint queues that are opened after the convergence hub has been given them.
//
// A successor builds its ring node while the predecessor still holds the lock on `hint_dir`.
//
// Threads: the control thread calls open() before the engine starts. Only the engine calls the
//          rest.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "convergence/hints/hint_queues.h"
#include "convergence/hints/open_hints.h"

namespace kvferry::runtime {

class LateHints final : public convergence::HintQueues {
 public:
  explicit LateHints(ring::ConvergenceOptions options)
      : options_(std::move(options)), queues_(convergence::make_memory_hints(options_)) {}

  /// Opens `hint_dir`. After an error, which it logs, the hints stay in memory.
  void open(base::Log& log) {
    auto opened = convergence::open_hints(options_, log);
    if (opened) {
      queues_ = std::move(opened).value();
    } else {
      log.write(base::LogLevel::Error, "takeover",
                "cannot use hint_dir, so hints stay in memory until the next start",
                {{"error", opened.error().text()}});
    }
  }

  void add(const std::string& peer, std::string_view key, const convergence::Version& version,
           std::int64_t unix_ms) override {
    queues_->add(peer, key, version, unix_ms);
  }
  Batch peek(const std::string& peer, std::size_t count_max) const override {
    return queues_->peek(peer, count_max);
  }
  void acknowledge(const std::string& peer, std::uint64_t end) override {
    queues_->acknowledge(peer, end);
  }
  void forget(const std::string& peer) override { queues_->forget(peer); }
  void expire(std::int64_t unix_ms) override { queues_->expire(unix_ms); }
  std::uint64_t bytes(const std::string& peer) const override { return queues_->bytes(peer); }
  convergence::HintCounters counters() const override { return queues_->counters(); }

 private:
  const ring::ConvergenceOptions options_;
  std::unique_ptr<convergence::HintQueues> queues_;
};

}  // namespace kvferry::runtime
