// Requests of memcached's protocol as commands of Redis, and the replies the way back.
//
//   set k 5 60 3     SET k <mark><5>abc EX 60        +OK    STORED
//   mg k v f         GET k                           $9...  VA 3 f5
//
// What one command of Redis cannot do is a script (cas, incr, append ...), sent by its SHA1 from
// the second time on.
//
// Flags of clients: "drop" keeps none, and refuses those that are not 0. "prefix" keeps them before
// the value, behind a mark of two bytes that no text in UTF-8 has.
//
// Source:    docs/lua.md, "Bridges". memcached protocol.txt; redis.io for the commands.
// Threads:   values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "request/route_reply.h"
#include "request/route_request.h"
#include "route/bridge/memcache_op.h"

namespace kvferry::route {

/// The words of a command, with what they are views of.
class CacheCommand {
 public:
  /// `is_whole`: a script goes with its text, since the server did not know its SHA1.
  void compose(const MemcacheOp& op, bool keeps_flags, bool is_whole);
  const std::vector<std::string_view>& words() const { return words_; }

 private:
  struct Script;

  void compose_read(const MemcacheOp& op);
  void compose_set(const MemcacheOp& op, bool keeps_flags);
  void add_swap_arguments(const MemcacheOp& op, bool keeps_flags);
  void begin_script(const Script& script, std::string_view key, bool is_whole);
  void add_value(const MemcacheOp& op, bool keeps_flags);
  void add_expiry(const MemcacheOp& op);

  std::uint32_t told_ = 0;  // Scripts whose text has been sent.
  std::vector<std::string_view> words_;
  std::string value_;
  std::string number_;
  std::string unique_;
};

/// The server has not got the script.
bool lacks_script(const request::RouteReply& reply);

/// Appends what a client of memcached is told when `reply` has come to the command of `op`, which
/// `request` asked for.
void append_cache_answer(const request::RouteRequest& request, const MemcacheOp& op,
                         bool keeps_flags, const request::RouteReply& reply, std::string& out);

}  // namespace kvferry::route
