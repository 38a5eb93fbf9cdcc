#include "server/cli/process/standard_error.h"

#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <mutex>
#include <poll.h>
#include <string>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

#include "core/base/clock.h"

namespace kvferry::cli {
namespace {

constexpr base::Seconds kStandardErrorFlushWait{1};

bool write_standard_error(std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
    if (written > 0) {
      text.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN) {  // Another process has made the descriptor non-blocking.
      pollfd stream{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
      static_cast<void>(poll(&stream, 1, -1));
    } else if (errno != EINTR) {
      return false;
    }
  }
  return true;
}

}  // namespace

struct StandardError::Queue {
  void run() {
    std::unique_lock lock(mutex);
    for (;;) {
      changed.wait(lock, [this] { return !text.empty() || is_ending; });
      if (text.empty()) {
        return;
      }
      const std::string batch = std::exchange(text, {});
      lock.unlock();
      const bool is_written = write_standard_error(batch);
      lock.lock();
      has_failed = !is_written;
      pending_bytes -= batch.size();
      changed.notify_all();
    }
  }

  std::mutex mutex;
  std::condition_variable changed;
  std::string text;
  std::size_t pending_bytes = 0;  // The bytes in `text`, plus those that are being written.
  bool has_failed = false;
  bool is_ending = false;
};

StandardError::StandardError() {
  struct stat status{};
  if (fstat(STDERR_FILENO, &status) == 0 && S_ISREG(status.st_mode)) {
    return;
  }
  queue_ = std::make_shared<Queue>();
  // The thread inherits a full mask, so that the control thread gets every signal.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  static_cast<void>(pthread_sigmask(SIG_SETMASK, &all, &before));
  thread_ = std::thread([queue = queue_] { queue->run(); });
  static_cast<void>(pthread_sigmask(SIG_SETMASK, &before, nullptr));
}

StandardError::~StandardError() {
  if (queue_ == nullptr) {
    return;
  }
  if (!flush()) {
    thread_.detach();
    return;
  }
  {
    const std::scoped_lock lock(queue_->mutex);
    queue_->is_ending = true;
  }
  queue_->changed.notify_all();
  thread_.join();
}

bool StandardError::write(std::string_view text) {
  if (queue_ == nullptr) {
    return write_standard_error(text);
  }
  const std::scoped_lock lock(queue_->mutex);
  // An empty queue takes text of any size.
  if (queue_->pending_bytes != 0 &&
      queue_->pending_bytes + text.size() > kStandardErrorQueueBytesMax) {
    return false;
  }
  queue_->text += text;
  queue_->pending_bytes += text.size();
  queue_->changed.notify_all();
  return !queue_->has_failed;
}

bool StandardError::flush() {
  if (queue_ == nullptr) {
    return true;
  }
  std::unique_lock lock(queue_->mutex);
  return queue_->changed.wait_for(lock, kStandardErrorFlushWait,
                                  [this] { return queue_->pending_bytes == 0; });
}

}  // namespace kvferry::cli
