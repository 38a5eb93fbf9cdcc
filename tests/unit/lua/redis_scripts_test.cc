// Scripts that route clients of Redis: everything between what a client asks and what pools r and s
// are sent.
#include <string>
#include <vector>

#include "tests/unit/lua/worker_rig.h"

namespace kvferry::lua::redis_scripts_test {
namespace {

using Texts = std::vector<std::string>;

/// A configuration whose function for all commands is `body`, with rctx, req, q and handles r, s,
/// a and cache.
std::string route(const std::string& body, const std::string& what = "mcp.RESP_ANY") {
  return R"(
function mcp_config_routes(pools)
  local fg = mcp.funcgen_new()
  local r, s, a = fg:new_handle(pools.r), fg:new_handle(pools.s), fg:new_handle(pools.a)
  local cache = fg:new_handle(mcp.internal_handler)
  fg:ready({ n = "test", u = 2, f = function(rctx)
    local q = rctx:request_new()
    return function(req)
)" + body +
         R"(
    end
  end })
  mcp.attach()" +
         what + R"(, fg)
end)";
}

std::string bulk(const std::string& text) {
  return "$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
}

class RedisScriptsTest : public testing::Test {
 protected:
  void load(const std::string& code) {
    const base::Result<void> done = rig_.load(code);
    ASSERT_TRUE(done) << done.error().text();
  }
  /// What `expression` gives for `request`, as tostring shows it.
  std::string tell(const std::string& expression, const std::string& request) {
    load(route("local t = table.pack(" + expression +
               ") for i = 1, t.n do t[i] = tostring(t[i]) end return "
               "mcp.resp_bulk(table.concat(t, ' '))"));
    return value_of(rig_.ask(request).bytes);
  }
  /// The same of a reply, which is `res`.
  std::string tell_of_reply(const std::string& expression, const std::string& request,
                            const std::string& reply) {
    load(route("local res = rctx:enqueue_and_wait(req, r) local t = table.pack(" + expression +
               ") for i = 1, t.n do t[i] = tostring(t[i]) end return "
               "mcp.resp_bulk(table.concat(t, ' '))"));
    rig_.redis_pools["r"].answer_at_once = reply;
    return value_of(rig_.ask(request).bytes);
  }
  static std::string value_of(const std::string& reply) {
    const std::size_t begin = reply.find('\n') + 1;
    return reply.starts_with('$') ? reply.substr(begin, reply.size() - begin - 2) : reply;
  }

  WorkerRig rig_;
};

TEST_F(RedisScriptsTest, AFunctionSendsOnAndAnswers) {
  load(
      route("local res = rctx:enqueue_and_wait(req, r) if res:hit() then return res end "
            "return rctx:enqueue_and_wait(req, s)"));
  const test::Outcome& found = rig_.ask("get k");
  EXPECT_FALSE(found.is_done);
  rig_.redis_pools["r"].answer(bulk("x"));
  EXPECT_EQ(found.bytes, bulk("x"));
  const test::Outcome& missed = rig_.ask("get k");
  rig_.redis_pools["r"].answer("$-1\r\n");
  rig_.redis_pools["s"].answer(bulk("y"));
  EXPECT_EQ(missed.bytes, bulk("y"));
  EXPECT_EQ(rig_.redis_pools["s"].received, Texts{"get k"});
  EXPECT_EQ(rig_.stats.active.get(), 0U);
}

TEST_F(RedisScriptsTest, AFunctionThatOnlyForwardsNeedsNoSlot) {
  load(route("return rctx:enqueue_and_wait(req, r)"));
  const test::Outcome& outcome = rig_.ask("set k v");
  EXPECT_EQ(rig_.redis_pools["r"].received, Texts{"set k v"});
  EXPECT_EQ(rig_.stats.active.get(), 1U);
  rig_.redis_pools["r"].answer("+OK\r\n");
  EXPECT_EQ(outcome.bytes, "+OK\r\n");
  EXPECT_EQ(rig_.stats.active.get(), 0U);
}

