// The reply that an empty memcached server would give to each command, with storage commands
// refused.
//
// Source: memcached protocol.txt; docs/reference/routelib.md, "Routes" (route_null).
#pragma once

#include <string_view>

#include "core/protocol/memcache/command.h"
#include "core/protocol/memcache/reply_lines.h"

namespace kvferry::request {

struct NullAnswer {
  std::string_view line;  // Includes the line end. Empty for commands without a key.
  memcache::ReplyCode code = memcache::ReplyCode::None;
};

constexpr NullAnswer null_answer(memcache::Command command) {
  using memcache::Command;
  using memcache::ReplyCode;
  switch (command) {
    case Command::Get:
    case Command::Gets:
    case Command::Gat:
    case Command::Gats:
      return {.line = "END\r\n", .code = ReplyCode::End};
    case Command::Set:
    case Command::Add:
    case Command::Replace:
    case Command::Append:
    case Command::Prepend:
    case Command::Cas:
      return {.line = memcache::kNotStored.text, .code = ReplyCode::NotStored};
    case Command::Mg:
      return {.line = "EN\r\n", .code = ReplyCode::MetaEn};
    case Command::Ms:
      return {.line = memcache::kMetaNotStored.text, .code = ReplyCode::MetaNs};
    case Command::Md:
    case Command::Ma:
      return {.line = memcache::kMetaNotFound.text, .code = ReplyCode::MetaNf};
    case Command::Incr:
    case Command::Decr:
    case Command::Touch:
    case Command::Delete:
      return {.line = memcache::kNotFound.text, .code = ReplyCode::NotFound};
    default:
      return {};
  }
}

}  // namespace kvferry::request
