// read_meta_reply() translates the reply to a request from meta_request.h into the fields of a
// binary response.
//
// Lifetime:  MetaReply::text points into the given line, or is a constant.
// Errors:    An unreadable line yields Status::InternalError. It means a bug, or a backend that
//            lacks the meta commands.
// Threads:   The function is pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/protocol/memcache/reply.h"
#include "core/protocol/memcache_binary/packet.h"

namespace kvferry::memcache_binary {

struct MetaReply {
  Status status = Status::Ok;
  std::uint32_t client_flags = 0;
  std::uint64_t cas = 0;
  std::uint64_t value_bytes = 0;  // Size of the value that follows the line.
  std::string_view text{};        // The message of an error.
};

/// Parses the first line, without its line end, of the reply to a request with the opcode `plain`.
MetaReply read_meta_reply(Opcode plain, memcache::ReplyCode code, std::string_view line) noexcept;

}  // namespace kvferry::memcache_binary
