// RespClient is the ProtocolClient of Redis. Its RespReader takes the input, and it receives the
// replies itself. README.md draws the classes of which it consists.
//
// Source:  redis.io, protocol specification.
// Threads: It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "proxy/front/redis/resp_dispatcher.h"
#include "proxy/front/redis/resp_parts.h"
#include "proxy/front/redis/resp_reader.h"

namespace kvferry::front {

class RespClient final : public RespParts {
 public:
  explicit RespClient(SessionPort& session);

  // ProtocolClient
  void begin() override { login.begin(); }
  std::size_t consume(std::string_view bytes) override { return reader_.consume(bytes); }
  bool is_in_request() const override { return reader_.is_in_request(); }
  Activity activity() const override;
  bool limits_own_requests() const override { return true; }
  bool wants_large_reads() const override;
  bool is_window_full(std::uint32_t calls) const override { return window.is_full(calls); }
  std::string_view cut_line() const override { return kCutLine; }
  void report_late_body(const call::Call& call) override;
  void on_body_dropped() override { reader_.drop_rest(); }
  void on_output_grown() override { may_get_more(session_.replies().unread_bytes()); }
  void check_again() override;
  void follow_routes() override { blocking.move(); }
  bool park_blocked() override { return blocking.park(); }
  void resume_blocked() override { blocking.resume(); }
  void on_dismissed() override { blocking.dismiss(); }
  void on_closing() override { subscriber.reset(); }
  void on_closed() override;
  void export_state(takeover::ClientState& state) const override;
  bool import_state(const takeover::ClientState& state) override;

  // RespConnection
  call::Call& make_call_for(const redis::Request& request) override {
    return dispatcher_.make_call_for(request);
  }
  void follow_rules() override;
  void unblock(call::Unblocking how, const std::shared_ptr<UnblockAnswer>& answer) override {
    blocking.unblock(how, answer);
  }

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  bool take_runs(call::Call& call, std::span<const std::string_view> runs) override;

 private:
  void forget_checks();

  RespDispatcher dispatcher_{*this};
  RespReader reader_{*this, dispatcher_};
};

}  // namespace kvferry::front
