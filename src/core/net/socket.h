// This header wraps the system calls for listening and connecting that both engines need.
//
// Errors: an errno value where an engine handles the failure, and a Result where a person reads it.
// Threads: any.
#pragma once

#include <cstdint>
#include <optional>
#include <sys/types.h>
#include <utility>

#include "core/base/clock.h"
#include "core/base/fd.h"
#include "core/base/result.h"
#include "core/net/address.h"

namespace kvferry::net {

struct ConnectOptions;
struct ListenOptions;

using base::Fd;

/// Owns a listening socket and, if it bound a Unix socket, that socket's file.
class ListenSocket {
 public:
  /// Adopts `inherited`, or binds `address` if `inherited` is -1.
  /// It closes `inherited` on failure too.
  static base::Result<ListenSocket> open(const Address& address, const ListenOptions& options,
                                         int inherited, bool non_blocking);
  ListenSocket(ListenSocket&& other) noexcept = default;
  ListenSocket& operator=(ListenSocket&& other) noexcept = delete;
  ListenSocket(const ListenSocket&) = delete;
  ListenSocket& operator=(const ListenSocket&) = delete;
  ~ListenSocket();

  int fd() const noexcept { return fd_.get(); }
  const Address& address() const noexcept { return address_; }

 private:
  ListenSocket(Fd fd, Address address) : fd_(std::move(fd)), address_(std::move(address)) {}

  Fd fd_;
  Address address_;
  // These identify the file that binding created. The destructor does not remove a replacement.
  std::uint64_t file_device_ = 0;
  std::uint64_t file_inode_ = 0;
};

/// `error` is 0 if the socket is connected, EINPROGRESS while it connects, or else the failure.
struct ConnectAttempt {
  Fd fd;
  int error = 0;
};
/// Starts connecting a non-blocking socket. It fails only if no socket could be created.
base::Result<ConnectAttempt> start_connect(const Address& address, const ConnectOptions& options);

/// Applies ConnectOptions::keepalive to an accepted connection.
void set_keepalive(int fd) noexcept;
/// Returns and clears SO_ERROR.
int take_socket_error(int fd) noexcept;
/// Returns whether the kernel holds unread bytes from the peer.
bool has_input(int fd) noexcept;
/// Returns how much output the kernel holds that the peer has not received.
std::size_t unsent_bytes(int fd) noexcept;
/// Returns for how long the TCP socket `fd` has sent no data, or nothing for another socket.
std::optional<base::Millis> time_without_sending(int fd) noexcept;
/// Returns the address to which `fd` is bound, or an unset one on failure.
Address local_address(int fd) noexcept;
/// Returns the peer's address, or an unset one if the peer has disconnected.
Address peer_address(int fd) noexcept;
void set_non_blocking(int fd, bool non_blocking) noexcept;

/// Returns whether an accept() error concerns only one aborted connection. Other errors, such as a
/// lack of descriptors or memory, persist, so the caller should wait before it retries.
bool is_accept_of_lost_peer(int error) noexcept;

/// How long a listener pauses when descriptors or memory have run out.
inline constexpr base::Millis kAcceptRetryDelay{100};

}  // namespace kvferry::net
