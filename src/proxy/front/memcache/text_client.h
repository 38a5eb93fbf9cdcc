// TextClient serves memcached's text protocol, with its meta commands. It sends requests with keys
// to the target, and answers most others itself (text_commands.cc).
//
// Threads: It is used on one worker.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "proxy/front/memcache/memcache_client.h"

namespace kvferry::front {

class TextClient final : public MemcacheClient {
 public:
  explicit TextClient(SessionPort& session);

  // ProtocolClient
  std::size_t consume(std::string_view bytes) override;
  Activity activity() const override { return {.is_mid_exchange = parser_.is_skipping_line()}; }
  void report_late_body(const call::Call& call) override;
  void report_unfinished(Unfinished cause) override;
  void check_again() override;
  void on_closing() override { dump_timer_.reset(); }

 private:
  // MemcacheClient
  void set_locked(bool is_locked) override;
  void on_dump_failed() override;

  std::size_t on_parse_failure(const memcache::ParseFailure& failure, std::string_view bytes);
  void delete_replaced_item(const memcache::ParseFailure& failure);
  /// Returns false if the request must wait. Nothing of it is consumed then.
  bool dispatch(const memcache::Request& request);
  void send_in_window(call::Call& call, const memcache::Request& request);
  bool dispatch_streamed(const memcache::Request& request);
  bool is_sound(const memcache::Request& request);
  void refuse_memory(const memcache::Request& request);

  void answer_locally(const memcache::Request& request);
  void answer_stats(std::string_view words);
  void set_verbosity(const memcache::Request& request);
  bool administer(const memcache::Request& request);
  void authenticate(const memcache::Request& request);
  void refuse_before_login(const memcache::ParseFailure& failure);

  memcache::RequestParser parser_;
  std::unique_ptr<net::Timer> dump_timer_;  // Limits the silence after a refused key dump.
};

}  // namespace kvferry::front
