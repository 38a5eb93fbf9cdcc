#include "server/embed/dispatcher_port.h"

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string_view>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include <utility>

#include "core/net/socket.h"
#include "server/embed/wire.h"

namespace kvferry::embed {
namespace {

/// What the connections of a port share.
struct PortContext {
  CallbackThread* thread;
  std::shared_ptr<Dispatcher> dispatcher;
  Protocol protocol;
  std::shared_ptr<std::atomic<base::Millis>> timeout;
};

/// Answers the requests of one connection that a dispatcher must not see.
class BuiltinCommands {
 public:
  /// Returns the reply, or nothing if `request` is for the dispatcher.
  std::string answer(Protocol protocol, const Request& request) {
    if (protocol == Protocol::Redis) {
      return answer_redis(request);
    }
    const std::string& command = request.arguments.front();
    if (command == "version") {
      return "VERSION dispatcher\r\n";
    }
    return command == "mn" ? "MN\r\n" : "";
  }

 private:
  static std::string refusal(std::string_view what) {
    return error_reply(Protocol::Redis, "a dispatcher does not support " + std::string(what));
  }

  /// Refuses transactions and other databases. Requests may be pipelined behind the MULTI or
  /// SELECT, so those are refused too, and do not run as if it had never been sent.
  std::string answer_redis(const Request& request) {
    const auto is = [&](std::string_view command) { return has_word(request, 0, command); };
    if (is("MULTI") || is_in_transaction_) {
      is_in_transaction_ = !is("EXEC") && !is("DISCARD");
      return is("MULTI") || is("DISCARD") ? "+OK\r\n" : refusal("transactions");
    }
    if (is("SELECT")) {
      has_other_database_ = !has_word(request, 1, "0");
    }
    if (has_other_database_) {
      return refusal("databases other than 0");
    }
    if (is("SELECT") || is("AUTH") || is("UNWATCH")) {
      return "+OK\r\n";
    }
    if (is("PING") && request.arguments.size() == 1) {
      return "+PONG\r\n";
    }
    if (is("HELLO")) {
      return "-NOPROTO a dispatcher speaks RESP2\r\n";
    }
    return is("WATCH") || !has_one_redis_reply(request) ? refusal("this command") : "";
  }

  bool is_in_transaction_ = false;
  bool has_other_database_ = false;
};

/// One connection of a pool. It writes the dispatcher's answers in the order of the requests. The
/// pool's `max_queue_bytes` bounds the requests that are open.
class PortConnection final : public std::enable_shared_from_this<PortConnection>,
                             private net::StreamHandler {
 public:
  PortConnection(PortContext context, net::StreamPtr stream)
      : context_(std::move(context)),
        stream_(std::move(stream)),
        decoder_(context_.protocol),
        timer_(net::Timer::Callback::to<&PortConnection::write_replies>(this)) {
    stream_->set_handler(*this);
  }

  void answer(std::uint64_t number, std::string reply) {
    if (number >= first_number_) {
      slots_[number - first_number_].reply = std::move(reply);
      write_replies();
    }
  }

 private:
  struct Slot {
    base::SteadyTime received;
    std::string reply;  // Empty until the request is answered.
  };

  void on_data(std::string_view bytes) override;
  void on_end() override { context_.thread->release(this); }
  void on_closed(int /*error*/) override { context_.thread->release(this); }

  void take(const RequestDecoder::Decoded& decoded);
  void write_replies();
  bool give_up_on(Slot& slot);

  PortContext context_;
  net::StreamPtr stream_;
  RequestDecoder decoder_;
  BuiltinCommands builtins_;
  std::string input_;
  std::deque<Slot> slots_;
  std::uint64_t first_number_ = 0;  // The number of the request in slots_.front().
  net::Timer timer_;
};

class PortResponder final : public Responder {
 public:
  PortResponder(std::shared_ptr<net::Mailbox> mailbox, std::weak_ptr<PortConnection> connection,
                std::uint64_t number, ReplyShape shape)
      : mailbox_(std::move(mailbox)),
        connection_(std::move(connection)),
        number_(number),
        shape_(shape) {}

  Status reply(std::string bytes) override {
    if (!is_one_reply(shape_, bytes)) {
      fail("kvferry: the dispatcher's reply is malformed");
      return Error{ErrorCode::InvalidInput, "the bytes are not exactly one reply to the request"};
    }
    deliver(std::move(bytes));
    return kOk;
  }
  void fail(std::string_view message) override { deliver(error_reply(shape_.protocol, message)); }