TEST_F(RedisScriptsTest, TheClosestAttachmentWins) {
  load(R"(
    function mcp_config_routes()
      local function say(text) return function() return mcp.resp_simple(text) end end
      mcp.attach("redis:get", say("get"))
      mcp.attach(mcp.RESP_ANY, say("any"))
      mcp.attach(mcp.RESP_ANY_READ, say("read"))
      mcp.attach("redis:@hash", say("hash"))
      mcp.attach("redis:@write", say("write"))
      mcp.attach("redis:json.set", say("json"))
      mcp.attach(mcp.RESP_PING, say("ping"))
      mcp.attach("redis:object", say("object"))
    end)");
  const std::pair<const char*, const char*> cases[] = {
      {"get k", "get"},        {"strlen k", "read"},   {"hget k f", "hash"},
      {"hset k f v", "write"}, {"publish c m", "any"}, {"JSON.SET k $ 1", "json"},
      {"json.get k", "write"}, {"ping", "ping"},       {"object freq k", "object"}};
  for (const auto& [request, who] : cases) {
    EXPECT_EQ(rig_.ask(request).bytes, "+" + std::string(who) + "\r\n") << request;
  }
  EXPECT_TRUE(
      (*rig_.state.hooks().redis_hooks("").taken_from_session())[redis::find_command("ping")->id]);
}

TEST_F(RedisScriptsTest, WhatIsNotAttachedGoesToTheEmbeddedStore) {
  EXPECT_TRUE(rig_.state.hooks().redis_hooks("").is_empty());
  load(route("return mcp.resp_ok()", "mcp.RESP_SET"));
  EXPECT_FALSE(rig_.state.hooks().redis_hooks("").is_empty());
  rig_.redis_local.answer_at_once = ":0\r\n";
  EXPECT_EQ(rig_.ask("del k").bytes, ":0\r\n");
  EXPECT_EQ(rig_.ask("set k v").bytes, "+OK\r\n");
}

TEST_F(RedisScriptsTest, SomeCommandsCannotBeAttached) {
  for (const char* what : {"mcp.RESP_HELLO", "'redis:multi'", "mcp.RESP_SHUTDOWN",
                           "'redis:@nothing'", "mcp.RESP_NOTHING"}) {
    EXPECT_FALSE(rig_.load(route("return nil", what))) << what;
  }
}

TEST_F(RedisScriptsTest, RequestsAreRead) {
  EXPECT_EQ(tell("req:command() == mcp.RESP_SET, req:command_name(), req:key(), req:nkeys(), "
                 "req:ntokens(), req:token(3), req:token_int(5), req:token(9)",
                 "SET k v EX 60"),
            "true set k 1 5 v 60 nil");
  EXPECT_EQ(tell("req:key(2), req:keytoken(2), req:key(3), req:class(), req:is_read()", "mget a b"),
            "b 3 nil multi-key-split true");
  EXPECT_EQ(tell("req:find_token('nx'), req:find_token('xx'), req:token_len(3), req:raw_value()",
                 "set k value NX"),
            "4 nil 5 value");
  EXPECT_EQ(tell("req:proto() == mcp.PROTO_REDIS, req:is_write(), req:has_flag('v'), "
                 "req:raw_line(), tostring(req)",
                 "set k secret"),
            "true true false set k ? set k ?");
  EXPECT_EQ(tell("req:command() == mcp.RESP_OTHER, req:command_name(), req:key()", "json.get doc"),
            "true json.get doc");
}

