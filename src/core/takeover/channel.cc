#include "core/takeover/channel.h"

#include <array>
#include <cerrno>
#include <cstring>
#include <poll.h>
#include <string_view>
#include <sys/socket.h>
#include <unistd.h>

#include "core/net/address.h"

namespace kvferry::takeover {
namespace {

/// Room for the one descriptor that a message may carry.
struct DescriptorSpace {
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> bytes{};
};

base::Error peer_has_closed() {
  return {base::ErrorCode::NotFound, "the other process has ended or closed the connection"};
}

base::Result<ucred> credentials_of_peer(int socket) {
  ucred peer{};
  socklen_t size = sizeof(peer);
  if (getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) {
    return base::Error::from_errno("cannot identify the other process", errno);
  }
  return peer;
}

ssize_t send_part(int socket, std::string& frame, std::size_t offset, int descriptor) {
  iovec part{.iov_base = &frame[offset], .iov_len = frame.size() - offset};
  msghdr message{};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  DescriptorSpace space;
  if (descriptor >= 0) {
    message.msg_control = space.bytes.data();
    message.msg_controllen = space.bytes.size();
    cmsghdr* const rights = CMSG_FIRSTHDR(&message);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(sizeof(descriptor));
    std::memcpy(CMSG_DATA(rights), &descriptor, sizeof(descriptor));
  }
  return sendmsg(socket, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/// Keeps the last descriptor of `message` and closes any other, for which padding may leave room.
void take_descriptor(msghdr& message, net::Fd& descriptor) {
  const cmsghdr* const rights = CMSG_FIRSTHDR(&message);
  if (rights == nullptr || rights->cmsg_type != SCM_RIGHTS) {
    return;
  }
  for (std::size_t at = 0; CMSG_LEN(at) < rights->cmsg_len; at += sizeof(int)) {
    int number = -1;
    std::memcpy(&number, CMSG_DATA(rights) + at, sizeof(number));
    descriptor = net::Fd(number);
  }
}

}  // namespace

base::Error unexpected_message() {
  return {base::ErrorCode::InvalidInput, "the other process sent a handover message out of order"};
}

base::Result<Channel> Channel::connect(const std::string& path, base::Millis timeout) {
  auto address = net::Address::from_path(path);
  if (!address) {
    return std::move(address).error();
  }
  net::Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket.is_set() || ::connect(socket.get(), address->get(), address->size()) != 0) {
    if (errno == ENOENT || errno == ECONNREFUSED) {
      return Channel();
    }
    return base::Error::from_errno("cannot connect to " + path, errno);
  }
  auto peer = credentials_of_peer(socket.get());
  if (!peer) {
    return std::move(peer).error();
  }
  if (geteuid() != 0 && !is_trusted_user(peer->uid, geteuid())) {
    return base::Error(base::ErrorCode::Refused, path + " belongs to a process of user " +
                                                     std::to_string(peer->uid) +
                                                     "; run as that user or as root");
  }
  return Channel(std::move(socket), timeout);
}

pid_t Channel::peer_pid() const {
  const auto peer = credentials_of_peer(fd());
  return peer ? peer->pid : 0;
}

base::Result<pid_t> Channel::authorize_peer() const {
  auto peer = credentials_of_peer(fd());
  if (!peer) {
    return std::move(peer).error();
  }
  if (!is_trusted_user(peer->uid, geteuid())) {
    return base::Error(base::ErrorCode::Refused,
                       "user " + std::to_string(peer->uid) +
                           " may not use the takeover socket; run as user " +
                           std::to_string(geteuid()) + " or as root");
  }
  return peer->pid;
}

base::Result<void> Channel::send(const Message& message, int descriptor) {
  std::string frame = encode(message);
  for (std::size_t sent = 0; sent < frame.size();) {
    const ssize_t count = send_part(fd(), frame, sent, sent == 0 ? descriptor : -1);
    if (count >= 0) {
      sent += static_cast<std::size_t>(count);
    } else if (errno != EAGAIN && errno != EINTR) {
      return explain_failed_send(errno);
    } else if (auto ready = await(POLLOUT); !ready) {
      return ready;
    }
  }
  return {};
}

/// Returns the error for a failed send. It prefers the reason that the peer may have sent before it
/// closed the connection.
base::Error Channel::explain_failed_send(int error_number) {
  if (error_number != EPIPE && error_number != ECONNRESET) {
    return base::Error::from_errno("cannot send to the other process", error_number);
  }
  const base::Millis timeout = std::exchange(timeout_, base::Millis(0));
  const auto last = receive();
  timeout_ = timeout;
  return !last && last.error().code() == base::ErrorCode::Refused ? last.error()
                                                                  : peer_has_closed();
}

void Channel::fail(const std::string& reason) {
  if (is_open()) {
    timeout_ = base::Millis(0);
    [[maybe_unused]] const base::Result<void> sent = send(Failure{reason});
    close();
  }
}

base::Result<Received<Message>> Channel::receive() {
  std::string frame(kFrameHeaderBytes, '\0');
  net::Fd descriptor;
  if (auto read = read_exactly(frame.data(), frame.size(), descriptor); !read) {
    return std::move(read).error();
  }
  auto size_bytes = payload_bytes(frame);
  if (!size_bytes) {
    return std::move(size_bytes).error();
  }
  frame.resize(kFrameHeaderBytes + *size_bytes);
  if (auto read = read_exactly(frame.data() + kFrameHeaderBytes, *size_bytes, descriptor); !read) {
    return std::move(read).error();
  }
  auto message = decode(frame);
  if (!message) {
    return std::move(message).error();
  }
  if (const auto* const failure = std::get_if<Failure>(&*message)) {
    return base::Error(base::ErrorCode::Refused, failure->reason);
  }
  return Received<Message>{std::move(message).value(), std::move(descriptor)};
}

void Channel::refuse_further_messages() const {
  // It cannot fail on a connected Unix socket.
  static_cast<void>(shutdown(fd(), SHUT_RD));
}

base::Result<void> Channel::await(short events) const {
  pollfd watched{.fd = fd(), .events = events, .revents = 0};
  if (poll(&watched, 1, static_cast<int>(timeout_.count())) == 0) {
    return base::Error(base::ErrorCode::TimedOut, "the other process made no progress for " +
                                                      std::to_string(timeout_.count()) + " ms");
  }
  return {};
}

// NOLINTNEXTLINE(readability-non-const-parameter): recvmsg() writes to `bytes`
base::Result<void> Channel::read_exactly(char* bytes, std::size_t size_bytes,
                                         net::Fd& descriptor) const {
  for (std::size_t done = 0; done < size_bytes;) {
    iovec part{.iov_base = bytes + done, .iov_len = size_bytes - done};
    DescriptorSpace space;
    msghdr message{};
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    message.msg_control = space.bytes.data();
    message.msg_controllen = space.bytes.size();
    const ssize_t count = recvmsg(fd(), &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
      if (auto ready = await(POLLIN); !ready) {
        return ready;
      }
      continue;
    }
    if (count <= 0) {
      return peer_has_closed();
    }
    take_descriptor(message, descriptor);
    if ((message.msg_flags & MSG_CTRUNC) != 0) {
      return base::Error(base::ErrorCode::Exhausted,
                         "cannot receive a socket; raise the limit on open files");
    }
    done += static_cast<std::size_t>(count);
  }
  return {};
}

}  // namespace kvferry::takeover