 private:
  void deliver(std::string bytes) {
    if (is_answered_.exchange(true)) {
      return;
    }
    mailbox_->post([target = connection_, number = number_, bytes = std::move(bytes)]() mutable {
      if (const std::shared_ptr<PortConnection> connection = target.lock()) {
        connection->answer(number, std::move(bytes));
      }
    });
  }

  std::shared_ptr<net::Mailbox> mailbox_;
  std::weak_ptr<PortConnection> connection_;
  std::uint64_t number_;
  ReplyShape shape_;
  std::atomic<bool> is_answered_{false};
};

void PortConnection::on_data(std::string_view bytes) {
  input_ += bytes;
  std::string_view rest = input_;
  while (!rest.empty()) {
    RequestDecoder::Decoded decoded;
    const Framing framing = decoder_.decode(rest, decoded);
    if (framing == Framing::Malformed) {
      context_.thread->release(this);
      return;
    }
    if (framing == Framing::Incomplete) {
      break;
    }
    rest.remove_prefix(decoded.size_bytes);
    take(decoded);
  }
  input_.erase(0, input_.size() - rest.size());
  write_replies();
}

void PortConnection::take(const RequestDecoder::Decoded& decoded) {
  const std::uint64_t number = first_number_ + slots_.size();
  slots_.push_back(
      {context_.thread->loop().now(), builtins_.answer(context_.protocol, decoded.request)});
  if (slots_.back().reply.empty()) {
    context_.dispatcher->dispatch(
        decoded.request, std::make_shared<PortResponder>(context_.thread->mailbox(),
                                                         weak_from_this(), number, decoded.reply));
  }
}

void PortConnection::write_replies() {
  while (!slots_.empty() && (!slots_.front().reply.empty() || give_up_on(slots_.front()))) {
    stream_->write(slots_.front().reply);
    slots_.pop_front();
    ++first_number_;
  }
}

/// Answers `slot` with an error once it has timed out. The pool times requests out by itself, but
/// still waits for their replies. The only open request never times out, because it may be a
/// blocking command.
bool PortConnection::give_up_on(Slot& slot) {
  const base::Millis timeout = context_.timeout->load();
  if (timeout.count() == 0 || slots_.size() == 1) {
    return false;
  }
  net::Loop& loop = context_.thread->loop();
  if (loop.now() < slot.received + timeout) {
    loop.timers().arm(timer_, slot.received + timeout);
    return false;
  }
  slot.reply = error_reply(context_.protocol, "kvferry: the dispatcher timed out");
  return true;
}

class PortListener final : private net::AcceptHandler {
 public:
  explicit PortListener(PortContext context) : context_(std::move(context)) {}

  /// After a failure the socket is closed, and the pools report that they cannot connect.
  void listen(net::Fd socket) {
    auto listener = context_.thread->loop().listen({}, {}, *this, socket.release());
    if (listener) {
      listener_ = std::move(listener).value();
    }
  }

 private:
  /// An abstract socket has no permissions, so this closes the connections of other processes.
  bool diverts(int fd) override {
    ucred peer{};
    socklen_t size = sizeof(peer);
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.pid == getpid()) {
      return false;
    }
    net::Fd(fd).reset();
    return true;
  }
  void on_accepted(net::StreamPtr stream, const net::Address& /*peer*/) override {
    context_.thread->keep(std::make_shared<PortConnection>(context_, std::move(stream)));
  }

  PortContext context_;
  std::unique_ptr<net::Listener> listener_;
};

}  // namespace

base::Result<DispatcherPort> DispatcherPort::open(CallbackThread& thread,
                                                  std::shared_ptr<Dispatcher> dispatcher) {
  const auto socket = std::make_shared<net::Fd>(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof(address);
  // Binding without a name makes the kernel choose an unused abstract one.
  if (!socket->is_set() || bind(socket->get(), generic, sizeof(sa_family_t)) != 0 ||
      ::listen(socket->get(), SOMAXCONN) != 0 || getsockname(socket->get(), generic, &size) != 0) {
    return base::Error::from_errno("cannot open the socket of a dispatcher", errno);
  }
  DispatcherPort port;
  port.protocol_ = dispatcher->protocol();
  port.path_.assign(address.sun_path, size - offsetof(sockaddr_un, sun_path));
  port.timeout_ = std::make_shared<std::atomic<base::Millis>>(base::Millis(0));
  const PortContext context{&thread, std::move(dispatcher), port.protocol_, port.timeout_};
  thread.mailbox()->post([context, socket] {
    auto listener = std::make_shared<PortListener>(context);
    listener->listen(std::move(*socket));
    context.thread->keep(std::move(listener));
  });
  return port;
}

}  // namespace kvferry::embed
