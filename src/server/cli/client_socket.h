// ClientSocket: a connection with or without TLS, for commands that have no event loop.
//
// Only open() and wait() block. A process that uses TLS must ignore SIGPIPE.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "core/base/fd.h"
#include "core/base/result.h"
#include "core/net/address.h"
#include "core/net/tls_context.h"

namespace kvferry::cli {

struct SocketOptions {
  base::Seconds timeout{30};  // The server may be silent for this long.
  net::TlsContextPtr tls{};
  std::string tls_name{};  // The name that the certificate must have. If empty, it is the host.
};

class ClientSocket {
 public:
  /// Connects, and completes the TLS handshake.
  base::Result<void> open(const std::string& host, std::uint16_t port,
                          const SocketOptions& options);
  /// Does the same for an address, which may be a Unix socket. With TLS, `options` needs a name.
  base::Result<void> open(const net::Address& address, const SocketOptions& options);
  int fd() const noexcept { return fd_.get(); }

  /// These return the number of bytes, which is 0 if the socket is not ready.
  base::Result<std::size_t> write(std::string_view bytes);
  base::Result<std::size_t> read(std::span<char> buffer);

  /// Waits until read() may make progress, or write() if `has_output` is set.
  base::Result<void> wait(bool has_output);

 private:
  struct FreeSession {
    void operator()(ssl_st* session) const noexcept;
  };

  base::Result<void> connect(const std::string& host, std::uint16_t port);
  /// Returns 0, or the error number.
  int connect_to(const net::Address& address);
  base::Result<void> secure(const SocketOptions& options, const std::string& host);
  base::Result<void> shake_hands(const net::TlsContext& context, const std::string& name);
  /// Converts what an OpenSSL call has returned into a number of bytes.
  base::Result<std::size_t> tls_outcome(int returned);

  base::Fd fd_;
  std::unique_ptr<ssl_st, FreeSession> session_;
  base::Seconds timeout_{};
  bool tls_needs_to_write_ = false;
};

}  // namespace kvferry::cli
