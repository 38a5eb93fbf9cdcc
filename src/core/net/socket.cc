#include "core/net/socket.h"

#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string>
#include <string_view>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <thread>
#include <unistd.h>

#include "core/net/connect_tally.h"
#include "core/net/listener_registry.h"
#include "core/net/loop.h"

namespace kvferry::net {
namespace {

using base::Error;

constexpr int kKeepaliveIdleSeconds = 30;
constexpr int kKeepaliveIntervalSeconds = 10;
constexpr int kKeepaliveProbes = 3;

const auto kStartedAt = std::chrono::steady_clock::now();
constexpr std::chrono::milliseconds kPredecessorMax{1000};
constexpr std::chrono::milliseconds kBindPause{10};

bool set_option(int fd, int level, int name, int value) noexcept {
  return setsockopt(fd, level, name, &value, sizeof(value)) == 0;
}

/// Returns whether a process listens on the Unix socket at `address`.
bool is_listened_on(const Address& address) noexcept {
  const Fd probe(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!probe.is_set()) {
    return true;  // The state is unknown, and a live listener must not lose its file.
  }
  // EAGAIN means that a live listener's backlog is full.
  return ::connect(probe.get(), address.get(), address.size()) == 0 || errno == EAGAIN ||
         errno == EINPROGRESS;
}

/// Removes the file of a Unix socket without a listener. Returns whether to retry bind().
bool remove_stale_file(const Address& address) noexcept {
  const std::string path = address.to_string();
  struct stat status{};
  if (lstat(path.c_str(), &status) != 0) {
    return errno == ENOENT;
  }
  // Only a socket is removed, so that a wrong path in the configuration cannot delete a regular
  // file.
  return S_ISSOCK(status.st_mode) && !is_listened_on(address) && unlink(path.c_str()) == 0;
}

int bind_unix(int fd, const Address& address, unsigned mode) noexcept {
  // bind() creates the file with the descriptor's mode less the umask, so the file never grants
  // more than `mode`. chmod() then restores the bits that the umask has removed.
  if (fchmod(fd, mode) != 0) {
    return errno;
  }
  if (::bind(fd, address.get(), address.size()) != 0) {
    if (errno != EADDRINUSE) {
      return errno;
    }
    if (!remove_stale_file(address)) {
      return EADDRINUSE;
    }
    if (::bind(fd, address.get(), address.size()) != 0) {
      return errno;
    }
  }
  return chmod(address.to_string().c_str(), mode) == 0 ? 0 : errno;
}

int option_of(int fd, int level, int name) noexcept {
  int value = -1;
  socklen_t size = sizeof(value);
  return getsockopt(fd, level, name, &value, &size) == 0 ? value : -1;
}

/// Whether a listener on 0.0.0.0 accepts IPv6 too. See docs/reference/configuration.md, "IPv4 and
/// IPv6".
bool wants_dual_stack() noexcept {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): The process never changes its environment.
  const char* const value = std::getenv("KVFERRY_DUAL_STACK");
  return value != nullptr && std::string_view(value) == "1";
}

Address any_address(int family, std::uint16_t port) noexcept {
  return *Address::from_ip(family == AF_INET ? "0.0.0.0" : "::", port);
}

/// Returns a socket to bind to `address`. For a dual-stack listener that is an IPv6 socket, unless
/// the kernel has no IPv6.
Fd socket_to_bind(const Address& address) noexcept {
  if (wants_dual_stack() && address == any_address(AF_INET, address.port())) {
    Fd both(socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (both.is_set() || errno != EAFNOSUPPORT) {
      return both;
    }
  }
  return Fd(socket(address.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
}

int bind_tcp(int fd, const Address& address, bool reuse_port) noexcept {
  set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  if (reuse_port && !set_option(fd, SOL_SOCKET, SO_REUSEPORT, 1)) {
    return errno;
  }
  const int family = option_of(fd, SOL_SOCKET, SO_DOMAIN);
  const bool is_dual_stack = family == AF_INET6 && address.family() == AF_INET;
  if (family == AF_INET6) {
    // With IPV6_V6ONLY, listeners on [::] and 0.0.0.0 can share a port.
    set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, is_dual_stack ? 0 : 1);
  }
  const Address bound = is_dual_stack ? any_address(AF_INET6, address.port()) : address;
  return ::bind(fd, bound.get(), bound.size()) == 0 ? 0 : errno;
}

/// Calls `bind`, which returns an errno value, and retries on EADDRINUSE shortly after startup. The
/// kernel tears down a killed process's io_uring only after the process is gone, and its listeners
/// stay open until then.
template <typename Bind>
int outwait_predecessor(Bind bind) noexcept {
  int error = bind();
  while (error == EADDRINUSE && std::chrono::steady_clock::now() < kStartedAt + kPredecessorMax) {
    std::this_thread::sleep_for(kBindPause);
    error = bind();
  }
  return error;
}

}  // namespace

Address local_address(int fd) noexcept {
  sockaddr_storage storage{};
  socklen_t size = sizeof(storage);
  if (getsockname(fd, reinterpret_cast<sockaddr*>(&storage), &size) != 0) {
    return {};
  }
  const Address own(reinterpret_cast<const sockaddr*>(&storage), size);
  // A dual-stack listener keeps its configured address, by which a reload or a successor finds it.
  const bool is_dual_stack = own.family() == AF_INET6 && wants_dual_stack() &&
                             own == any_address(AF_INET6, own.port()) &&
                             option_of(fd, IPPROTO_IPV6, IPV6_V6ONLY) == 0;
  return is_dual_stack ? any_address(AF_INET, own.port()) : own;
}

base::Result<int> open_listening_socket(const Address& address, const ListenOptions& options) {
  if (ListenerRegistry::of_process().inherited_count(address) != 0) {
    return ListenerRegistry::of_process().claim(address, options);
  }
  const std::string what = "cannot listen on " + address.to_string();
  Fd fd = socket_to_bind(address);
  if (!fd.is_set()) {
    return Error::from_errno(what, errno);
  }
  const int error = outwait_predecessor([&] {
    return address.is_unix() ? bind_unix(fd.get(), address, options.unix_mode)
                             : bind_tcp(fd.get(), address, options.reuse_port);
  });
  if (error != 0) {
    return Error::from_errno(what, error);
  }
  if (::listen(fd.get(), options.backlog) != 0) {
    return Error::from_errno(what, errno);
  }
  return fd.release();
}

base::Result<void> check_unused(const Address& address) {
  if (ListenerRegistry::of_process().inherited_count(address) != 0) {
    return {};
  }
  const Fd fd = socket_to_bind(address);
  const int error =
      fd.is_set() ? outwait_predecessor([&] { return bind_tcp(fd.get(), address, false); }) : errno;
  if (error != 0) {
    return Error::from_errno("cannot listen on " + address.to_string(), error);
  }
  return {};
}

base::Result<ListenSocket> ListenSocket::open(const Address& address, const ListenOptions& options,
                                              int inherited, bool non_blocking) {
  Fd fd(inherited);
  const bool is_ours = !fd.is_set();
  if (is_ours) {
    auto opened = open_listening_socket(address, options);
    if (!opened) {
      return std::move(opened).error();
    }
    fd = Fd(*opened);
  }
  set_non_blocking(fd.get(), non_blocking);
  const Address bound = local_address(fd.get());
  if (!bound.is_set()) {
    return Error::from_errno("cannot listen on " + address.to_string(), errno);
  }
  if (!bound.is_unix()) {
    // Accepted sockets inherit the option, which saves one system call per connection.
    set_option(fd.get(), IPPROTO_TCP, TCP_NODELAY, 1);
  }
  ListenSocket made(std::move(fd), bound);
  ListenerRegistry::of_process().add(made.fd());
  struct stat status{};
  if (is_ours && bound.is_unix() && lstat(bound.to_string().c_str(), &status) == 0) {
    made.file_device_ = status.st_dev;
    made.file_inode_ = status.st_ino;
  }
  return made;
}

ListenSocket::~ListenSocket() {
  if (!fd_.is_set()) {
    return;
  }
  ListenerRegistry& registry = ListenerRegistry::of_process();
  registry.remove(fd());
  if (file_inode_ == 0 || registry.keeps_files()) {
    return;
  }
  const std::string path = address_.to_string();
  struct stat status{};
  if (lstat(path.c_str(), &status) == 0 && status.st_dev == file_device_ &&
      status.st_ino == file_inode_) {
    unlink(path.c_str());
  }
}

base::Result<ConnectAttempt> start_connect(const Address& address, const ConnectOptions& options) {
  ConnectAttempt attempt;
  attempt.fd = Fd(socket(address.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int fd = attempt.fd.get();
  if (fd < 0) {
    return Error::from_errno("cannot create a socket for " + address.to_string(), errno);
  }
  if (!address.is_unix()) {
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    if (options.keepalive) {
      set_keepalive(fd);
    }
    if (options.confirm_max.count() != 0) {
      set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, static_cast<int>(options.confirm_max.count()));
    }
  }
  ConnectTally::add(address);
  if (::connect(fd, address.get(), address.size()) != 0) {
    // An interrupted connect() continues in the background.
    attempt.error = errno == EINTR ? EINPROGRESS : errno;
  }
  return attempt;
}

void set_keepalive(int fd) noexcept {
  set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, kKeepaliveIdleSeconds);
  set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, kKeepaliveIntervalSeconds);
  set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, kKeepaliveProbes);
}

