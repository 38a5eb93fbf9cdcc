#include "store/durable/verifier.h"

#include <pthread.h>
#include <string_view>
#include <utility>

#include "store/durable/engine/engine.h"
#include "store/durable/shared.h"
#include "store/durable/storage.h"

namespace kvferry::durable {

Verifier::Verifier(Shared& shared)
    : shared_(shared), thread_(start_thread_without_signals([this] { run(); })) {}

Verifier::~Verifier() {
  {
    const std::lock_guard lock(mutex_);
    should_stop_ = true;
  }
  wakes_.notify_one();
  thread_.join();
}

void Verifier::run() {
  static_cast<void>(pthread_setname_np(pthread_self(), "kvf-verify"));
  for (base::Millis pause = kVerificationStepPause;; pause = step()) {
    std::unique_lock lock(mutex_);
    if (wakes_.wait_for(lock, pause, [this] { return should_stop_; })) {
      return;
    }
  }
}

base::Millis Verifier::step() {
  const EngineGate::Lease lease(shared_.gate);
  if (lease.engine() == nullptr) {
    return kVerificationStepPause;
  }
  std::size_t bytes = 0;
  // The range ends behind all keys, because each begins with a letter.
  const KeyRange rest{.begin = std::exchange(cursor_, {}), .end = "\xff"};
  const base::Result<void> scanned =
      lease.engine()->scan(rest, [&](std::string_view key, std::string_view value) {
        if (bytes >= kVerifiedBytesPerStep) {
          cursor_ = key;
          return false;
        }
        bytes += key.size() + value.size();
        return true;
      });
  if (!scanned && is_damage(scanned.error().text())) {
    note_damage(shared_, scanned.error().text());
  }
  if (!scanned || cursor_.empty()) {
    cursor_.clear();
    return kVerificationPassPause;
  }
  return kVerificationStepPause * static_cast<int>(bytes / kVerifiedBytesPerStep);
}

}  // namespace kvferry::durable
