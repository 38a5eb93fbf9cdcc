// MemcacheClient is what the clients of memcached's two protocols share. Both send the requests of
// the text protocol to the target, and get its replies.
//
// Threads: It is used on one worker.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "core/protocol/memcache/request_parser.h"
#include "proxy/front/protocol_client.h"

namespace kvferry::front {

class MemcacheClient : public ProtocolClient {
 public:
  // ProtocolClient
  std::string_view cut_line() const final { return host_.options().cut_line; }
  void export_state(takeover::ClientState& state) const final;
  bool import_state(const takeover::ClientState& state) final;

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) final;
  bool take_runs(call::Call& call, std::span<const std::string_view> runs) final {
    return session_.replies().take_runs(call, runs);
  }

 protected:
  MemcacheClient(SessionPort& session, takeover::ClientProtocol protocol)
      : ProtocolClient(session), protocol_(protocol), is_locked_(session.has_met_credentials()) {}

  /// Returns true while the client has yet to authenticate.
  bool is_locked() const { return is_locked_; }
  virtual void set_locked(bool is_locked) { is_locked_ = is_locked; }
  bool may_flush() const;
  void report_admin_command(std::string_view command) const;
  void report_large_value(std::uint64_t value_bytes) const;

  /// Reserves the next place in the reply order for `request`. The caller must send the call.
  call::Call& make_call(const memcache::Request& request);
  /// Passes a request with keys to the target. `call.sink` must be final.
  void send(call::Call& call, const memcache::Request& request) {
    if (observe::Sampler* const sampler = host_.sampler()) [[unlikely]] {
      if (sampler->exposes_keys()) {
        call.message_prefix.keep(request.line);  // For the slow log.
      }
      sampler->observe(call, request);
    }
    if (request.value_bytes + request.key.size() > host_.options().item_room_bytes) [[unlikely]] {
      report_large_value(request.value_bytes);
    }
    host_.target().send(call, request);
  }
  /// Acts like send() for a request whose body is the next `body_bytes` of input, and `trailer`.
  void send_streamed(call::Call& call, const memcache::Request& request, std::uint64_t body_bytes,
                     std::string_view trailer = {});
  /// Starts `stats <words>`. If the reply needs figures of a ring's servers, this returns the call
  /// that the caller must answer, and otherwise null.
  call::Call* begin_stats(std::string_view words);

 private:
  /// A server has refused to list its keys, and no later request is outstanding.
  virtual void on_dump_failed() {}

  takeover::ClientProtocol protocol_;
  bool is_locked_;
};

}  // namespace kvferry::front
