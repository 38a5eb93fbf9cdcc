#include "store/flash/threads.h"

#include <csignal>
#include <pthread.h>
#include <sys/eventfd.h>
#include <utility>

namespace kvferry::flash {

std::thread start_thread(const char* name, std::function<void()> run) {
  sigset_t all{};
  sigset_t before{};
  static_cast<void>(sigfillset(&all));
  static_cast<void>(pthread_sigmask(SIG_SETMASK, &all, &before));
  std::thread thread([name, work = std::move(run)] {
    static_cast<void>(pthread_setname_np(pthread_self(), name));
    work();
  });
  static_cast<void>(pthread_sigmask(SIG_SETMASK, &before, nullptr));
  return thread;
}

void signal_descriptor(int descriptor) noexcept {
  // This fails only if the counter is full, and then the descriptor is readable already.
  static_cast<void>(eventfd_write(descriptor, 1));
}

}  // namespace kvferry::flash
