// Exercises the definitions of compat.c that a running server seldom reaches. The system tests run
// this program on the oldest supported glibc and on the machine's own.
#undef NDEBUG
#include <cassert>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <fcntl.h>
#include <mutex>
#include <random>
#include <set>
#include <spawn.h>
#include <stdexcept>
#include <string>
#include <sys/stat.h>
#include <sys/wait.h>
#include <thread>
#include <unistd.h>

namespace {

using Clock = std::chrono::steady_clock;

int constructor_runs = 0;

[[gnu::constructor]] void count_constructor_run() {
  ++constructor_runs;
}

void check_exceptions() {
  try {
    static_cast<void>(std::stoi("no number"));
  } catch (const std::invalid_argument&) {
    return;
  }
  assert(false);
}

void check_timed_waits() {
  std::mutex mutex;
  std::condition_variable changed;
  std::unique_lock lock(mutex);
  assert(changed.wait_until(lock, Clock::time_point()) == std::cv_status::timeout);
  // A wait that returned too early would test its predicate many times.
  int wakeups = 0;
  changed.wait_for(lock, std::chrono::milliseconds(50), [&] { return ++wakeups < 0; });
  assert(wakeups < 10);

  bool is_done = false;
  const std::jthread notifier([&] {
    const std::lock_guard guard(mutex);
    assert(gettid() != getpid());
    check_exceptions();
    is_done = true;
    changed.notify_one();
  });
  assert(changed.wait_until(lock, Clock::time_point::max(), [&] { return is_done; }));
}

void check_file_status() {
  const int file = open("file", O_CREAT | O_WRONLY | O_TRUNC, 0600);
  assert(write(file, "abc", 3) == 3 && symlink("file", "link") == 0);
  struct stat status = {};
  struct stat64 large_status = {};
  assert(lstat("link", &status) == 0 && S_ISLNK(status.st_mode) && status.st_size == 4);
  assert(stat("link", &status) == 0 && S_ISREG(status.st_mode) && status.st_size == 3);
  assert(fstat64(file, &large_status) == 0 && large_status.st_ino == status.st_ino);
  assert(close(file) == 0 && fstat(file, &status) == -1 && errno == EBADF);
  assert(unlink("link") == 0 && stat("link", &status) == -1 && errno == ENOENT);
}

void check_random_numbers() {
  std::random_device device;
  assert((std::set{device(), device(), device(), device()}.size() > 2));
  assert((std::set{arc4random(), arc4random(), arc4random(), arc4random()}.size() > 2));
}

void check_inherited_descriptors() {
  assert(dup2(STDERR_FILENO, 50) == 50);
  posix_spawn_file_actions_t actions;
  assert(posix_spawn_file_actions_init(&actions) == 0 &&
         posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1) == 0);
  const char* const words[] = {"sh", "-c", "[ -e /proc/$$/fd/2 ] && [ ! -e /proc/$$/fd/50 ]",
                               nullptr};
  pid_t child = 0;
  int status = 0;
  assert(posix_spawn(&child, "/bin/sh", &actions, nullptr, const_cast<char**>(words), environ) ==
         0);
  assert(waitpid(child, &status, 0) == child && status == 0);
}

}  // namespace

int main() {
  assert(constructor_runs == 1);
  check_exceptions();
  check_timed_waits();
  check_file_status();
  check_random_numbers();
  check_inherited_descriptors();
}
