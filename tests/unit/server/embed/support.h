// Helpers for the tests of the library. Like the tests, they use only its public headers.
#pragma once

#include <arpa/inet.h>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <kvferry/server.h>
#include <map>
#include <memory>
#include <mutex>
#include <netinet/in.h>
#include <optional>
#include <string>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::test {

inline constexpr std::chrono::seconds kPatience{60};
inline constexpr const char* kProcess = "kvferry: {workers: 2, drain_timeout: 100ms}\n";
inline constexpr const char* kStore = "cache: {protocol: store, listen: '127.0.0.1:0'}\n";

/// Returns the value or the error as text, so that a failed comparison shows either.
inline std::string text_of(const Result<std::string>& result) {
  return result ? result.value() : "error: " + result.error().message;
}

template <typename T>
std::optional<ErrorCode> code_of(const Result<T>& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

inline std::string message_of(const Status& status) {
  return status ? "" : status.error().message;
}

inline std::unique_ptr<Server> started(Options options) {
  std::unique_ptr<Server> server = Server::create(std::move(options));
  EXPECT_EQ(message_of(server->start()), "");
  return server;
}

inline std::string ask(Client& client, std::vector<std::string> arguments, std::string data = "") {
  return text_of(client.call({std::move(arguments), std::move(data)}));
}

/// Skips events until one of `kind` arrives.
inline Event await_event(Subscription& events, EventKind kind) {
  while (const std::optional<Event> event = events.next(kPatience)) {
    if (event->kind == kind) {
      return *event;
    }
  }
  ADD_FAILURE() << "no event of kind " << static_cast<int>(kind);
  return {};
}

template <typename Condition>
bool eventually(const Condition& condition) {
  const auto deadline = std::chrono::steady_clock::now() + kPatience;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) {
      return false;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return true;
}

/// Passes values from one thread to another.
template <typename T>
class Channel {
 public:
  void put(T value) {
    const std::scoped_lock lock(mutex_);
    values_.push_back(std::move(value));
    arrived_.notify_all();
  }
  T take() {
    std::unique_lock lock(mutex_);
    if (!arrived_.wait_for(lock, kPatience, [this] { return !values_.empty(); })) {
      ADD_FAILURE() << "nothing has arrived";
      return {};
    }
    T value = std::move(values_.front());
    values_.pop_front();
    return value;
  }

 private:
  std::mutex mutex_;
  std::condition_variable arrived_;
  std::deque<T> values_;
};

inline Client::Callback into(Channel<std::string>& replies) {
  return [&replies](const Result<std::string>& reply) { replies.put(text_of(reply)); };
}

/// A TCP socket on the loopback interface.
class Socket {
 public:
  Socket() : fd_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {}
  ~Socket() { close(fd_); }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  /// Returns a free address. It refuses connections, and stays reserved until a server binds it.
  std::string reserve() const {
    const int on = 1;
    sockaddr_in address = loopback(0);
    socklen_t size = sizeof(address);
    EXPECT_EQ(setsockopt(fd_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
    EXPECT_EQ(bind(fd_, reinterpret_cast<sockaddr*>(&address), size), 0);
    EXPECT_EQ(getsockname(fd_, reinterpret_cast<sockaddr*>(&address), &size), 0);
    return "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }

  /// Connects, sends `bytes`, and reads until the input ends with `last`.
  std::string exchange(const std::string& to, const std::string& bytes,
                       const std::string& last) const {
    const sockaddr_in address = loopback(std::stoi(to.substr(to.rfind(':') + 1)));
    const timeval patience{kPatience.count(), 0};
    EXPECT_EQ(setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)), 0);
    EXPECT_EQ(connect(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof(address)), 0);
    EXPECT_GT(send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL), 0);
    std::string input;
    for (char byte = 0; !input.ends_with(last) && recv(fd_, &byte, 1, 0) == 1;) {
      input += byte;
    }
    return input;
  }

 private:
  static sockaddr_in loopback(int port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<in_port_t>(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }

  int fd_;
};

/// A Redis store that knows SET and GET. Some keys select another way of answering a GET: "later"
/// leaves it to the test, "never" drops it, and "raw:BYTES" replies with those bytes.
class MapDispatcher final : public Dispatcher {
 public:
  Protocol protocol() const override { return Protocol::Redis; }

  void dispatch(const Request& request, std::shared_ptr<Responder> responder) override {
    const std::vector<std::string>& words = request.arguments;
    const std::scoped_lock lock(mutex_);
    if (words[0] == "SET") {
      values_[words[1]] = words[2];
      EXPECT_TRUE(responder->reply("+OK\r\n"));
    } else if (words[0] != "GET") {
      responder->fail("unknown command\r\n+" + words[0]);
    } else if (words[1] == "later") {
      held.put(std::move(responder));
    } else if (words[1].starts_with("raw:")) {
      verdicts.put(code_of(responder->reply(words[1].substr(4))));
    } else if (words[1] != "never") {
      const std::string& value = values_[words[1]];
      EXPECT_TRUE(responder->reply("$" + std::to_string(value.size()) + "\r\n" + value + "\r\n"));
    }
  }

  std::string value_of(const std::string& key) {
    const std::scoped_lock lock(mutex_);
    return values_[key];
  }

  Channel<std::shared_ptr<Responder>> held;
  Channel<std::optional<ErrorCode>> verdicts;

 private:
  std::mutex mutex_;
  std::map<std::string, std::string> values_;
};

}  // namespace kvferry::test
