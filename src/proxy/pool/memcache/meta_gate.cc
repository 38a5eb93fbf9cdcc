#include "proxy/pool/memcache/meta_gate.h"

#include <algorithm>
#include <optional>

#include "core/call/server_errors.h"
#include "proxy/backend/command_connection.h"

namespace kvferry::pool {

/// What is known about the server at one address.
class MetaGate::Server {
 public:
  Server(MetaGate& gate, backend::Endpoint endpoint)
      : gate_(gate), endpoint_(std::move(endpoint)) {}

  const net::Address& address() const { return endpoint_.address; }

  Verdict verdict() {
    if (!has_meta_ && connection_ == nullptr && gate_.loop_.now() >= due_) {
      was_closed_ = false;
      ask();
    }
    return verdict_;
  }

 private:
  using Connection = backend::CommandConnection;

  void ask() {
    const backend::PoolOptions& options = gate_.kept_.options();
    connection_ = std::make_unique<Connection>(
        gate_.loop_,
        Connection::Setup{.on_failure = Connection::OnFailure::to<&Server::on_failure>(this),
                          .timeout = std::min(options.check_timeout,
                                              options.timeout.value_or(options.check_timeout)),
                          .input_bytes_max = memcache::kReplyLineBytesMax});
    connection_->connect(endpoint_);
    connection_->send("mn\r\n");
    connection_->expect(1, {}, [this](backend::Replies replies) {
      const std::string_view reply = replies.next();
      has_meta_ = reply == "MN\r\n";
      decide(has_meta_ || call::is_server_state_error(reply) ? Verdict::Send : Verdict::Refuse);
    });
  }

  /// A server that is down still gets its requests, so that they fail in the usual way.
  void on_failure(const base::Error& error) {
    if (!connection_->has_connected() || error.code() != base::ErrorCode::System) {
      decide(Verdict::Send);
    } else if (!std::exchange(was_closed_, true)) {
      ask();  // The server may just have shut down, so ask once more.
    } else {
      decide(Verdict::Refuse);
    }
  }

  /// It may destroy this object.
  void decide(Verdict verdict) {
    verdict_ = verdict;
    due_ = gate_.loop_.now() + kMetaCheckInterval;
    connection_.reset();
    gate_.release();
  }

  MetaGate& gate_;
  backend::Endpoint endpoint_;
  std::unique_ptr<Connection> connection_;
  base::SteadyTime due_{};
  Verdict verdict_ = Verdict::Wait;
  bool has_meta_ = false;
  bool was_closed_ = false;
};

MetaGate::MetaGate(net::Loop& loop, KeptBackends<backend::Backend>& kept, Send send)
    : loop_(loop), kept_(kept), send_(send) {}

MetaGate::~MetaGate() = default;

MetaGate::Verdict MetaGate::judge(const memcache::Request& request) {
  if (!memcache::is_meta(request.command) || request.key_count == 0 || is_shut_) {
    return Verdict::Send;
  }
  const PoolSnapshot& snapshot = kept_.snapshot();
  const std::uint32_t index = snapshot.placement->select(request.key, kept_.random_state());
  if (index == placement::kNoServer || !snapshot.addresses[index].is_set()) {
    return Verdict::Send;
  }
  servers_.resize(std::max<std::size_t>(servers_.size(), index + 1));
  std::unique_ptr<Server>& server = servers_[index];
  if (server == nullptr || !(server->address() == snapshot.addresses[index])) {
    server = std::make_unique<Server>(
        *this, backend::Endpoint{.address = snapshot.addresses[index],
                                 .tls = snapshot.tls_of(index),
                                 .host = snapshot.options.servers[index].host,
                                 .greeting = backend::greeting_of(snapshot.options,
                                                                  snapshot.options.servers[index]),
                                 .protocol = backend::Protocol::Memcached});
  }
  return server->verdict();
}

bool MetaGate::examine(call::Call& call, const memcache::Request& request) {
  if (!request.has_complete_value) {
    return false;  // A streamed value cannot wait, and its client has nothing else in flight.
  }
  const Verdict verdict = waiting_.contains(call.origin.client) ? Verdict::Wait : judge(request);
  if (verdict == Verdict::Refuse) {
    call::answer(call, "ERROR\r\n", memcache::ReplyCode::Error);
  } else if (verdict == Verdict::Wait) {
    auto copy = std::make_unique<request::RouteRequest>();
    copy->borrow(request);
    copy->keep();
    waiting_[call.origin.client].push_back({&call, std::move(copy)});
  }
  return verdict != Verdict::Send;
}

/// A client's queue is erased only when it is empty, so a request that an answer triggers stays in
/// order.
void MetaGate::release() {
  for (auto client = waiting_.begin(); client != waiting_.end();) {
    std::deque<Waiter>& queue = client->second;
    while (!queue.empty()) {
      const Verdict verdict = judge(queue.front().request->shown());
      if (verdict == Verdict::Wait) {
        break;
      }
      const Waiter waiter = std::move(queue.front());
      queue.pop_front();
      if (verdict == Verdict::Refuse) {
        call::answer(*waiter.call, "ERROR\r\n", memcache::ReplyCode::Error);
      } else {
        send_(*waiter.call, waiter.request->shown());
      }
    }
    client = queue.empty() ? waiting_.erase(client) : std::next(client);
  }
}

void MetaGate::shut() {
  is_shut_ = true;
  servers_.clear();
  release();
}

}  // namespace kvferry::pool
