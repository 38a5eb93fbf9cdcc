#include "server/embed/local_client.h"

#include <atomic>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

#include "server/embed/completion.h"
#include "server/embed/wire.h"

namespace kvferry::embed {
namespace {

Error session_ended() {
  return {ErrorCode::ConnectionLost,
          "the session has ended; call connect() again if the server is still running"};
}

/// The part of a client that lives on the callback thread.
class ClientConnection final : public net::AcceptHandler, private net::StreamHandler {
 public:
  using Reply = std::shared_ptr<Completion<std::string>>;

  void send(const EncodedRequest& request, Reply reply) {
    if (stream_ != nullptr) {
      stream_->write(request.bytes);
      pending_.push_back({request.reply, std::move(reply)});
    }
  }

  void on_accepted(net::StreamPtr stream, const net::Address& /*peer*/) override {
    stream_ = std::move(stream);
    stream_->set_handler(*this);
  }

 private:
  struct Pending {
    ReplyShape shape;
    Reply reply;
  };

  void on_data(std::string_view bytes) override {
    input_ += bytes;
    std::string_view rest = input_;
    while (!rest.empty()) {
      std::size_t size_bytes = 0;
      const Framing framing = pending_.empty()
                                  ? Framing::Malformed
                                  : framer_.scan(pending_.front().shape, rest, size_bytes);
      if (framing == Framing::Malformed) {
        close();
        return;
      }
      if (framing == Framing::Incomplete) {
        break;
      }
      pending_.front().reply->complete(std::string(rest.substr(0, size_bytes)));
      pending_.pop_front();
      rest.remove_prefix(size_bytes);
    }
    input_.erase(0, input_.size() - rest.size());
  }
  void on_end() override { close(); }
  void on_closed(int /*error*/) override { close(); }

  void close() {
    stream_.reset();
    while (!pending_.empty()) {
      pending_.pop_front();  // This fails the request.
    }
  }

  net::StreamPtr stream_;  // Null once the session has ended.
  std::deque<Pending> pending_;
  std::string input_;
  ReplyFramer framer_;
};

/// Its messages may use `thread_` and `connection_`, because the mailbox runs them in order and
/// drops them once the thread has ended.
class LocalClient final : public Client {
 public:
  LocalClient(CallbackThread& thread, net::Fd socket, Protocol protocol)
      : thread_(&thread), mailbox_(thread.mailbox()), protocol_(protocol) {
    auto connection = std::make_shared<ClientConnection>();
    connection_ = connection.get();
    mailbox_->post([&thread, connection = std::move(connection),
                    fd = std::make_shared<net::Fd>(std::move(socket))]() mutable {
      thread.loop().adopt(fd->release(), *connection);
      thread.keep(std::move(connection));
    });
  }
  ~LocalClient() override {
    mailbox_->post([thread = thread_, connection = connection_] { thread->release(connection); });
  }
  LocalClient(const LocalClient&) = delete;
  LocalClient& operator=(const LocalClient&) = delete;

  void send(const Request& request, Callback callback) override {
    if (!callback) {
      callback = [](const Result<std::string>&) {};
    }
    Result<EncodedRequest> encoded = encode_request(protocol_, request);
    if (!encoded) {
      callback(encoded.error());
      return;
    }
    if (unanswered_->fetch_add(1) >= kClientRequestsMax) {
      unanswered_->fetch_sub(1);
      callback(Error{ErrorCode::Overloaded, "the client has too many unanswered requests"});
      return;
    }
    auto reply = std::make_shared<Completion<std::string>>(
        [unanswered = unanswered_, callback = std::move(callback)](Result<std::string> result) {
          unanswered->fetch_sub(1);
          callback(std::move(result));
        },
        session_ended);
    mailbox_->post(
        [connection = connection_, encoded = std::move(encoded).value(),
         reply = std::move(reply)]() mutable { connection->send(encoded, std::move(reply)); });
  }

  Result<std::string> call(const Request& request) override {
    if (CallbackThread::is_current()) {
      return Error{ErrorCode::WrongState, "a callback must not wait for a reply; use send()"};
    }
    return wait_for<std::string>([&](Callback done) { send(request, std::move(done)); });
  }

 private:
  CallbackThread* thread_;
  std::shared_ptr<net::Mailbox> mailbox_;
  Protocol protocol_;
  ClientConnection* connection_ = nullptr;
  std::shared_ptr<std::atomic<std::size_t>> unanswered_ =
      std::make_shared<std::atomic<std::size_t>>(0);
};

}  // namespace

std::unique_ptr<Client> make_local_client(CallbackThread& thread, net::Fd socket,
                                          Protocol protocol) {
  return std::make_unique<LocalClient>(thread, std::move(socket), protocol);
}

}  // namespace kvferry::embed
