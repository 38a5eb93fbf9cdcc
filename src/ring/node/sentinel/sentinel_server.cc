#include "ring/node/sentinel/sentinel_server.h"

#include <fmt/format.h>
#include <string>
#include <utility>

#include "ring/node/sentinel/sentinel_session.h"

namespace kvferry::ring {

class SentinelServer::Connection final : private net::StreamHandler {
 public:
  Connection(SentinelServer& server, std::int64_t id, net::StreamPtr stream)
      : server_(server), id_(id), session_(id), stream_(std::move(stream)) {
    stream_->set_handler(*this);
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() { server_.host_.on_client_left(); }

  /// Returns false if the client has left too much unread.
  bool publish(std::string_view channel, std::string_view message) {
    std::string out;
    session_.publish(channel, message, out);
    return write(out);
  }

 private:
  bool write(std::string_view bytes) {
    stream_->write(bytes);
    return stream_->output_bytes() <= kSentinelOutputBytesMax;
  }
  void on_data(std::string_view bytes) override {
    std::string out;
    const bool is_open = session_.feed(bytes, server_.view_, out);
    if (!write(out) || !is_open) {
      on_end();
    }
  }
  void on_end() override {
    net::Stream::leave(std::move(stream_));
    on_closed(0);
  }
  void on_closed(int /*error*/) override {
    const std::int64_t id = id_;  // The erasure destroys this object.
    server_.connections_.erase(id);
  }

  SentinelServer& server_;
  std::int64_t id_;
  SentinelSession session_;
  net::StreamPtr stream_;
};

SentinelServer::SentinelServer(SentinelHost& host, SentinelView view)
    : host_(host), view_(std::move(view)) {}

SentinelServer::~SentinelServer() = default;

base::Result<void> SentinelServer::listen(net::Loop& loop, const net::Address& address) {
  auto listener = loop.listen(address, {.reuse_port = false}, *this);
  if (!listener) {
    return std::move(listener).error();
  }
  listener_ = std::move(listener).value();
  return {};
}

void SentinelServer::on_accepted(net::StreamPtr stream, const net::Address& /*peer*/) {
  if (net::TlsContextPtr tls = host_.client_tls();
      tls != nullptr && !stream->start_tls(std::move(tls))) {
    return;
  }
  if (!host_.admit_client()) {
    stream->write("-ERR max number of clients reached\r\n");
    net::Stream::leave(std::move(stream));
    return;
  }
  ++last_id_;
  connections_.emplace(last_id_, std::make_unique<Connection>(*this, last_id_, std::move(stream)));
}

void SentinelServer::follow(SentinelView view) {
  view_ = std::move(view);
  if (!view_.primary || view_.primary == announced_) {
    return;
  }
  const convergence::HostPort before = std::exchange(announced_, *view_.primary);
  if (before.port != 0) {
    const std::string message = fmt::format("{} {} {} {} {}", view_.name, before.host, before.port,
                                            announced_.host, announced_.port);
    std::erase_if(connections_,
                  [&](const auto& one) { return !one.second->publish("+switch-master", message); });
  }
}

}  // namespace kvferry::ring
