// LinkConnection is the part of a Link that opens, greets, checks and closes its connections, and
// decides what happens to the calls when one fails.
//
// The link holds requests back until the connection is ready. After a failed attempt it refuses
// calls at once, unless the host is waiting for a restart. In the Dialer's stage Preparing, it
// waits for a slot under connect_rate.
//
// A Redis link sends no call until its greeting is answered, because a server that refuses SELECT
// would run the calls in another database.
//
// A memcached server that wants a login takes a client's `set` for one, and would then serve every
// client of the link. So a link without a login of its own checks that the server wants none before
// it sends such a request, and closes when the server asks for one.
//
// Threads: one worker.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/protocol/memcache/reply_parser.h"
#include "proxy/backend/link/link_state.h"

namespace kvferry::backend {

/// The client of a streamed request is paused once this many of its bytes are unsent.
inline constexpr std::size_t kUploadWindowBytes = std::size_t{256} * 1024;

class LinkConnection : public DialerOwner, public call::ReplySource {
 public:
  using Stage = Dialer::Stage;
  using Use = LinkState::Use;

  Stage stage() const { return state_.dialer.stage(); }
  Use use() const { return state_.use; }
  bool is_retired() const { return state_.is_retired; }
  std::size_t queued_bytes() const { return state_.queued_bytes(); }
  /// Must precede write() for a whole request that may be a memcached `set`.
  void screen(std::string_view request) {
    if (!state_.dialer.is_up() || !state_.dialer.is_proven()) [[unlikely]] {
      guard_against_login(request);
    }
  }
  /// Connects ahead of the first call. It does nothing unless the link is Down and not backing off.
  void preconnect();
  /// Ends the back-off, because the backend is known to be healthy.
  void clear_backoff();
  /// Closes the connection if no call is outstanding. The next call reconnects.
  void rest();
  /// Stops reconnecting, and closes once no call is outstanding. Calls that would need a new
  /// connection fail.
  void retire();
  /// Fails every outstanding call and closes.
  void shut(FailureKind kind);

  // The other parts of the link call these.

  /// With `is_front_damaged`, the front call's reply was malformed, and that call is not retried.
  void fail(const Failure& failure, bool is_front_damaged = false);
  void close_stream();
  /// Returns the step of the greeting or check whose reply comes next.
  Greeting::Step step() const { return steps_.at(step_); }
  void take_greeting_reply(const memcache::ReplyChunk& chunk, std::string_view bytes);
  /// A reply has ended.
  void note_reply() {
    if (proof_ != Proof::Given) [[unlikely]] {
      on_sign_of_life();
    }
  }
  /// Reports `failure` to the host, although the connection stays open. With `is_in_reply`, the
  /// present reply does not prove the server's health either.
  void doubt_server(const Failure& failure, bool is_in_reply);
  /// Calls LinkHost::on_link_empty().
  virtual void report_empty() = 0;

  // DialerOwner
  void on_connected() override;
  void on_closed(int error) override;
  void on_wait_over() override;
  void on_too_slow() override;

 protected:
  LinkConnection(LinkHost& host, net::Loop& loop, Use use);
  ~LinkConnection() = default;

  /// Returns nothing if a call may wait for the link, which is not Up, or else the reason.
  std::optional<FailureKind> prepare();
  /// Adds the cause of the last failed attempt to `refusal`.
  Failure explain_attempt(FailureKind refusal) const;
  /// Rereads the host's limits of the back-off.
  void follow_backoff();

  /// The connection is ready for requests, for the first time if `is_new`.
  virtual void on_ready(bool is_new) = 0;
  virtual void on_stream_closed() = 0;
  /// Sets the deadline of the calls anew if `is_running`, and otherwise cancels it.
  virtual void reset_deadline(bool is_running) = 0;

  LinkState state_;

 private:
  /// Whether the host still awaits LinkHost::on_link_proven().
  enum class Proof : std::uint8_t { Given, ByNextReply, ByReplyAfterNext };

  void connect();
  void greet();
  void check(Greeting::Step step, std::string_view question);
  void add_step(Greeting::Step step, std::string_view question);
  void guard_against_login(std::string_view request);
  void ask(std::string_view bytes);
  bool admits_run(const memcache::ReplyChunk& chunk, std::string_view bytes);
  void on_up();
  void send_held();
  void on_sign_of_life();
  /// Whether the connection worked, or lasted so long that reconnecting at once cannot spin.
  bool has_lasted() const;

  std::string run_info_;  // What has arrived of the reply to Greeting::Step::Run.
  Proof proof_ = Proof::Given;
  bool checks_login_ = false;  // Each connection to memcached begins with kLoginCheck.
  std::uint8_t step_count_ = 0;
  std::uint8_t step_ = 0;
  std::array<Greeting::Step, Greeting::kStepsMax> steps_{};
  GreetingRefusal refusal_ = GreetingRefusal::None;  // Of the last failure.
  int error_ = 0;                                    // Of the last failure.
  std::uint32_t password_version_ = 0;               // Of the password that the last greeting sent.
};

}  // namespace kvferry::backend
