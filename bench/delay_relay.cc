// kvferry-delay: a TCP relay that makes local servers appear to be a fixed round trip away.
//
// Requests pass at once and replies are held for the whole round trip. A client cannot tell that
// from two halves, and it needs only one timer. The relay needs neither root nor netem. It does not
// model bandwidth, loss or TCP's congestion window, and it closes both sides once one has ended.
#include <cerrno>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <sys/socket.h>

#include "load/poller.h"
#include "load/socket.h"

namespace kvferry::load {
namespace {

constexpr const char* kUsage =
    "usage: kvferry-delay MICROSECONDS ADDRESS PORT:SERVER_PORT...\n"
    "Relays each PORT of the IPv4 ADDRESS to its SERVER_PORT, and delays the replies.\n";
constexpr std::size_t kReadBytes = std::size_t{256} * 1024;
// The relay stops reading from a socket while it holds this many of its bytes.
constexpr std::size_t kHeldBytesMax = std::size_t{16} * 1024 * 1024;

// The owner of a socket's events.
class Handler {
 public:
  virtual void on_events(std::uint32_t events) = 0;

 protected:
  ~Handler() = default;
};

class Side;

// Bytes that wait for their time. The delay is constant, so one queue keeps all of them in order.
struct Parcel {
  std::uint64_t due_ns = 0;
  Side* source = nullptr;
  std::string bytes;
};

struct Shared {
  Poller poller;
  std::deque<Parcel> parcels;
  std::string input = std::string(kReadBytes, '\0');
  bool has_closed = false;  // A socket was closed since the last sweep for finished pairs.
};

// One of the two sockets of a relayed connection.
class Side final : public Handler {
 public:
  Side(Shared& shared, Side* other, std::uint64_t delay_ns)
      : shared_(shared),
        other_(other),
        delay_ns_(delay_ns),
        socket_(shared.poller, static_cast<Handler*>(this)) {}

  Socket& socket() { return socket_; }
  bool is_finished() const { return !socket_.is_open() && delayed_bytes_ == 0; }

  void on_events(std::uint32_t events) override {
    if (socket_.is_open() && (events & EPOLLOUT) != 0) {
      flush();
    }
    if (socket_.is_open() && (events & ~static_cast<std::uint32_t>(EPOLLOUT)) != 0) {
      read();
    }
  }

  void on_due(std::string_view bytes) {
    delayed_bytes_ -= bytes.size();
    other_->write(bytes);
    shared_.has_closed = shared_.has_closed || is_finished();
  }

 private:
  void read() {
    const auto bytes = socket_.receive(shared_.input);
    if (!bytes) {
      close();
      other_->flush();
    } else if (delay_ns_ == 0) {
      other_->write(*bytes);
    } else if (!bytes->empty()) {
      shared_.parcels.push_back({now_nanos() + delay_ns_, this, std::string(*bytes)});
      delayed_bytes_ += bytes->size();
      apply_back_pressure();
    }
  }

  void write(std::string_view bytes) {
    if (socket_.is_open()) {
      socket_.output().append(bytes);
      flush();
    }
  }

  void flush() {
    socket_.flush();
    other_->apply_back_pressure();
    if (other_->is_finished() && socket_.unsent_bytes() == 0) {
      close();
    }
  }

  void apply_back_pressure() {
    socket_.set_reading(delayed_bytes_ + other_->socket_.unsent_bytes() < kHeldBytesMax);
  }

  void close() {
    socket_.close();
    shared_.has_closed = true;
  }

  Shared& shared_;
  Side* other_;
  std::uint64_t delay_ns_;  // It applies to the bytes that are read from this side.
  Socket socket_;
  std::size_t delayed_bytes_ = 0;
};

struct Pair {
  Pair(Shared& shared, std::uint64_t delay_ns)
      : client(shared, &server, 0), server(shared, &client, delay_ns) {}

  Side client;
  Side server;
};

// A listening port and the connections that it has accepted.
class Port final : public Handler {
 public:
  Port(Shared& shared, const sockaddr_in& server, std::uint64_t delay_ns)
      : shared_(shared), server_(server), delay_ns_(delay_ns) {}

  bool listen(const sockaddr_in& address) {
    const int on = 1;
    fd_ = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd_ < 0 || setsockopt(fd_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
        bind(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0 ||
        ::listen(fd_, SOMAXCONN) != 0) {
      return false;
    }
    shared_.poller.add(fd_, EPOLLIN | EPOLLET, static_cast<Handler*>(this));
    return true;
  }

  void on_events(std::uint32_t /*events*/) override {
    int fd = -1;
    while ((fd = accept4(fd_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0) {
      Pair& pair = pairs_.emplace_back(shared_, delay_ns_);
      pair.client.socket().adopt(fd);
      if (!pair.server.socket().connect(server_)) {
        std::perror("kvferry-delay: cannot connect to the server");
        pairs_.pop_back();
      }
    }
    if (errno != EAGAIN) {
      std::perror("kvferry-delay: cannot accept a client");
    }
  }

  void sweep() {
    pairs_.remove_if(
        [](const Pair& pair) { return pair.client.is_finished() && pair.server.is_finished(); });
  }

 private:
  Shared& shared_;
  sockaddr_in server_;
  std::uint64_t delay_ns_;
  int fd_ = -1;
  std::list<Pair> pairs_;
};

template <typename Number>
std::optional<Number> parse_number(std::string_view text) {
  Number number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  return error == std::errc() && end == text.end() ? std::optional(number) : std::nullopt;
}

std::optional<sockaddr_in> parse_address(const char* host, std::string_view port_text) {
  const auto port = parse_number<std::uint16_t>(port_text);
  return port && *port != 0 ? address_of(host, *port) : std::nullopt;
}

[[noreturn]] void relay(Shared& shared, std::list<Port>& ports) {
  std::deque<Parcel>& parcels = shared.parcels;
  while (true) {
    const std::uint64_t deadline_ns = parcels.empty() ? kNever : parcels.front().due_ns;
    for (const epoll_event& event : shared.poller.wait_until(deadline_ns)) {
      static_cast<Handler*>(event.data.ptr)->on_events(event.events);
    }
    for (; !parcels.empty() && parcels.front().due_ns <= now_nanos(); parcels.pop_front()) {
      parcels.front().source->on_due(parcels.front().bytes);
    }
    if (shared.has_closed) {
      shared.has_closed = false;
      for (Port& port : ports) {
        port.sweep();
      }
    }
  }
}

int usage_error() {
  static_cast<void>(std::fputs(kUsage, stderr));
  return 1;
}

int run(int argc, char** argv) {
  const auto delay_us = argc > 3 ? parse_number<std::uint32_t>(argv[1]) : std::nullopt;
  if (!delay_us) {
    return usage_error();
  }
  Shared shared;
  std::list<Port> ports;
  for (int i = 3; i < argc; ++i) {
    const std::string_view word = argv[i];
    const std::size_t colon = word.find(':');
    const auto own = parse_address(argv[2], word.substr(0, colon));
    const auto server = parse_address(argv[2], word.substr(colon + 1));
    if (colon == std::string_view::npos || !own || !server || own->sin_port == server->sin_port) {
      return usage_error();
    }
    if (!ports.emplace_back(shared, *server, std::uint64_t{*delay_us} * 1000).listen(*own)) {
      std::perror(("kvferry-delay: cannot listen for " + std::string(word)).c_str());
      return 2;
    }
  }
  relay(shared, ports);
}

}  // namespace
}  // namespace kvferry::load

int main(int argc, char** argv) {
  return kvferry::load::run(argc, argv);
}
