// Verifier: a thread that slowly reads all data of a database, which checks each block's checksum.
// A replica needs that, because clients may not read it until the other replicas have failed.
//
// Lifetime: `shared` must outlive it.
// Threads:  its own, which borrows the engine for one step at a time.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <string>
#include <thread>

#include "core/base/clock.h"

namespace kvferry::durable {

struct Shared;

/// These two limit the verification to 8 MiB per second.
inline constexpr std::size_t kVerifiedBytesPerStep = std::size_t{512} << 10;
inline constexpr base::Millis kVerificationStepPause{64};
/// The first pass begins when the database opens, and each further one this long after the last.
inline constexpr base::Millis kVerificationPassPause = std::chrono::hours(1);

class Verifier {
 public:
  explicit Verifier(Shared& shared);
  ~Verifier();
  Verifier(const Verifier&) = delete;
  Verifier& operator=(const Verifier&) = delete;

 private:
  void run();
  /// Reads on from `cursor_`, and returns the pause before the next step.
  base::Millis step();

  Shared& shared_;
  std::string cursor_;
  std::mutex mutex_;
  std::condition_variable wakes_;
  bool should_stop_ = false;
  std::thread thread_;
};

}  // namespace kvferry::durable
