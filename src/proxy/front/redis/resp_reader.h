// RespReader finds the requests in a Redis client's input, and gives each to the RespDispatcher.
//
// A request with an argument of 64 KiB or more is streamed to the target if its start is enough to
// route it, and is buffered otherwise. A request above the buffer limit is read, dropped and
// refused.
//
// Lifetime: The arguments of the constructor outlive it.
// Threads:  It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "proxy/front/redis/key_lookahead.h"
#include "proxy/front/redis/replaced_keys.h"
#include "proxy/front/redis/resp_dispatcher.h"

namespace kvferry::front {

class RespReader {
 public:
  RespReader(RespParts& client, RespDispatcher& dispatcher)
      : client_(client), dispatcher_(dispatcher) {}

  /// See ProtocolClient::consume().
  std::size_t consume(std::string_view bytes);
  /// Returns true if a request has been consumed in part.
  bool is_in_request() const { return intake_ != Intake::Whole; }
  /// Discards the rest of the request that is being streamed.
  void drop_rest();

 private:
  enum class Intake : std::uint8_t {
    Whole,    // No request has been consumed in part.
    Stream,   // A request is forwarded as it arrives.
    Discard,  // A request is read and dropped.
  };

  std::size_t await_rest(std::string_view bytes);
  std::string refuse_for_size(std::uint64_t request_bytes);
  bool delete_replaced_keys();
  std::size_t skip_request(std::string_view refusal, std::string_view bytes);
  std::size_t begin_long_request(const resp::RequestRun& run, std::string_view bytes);
  bool may_stream(const resp::RequestRun& run);
  std::size_t begin_stream(const resp::RequestRun& run, std::string_view bytes);
  std::size_t begin_discard(const resp::RequestRun& run, std::string_view refusal);
  std::size_t go_on(const resp::RequestRun& run, std::string_view bytes);
  std::size_t take_streamed(std::string_view bytes);
  void take_piece(std::string_view bytes, bool is_last);
  std::size_t on_parse_failure(const resp::ParseFailure& failure, std::size_t size_bytes);
  bool waits_for_pause(const resp::RequestRun& run);
  /// Retries the request that waits for the end of CLIENT PAUSE. It waits again if a pause remains.
  void end_pause() { client_.session().unhold(SessionPort::kPaused); }

  RespParts& client_;
  RespDispatcher& dispatcher_;
  std::unique_ptr<net::Timer> pause_timer_;
  std::unique_ptr<ReplacedKeys> replaced_;  // Of the request that is being discarded.
  std::string refusal_;                     // The error for the request that is being discarded.
  std::uint64_t streamed_left_ = 0;  // Missing bytes of the streamed argument and its line end.
  Intake intake_ = Intake::Whole;
  KeyLookahead lookahead_;
  bool is_last_run_ = false;  // The streamed argument ends the request.
};

}  // namespace kvferry::front