TEST_F(RedisScriptsTest, RequestsAreEdited) {
  load(
      route("req:token(3, 'w') req:add_token('EX', 60) req:insert_token(4, 'KEEP') "
            "req:del_token(4) req:prefix_key('p:') return rctx:enqueue_and_wait(req, r)"));
  rig_.redis_pools["r"].answer_at_once = "+OK\r\n";
  rig_.ask("set k v");
  load(route("req:ltrimkey(2) req:set_key('z', 2) return rctx:enqueue_and_wait(req, r)"));
  rig_.ask("mget p:a b");
  EXPECT_EQ(rig_.redis_pools["r"].received, (Texts{"set p:k w EX 60", "mget a z"}));
}

TEST_F(RedisScriptsTest, RequestsAreMade) {
  load(R"(
    function mcp_config_routes(pools)
      local fill = mcp.resp_factory("SET", mcp.ARG, mcp.ARG, "EX", mcp.ARG)
      local del = mcp.resp_factory("DEL", mcp.ARG_REST)
      local fg = mcp.funcgen_new()
      local r, s, a = fg:new_handle(pools.r), fg:new_handle(pools.s), fg:new_handle(pools.a)
      fg:ready({ n = "make", u = 2, f = function(rctx)
        local q, d = rctx:request_new(), rctx:request_new()
        return function(req)
          local res = rctx:enqueue_and_wait(req, r)
          fill(q, req, res, 60)
          del(d, { "x", "y" })
          rctx:enqueue(q, s)
          rctx:wait_cond(1)
          return rctx:enqueue_and_wait(mcp.resp_request("ECHO", 5), s) or mcp.resp_int(d:nkeys())
        end
      end })
      mcp.attach(mcp.RESP_GET, fg)
    end)");
  rig_.redis_pools["r"].answer_at_once = bulk("value");
  rig_.redis_pools["s"].answer_at_once = "+OK\r\n";
  EXPECT_EQ(rig_.ask("get k").bytes, "+OK\r\n") << "a handle takes one request";
  EXPECT_EQ(rig_.redis_pools["s"].received, Texts{"SET k value EX 60"});
}

TEST_F(RedisScriptsTest, ThePlaceOfAClientsRequestIsNotForOthers) {
  load(route("local fill = mcp.resp_factory('GET', mcp.ARG) fill(req, 'x') return nil"));
  EXPECT_EQ(rig_.ask("get k").bytes, "-ERR kvferry: script error in route test\r\n");
  ASSERT_EQ(rig_.errors.size(), 1U);
  EXPECT_NE(rig_.errors[0].find("request_new"), std::string::npos) << rig_.errors[0];
}

TEST_F(RedisScriptsTest, RepliesHaveTypesAndValues) {
  EXPECT_EQ(tell_of_reply("res:ok(), res:hit(), res:type() == mcp.T_BULK, res:value(), res:vlen(), "
                          "res:len()",
                          "get k", bulk("abc")),
            "true true true abc 3 3");
  EXPECT_EQ(tell_of_reply("res:ok(), res:hit(), res:null(), res:value()", "get k", "$-1\r\n"),
            "true false true nil");
  EXPECT_EQ(tell_of_reply("res:ok(), res:err()", "get k", "-WRONGTYPE Operation against\r\n"),
            "false WRONGTYPE Operation against");
  EXPECT_EQ(tell_of_reply("res:value() + 1, res:type() == mcp.T_INT", "incr k", ":41\r\n"),
            "42 true");
  EXPECT_EQ(tell_of_reply("#res:value(), res:value()[1], res:value()[2] == mcp.null, res:at(3, 2), "
                          "res:len(), res:at(9)",
                          "mget a b c", "*3\r\n" + bulk("x") + "$-1\r\n*2\r\n:1\r\n+two\r\n"),
            "3 x true two 3 nil");
  EXPECT_EQ(tell_of_reply("res:value().f, res:at(1), res:at(2, 'v')", "hgetall k",
                          "%2\r\n+f\r\n,1.5\r\n+g\r\n#t\r\n"),
            "1.5 f true");
  EXPECT_EQ(tell_of_reply("res:hit(), res:len()", "smembers k", "*0\r\n"), "false 0");
}