int take_socket_error(int fd) noexcept {
  int error = 0;
  socklen_t size = sizeof(error);
  return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

bool has_input(int fd) noexcept {
  int bytes = 0;
  return ioctl(fd, FIONREAD, &bytes) == 0 && bytes > 0;
}

std::size_t unsent_bytes(int fd) noexcept {
  int bytes = 0;
  return ioctl(fd, TIOCOUTQ, &bytes) == 0 ? static_cast<std::size_t>(bytes) : 0;
}

std::optional<base::Millis> time_without_sending(int fd) noexcept {
  tcp_info info{};
  socklen_t size = sizeof(info);
  if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) {
    return std::nullopt;
  }
  return base::Millis(info.tcpi_last_data_sent);
}

Address peer_address(int fd) noexcept {
  sockaddr_storage storage{};
  socklen_t size = sizeof(storage);
  if (getpeername(fd, reinterpret_cast<sockaddr*>(&storage), &size) != 0) {
    return {};
  }
  return {reinterpret_cast<const sockaddr*>(&storage), size};
}

void set_non_blocking(int fd, bool non_blocking) noexcept {
  const int flags = fcntl(fd, F_GETFL);
  const int wanted = non_blocking ? flags | O_NONBLOCK : flags & ~O_NONBLOCK;
  if (flags >= 0 && wanted != flags) {
    fcntl(fd, F_SETFL, wanted);
  }
}

bool is_accept_of_lost_peer(int error) noexcept {
  // accept() passes on the pending network errors of the new connection.
  switch (error) {
    case ECONNABORTED:
    case ECONNRESET:
    case EINTR:
    case EPROTO:
    case EPERM:
    case ENETDOWN:
    case ENOPROTOOPT:
    case EHOSTDOWN:
    case ENONET:
    case EHOSTUNREACH:
    case ENETUNREACH:
    case ETIMEDOUT:
      return true;
    default:
      return false;
  }
}

}  // namespace kvferry::net
