// The rule of ownership in src/lua/README.md. The rig's targets overwrite each reply after they
// have delivered it, and the scripts collect garbage wherever an object could be lost.
#include "lua/script_slot.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/lua/worker_rig.h"

namespace kvferry::lua::script_slot_test {
namespace {

using Texts = std::vector<std::string>;

class ScriptSlotTest : public testing::Test {
 protected:
  /// Attaches a function with the handles a, b, c, r (Redis), store and sub. `setup` runs once per
  /// slot, and `sub_body` is the sub-function, which has the handles a and b.
  void load(const std::string& body, const std::string& setup = {},
            const std::string& sub_body = {}) {
    const base::Result<void> done = rig_.load(R"(
local function collect() collectgarbage() collectgarbage() return ("x"):rep(700) end
function mcp_config_routes(pools)
  local inner, fg = mcp.funcgen_new(), mcp.funcgen_new()
  local a, b = inner:new_handle(pools.a), inner:new_handle(pools.b)
  inner:ready({ f = function(rctx) return function(req) )" +
                                              sub_body + R"( end end })
  local a, b, c, r = fg:new_handle(pools.a), fg:new_handle(pools.b), fg:new_handle(pools.c),
                     fg:new_handle(pools.r)
  local store, sub = fg:new_handle(mcp.internal_handler), fg:new_handle(inner)
  fg:ready({ u = 2, f = function(rctx) )" + setup +
                                              " return function(req) " + body + R"( end end })
  mcp.attach(mcp.CMD_ANY_STORAGE, fg)
  mcp.attach(mcp.RESP_ANY, fg)
end)");
    ASSERT_TRUE(done) << done.error().text();
  }
  void TearDown() override { EXPECT_EQ(rig_.errors, Texts{}); }
  std::size_t collected_bytes() {
    lua_gc(rig_.state.main(), LUA_GCCOLLECT);
    lua_gc(rig_.state.main(), LUA_GCCOLLECT);
    return rig_.state.vm().heap().used_bytes();
  }

  WorkerRig rig_;
  route::FakeTarget& a_ = rig_.pools["a"];
  route::FakeTarget& b_ = rig_.pools["b"];
  route::FakeTarget& c_ = rig_.pools["c"];
};

TEST_F(ScriptSlotTest, KeepsAMadeRequestThatOnlyTheQueueRefersTo) {
  load(R"(
    local made = mcp.request("mg made v\r\n")
    made:flag_add("t")
    rctx:enqueue(made, a)
    rctx:enqueue(mcp.resp_request("get", "made"), r)
    made = nil
    collect()
    mcp.request("delete other\r\n")
    rctx:wait_cond(2)
    return "HD\r\n")");
  a_.answer_at_once = "HD\r\n";
  rig_.redis_pools["r"].answer_at_once = "+OK\r\n";
  EXPECT_EQ(rig_.send("mg key\r\n").bytes, "HD\r\n");
  EXPECT_EQ(a_.received, Texts{"mg made v t\r\n"});
  EXPECT_EQ(rig_.redis_pools["r"].received, Texts{"get made"});
}

TEST_F(ScriptSlotTest, ReleasesAMadeRequestWithTheRequest) {
  load(
      R"(return rctx:enqueue_and_wait(mcp.request("ms k 100000\r\n", ("x"):rep(1e5) .. "\r\n"), a))");
  const std::size_t before = collected_bytes();
  rig_.send("mg key\r\n");
  EXPECT_GT(collected_bytes(), before + 100'000);
  a_.answer("HD\r\n");
  EXPECT_LT(collected_bytes(), before + 10'000);
}

TEST_F(ScriptSlotTest, SendsAnotherClientsRequestAlthoughThatHasEnded) {
  load(R"(
    if req:key() == "second" then
      rctx:enqueue(other, b)
      rctx:sleep(0.001)
      return rctx:wait_handle(b)
    end
    other = req
    return (rctx:enqueue_and_wait(req, a)))");
  rig_.send("mg first\r\n");
  const test::Outcome& second = rig_.send("mg second\r\n");
  a_.answer("HD\r\n");
  rig_.send("mg third\r\n");
  b_.answer_at_once = "EN\r\n";
  ASSERT_TRUE(rig_.rig.run_until([&] { return second.is_done; }));
  EXPECT_EQ(b_.received, Texts{"mg first\r\n"});
  a_.answer("HD\r\n");
}

TEST_F(ScriptSlotTest, InternalSendsNothingElseAndCallbacksRunMeanwhile) {
  load(R"(
    rctx:enqueue(req, b)
    rctx:wait_cond(0)
    rctx:enqueue(req, a)
    local res = mcp.internal(req)
    rctx:wait_handle(a)
    return res)",
       R"(rctx:handle_set_cb(b, function(res, req) mcp.log(req:key() .. " " .. res:line()) end))");
  const test::Outcome& outcome = rig_.send("mg key\r\n");
  ASSERT_TRUE(rig_.rig.run_until([&] { return !rig_.local.received.empty(); }));
  b_.answer("HD t1\r\n");
  EXPECT_EQ(rig_.messages, Texts{"key t1"});
  EXPECT_EQ(a_.received, Texts{});
  rig_.local.answer("HD t2\r\n");
  a_.answer("HD t3\r\n");
  EXPECT_EQ(outcome.bytes, "HD t2\r\n");
}

TEST_F(ScriptSlotTest, ACallbackGetsTheRequestThatWasSent) {
  load(R"(
    rctx:enqueue(req, a)
    rctx:enqueue(mcp.request("mg made\r\n"), b)
    rctx:wait_cond(2)
    return "HD\r\n")",
       R"(for _, h in ipairs{ a, b } do
            rctx:handle_set_cb(h, function(_, req) collect() mcp.log(req:key()) end)
          end)");
  rig_.send("mg key\r\n");
  a_.answer("HD\r\n");
  b_.answer("HD\r\n");
  EXPECT_EQ(rig_.messages, (Texts{"key", "made"}));
}

TEST_F(ScriptSlotTest, ACallbackCannotChangeARequestThatIsBeingSent) {
  load("rctx:enqueue(req, { a, b }) rctx:wait_cond(2) return 'HD\\r\\n'",
       "rctx:handle_set_cb(a, function(_, req) req:token(2, 'changed') end)");
  a_.answer_at_once = b_.answer_at_once = "HD\r\n";
  rig_.send("mg key\r\n");
  EXPECT_EQ(b_.received, Texts{"mg key\r\n"});
}

TEST_F(ScriptSlotTest, ALateCallbackReadsEveryEarlierReply) {
  load("rctx:enqueue(req, { a, b, c }) return rctx:wait_handle(a)",
       R"(rctx:handle_set_cb(c, function()
            mcp.log(rctx:res_any(a):line() .. rctx:res_any(b):line())
          end))");
  const test::Outcome& outcome = rig_.send("mg key\r\n");
  a_.answer("HD t1\r\n");
  EXPECT_TRUE(outcome.is_done);
  b_.answer("HD t2\r\n");
  c_.answer("HD t3\r\n");
  EXPECT_EQ(rig_.messages, Texts{"t1t2"});
}

TEST_F(ScriptSlotTest, WhatALateCallbackEnqueuesIsDropped) {
  load("rctx:enqueue(req, { a, b }) return rctx:wait_handle(a)",
       "rctx:handle_set_cb(b, function(_, req) rctx:enqueue(req, c) end)");
  for (int i = 0; i < 3; ++i) {
    rig_.send("mg key\r\n");
    a_.answer("HD\r\n");
    b_.answer("HD\r\n");
  }
  EXPECT_EQ(c_.received, Texts{});
  EXPECT_EQ(rig_.stats.active.get(), 0U);
}

TEST_F(ScriptSlotTest, AStalledMirrorKeepsNoReplyThatNothingCanRead) {
  load("rctx:enqueue(req, { a, b, c }) return rctx:wait_handle(a)",
       "rctx:handle_set_cb(b, function() end)");
  rig_.send("mg key v\r\n");
  a_.answer("VA 1\r\nx\r\n");
  EXPECT_NE(rig_.stats.buffer_bytes.get(), 0U) << "the callback of b could read it";
  b_.answer("VA 1\r\nx\r\n");
  EXPECT_EQ(rig_.stats.buffer_bytes.get(), 0U);
  EXPECT_EQ(rig_.stats.active.get(), 1U);
  c_.answer("VA 1\r\nx\r\n");
  EXPECT_EQ(rig_.stats.active.get(), 0U);
}

TEST_F(ScriptSlotTest, AStalledMirrorKeepsNoValueInLua) {
  load(R"(
    rctx:enqueue(mcp.request("ms k 100000\r\n", ("x"):rep(1e5) .. "\r\n"), b)
    rctx:enqueue_and_wait(req, a)
    return ("y"):rep(1e5))");
  const std::size_t before = collected_bytes();
  rig_.send("mg key\r\n");
  a_.answer("HD\r\n");
  EXPECT_LT(collected_bytes(), before + 10'000);
  b_.answer("HD\r\n");
}

TEST_F(ScriptSlotTest, AScriptCanNeitherResumeNorCloseTheCoroutineOfARequest) {
  load(R"(
    if waiting then
      local own = coroutine.create(function(n) coroutine.yield(n + 1) end)
      assert(select(2, coroutine.resume(own, 1)) == 2 and coroutine.close(own))
      return tostring(pcall(coroutine.resume, waiting)) .. tostring(pcall(coroutine.close, waiting))
    end
    waiting = coroutine.running()
    return rctx:enqueue_and_wait(mcp.request("mg made\r\n"), a))");
  const test::Outcome& first = rig_.send("mg key\r\n");
  EXPECT_EQ(rig_.send("mg key\r\n").bytes, "falsefalse");
  a_.answer("HD\r\n");
  EXPECT_EQ(first.bytes, "HD\r\n");
}

TEST_F(ScriptSlotTest, ASubFunctionsStalledMirrorKeepsNoReplyEither) {
  load("return rctx:enqueue_and_wait(req, sub)", {},
       "rctx:enqueue(req, { a, b }) return rctx:wait_handle(a)");
  const test::Outcome& outcome = rig_.send("mg key v\r\n");
  a_.answer("VA 1\r\nx\r\n");
  EXPECT_EQ(outcome.bytes, "VA 1\r\nx\r\n");
  EXPECT_EQ(rig_.stats.buffer_bytes.get(), 0U);
  b_.answer("VA 1\r\nx\r\n");
  EXPECT_EQ(rig_.stats.active.get(), 0U);
}

TEST_F(ScriptSlotTest, AFunctionAndItsSubFunctionShareTheirObjects) {
  load(R"(
    local res = rctx:enqueue_and_wait(req, sub)
    rctx:enqueue_and_wait(req, c)
    collect()
    return tostring(seen_request == req) .. tostring(seen_reply == res) .. res:line() .. "\r\n")",
       {}, "seen_request, seen_reply = req, rctx:enqueue_and_wait(req, a) return seen_reply");
  const test::Outcome& outcome = rig_.send("mg key\r\n");
  a_.answer("HD t1\r\n");
  c_.answer("HD t2\r\n");
  EXPECT_EQ(outcome.bytes, "truetruet1\r\n");
}

/// The embedded store composes all its replies in one buffer, even while the sink of an earlier one
/// is running.
class OneBufferTarget final : public call::Target {
 public:
  using call::Target::send;
  void send(call::Call& call, const memcache::Request& /*request*/) override {
    if (first == nullptr) {
      first = &call;
    } else {
      answer(call, "HD t2\r\n");
    }
  }
  void answer(call::Call& call, std::string_view bytes) {
    call::answer(call, buffer_.assign(bytes), memcache::ReplyCode::MetaHd);
  }

