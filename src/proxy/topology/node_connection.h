// NodeConnection: asks one Redis server or Sentinel, known by name, over a CommandConnection.
//
// It connects when it is first asked, and stays open. Each new connection uses the last answer for
// the host's name, and tries the next of its addresses after a failure. Once the host's name no
// longer has the address of the connection, the next question opens a new one, as the workers do.
//
// Lifetime: no callback runs within a call to the connection. A callback may destroy it.
// Threads:  control.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/net/dns_tracker.h"
#include "proxy/backend/command_connection.h"
#include "proxy/topology/reply_value.h"
#include "proxy/topology/source.h"

namespace kvferry::topology {

inline constexpr std::size_t kAnswerBytesMax = std::size_t{16} << 20;

/// Selects the credentials.
enum class NodeKind : std::uint8_t { Server, Sentinel };

class NodeConnection {
 public:
  using Command = std::vector<std::string_view>;
  /// One reply for each command, error replies included. The error is Refused for a failed login,
  /// InvalidInput for a malformed reply, and System if the node has not answered.
  using Answer = base::Result<std::vector<ReplyValue>>;
  using Callback = std::function<void(const Answer& answer)>;
  using MessageCallback = std::function<void(std::string_view channel, std::string_view payload)>;

  /// `context` must outlive the connection.
  NodeConnection(const SourceContext& context, placement::ServerOptions server, NodeKind kind)
      : context_(context), server_(std::move(server)), kind_(kind) {}
  NodeConnection(const NodeConnection&) = delete;
  NodeConnection& operator=(const NodeConnection&) = delete;

  /// Sends `commands` in one pipeline. It must not be busy. The callback runs once, within the
  /// pool's check_timeout, plus its connect_timeout if the connection is not open.
  void ask(const std::vector<Command>& commands, Callback callback);
  /// Makes the next question open a new connection. It must not be busy.
  void close() { connection_.reset(); }
  /// Sets the receiver of the messages of subscribed channels, before the first ask().
  void on_message(MessageCallback callback) { on_message_ = std::move(callback); }

  bool is_busy() const { return callback_ != nullptr; }
  /// Returns true if the next question will use the connection of the last one.
  bool is_open() const {
    return connection_ != nullptr && connection_->has_connected() && !has_moved_;
  }
  const placement::ServerOptions& server() const { return server_; }
  /// The address of the last connection.
  const net::Address& address() const { return address_; }

 private:
  void open(std::string requests);
  void on_resolved(const base::Result<net::Resolution>& found);
  void connect_by_name();
  void connect(const base::Result<net::Address>& address, std::string_view requests);
  void on_replies(backend::Replies replies);
  void on_push(std::string_view push);
  void on_failure(const base::Error& error);

  const SourceContext& context_;
  placement::ServerOptions server_;
  NodeKind kind_;
  std::unique_ptr<backend::CommandConnection> connection_;
  std::string unsent_;  // The requests that wait for the name's first address.
  net::Address address_;
  std::size_t failure_count_ = 0;          // Selects among the addresses of a name.
  std::unique_ptr<net::DnsTracker> name_;  // Null unless the host is a name.
  bool has_moved_ = false;                 // The name has lost `address_`.
  Callback callback_;
  MessageCallback on_message_;
};

}  // namespace kvferry::topology