TEST_F(RedisScriptsTest, AnswersAreInTheVersionOfTheClient) {
  const std::vector<std::array<const char*, 3>> cases = {
      {"mcp.resp_ok()", "+OK\r\n", "+OK\r\n"},
      {"mcp.resp_error('no way')", "-ERR no way\r\n", "-ERR no way\r\n"},
      {"mcp.resp_error('OVERLOAD later')", "-OVERLOAD later\r\n", "-OVERLOAD later\r\n"},
      {"mcp.resp_double(1.5)", "$3\r\n1.5\r\n", ",1.5\r\n"},
      {"mcp.resp_bool(true)", ":1\r\n", "#t\r\n"},
      {"mcp.resp_null()", "$-1\r\n", "_\r\n"},
      {"mcp.resp_null_array()", "*-1\r\n", "_\r\n"},
      {"mcp.resp_array{ 1, 'a', mcp.null, mcp.resp_ok() }", "*4\r\n:1\r\n$1\r\na\r\n$-1\r\n+OK\r\n",
       "*4\r\n:1\r\n$1\r\na\r\n_\r\n+OK\r\n"},
      {"mcp.resp_map{ 'k', 1 }", "*2\r\n$1\r\nk\r\n:1\r\n", "%1\r\n$1\r\nk\r\n:1\r\n"},
      {"mcp.resp_set{ 'k' }", "*1\r\n$1\r\nk\r\n", "~1\r\n$1\r\nk\r\n"},
      {"'+raw\\r\\n'", "+raw\r\n", "+raw\r\n"},
  };
  for (const auto& [expression, two, three] : cases) {
    load(route(std::string("return ") + expression));
    EXPECT_EQ(rig_.ask("get k").bytes, two) << expression;
    EXPECT_EQ(rig_.ask("get k", resp::Version::Three).bytes, three) << expression;
  }
}

TEST_F(RedisScriptsTest, WhatIsNoReplyIsAnErrorOfTheRoute) {
  for (const char* result : {"nil", "'half'", R"('+OK\r\n+OK\r\n')", "7", "{}", "error('oh')",
                             "rctx:enqueue_and_wait(mcp.request('mg k v\\r\\n'), a)"}) {
    rig_.pools["a"].answer_at_once = "EN\r\n";
    load(route(std::string("return ") + result));
    EXPECT_EQ(rig_.ask("get k").bytes, "-ERR kvferry: script error in route test\r\n") << result;
  }
}

TEST_F(RedisScriptsTest, AHandleOfTheOtherProtocolIsAnErrorReply) {
  load(route("return rctx:enqueue_and_wait(req, a)"));
  EXPECT_TRUE(rig_.ask("get k").bytes.starts_with("-ERR kvferry: "));
  EXPECT_TRUE(rig_.pools["a"].received.empty());
}

TEST_F(RedisScriptsTest, ATransactionIsOneRequestToOneHandle) {
  load(
      route("if req:nblock() == 2 and req:block(1):key() == 'k' and req:key() == 'k' then "
            "return rctx:enqueue_and_wait(req, r) end return nil"));
  const test::Outcome& outcome = rig_.run_block({"set k 1", "get k"});
  EXPECT_EQ(rig_.redis_pools["r"].received, Texts{"multi; set k 1; get k"});
  rig_.redis_pools["r"].answer("*0\r\n");
  EXPECT_EQ(outcome.bytes, "*0\r\n");
  load(route("rctx:enqueue(req, r) rctx:enqueue(req, s) rctx:wait_cond(2) return rctx:result(r)"));
  EXPECT_EQ(rig_.run_block({"set k 1"}).bytes, "-ERR kvferry: script error in route test\r\n");
}

