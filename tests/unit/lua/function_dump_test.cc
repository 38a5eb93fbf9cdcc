#include "lua/function_dump.h"

#include <string>

#include "tests/unit/lua/plain_state.h"
#include "tests/unit/lua/worker_rig.h"

namespace kvferry::lua::function_dump_test {
namespace {

using Lines = std::vector<int>;

Lines tail_call_lines_of(const std::string& code) {
  const PlainState state;
  EXPECT_EQ(luaL_dostring(state.lua, code.c_str()), 0) << lua_tostring(state.lua, -1);
  return read_function(state.lua, -1).tail_call_lines;
}

TEST(FunctionDump, FindsTheLinesOfTailCallsWithThreeArguments) {
  EXPECT_EQ(tail_call_lines_of(R"(return function(r)
    local unused = function() return 1.5, 1 << 40, true, c:send(r, h) end
    if r:key():sub(1, 2) == "ab" and 2.5 > 1 << 40 then
      return c:send(r, h[r:key():byte(-1) % 2])
    end
    if a then return (c:send(r, h)) end
    if b then local s = c:send(r, h) return c:send(r, s) end
    if d then return c:send(r, h, 1) end
    if e then local x <close> = nil return c:send(r, h) end
    return c:send(r, pick())
  end)"),
            (Lines{4, 10}));
}

TEST(FunctionDump, CountsLinesAcrossLongGaps) {
  std::string code = "return function(r)" + std::string(1000, '\n');
  for (int line = 0; line < 300; ++line) {
    code += "x = y\n";
  }
  EXPECT_EQ(tail_call_lines_of(code + "return c:send(r, h) end"), Lines{1301});
}

TEST(FunctionDump, FindsNoneWithoutLineNumbers) {
  EXPECT_EQ(tail_call_lines_of("return print"), Lines{});
  EXPECT_EQ(tail_call_lines_of("return load(string.dump(function() return c:f(r, h) end, true))"),
            Lines{});
}

/// `body` is the route function's. It can use the handles `a` and `b`.
void load(WorkerRig& rig, const std::string& body) {
  ASSERT_TRUE(rig.load(R"(
function mcp_config_routes(pools)
  local fg = mcp.funcgen_new()
  local a, b = fg:new_handle(pools.a), fg:new_handle(pools.b)
  fg:ready({ n = "test", f = function(rctx)
    local function route(req)
      )" + body + R"(
    end
    return route
  end })
  mcp.attach(mcp.CMD_ANY_STORAGE, fg)
end)"));
}

TEST(TailCall, FreesTheSlotAndCountsTheRequest) {
  WorkerRig rig;
  load(rig, R"(req:ltrimkey(1)
               return rctx:enqueue_and_wait(req, req:key() == "one" and a or b))");
  const test::Outcome& first = rig.send("mg /one v\r\n");
  const test::Outcome& second = rig.send("ms /two 1 q\r\nx\r\n");
  EXPECT_EQ(rig.names.slots()["test"], 1);
  EXPECT_EQ(rig.stats.active.get(), 2U);
  EXPECT_EQ(rig.pools["a"].received, std::vector<std::string>{"mg  one v\r\n"});
  EXPECT_EQ(rig.pools["b"].received, std::vector<std::string>{"ms  two 1  \r\nx\r\n"});
  rig.pools["a"].answer("EN\r\n");
  rig.pools["b"].answer("NS\r\n");
  EXPECT_EQ(first.bytes, "EN\r\n");
  EXPECT_EQ(second.bytes, "NS\r\n");
  EXPECT_EQ(rig.stats.active.get(), 0U);
  EXPECT_EQ(rig.stats.buffer_bytes.get(), 0U);
}

TEST(TailCall, PassesARequestThatTheScriptHasMade) {
  WorkerRig made;
  load(made, R"(return rctx:enqueue_and_wait(mcp.request("get other\r\n"), a))");
  const test::Outcome& outcome = made.send("get k\r\n");
  made.send("get k\r\n");
  EXPECT_EQ(made.names.slots()["test"], 1);
  made.pools["a"].answer("END\r\n");
  made.pools["a"].answer("END\r\n");
  EXPECT_EQ(made.pools["a"].received.front(), "get other\r\n");
  EXPECT_EQ(outcome.bytes, "END\r\n");
}

TEST(TailCall, KeepsTheSlotIfTheFunctionCouldStillSeeTheReply) {
  for (const char* body :
       {"local res = rctx:enqueue_and_wait(req, a)\n req:key()\n return res",
        "req:key()\n return rctx:enqueue_and_wait(req, a, 9)",
        "rctx:handle_set_cb(a, function() end)\n return rctx:enqueue_and_wait(req, a)",
        "return rctx:enqueue_and_wait(mcp.request('mg k v\\r\\n'), a)",
        "return select(2, pcall(function() return rctx:enqueue_and_wait(req, a) end))",
        R"(if type(req) == 'table' then return rctx:enqueue_and_wait(req[1], a) end
           return (route({req})))"}) {
    WorkerRig rig;
    load(rig, body);
    const test::Outcome& first = rig.send("get k\r\n");
    rig.send("get k\r\n");
    EXPECT_EQ(rig.names.slots()["test"], 2) << body;
    rig.pools["a"].answer("END\r\n");
    rig.pools["a"].answer("END\r\n");
    EXPECT_EQ(first.bytes, "END\r\n") << body;
  }
}

}  // namespace
}  // namespace kvferry::lua::function_dump_test
