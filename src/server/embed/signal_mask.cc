#include "server/embed/signal_mask.h"

#include <ctime>
#include <initializer_list>
#include <pthread.h>

namespace kvferry::embed {

SignalMask::SignalMask(Scope scope) {
  sigset_t blocked;
  if (scope == Scope::All) {
    sigfillset(&blocked);
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGSYS}) {
      sigdelset(&blocked, fault);
    }
  } else {
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGPIPE);
    sigaddset(&blocked, SIGVTALRM);
  }
  static_cast<void>(pthread_sigmask(SIG_BLOCK, &blocked, &before_));
}

SignalMask::~SignalMask() {
  if (sigismember(&before_, SIGPIPE) == 0) {
    sigset_t broken_pipe;
    sigemptyset(&broken_pipe);
    sigaddset(&broken_pipe, SIGPIPE);
    const timespec no_wait{};
    static_cast<void>(sigtimedwait(&broken_pipe, nullptr, &no_wait));
  }
  static_cast<void>(pthread_sigmask(SIG_SETMASK, &before_, nullptr));
}

}  // namespace kvferry::embed
