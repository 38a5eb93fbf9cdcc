#include "cli/signals.h"

#include <cerrno>
#include <csignal>
#include <poll.h>
#include <sys/signalfd.h>
#include <unistd.h>
#include <utility>

namespace kvferry::cli {

base::Result<std::unique_ptr<Signals>> Signals::watch(runtime::Server& server) {
  sigset_t set;
  sigemptyset(&set);
  for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR1}) {
    sigaddset(&set, signal);
  }
  if (pthread_sigmask(SIG_BLOCK, &set, nullptr) != 0) {
    return base::Error(base::ErrorCode::System, "cannot block signals");
  }
  const int fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
  if (fd < 0) {
    return base::Error::from_errno("signalfd", errno);
  }
  std::unique_ptr<Signals> signals(new Signals(server, fd));
  auto watch = server.control_loop().watch_fd(
      fd, POLLIN, base::Delegate<void(unsigned)>::to<&Signals::on_readable>(signals.get()));
  if (!watch) {
    return std::move(watch).error();
  }
  signals->watch_ = std::move(watch).value();
  return signals;
}

bool Signals::is_termination_pending() {
  sigset_t pending;
  return sigpending(&pending) == 0 &&
         (sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1);
}

void Signals::on_readable(unsigned /*events*/) {
  signalfd_siginfo info{};
  while (read(fd_.get(), &info, sizeof(info)) == static_cast<ssize_t>(sizeof(info))) {
    on_signal(static_cast<int>(info.ssi_signo));
  }
}

void Signals::on_signal(int signal) {
  const config::ProcessOptions& process = server_.config().process;
  switch (signal) {
    case SIGHUP:
      server_.request_log_reopen();
      if (process.reload_on_hup) {
        server_.request_reload();
      }
      break;
    case SIGUSR1:
      if (process.memcached && !process.store.snapshot.empty()) {
        server_.request_drain();
      } else {
        server_.request_log_reopen();
      }
      break;
    default:
      server_.request_drain();
      break;
  }
}

}  // namespace kvferry::cli