TEST_F(RedisScriptsTest, ACommandOfSeveralKeysMayRunOnceForEach) {
  load(R"(
    function mcp_config_routes(pools)
      mcp.attach(mcp.RESP_MGET, function(req) return mcp.resp_array{ req:key() .. "!" } end, nil,
                 { split = "key" })
      mcp.attach(mcp.RESP_DEL, function(req) return mcp.resp_int(req:nkeys()) end)
    end)");
  EXPECT_EQ(rig_.ask("mget a b").bytes, "*2\r\n" + bulk("a!") + bulk("b!"));
  EXPECT_EQ(rig_.ask("del a b c").bytes, ":3\r\n");
}

TEST_F(RedisScriptsTest, ARouterDividesByKeysAndCommands) {
  load(R"(
    function mcp_config_routes(pools)
      local function direct(pool)
        local fg = mcp.funcgen_new()
        local h = fg:new_handle(pool)
        fg:ready({ n = "direct", f = function(rctx)
          return function(req) return rctx:enqueue_and_wait(req, h) end
        end })
        return fg
      end
      local no = mcp.funcgen_new()
      no:ready({ n = "no", f = function() return function() return mcp.resp_error("ERR no") end end })
      mcp.attach(mcp.RESP_ANY, mcp.router_new({
        mode = "prefix", stop = ":",
        map = { r = direct(pools.r), w = { [mcp.RESP_ANY_WRITE] = no, ["redis:get"] = direct(pools.r) } },
        default = direct(pools.s),
      }))
    end)");
  rig_.redis_pools["r"].answer_at_once = "*1\r\n" + bulk("r");
  rig_.redis_pools["s"].answer_at_once = "*1\r\n" + bulk("s");
  EXPECT_EQ(rig_.ask("mget r:1 x r:2").bytes.substr(0, 4), "-BAD") << "r says one for two keys";
  EXPECT_EQ(rig_.ask("mget r:1 x").bytes, "*2\r\n" + bulk("r") + bulk("s"));
  EXPECT_EQ(rig_.ask("set w:1 x").bytes, "-ERR no\r\n");
  EXPECT_EQ(rig_.ask("strlen w:1").bytes, "*1\r\n" + bulk("s"));
  EXPECT_EQ(rig_.ask("sinter r:1 x").bytes.substr(0, 10), "-CROSSSLOT");
}

TEST_F(RedisScriptsTest, ARouterTakesTheLongestPrefixAndStripsIt) {
  load(R"(
    function mcp_config_routes(pools)
      local function to(pool)
        local fg = mcp.funcgen_new()
        local h = fg:new_handle(pool)
        fg:ready({ f = function(rctx) return function(req) return rctx:enqueue_and_wait(req, h) end end })
        return fg
      end
      mcp.attach(mcp.RESP_ANY, mcp.router_new({
        mode = "longest", strip = true, map = { user = to(pools.r), ["user:old:"] = to(pools.s) } }))
    end)");
  rig_.redis_pools["r"].answer_at_once = "+r\r\n";
  rig_.redis_pools["s"].answer_at_once = "+s\r\n";
  EXPECT_EQ(rig_.ask("get user:old:1").bytes, "+s\r\n");
  EXPECT_EQ(rig_.ask("get user:new").bytes, "+r\r\n");
  EXPECT_EQ(rig_.ask("get other").bytes, "-ERR kvferry: no route for this request\r\n");
  EXPECT_EQ(rig_.redis_pools["s"].received, Texts{"get 1"});
  EXPECT_EQ(rig_.redis_pools["r"].received, Texts{"get :new"});
}

