// RedisInquiry: asks a Redis server some questions over a connection of its own, and gives back its
// whole replies. For what control wants to know; clients never wait for one.
//
// Lifetime:  the outcome comes exactly once, unless the inquiry is destroyed first; never from
// within start(). It may destroy the inquiry. Threads:   that of the loop; the control thread's in
// practice.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "backend/greeting.h"
#include "backend/options.h"
#include "base/clock.h"
#include "net/loop.h"
#include "net/timer.h"
#include "protocol/resp/reply_scanner.h"

namespace kvferry::backend {

class RedisInquiry final : private net::StreamHandler {
 public:
  /// All replies, errors included; none when the server has not answered in time, refuses the
  /// login, or answers with more than kRepliesBytesMax.
  using Outcome = std::function<void(std::vector<std::string> replies)>;
  static constexpr std::size_t kRepliesBytesMax = std::size_t{64} << 20;

  RedisInquiry(net::Loop& loop, base::Millis timeout, Outcome outcome);

  /// Where the server of a pool is, and how to speak to it.
  struct Place {
    const PoolOptions& options;
    const net::Address& address;
    const net::TlsContextPtr& tls;
    std::string host;
  };
  /// Sends `requests`, which are `count` arrays of bulk strings, in the first database of the pool.
  void start(const Place& place, std::string_view requests, std::size_t count);

 private:
  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_end() override { finish({}); }
  void on_closed(int /*error*/) override { finish({}); }
  void on_timeout() { finish({}); }
  void finish(std::vector<std::string> replies);

  net::Loop& loop_;
  net::StreamPtr stream_;
  net::Timer timer_;
  base::Millis timeout_;
  Outcome outcome_;
  Greeting greeting_;
  std::string requests_;  // The greeting first.
  std::size_t count_ = 0;
  std::string bytes_;              // Of replies that are not whole.
  std::size_t scanned_bytes_ = 0;  // Of them.
  resp::ReplyScanner scanner_;
  std::size_t greeted_ = 0;  // Steps of the greeting that were answered.
  std::vector<std::string> replies_;
};

}  // namespace kvferry::backend
