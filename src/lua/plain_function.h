// Recognises route functions that can run without Lua, when their slot is built.
//
//   function(r) return rctx:enqueue_and_wait(r, h) end       forwarded to h
//   function(r) return "text" end                            answered with the text
//
// A function must have the same bytecode as one of those above, so it can do nothing else. The
// values of rctx and h are read for each request, because the script may change them.
//
// A slot is one instance of a script's route function, and rctx is the script's object for it.
//
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/delegate.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/request/redis_command_or_block.h"
#include "lua/function_dump.h"
#include "lua/script_stats.h"
#include "lua/stack.h"

namespace kvferry::lua {

/// What a function does.
enum class PlainKind : std::uint8_t { None, Forward, Text };

/// Holds the bytecode of the functions above, which its constructor compiles in `lua`.
class PlainShapes {
 public:
  explicit PlainShapes(lua_State* lua);
  PlainKind recognise(const FunctionDump& function) const;

 private:
  std::vector<FunctionDump> forwards_;
  std::string text_code_;  // The code of the functions that return a constant.
};

/// PlainForward receives the reply to a forwarded request before the client's session does. It
/// counts the request, and replaces a reply that is not usable.
class PlainForward final : public call::ReplySink {
 public:
  /// `on_done` runs after each reply, and may destroy this object.
  /// `stats` must outlive this object, which must live until all its calls are answered.
  PlainForward(ScriptStats& stats, base::Delegate<void()> on_done)
      : stats_(stats), on_done_(on_done) {}

  /// Passes the client's own call to `target`.
  void send(call::Call& call, const memcache::Request& request, call::Target& target);

  void send(call::Call& call, const request::RedisCommandOrBlock& ask, call::Target& target);

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override { call.outer_sink->on_blocked(call); }

 private:
  ScriptStats& stats_;
  base::Delegate<void()> on_done_;
};

}  // namespace kvferry::lua