TEST_F(RedisScriptsTest, EveryAllocationMayFail) {
  if (!kCanFailAllocations) {
    GTEST_SKIP() << "only a debug build can make allocations fail; ./test --all has one";
  }
  load(
      route("local t = { req:key(), req:raw_line() } local res = rctx:enqueue_and_wait(req, r) "
            "t[3] = res:value() return mcp.resp_bulk(t[3])"));
  int failed = 0;
  int served = 0;
  for (std::uint64_t n = 1; n <= 300 && served < 3; ++n) {
    rig_.state.vm().heap().fail_allocation_for_test(n);
    const test::Outcome& outcome = rig_.ask("get key");
    if (!outcome.is_done) {
      rig_.redis_pools["r"].answer(bulk("a value that takes an allocation"));
    }
    ASSERT_TRUE(outcome.is_done) << n;
    served += outcome.bytes.starts_with('$') ? 1 : 0;
    failed += outcome.bytes.starts_with("-ERR kvferry: ") ? 1 : 0;
    EXPECT_EQ(rig_.stats.active.get(), 0U) << n;
    rig_.state.vm().heap().fail_allocation_for_test(0);
  }
  EXPECT_GT(failed, 0) << "the test must reach allocations of the script";
  EXPECT_EQ(served, 3);
}

TEST_F(RedisScriptsTest, InspectorsLookAtCommandsAndReplies) {
  const std::string look =
      "mcp.req_inspector_new({ t = 'cmdis', cmd = 'SET' }, { t = 'keybegin', str = 'user:' }, "
      "{ t = 'argis', idx = 3, str = 'v' }, { t = 'argbegin', idx = 2, str = 'us' }, "
      "{ t = 'argint', idx = 5 }, { t = 'argint', idx = 4 }, { t = 'argint', idx = 9 }, "
      "{ t = 'hasword', str = 'nx' }, { t = 'hasword', str = 'xx' })(req)";
  EXPECT_EQ(tell(look, "set user:1 v EX 60 NX"),
            "true true true true true 60 true nil false nil true false");
  EXPECT_EQ(
      tell("mcp.req_inspector_new({ t = 'cmdis', cmd = 'object freq' })(req)", "object freq k"),
      "true");
  const std::string judge =
      "mcp.res_inspector_new({ t = 'restype' }, { t = 'resint' }, "
      "{ t = 'reserr', code = 'WRONGTYPE' })(res)";
  EXPECT_EQ(tell_of_reply(judge, "incr k", ":42\r\n"), "3 42 false");
  EXPECT_EQ(tell_of_reply(judge, "incr k", "-WRONGTYPE no\r\n"), "2 nil true");
  EXPECT_EQ(tell_of_reply(judge, "get k", "$-1\r\n"), "5 nil false");
}

TEST_F(RedisScriptsTest, MutatorsWriteCommands) {
  const std::pair<const char*, const char*> cases[] = {
      {"{ t = 'cmdset', cmd = 'SET' }, { t = 'keycopy', idx = 1 }, { t = 'valcopy', idx = 1 }, "
       "{ t = 'argset', val = 'EX' }, { t = 'argcopy', idx = 2 }",
       "SET user:1 v EX 7"},
      {"{ t = 'cmdcopy', idx = 1 }, { t = 'keycopy', idx = 1 }, { t = 'keytrim', left = 5 }, "
       "{ t = 'keyprefix', val = 'u/' }, { t = 'argadd', val = 'x' }",
       "set u/1 x"},
      {"{ t = 'cmdset', cmd = 'redis:DEL' }, { t = 'keyset', val = 'k' }", "DEL k"},
  };
  for (const auto& [steps, sent] : cases) {
    load(route(std::string("mcp.req_mutator_new(") + steps +
               ")(q, req, 7) return rctx:enqueue_and_wait(q, r)"));
    rig_.redis_pools["r"].answer_at_once = "+OK\r\n";
    EXPECT_EQ(rig_.ask("set user:1 v").bytes, "+OK\r\n") << steps;
    EXPECT_EQ(rig_.redis_pools["r"].take(), Texts{sent});
  }
}

