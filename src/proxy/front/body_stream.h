// BodyStream passes the value of a long request on to its call as it arrives, and limits the time
// for which a client may leave a request unfinished.
//
// Lifetime: Its Session owns it from the first long request on.
// Threads:  It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/call/call.h"
#include "core/net/timer.h"
#include "proxy/front/protocol_client.h"

namespace kvferry::front {

/// This much of a streamed value must arrive to restart ServiceOptions::body_timeout, because a
/// client that trickles bytes holds a backend connection as long as one that sends nothing.
inline constexpr std::uint32_t kBodyProgressBytes = 16 * 1024;

class BodyStream final : public call::BodySource {
 public:
  explicit BodyStream(ProtocolClient& client)
      : client_(client),
        session_(client.session()),
        timer_(net::Timer::Callback::to<&BodyStream::on_late>(this)) {}

  /// Returns the call that receives the body, or null between two bodies.
  call::Call* call() const noexcept { return call_; }
  /// Call this before `call` is sent, and on_head_sent() afterwards. The session gives the next
  /// `bytes` of input to take(), and `trailer` follows them. If `bytes` is 0, the client's parser
  /// finds the end of the body, and calls pass().
  void begin(call::Call& call, std::uint64_t bytes = 0, std::string_view trailer = {});
  void on_head_sent();
  bool awaits_bytes() const noexcept { return left_ != 0; }
  /// Passes on those of `bytes` that belong to the body, and returns their number.
  std::size_t take(std::string_view bytes);
  void pass(std::string_view bytes, bool is_last);
  /// Makes the session read and discard the rest of the body, which has no receiver.
  void drop_rest();
  /// Tells the target that the rest of the body will not come. Returns whether that has answered
  /// the call, which may have destroyed the session.
  bool lose();

  /// Restarts the timeout for the next bytes of the body, or of a buffered request.
  void await();
  void stop_waiting() { timer_.cancel(); }

  // call::BodySource
  void resume_body(call::Call& call) override;
  void discard_body(call::Call& call) override;

 private:
  /// Lets go of the call, and returns the number of bytes that have yet to arrive.
  std::uint64_t end();
  void on_late();

  ProtocolClient& client_;
  SessionPort& session_;
  call::Call* call_ = nullptr;
  std::uint64_t left_ = 0;
  std::string_view trailer_;
  net::Timer timer_;
  std::size_t due_bytes_ = 0;  // The timeout restarts once these have arrived.
};

}  // namespace kvferry::front