  call::Call* first = nullptr;

 private:
  std::string buffer_;
};

TEST(ScriptSlot, AReplyOutlivesTheNextReplyOfItsSource) {
  for (const char* const first : {"store", "sub"}) {
    OneBufferTarget store;
    WorkerRig rig;
    rig.store.for_memcached = &store;
    ASSERT_TRUE(rig.load(std::string(R"(
function mcp_config_routes()
  local inner, fg = mcp.funcgen_new(), mcp.funcgen_new()
  local h = inner:new_handle(mcp.internal_handler)
  inner:ready({ f = function(rctx) return function(req) return rctx:enqueue_and_wait(req, h) end end })
  local store, sub = fg:new_handle(mcp.internal_handler), fg:new_handle(inner)
  fg:ready({ f = function(rctx) return function(req)
    local res = rctx:enqueue_and_wait(req, )") +
                         first + R"()
    mcp.internal(req)
    return res
  end end })
  mcp.attach(mcp.CMD_MG, fg)
end)"));
    const test::Outcome& outcome = rig.send("mg key\r\n");
    store.answer(*store.first, "HD t1\r\n");
    EXPECT_EQ(outcome.bytes, "HD t1\r\n") << first;
  }
}

TEST_F(ScriptSlotTest, TheCollectorKnowsWhatBoxesHoldOutsideLua) {
  const std::string value(60'000, 'x');
  rig_.local.answer_at_once = "VA 60000\r\n" + value + "\r\n";
  for (const char* const making : {
           "made = mcp.internal(req)",
           "made = mcp.resp_request('set', 'k', big)",
           "made = mcp.resp_request('set', 'k') made:add_token(big)",
           "made = mcp.resp_request('ping') mcp.resp_factory('echo', mcp.ARG)(made, big)",
           "made = mcp.request('mn\\r\\n') req:copy_to(made)",
           "made = mcp.request('mn\\r\\n') write(made, req)",
       }) {
    load(std::string(making) + " if req:key() == 'drop' then made = nil end return 'HD\\r\\n'",
         R"(made, big = nil, ("x"):rep(6e4)
            write = mcp.req_mutator_new({ t = "cmdset", cmd = "ms" }, { t = "keycopy", idx = 1 },
                                        { t = "valcopy", idx = 1 }))");
    const std::size_t before = collected_bytes();
    rig_.send("ms keep 60000\r\n" + value + "\r\n");
    EXPECT_GT(collected_bytes(), before + 55'000) << making;
    for (int i = 0; i < 300; ++i) {
      rig_.send("ms drop 60000\r\n" + value + "\r\n");
      ASSERT_LT(rig_.state.vm().heap().used_bytes(), before + 5'000'000) << making;
    }
    EXPECT_LT(collected_bytes(), before + 20'000) << making;
  }
}

}  // namespace
}  // namespace kvferry::lua::script_slot_test
