// Fd owns a file descriptor and closes it.
#pragma once

#include <unistd.h>
#include <utility>

namespace kvferry::base {

class Fd {
 public:
  Fd() = default;
  explicit Fd(int fd) noexcept : fd_(fd) {}
  Fd(Fd&& other) noexcept : fd_(other.release()) {}
  Fd& operator=(Fd&& other) noexcept {
    if (this != &other) {
      reset();
      fd_ = other.release();
    }
    return *this;
  }
  Fd(const Fd&) = delete;
  Fd& operator=(const Fd&) = delete;
  ~Fd() { reset(); }

  int get() const noexcept { return fd_; }
  bool is_set() const noexcept { return fd_ >= 0; }
  /// Returns the descriptor, or -1 if there is none. The caller must then close it.
  int release() noexcept { return std::exchange(fd_, -1); }
  void reset() noexcept {
    if (is_set()) {
      ::close(release());
    }
  }

 private:
  int fd_ = -1;
};

}  // namespace kvferry::base
