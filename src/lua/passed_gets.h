// PassedGets serves a multi-key get whose routes only forward it. It places all keys in one pass,
// and sends each backend its keys together, without using the routes again.
//
// Clients and statistics see the same as with fanout::SplitGet: each key counts as a request.
//
// Source:    docs/reference/routelib.md, "Gets of several keys".
// Lifetime:  it must outlive the calls that it has accepted.
// Threads:   one worker.
#pragma once

#include "core/net/loop.h"
#include "lua/hookable.h"
#include "lua/script_stats.h"
#include "proxy/pool/mcp/mcp_gets.h"

namespace kvferry::lua {

class PassedGets final : private pool::McpGetEvents {
 public:
  /// The arguments must outlive this object.
  PassedGets(net::Loop& loop, call::CallPool& calls, ScriptStats& stats);
  PassedGets(const PassedGets&) = delete;
  PassedGets& operator=(const PassedGets&) = delete;

  /// Sends `request`, a retrieval of two or more keys, to the pools that `hook` forwards them to.
  /// Returns false, and does nothing, if the route of any key must run.
  bool start(call::Call& call, const memcache::Request& request, Hookable& hook);

 private:
  bool place(const memcache::Request& request, Hookable& hook, fanout::GetForm& form);
  // pool::McpGetEvents
  void on_get_over(std::uint32_t key_count) override { stats_.active.sub(key_count); }
  void on_kept(std::size_t bytes) override { stats_.buffer_bytes.add(bytes); }
  void on_dropped(std::size_t bytes) override { stats_.buffer_bytes.sub(bytes); }

  ScriptStats& stats_;
  pool::McpGets gets_;
};

}  // namespace kvferry::lua
