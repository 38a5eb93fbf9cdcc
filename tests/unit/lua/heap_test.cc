// What happens at the limit of a Lua state's memory. The number of collections stands for the CPU
// time, because each one visits the whole state.
#include "lua/heap.h"

#include <string>

#include <gtest/gtest.h>

#include "tests/unit/lua/worker_rig.h"

namespace kvferry::lua::heap_test {
namespace {

constexpr std::size_t kLimitBytes = std::size_t{8} << 20;
constexpr const char* kFailure = "SERVER_ERROR lua failure\r\n";
constexpr const char* kRefusal = "SERVER_ERROR lua start failure\r\n";

class HeapTest : public testing::Test {
 protected:
  HeapTest() { rig_.vm_limits.vm_bytes_max = kLimitBytes; }

  /// Attaches `body` to mg, with a handle h of pool a. A function that waits for pool b serves md.
  base::Result<void> load(const std::string& body, const std::string& head = {}) {
    return rig_.load(head + R"(
-- Every collection, even an emergency one, clears this weak entry.
local probe, collections = setmetatable({ {} }, { __mode = "v" }), 0
local spare = {}
for i = 1, 1000 do spare[i] = {} end
local function count_collections()
  if probe[1] == nil then collections, probe[1] = collections + 1, table.remove(spare) end
  return collections
end
function mcp_config_routes(pools)
  local fg, healthy = mcp.funcgen_new(), mcp.funcgen_new()
  local h, b = fg:new_handle(pools.a), healthy:new_handle(pools.b)
  fg:ready({ n = "test", f = function(rctx) return function(req) count_collections() )" +
                     body + R"( end end })
  healthy:ready({ f = function(rctx) return function(req)
    return req:key() and rctx:enqueue_and_wait(req, b)
  end end })
  mcp.attach(mcp.CMD_MG, fg)
  mcp.attach(mcp.CMD_MD, healthy)
  _G.count_collections = count_collections
end)");
  }
  lua_Integer collections() {
    lua_State* const lua = rig_.state.main();
    lua_getglobal(lua, "count_collections");
    lua_call(lua, 0, 1);
    const lua_Integer count = lua_tointeger(lua, -1);
    lua_pop(lua, 1);
    return count;
  }
  /// Sends `count` requests, and returns how many got `answer` at once.
  int send(int count, std::string_view answer, std::string_view request = "mg key\r\n") {
    int answered = 0;
    for (int i = 0; i < count; ++i) {
      answered += rig_.send(request).bytes == answer ? 1 : 0;
    }
    return answered;
  }
  void answer_all(const char* pool) {
    for (std::size_t left = rig_.pools[pool].take().size(); left > 0; --left) {
      rig_.pools[pool].answer("HD\r\n");
    }
  }
  void pass_a_second() {
    rig_.state.run_maintenance();
    rig_.rig.run_turns(200);
  }

  WorkerRig rig_;
};

TEST_F(HeapTest, AFrozenPoolsFunctionIsRefusedWhileAnotherOneGrows) {
  ASSERT_TRUE(load("return (rctx:enqueue_and_wait(req, h))"));
  const int refused = send(10'000, kRefusal);
  EXPECT_GT(refused, 3000);
  EXPECT_LT(refused, 8000) << "the function may use a good part of the memory";
  EXPECT_LT(collections(), 20);
  EXPECT_NE(rig_.errors.back().find("function test (mcp.vm_memory_limit)"), std::string::npos);
  EXPECT_EQ(send(300, kRefusal, "md key\r\n"), 0);
  answer_all("b");
  answer_all("a");
  EXPECT_EQ(send(1000, kRefusal), 0);
  answer_all("a");
}

TEST_F(HeapTest, ALeakFailsItsRequestsWithoutACollectionEachAndRecovers) {
  for (const char* const leak : {"kept[#kept + 1] = ('x'):rep(500)", "kept = { kept }"}) {
    ASSERT_TRUE(load(std::string(R"(
      if req:has_flag("c") then kept = false return "EN\r\n" end
      kept = kept or {}
      for _ = 1, 10 do )") +
                     leak + R"( end return "HD\r\n")"));
    for (int i = 0; i < 100 && send(500, kFailure) == 0; ++i) {
    }
    const lua_Integer before = collections();
    EXPECT_GT(send(1000, kFailure), 0) << leak;
    EXPECT_LT(collections() - before, 30) << leak;
    EXPECT_LE(rig_.state.vm().heap().used_bytes(), 2 * kLimitBytes + kLimitBytes / 8) << leak;
    EXPECT_NE(rig_.errors.back().find("not enough memory"), std::string::npos);
    EXPECT_EQ(rig_.send("mg key c\r\n").bytes, "EN\r\n") << "it allocates nothing";
    pass_a_second();
    EXPECT_EQ(send(100, "HD\r\n"), 100) << leak;
    rig_.send("mg key c\r\n");
    pass_a_second();
  }
}

TEST_F(HeapTest, AFunctionWhoseArrayOutgrowsTwiceTheLimitIsPaused) {
  ASSERT_TRUE(load("for i = 1, 1000 do kept[#kept + 1] = i end return 'HD\\r\\n'", "kept = {}"));
  for (int i = 0; i < 100 && send(100, kRefusal) == 0; ++i) {
  }
  const lua_Integer before = collections();
  EXPECT_EQ(send(1000, kRefusal), 1000);
  EXPECT_EQ(collections(), before);
  rig_.pools["b"].answer_at_once = "HD\r\n";
  EXPECT_EQ(rig_.send("md key\r\n").bytes, "HD\r\n");
  ASSERT_TRUE(load("return 'EN' .. req:key()", "kept = nil")) << "a reload is still possible";
  pass_a_second();
  EXPECT_EQ(send(100, "ENkey"), 100);
}

TEST_F(HeapTest, LeavesAStateAloneThatIsLargeAndMakesMuchGarbage) {
  ASSERT_TRUE(load(R"(
    local made = mcp.request("ms key 5000\r\n", ("x"):rep(5000) .. "\r\n")
    made:flag_add("c")
    return rctx:enqueue_and_wait(made, h))",
                   "ballast = ('x'):rep(3e6) ballast_too = ballast .. 'y'"));
  pass_a_second();
  for (int round = 0; round < 200; ++round) {
    ASSERT_EQ(send(20, ""), 20) << "they wait for the pool";
    answer_all("a");
  }
  EXPECT_EQ(rig_.errors.size(), 0U);
}

TEST_F(HeapTest, ABackgroundCollectionEndsInTheGenerationalModeToo) {
  ASSERT_TRUE(load("collectgarbage('generational') return 'HD\\r\\n'"));
  rig_.send("mg key\r\n");
  rig_.rig.run_turns(100);
  const lua_Integer before = collections();
  rig_.rig.run_turns(100);
  EXPECT_EQ(collections(), before);
}

TEST_F(HeapTest, ALoadIsBoundOnlyByTheLimitOfTheState) {
  const auto with_megabytes = [](int count) {
    return "kept = {} for i = 1, " + std::to_string(count * 10) +
           " do kept[i] = ('x'):rep(1e5) end local kept = kept\n";
  };
  rig_.vm_limits.run_bytes_max = std::size_t{1} << 20;
  EXPECT_FALSE(load("return kept and 'HD\\r\\n'", with_megabytes(9)));
  pass_a_second();
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(load("return kept and 'HD\\r\\n'", with_megabytes(6))) << "beside the last one";
    pass_a_second();
  }
  ASSERT_TRUE(load("return ('x'):rep(2e6)"));
  EXPECT_EQ(rig_.send("mg key\r\n").bytes, kFailure);
}

}  // namespace
}  // namespace kvferry::lua::heap_test
