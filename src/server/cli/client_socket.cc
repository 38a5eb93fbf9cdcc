#include "server/cli/client_socket.h"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <utility>

#include <openssl/err.h>
#include <openssl/ssl.h>

namespace kvferry::cli {
namespace {

base::Error socket_error(int error_number) {
  return base::Error::from_errno("the connection failed",
                                 error_number == EINPROGRESS ? ETIMEDOUT : error_number);
}

base::Error closed_socket_error() {
  return {base::ErrorCode::Refused, "it closed the connection"};
}

base::Result<std::size_t> socket_outcome(ssize_t returned) {
  if (returned >= 0) {
    return static_cast<std::size_t>(returned);
  }
  if (errno == EAGAIN || errno == EINTR) {
    return std::size_t{0};
  }
  return socket_error(errno);
}

int tls_size(std::size_t size) {
  return static_cast<int>(std::min<std::size_t>(size, INT_MAX));
}

}  // namespace

void ClientSocket::FreeSession::operator()(ssl_st* session) const noexcept {
  SSL_free(session);
}

base::Result<void> ClientSocket::open(const std::string& host, std::uint16_t port,
                                      const SocketOptions& options) {
  timeout_ = options.timeout;
  const auto connected = connect(host, port);
  return connected ? secure(options, host) : connected;
}

base::Result<void> ClientSocket::open(const net::Address& address, const SocketOptions& options) {
  timeout_ = options.timeout;
  if (const int error = connect_to(address); error != 0) {
    return socket_error(error);
  }
  return secure(options, {});
}

base::Result<void> ClientSocket::secure(const SocketOptions& options, const std::string& host) {
  if (options.tls == nullptr) {
    return {};
  }
  const auto shaken = shake_hands(*options.tls, options.tls_name.empty() ? host : options.tls_name);
  if (!shaken) {
    return base::Error(shaken.error().code(), "no TLS session began: " + shaken.error().text());
  }
  return {};
}

base::Result<void> ClientSocket::connect(const std::string& host, std::uint16_t port) {
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error = getaddrinfo(host.c_str(), std::to_string(port).c_str(), &wanted, &found);
      error != 0) {
    return base::Error(base::ErrorCode::NotFound, gai_strerror(error));
  }
  int error = 0;
  for (const addrinfo* one = found; one != nullptr && !fd_.is_set(); one = one->ai_next) {
    error = connect_to(net::Address(one->ai_addr, one->ai_addrlen));
  }
  freeaddrinfo(found);
  if (!fd_.is_set()) {
    return socket_error(error);
  }
  return {};
}

int ClientSocket::connect_to(const net::Address& address) {
  const timeval timeout{.tv_sec = timeout_.count(), .tv_usec = 0};
  const int on = 1;
  base::Fd fd(socket(address.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
  const bool is_prepared =
      fd.is_set() &&
      setsockopt(fd.get(), SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0 &&
      (address.is_unix() || setsockopt(fd.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0);
  if (!is_prepared || ::connect(fd.get(), address.get(), address.size()) != 0 ||
      fcntl(fd.get(), F_SETFL, O_NONBLOCK) != 0) {
    return errno;
  }
  fd_ = std::move(fd);
  return 0;
}

base::Result<void> ClientSocket::shake_hands(const net::TlsContext& context,
                                             const std::string& name) {
  session_.reset(context.make_session(name));
  if (session_ == nullptr || SSL_set_fd(session_.get(), fd_.get()) != 1) {
    return base::Error(base::ErrorCode::InvalidInput, "no certificate can have the host's name");
  }
  SSL_set_mode(session_.get(), SSL_MODE_ENABLE_PARTIAL_WRITE);
  SSL_set_options(session_.get(), SSL_OP_IGNORE_UNEXPECTED_EOF);
  for (;;) {
    ERR_clear_error();
    const auto step = tls_outcome(SSL_do_handshake(session_.get()));
    if (!step) {
      return step.error();
    }
    if (*step != 0) {
      return {};
    }
    if (auto waited = wait(false); !waited) {
      return waited;
    }
  }
}

base::Result<std::size_t> ClientSocket::tls_outcome(int returned) {
  const int error_number = errno;
  const int error = SSL_get_error(session_.get(), returned);
  tls_needs_to_write_ = error == SSL_ERROR_WANT_WRITE;
  if (error == SSL_ERROR_NONE || error == SSL_ERROR_WANT_READ || tls_needs_to_write_) {
    return static_cast<std::size_t>(std::max(returned, 0));
  }
  if (error != SSL_ERROR_SSL) {
    const bool has_cause = error == SSL_ERROR_SYSCALL && error_number != 0;
    return has_cause ? socket_error(error_number) : closed_socket_error();
  }
  if (const auto verdict = SSL_get_verify_result(session_.get()); verdict != X509_V_OK) {
    return base::Error(base::ErrorCode::Refused, std::string("its certificate is not trusted: ") +
                                                     X509_verify_cert_error_string(verdict));
  }
  const char* const reason = ERR_reason_error_string(ERR_peek_error());
  return base::Error(base::ErrorCode::Refused, reason == nullptr ? "TLS has failed" : reason);
}

base::Result<std::size_t> ClientSocket::write(std::string_view bytes) {
  if (session_ == nullptr) {
    return socket_outcome(send(fd_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL));
  }
  ERR_clear_error();
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the size goes with it.
  return tls_outcome(SSL_write(session_.get(), bytes.data(), tls_size(bytes.size())));
}

base::Result<std::size_t> ClientSocket::read(std::span<char> buffer) {
  if (session_ != nullptr) {
    ERR_clear_error();
    return tls_outcome(SSL_read(session_.get(), buffer.data(), tls_size(buffer.size())));
  }
  const ssize_t got = recv(fd_.get(), buffer.data(), buffer.size(), 0);
  if (got == 0) {
    return closed_socket_error();
  }
  return socket_outcome(got);
}

base::Result<void> ClientSocket::wait(bool has_output) {
  pollfd watched{.fd = fd_.get(), .events = POLLIN, .revents = 0};
  if (has_output || tls_needs_to_write_) {
    watched.events = POLLIN | POLLOUT;
  }
  const int ready = poll(&watched, 1, static_cast<int>(base::Millis(timeout_).count()));
  if (ready == 0 || (ready < 0 && errno != EINTR)) {
    return socket_error(ready == 0 ? ETIMEDOUT : errno);
  }
  return {};
}

}  // namespace kvferry::cli
