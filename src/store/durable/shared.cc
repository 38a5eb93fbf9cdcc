#include "store/durable/shared.h"

#include <csignal>
#include <pthread.h>

namespace kvferry::durable {

CountedCommands::CountedCommands(Shared& shared, const local::StoreCommandStats& stats)
    : shared_(shared), stats_(stats) {
  const std::lock_guard lock(shared_.mutex);
  shared_.command_stats.push_back(&stats_);
}

CountedCommands::~CountedCommands() {
  const std::lock_guard lock(shared_.mutex);
  stats_.add_to(shared_.figures.commands);
  std::erase(shared_.command_stats, &stats_);
}

std::thread start_thread_without_signals(std::function<void()> run) {
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  static_cast<void>(pthread_sigmask(SIG_SETMASK, &all, &before));
  std::thread thread(std::move(run));
  static_cast<void>(pthread_sigmask(SIG_SETMASK, &before, nullptr));
  return thread;
}

}  // namespace kvferry::durable
