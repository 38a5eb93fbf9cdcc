// Translates memcached requests into Redis commands, and their replies back.
//
//   set k 5 60 3     SET k <mark><5>abc EX 60        +OK    STORED
//   mg k v f         GET k                           $9...  VA 3 f5
//
// A request that no single Redis command can express, such as cas, incr, append or a read with the
// TTL, becomes a script. After its first use a script is sent by its SHA1.
//
// In the mode "drop", client flags are not stored and nonzero ones are refused. The mode "prefix"
// stores them in front of the value, after a two-byte marker that cannot occur in UTF-8.
//
// Source:    docs/reference/routelib.md, "Bridges". memcached protocol.txt; redis.io for the
// commands. Threads:   There is no shared state.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/request/route_reply.h"
#include "core/request/route_request.h"
#include "proxy/route/bridge/memcache_op.h"

namespace kvferry::route {

/// Holds the arguments of a translated command, and the buffers that they view.
class CacheCommand {
 public:
  /// `is_whole` forces a script to be sent as text, because the backend did not know its SHA1.
  void compose(const MemcacheOp& op, bool keeps_flags, bool is_whole);
  /// Composes the MGET for a get of several keys.
  void compose_batch(const memcache::Request& request);
  /// The words are valid until the next compose(), and only while the request behind `op` lives.
  const std::vector<std::string_view>& words() const { return words_; }

 private:
  struct Script;

  void compose_read(const MemcacheOp& op);
  void compose_set(const MemcacheOp& op, bool keeps_flags);
  void add_swap_arguments(const MemcacheOp& op, bool keeps_flags);
  void begin_script(const Script& script, std::string_view key, bool is_whole);
  void add_value(const MemcacheOp& op, bool keeps_flags);
  void add_expiry(const MemcacheOp& op);

  std::uint32_t told_ = 0;  // One bit for each script whose text has been sent.
  std::vector<std::string_view> words_;
  std::string value_;
  std::string number_;
  std::string unique_;
};

/// Returns true if `reply` says that the backend does not have the script.
bool lacks_script(const request::RouteReply& reply);

/// Appends the memcached reply to `request`. `op` is its parsed form, and `reply` came from Redis.
void append_cache_answer(const request::RouteRequest& request, const MemcacheOp& op,
                         bool keeps_flags, const request::RouteReply& reply, std::string& out);

}  // namespace kvferry::route
