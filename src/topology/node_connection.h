// NodeConnection: the control thread's connection to one Redis server or Sentinel.
//
// It connects when it is first asked, and stays open. Each new connection resolves the host again,
// and tries the next of its addresses after a failure. Once the host's name no longer has the
// address of the connection, the next question opens a new one, as the workers do.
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

#include "base/result.h"
#include "net/address.h"
#include "net/dns_tracker.h"
#include "net/stream.h"
#include "net/timer.h"
#include "placement/server_options.h"
#include "protocol/resp/reply_scanner.h"
#include "topology/reply_value.h"
#include "topology/source.h"

namespace kvferry::topology {

inline constexpr std::size_t kAnswerBytesMax = std::size_t{16} << 20;

/// Selects the credentials.
enum class NodeKind : std::uint8_t { Server, Sentinel };

class NodeConnection final : private net::StreamHandler {
 public:
  using Command = std::vector<std::string_view>;
  /// One reply for each command, error replies included. The error is Refused for a failed login,
  /// InvalidInput for a malformed reply, and System if the node has not answered.
  using Answer = base::Result<std::vector<ReplyValue>>;
  using Callback = std::function<void(const Answer& answer)>;
  using MessageCallback = std::function<void(std::string_view channel, std::string_view payload)>;

  /// `context` must outlive the connection.
  NodeConnection(const SourceContext& context, placement::ServerOptions server, NodeKind kind);
  NodeConnection(const NodeConnection&) = delete;
  NodeConnection& operator=(const NodeConnection&) = delete;

  /// Sends `commands` in one pipeline. It must not be busy. The callback runs once, within the
  /// pool's check_timeout, plus its connect_timeout if the connection is not open.
  void ask(const std::vector<Command>& commands, Callback callback);
  /// Sets the receiver of the messages of subscribed channels.
  void on_message(MessageCallback callback) { on_message_ = std::move(callback); }

  bool is_busy() const { return callback_ != nullptr; }
  /// Returns true if the next question will use the connection of the last one.
  bool is_open() const { return is_connected_ && !has_moved_; }
  const placement::ServerOptions& server() const { return server_; }
  /// The address of the last connection.
  const net::Address& address() const { return address_; }

 private:
  void open();
  void track_name();
  void close();
  void connect(const net::Address& address);
  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_end() override { fail("it closed the connection"); }
  void on_closed(int error) override;
  void on_timer();
  void on_reply(ReplyValue reply);
  void fail(std::string reason, base::ErrorCode code = base::ErrorCode::System);
  /// As fail(), from the timer, because the caller may be within ask().
  void fail_soon(std::string reason);

  const SourceContext& context_;
  placement::ServerOptions server_;
  NodeKind kind_;
  net::Timer timer_;
  net::StreamPtr stream_;
  net::Address address_;
  std::size_t failure_count_ = 0;  // Selects among the addresses of a name.
  bool is_connected_ = false;
  std::unique_ptr<net::DnsTracker> name_;  // Null unless the host is a name.
  bool has_moved_ = false;                 // The name has lost `address_`.
  bool awaits_login_ = false;
  std::string requests_;  // They wait for the connection.
  std::string failure_;   // Set by fail_soon().
  resp::ReplyScanner scanner_;
  std::string partial_reply_;
  std::size_t answer_bytes_ = 0;
  std::size_t expected_count_ = 0;
  std::vector<ReplyValue> replies_;
  Callback callback_;
  MessageCallback on_message_;
  // Lives as long as one attempt to connect and its stream. Lookups cannot be cancelled, and
  // callbacks may destroy this object, so both are followed by a check of this.
  std::shared_ptr<bool> attempt_;
};

}  // namespace kvferry::topology
