// BinaryClient serves memcached's binary protocol for one session. It translates packets into meta
// commands, and answers those that need no call. BinaryReply translates the replies back.
//
// Lifetime:  It is a member of its Session.
// Threads:   It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/protocol/memcache_binary/request.h"
#include "proxy/front/session_port.h"

namespace kvferry::front {

class BinaryClient {
 public:
  explicit BinaryClient(SessionPort& session) : session_(session) {}

  /// Consumes a packet, or the head of a streamed one, from the front of `bytes`. Returns the
  /// number of bytes consumed, which is 0 if the packet is incomplete or must wait.
  std::size_t consume(std::string_view bytes);
  /// Writes the error for a streamed value that has not arrived in time.
  void report_late_value();

 private:
  using Packet = memcache_binary::Request;

  Service& service() const { return session_.service(); }
  std::size_t on_failure(const memcache_binary::ParseFailure& failure);
  void delete_replaced_item(std::string_view key);
  bool dispatch(const Packet& packet);
  void send(const Packet& packet);
  void answer_locally(const Packet& packet);
  void answer_stats(const Packet& packet);
  void authenticate(const Packet& packet);
  void answer(const Packet& packet, memcache_binary::Status status, std::string_view text,
              memcache::ReplyCode code);
  void refuse(const Packet& packet, memcache_binary::Status status);

  SessionPort& session_;
  // These identify the packet whose value is being streamed.
  std::uint32_t streamed_opaque_ = 0;
  memcache_binary::Opcode streamed_opcode_{};
};

}  // namespace kvferry::front
