#include "topology/node_connection.h"

#include <algorithm>
#include <cerrno>

#include "base/check.h"
#include "protocol/resp/request_writer.h"

namespace kvferry::topology {
namespace {

/// Returns an empty text if there is no password.
std::string login_request(const backend::PoolOptions& options, NodeKind kind) {
  const bool is_sentinel = kind == NodeKind::Sentinel;
  const std::string& user = is_sentinel ? options.topology.sentinel_user : options.redis.user;
  const std::string& password =
      is_sentinel ? options.topology.sentinel_password : options.redis.password;
  std::string request;
  if (!password.empty()) {
    resp::append_request(user.empty() ? NodeConnection::Command{"AUTH", password}
                                      : NodeConnection::Command{"AUTH", user, password},
                         request);
  }
  return request;
}

std::string login_keys(NodeKind kind) {
  return kind == NodeKind::Sentinel ? "sentinel_auth and sentinel_user"
                                    : "redis_auth and redis_user";
}

}  // namespace

NodeConnection::NodeConnection(const SourceContext& context, placement::ServerOptions server,
                               NodeKind kind)
    : context_(context),
      server_(std::move(server)),
      kind_(kind),
      timer_(net::Timer::Callback::to<&NodeConnection::on_timer>(this)) {}

void NodeConnection::ask(const std::vector<Command>& commands, Callback callback) {
  KVF_CHECK(!is_busy() && !commands.empty());
  if (has_moved_) {
    close();
  }
  callback_ = std::move(callback);
  expected_count_ = commands.size();
  requests_ = is_connected_ ? "" : login_request(context_.options, kind_);
  awaits_login_ = !requests_.empty();
  for (const Command& command : commands) {
    resp::append_request(command, requests_);
  }
  if (is_connected_) {
    on_connected();
  } else {
    open();
  }
}

void NodeConnection::open() {
  attempt_ = std::make_shared<bool>(true);
  context_.loop.timers().arm(timer_, context_.loop.now() + context_.options.connect_timeout);
  if (server_.is_unix) {
    if (const auto path = net::Address::from_path(server_.host)) {
      connect(*path);
    } else {
      fail_soon(path.error().text());
    }
    return;
  }
  track_name();
  context_.resolver.resolve(
      server_.host, server_.port,
      [this, attempt = std::weak_ptr<bool>(attempt_)](const base::Result<net::Resolution>& found) {
        if (attempt.expired()) {
          return;
        }
        if (found) {
          connect(found->addresses[failure_count_ % found->addresses.size()]);
        } else {
          fail_soon(found.error().text());
        }
      });
}

void NodeConnection::track_name() {
  if (name_ != nullptr || net::Address::from_ip(server_.host, server_.port)) {
    return;
  }
  name_ = std::make_unique<net::DnsTracker>(
      context_.loop, context_.resolver, server_.host, server_.port,
      [this](const base::Result<net::Resolution>& found) {
        if (found) {
          has_moved_ = std::ranges::find(found->addresses, address_) == found->addresses.end();
        }
      });
  name_->start();
}

void NodeConnection::connect(const net::Address& address) {
  address_ = address;
  has_moved_ = false;
  auto opened = context_.loop.connect(address, net::ConnectOptions{}, *this);
  if (!opened) {
    fail_soon(opened.error().text());
  } else if (context_.tls != nullptr && !(*opened)->start_tls(context_.tls, server_.host)) {
    fail_soon("TLS cannot be started");
  } else {
    stream_ = std::move(opened).value();
  }
}

void NodeConnection::on_connected() {
  is_connected_ = true;
  stream_->write(std::exchange(requests_, {}));
  context_.loop.timers().arm(timer_, context_.loop.now() + context_.options.check_timeout);
}

void NodeConnection::on_data(std::string_view bytes) {
  const std::weak_ptr<bool> attempt = attempt_;
  while (!bytes.empty() && !attempt.expired()) {
    const resp::ReplyScanner::Scan scan = scanner_.scan(bytes);
    answer_bytes_ += scan.taken_bytes;
    if (scan.state == resp::ReplyScanner::State::Bad) {
      fail("its reply is not in the Redis protocol", base::ErrorCode::InvalidInput);
      return;
    }
    if (answer_bytes_ > kAnswerBytesMax) {
      fail("its reply is larger than " + std::to_string(kAnswerBytesMax) + " bytes",
           base::ErrorCode::InvalidInput);
      return;
    }
    partial_reply_ += bytes.substr(0, scan.taken_bytes);
    bytes.remove_prefix(scan.taken_bytes);
    if (scan.state == resp::ReplyScanner::State::More) {
      return;
    }
    if (auto reply = parse_reply(std::exchange(partial_reply_, {}))) {
      on_reply(std::move(reply).value());
    } else {
      fail(reply.error().text(), base::ErrorCode::InvalidInput);
    }
  }
}

void NodeConnection::on_reply(ReplyValue reply) {
  if (on_message_ && reply.item(0).text == "message") {
    answer_bytes_ = 0;
    const MessageCallback receiver = on_message_;  // The call may destroy the original.
    receiver(reply.item(1).text, reply.item(2).text);
  } else if (!is_busy()) {
    fail("it sent a reply without a request");
  } else if (std::exchange(awaits_login_, false)) {
    if (reply.is_error()) {
      // The rest of the error may repeat the arguments, which hold the password.
      std::string_view words = reply.text;
      fail("it refused the login with " + excerpt(take_until(words, ' ')) + "; check " +
               login_keys(kind_),
           base::ErrorCode::Refused);
    }
  } else if (reply.is_error() && reply.text.starts_with("NOAUTH")) {
    fail("it requires a password; check " + login_keys(kind_), base::ErrorCode::Refused);
  } else {
    replies_.push_back(std::move(reply));
    if (replies_.size() == expected_count_) {
      timer_.cancel();
      answer_bytes_ = 0;
      std::exchange(callback_, nullptr)(std::exchange(replies_, {}));
    }
  }
}

void NodeConnection::on_closed(int error) {
  if (error == EPROTO) {
    fail("the TLS handshake failed");
  } else {
    fail(base::Error::from_errno(is_connected_ ? "the connection failed" : "cannot connect", error)
             .text());
  }
}

void NodeConnection::on_timer() {
  if (!failure_.empty()) {
    fail(std::exchange(failure_, {}));
  } else {
    fail(is_connected_ ? "it did not answer within check_timeout"
                       : "cannot connect within connect_timeout");
  }
}

void NodeConnection::fail_soon(std::string reason) {
  failure_ = std::move(reason);
  context_.loop.timers().arm(timer_, context_.loop.now());
}

void NodeConnection::close() {
  timer_.cancel();
  stream_.reset();
  attempt_.reset();
  is_connected_ = false;
  scanner_ = {};
  partial_reply_ = {};
  answer_bytes_ = 0;
  replies_.clear();
}

void NodeConnection::fail(std::string reason, base::ErrorCode code) {
  close();
  if (is_busy()) {
    ++failure_count_;
    std::exchange(callback_, nullptr)(base::Error(code, std::move(reason)));
  }
}

}  // namespace kvferry::topology
