// BinaryReply translates the meta reply to one call into a binary response, part by part, and
// passes it to the BinaryClient.
//
//   Line --announces a value--> Value --last byte--> End --last part--> (gone)
//     |--announces a number--> Number --last part--> (gone)
//     \--any other line, or an error--> End
//
// The header of a response depends only on the reply line, so it is sent before the value arrives.
//
// Lifetime:  A BinaryContext allocates it, from the dispatch of a packet to the last reply part.
// Threads:   It is used on one worker.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/base/slab_pool.h"
#include "core/call/call.h"
#include "core/protocol/memcache_binary/meta_reply.h"
#include "core/protocol/memcache_binary/request.h"

namespace kvferry::front {

class BinaryContext;

/// Sets `out` to a complete response without extras or key.
void compose_binary_text(std::string& out, memcache_binary::Opcode opcode, std::uint32_t opaque,
                         memcache_binary::Status status, std::string_view text);

class BinaryReply final : public call::ReplySink {
 public:
  /// `client` receives the translated parts, and must outlive the call.
  BinaryReply(BinaryContext& context, call::ReplySink& client,
              const memcache_binary::Request& packet) noexcept;

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override { client_.on_blocked(call); }

 private:
  enum class Phase : std::uint8_t { Line, Value, Number, End };

  std::string_view read_line(const call::ReplyPart& part);
  void compose_head(const memcache_binary::MetaReply& reply);
  call::Flow pass_value(call::Call& call, const call::ReplyPart& part, std::string_view bytes);
  void take_digits(std::string_view bytes);
  call::Flow pass_number(call::Call& call, const call::ReplyPart& part);
  call::Flow pass(call::Call& call, const call::ReplyPart& like, std::string_view bytes);
  call::Flow pass_broken(call::Call& call, const call::ReplyPart& part);

  BinaryContext& context_;
  call::ReplySink& client_;
  std::uint64_t value_left_ = 0;  // Bytes of the value that have not arrived.
  std::uint64_t number_ = 0;      // The digits of an increment or decrement so far.
  std::uint64_t cas_ = 0;         // The CAS value that goes with number_.
  std::uint32_t opaque_;
  memcache_binary::Opcode opcode_;
  memcache_binary::Order order_;
  Phase phase_ = Phase::Line;
  bool has_begun_ = false;  // The client has received the first part.
  std::uint8_t key_bytes_ = 0;
  std::array<char, memcache::kKeyBytesMax> key_;  // Kept for opcodes that return the key.
};

/// Holds what the binary sessions of one service share: memory for replies and scratch buffers.
class BinaryContext {
 public:
  /// `budget` must outlive the context, and the context must outlive its replies.
  explicit BinaryContext(base::MemoryBudget& budget) : replies_(sizeof(BinaryReply), budget) {}

  /// Returns the sink for the call of `packet`. It closes itself with the last part of the reply.
  BinaryReply& open_reply(call::ReplySink& client,
                          const memcache_binary::Request& packet) noexcept {
    return *std::construct_at(static_cast<BinaryReply*>(replies_.acquire()), *this, client, packet);
  }
  void close_reply(BinaryReply& reply) noexcept {
    std::destroy_at(&reply);
    replies_.release(&reply);
  }
  /// Returns the buffer for the request that is being sent.
  std::string& request_text() noexcept { return request_text_; }
  /// Frees request_text() if a large value has enlarged it.
  void shrink_request_text() noexcept;
  /// Returns the buffer for the reply part that is being passed on.
  std::string& reply_text() noexcept { return reply_text_; }
  /// Frees the memory of earlier bursts. Call it about once a second.
  void trim() noexcept { replies_.trim(); }

 private:
  base::SlabPool replies_;
  std::string request_text_;
  std::string reply_text_;
};

}  // namespace kvferry::front
