// BinaryClient serves memcached's binary protocol for one session. It translates packets into meta
// commands, and answers those that need no call. BinaryReply translates the replies back.
//
// Threads: It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/protocol/memcache_binary/request.h"
#include "proxy/front/memcache/memcache_client.h"

namespace kvferry::front {

class BinaryClient final : public MemcacheClient {
 public:
  explicit BinaryClient(SessionPort& session)
      : MemcacheClient(session, takeover::ClientProtocol::MemcacheBinary) {}

  // ProtocolClient
  std::size_t consume(std::string_view bytes) override;
  Activity activity() const override { return {}; }
  void report_late_body(const call::Call& call) override;

 private:
  using Packet = memcache_binary::Request;

  std::size_t on_failure(const memcache_binary::ParseFailure& failure);
  void delete_replaced_item(std::string_view key);
  bool dispatch(const Packet& packet);
  void forward(const Packet& packet);
  void answer_locally(const Packet& packet);
  void answer_stats(const Packet& packet);
  void authenticate(const Packet& packet);
  void answer(const Packet& packet, memcache_binary::Status status, std::string_view text,
              memcache::ReplyCode code);
  void refuse(const Packet& packet, memcache_binary::Status status);

  // These identify the packet whose value is being streamed.
  std::uint32_t streamed_opaque_ = 0;
  memcache_binary::Opcode streamed_opcode_{};
};

}  // namespace kvferry::front
