#include "ring/service/hang_up.h"

#include <poll.h>
#include <sys/stat.h>

namespace kvferry::convergence {
namespace {

ino_t inode_of(int fd) {
  struct stat status{};
  return ::fstat(fd, &status) == 0 ? status.st_ino : 0;
}

}  // namespace

bool is_hung_up(int fd) {
  pollfd socket{.fd = fd, .events = POLLRDHUP, .revents = 0};
  return fd > 0 && ::poll(&socket, 1, 0) > 0;
}

std::function<bool()> watch_for_hang_up(int fd) {
  if (fd <= 0 || is_hung_up(fd)) {
    return {};
  }
  return [fd, inode = inode_of(fd)] { return is_hung_up(fd) || inode_of(fd) != inode; };
}

}  // namespace kvferry::convergence
