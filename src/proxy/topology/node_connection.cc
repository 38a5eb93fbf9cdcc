#include "proxy/topology/node_connection.h"

#include <algorithm>

#include "core/base/check.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/backend/server_credentials.h"

namespace kvferry::topology {

void NodeConnection::ask(const std::vector<Command>& commands, Callback callback) {
  KVF_CHECK(!is_busy() && !commands.empty());
  callback_ = std::move(callback);
  std::string requests;
  for (const Command& command : commands) {
    resp::append_request(command, requests);
  }
  if (is_open()) {
    connection_->send(requests);
  } else {
    open(std::move(requests));
  }
  connection_->expect(commands.size(), {},
                      [this](backend::Replies replies) { on_replies(replies); });
}

void NodeConnection::open(std::string requests) {
  using backend::CommandConnection;
  connection_ = std::make_unique<CommandConnection>(
      context_.loop,
      CommandConnection::Setup{
          .on_failure = CommandConnection::OnFailure::to<&NodeConnection::on_failure>(this),
          .on_push = on_message_ ? CommandConnection::OnPush::to<&NodeConnection::on_push>(this)
                                 : CommandConnection::OnPush(),
          .timeout = context_.options.check_timeout,
          .connect_timeout = context_.options.connect_timeout,
          .input_bytes_max = kAnswerBytesMax});
  if (server_.is_unix) {
    connect(net::Address::from_path(server_.host), requests);
    return;
  }
  if (const auto address = net::Address::from_ip(server_.host, server_.port)) {
    connect(address, requests);
    return;
  }
  unsent_ = std::move(requests);
  if (name_ == nullptr) {
    name_ = std::make_unique<net::DnsTracker>(context_.loop, context_.resolver, server_.host,
                                              server_.port,
                                              [this](const auto& found) { on_resolved(found); });
  }
  name_->refresh_soon();
  if (!name_->addresses().empty()) {
    connect_by_name();
  }
}

void NodeConnection::on_resolved(const base::Result<net::Resolution>& found) {
  if (found) {
    has_moved_ = std::ranges::count(found->addresses, address_) == 0;
    connect_by_name();
  } else if (name_->addresses().empty() && !unsent_.empty()) {
    connect(found.error(), std::exchange(unsent_, {}));
  }
}

void NodeConnection::connect_by_name() {
  if (!unsent_.empty()) {
    const std::vector<net::Address>& addresses = name_->addresses();
    connect(addresses[failure_count_ % addresses.size()], std::exchange(unsent_, {}));
  }
}

void NodeConnection::connect(const base::Result<net::Address>& address, std::string_view requests) {
  if (!address) {
    connection_->fail_soon({base::ErrorCode::System, address.error().text()});
    return;
  }
  address_ = *address;
  has_moved_ = false;
  placement::ServerOptions server = server_;
  if (kind_ == NodeKind::Server) {
    backend::assign_credentials(context_.options, server);
  }
  backend::RedisOptions login = backend::login_of(context_.options, server);
  if (kind_ == NodeKind::Sentinel) {
    login.user = context_.options.topology.sentinel_user;
    login.password = context_.options.topology.sentinel_password;
  }
  connection_->connect({address_, backend::tls_of(context_.options, server, context_.tls),
                        server_.host, backend::redis_greeting(login, resp::Version::Two, 0)});
  connection_->send(requests);
}

void NodeConnection::on_replies(backend::Replies replies) {
  std::vector<ReplyValue> values;
  for (const std::string_view reply : replies.all) {
    if (reply.starts_with("-NOAUTH")) {
      on_failure({base::ErrorCode::Refused, "it requires a password"});
      return;
    }
    auto value = parse_reply(reply);
    if (!value) {
      on_failure(value.error());
      return;
    }
    values.push_back(std::move(*value));
  }
  std::exchange(callback_, nullptr)(std::move(values));
}

void NodeConnection::on_push(std::string_view push) {
  const auto message = parse_reply(push);
  if (!message || message->item(0).text != "message") {
    on_failure(bad_answer("it sent a reply without a request"));
    return;
  }
  // Call a copy, because the callback may destroy this object.
  const MessageCallback receiver = on_message_;
  receiver(message->item(1).text, message->item(2).text);
}

void NodeConnection::on_failure(const base::Error& error) {
  base::ErrorCode code = error.code();
  std::string text = error.text();
  if (code == base::ErrorCode::Refused) {
    text += kind_ == NodeKind::Sentinel
                ? "; check sentinel_auth and sentinel_user"
                : "; check redis_auth and redis_user, or server_auth and server_credentials";
  } else if (code == base::ErrorCode::TimedOut) {
    text += connection_->has_connected() ? " (check_timeout)" : " (connect_timeout)";
  }
  if (code != base::ErrorCode::Refused && code != base::ErrorCode::InvalidInput) {
    code = base::ErrorCode::System;
  }
  connection_.reset();
  unsent_.clear();
  if (is_busy()) {
    ++failure_count_;
    std::exchange(callback_, nullptr)(base::Error(code, std::move(text)));
  }
}

}  // namespace kvferry::topology
