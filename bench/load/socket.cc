#include "load/socket.h"

#include <arpa/inet.h>
#include <cerrno>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

namespace kvferry::load {

std::optional<sockaddr_in> address_of(const std::string& host, std::uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  if (inet_pton(AF_INET, host.c_str(), &address.sin_addr) != 1) {
    return std::nullopt;
  }
  return address;
}

bool Socket::connect(const sockaddr_in& address) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) {
    return false;
  }
  if (::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0) {
    const int error = errno;
    ::close(fd);
    errno = error;
    return false;
  }
  adopt(fd);
  return true;
}

void Socket::adopt(int fd) {
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  fd_ = fd;
  events_ = EPOLLIN;
  poller_.add(fd_, events_, owner_);
}

void Socket::close() {
  if (is_open()) {
    ::close(fd_);
  }
  fd_ = -1;
  events_ = 0;
  output_.clear();
  sent_bytes_ = 0;
}

std::optional<std::string_view> Socket::receive(std::span<char> buffer) const {
  const ssize_t size = recv(fd_, buffer.data(), buffer.size(), MSG_DONTWAIT);
  if (size > 0) {
    return std::string_view(buffer.data(), static_cast<std::size_t>(size));
  }
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) {
    return std::string_view();
  }
  return std::nullopt;
}

void Socket::set_reading(bool is_reading) {
  watch(EPOLLIN, is_reading);
}

void Socket::flush() {
  while (unsent_bytes() > 0) {
    const ssize_t size =
        send(fd_, output_.data() + sent_bytes_, unsent_bytes(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) {
      break;
    }
    sent_bytes_ += size < 0 ? unsent_bytes() : static_cast<std::size_t>(size);
  }
  // Moving the rest only when it is the smaller part keeps the cost linear in the bytes sent.
  if (sent_bytes_ >= unsent_bytes()) {
    output_.erase(0, sent_bytes_);
    sent_bytes_ = 0;
  }
  watch(EPOLLOUT, unsent_bytes() > 0);
}

void Socket::watch(std::uint32_t event, bool is_wanted) {
  const std::uint32_t events = is_wanted ? events_ | event : events_ & ~event;
  if (is_open() && events != events_) {
    events_ = events;
    poller_.change(fd_, events_, owner_);
  }
}

}  // namespace kvferry::load