TEST_F(RedisScriptsTest, MutatorsWriteReplies) {
  const std::pair<const char*, const char*> cases[] = {
      {"{ t = 'resok' }", "+OK\r\n"},
      {"{ t = 'resbulk', idx = 1 }", "$1\r\nv\r\n"},
      {"{ t = 'resbulk', val = 'text' }", "$4\r\ntext\r\n"},
      {"{ t = 'resint', val = 5 }", ":5\r\n"},
      {"{ t = 'resnull' }", "$-1\r\n"},
      {"{ t = 'resnull', idx = 1 }", "$-1\r\n"},
      {"{ t = 'reserr', code = 'READONLY', msg = 'not here' }", "-READONLY not here\r\n"},
  };
  for (const auto& [step, reply] : cases) {
    load(route(std::string("local res = rctx:response_new() mcp.res_mutator_new(") + step +
               ")(res, req) return res"));
    EXPECT_EQ(rig_.ask("set user:1 v").bytes, reply) << step;
  }
}

TEST_F(RedisScriptsTest, ChannelsHavePoolsOfTheirOwn) {
  load(R"(
    function mcp_config_routes(pools)
      mcp.attach(mcp.RESP_ANY, function() return mcp.resp_simple("function") end)
      mcp.channel_pool("news:", pools.r)
      mcp.channel_pool("news:local:", pools.s)
    end)");
  rig_.redis_pools["r"].answer_at_once = ":1\r\n";
  rig_.redis_pools["s"].answer_at_once = ":2\r\n";
  EXPECT_EQ(rig_.ask("publish news:a x").bytes, ":1\r\n");
  EXPECT_EQ(rig_.ask("spublish news:local:a x").bytes, ":2\r\n");
  EXPECT_EQ(rig_.ask("publish other x").bytes, "+function\r\n");
  call::Target& target = rig_.state.hooks().target("");
  EXPECT_EQ(target.hub("news:a"), &rig_.redis_pools["r"].messages);
  EXPECT_EQ(target.hub("news:local:a"), &rig_.redis_pools["s"].messages);
  EXPECT_EQ(target.hub("other"), nullptr) << "only a function knows where they go";
  load("function mcp_config_routes(pools) mcp.channel_pool(nil, pools.s) end");
  EXPECT_EQ(target.hub("other"), &rig_.redis_pools["s"].messages) << "a load replaces all of them";
  EXPECT_EQ(target.hub("news:a"), &rig_.redis_pools["s"].messages);
  EXPECT_FALSE(rig_.load("function mcp_config_routes(pools) mcp.channel_pool('x', pools.a) end"));
}

TEST_F(RedisScriptsTest, AFunctionThatOnlyForwardsLeadsSubscribersToo) {
  load(route("return rctx:enqueue_and_wait(req, r)"));
  EXPECT_EQ(rig_.state.hooks().target("").hub("c"), &rig_.redis_pools["r"].messages);
}

TEST_F(RedisScriptsTest, ABridgeSpeaksToMemcached) {
  load(R"(
    function mcp_config_routes(pools)
      mcp.attach(mcp.RESP_ANY, mcp.bridge(pools.a))
      mcp.attach(mcp.CMD_ANY_STORAGE, mcp.bridge(pools.r, { flags = "prefix" }))
    end)");
  const test::Outcome& value = rig_.ask("get k");
  rig_.pools["a"].answer("VALUE k 0 1\r\nx\r\nEND\r\n");
  EXPECT_EQ(value.bytes, "$1\r\nx\r\n");
  EXPECT_EQ(rig_.pools["a"].take(), Texts{"get k\r\n"});
  const test::Outcome& stored = rig_.send("set k 0 60 1\r\nx\r\n");
  EXPECT_EQ(rig_.redis_pools["r"].take(), Texts{"SET k x EX 60"});
  rig_.redis_pools["r"].answer("+OK\r\n");
  EXPECT_EQ(stored.bytes, "STORED\r\n");
  EXPECT_FALSE(rig_.load("function mcp_config_routes(p) mcp.bridge(p.r, { flags = 'x' }) end"));
}

}  // namespace
}  // namespace kvferry::lua::redis_scripts_test
