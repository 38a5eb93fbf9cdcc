// The sandbox: what a script can see, what it leaves behind, and that every kind of runaway ends.
#include "store/script/interpreter.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::script::interpreter_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;
constexpr std::size_t kMemoryBytes = std::size_t{32} << 20;

/// Its host answers each command with `answer`, or else with the command's last word.
class Rig final : public Host {
 public:
  virtual ~Rig() = default;

  /// Returns the script's reply, or the name of the limit that has stopped it.
  std::string run(const std::string& body, resp::Version version = resp::Version::Two) {
    std::string reply;
    const Program* program = interpreter_.find(body);
    if (program == nullptr) {
      program = interpreter_.compile(std::make_shared<std::string>(body), {}, reply);
    }
    Ending ending = Ending::Answered;
    if (program != nullptr) {
      reply.clear();
      ending =
          interpreter_.run(*program, {.version = version, .time_limit = time_limit}, *this, reply);
    }
    interpreter_.tidy();
    if (ending == Ending::Answered) {
      return reply;
    }
    EXPECT_EQ(reply, "");
    if (ending == Ending::Interrupted) {
      return "interrupted";
    }
    return ending == Ending::OutOfTime ? "time" : "memory";
  }
  /// Returns the text of a script's string, without the protocol.
  std::string text(const std::string& body) {
    const std::string reply = run(body);
    const std::size_t begin = reply.find('\n') + 1;
    return reply.starts_with('$') ? reply.substr(begin, reply.size() - begin - 2) : reply;
  }

  std::optional<std::string_view> call(Words words, resp::Version version) override {
    ++calls;
    if (words.front() == "interrupt") {
      return std::nullopt;
    }
    echo_.clear();
    resp::ReplyWriter(version, echo_).bulk(words.back());
    return answer.empty() ? echo_ : answer;
  }
  std::optional<bool> allows(Words /*words*/) override { return true; }
  void log(LogLevel /*level*/, Words /*words*/) override {}

  void compile(const std::string& body) {
    std::string error;
    EXPECT_NE(interpreter_.compile(std::make_shared<std::string>(body), {}, error), nullptr);
  }
  void set_memory_limit(std::size_t bytes) { interpreter_.set_memory_limit(bytes); }

  std::string answer;
  TimeLimit time_limit{.cpu = base::Seconds(60), .elapsed = base::Seconds(600)};
  int calls = 0;

 private:
  Interpreter interpreter_{kMemoryBytes};
  std::string echo_;
};

TEST(StoreScriptLua, IsLua51) {
  Rig rig;
  EXPECT_EQ(rig.text("return _VERSION .. ' ' .. 10 / 2"), "Lua 5.1 5");
  EXPECT_EQ(rig.text("return cjson.encode({bit.band(7, 12), cjson.decode('[1.5]')})"), "[4,[1.5]]");
}

/// The limit grows by less than Lua's smallest block, so each allocation that raises the peak fails
/// once.
TEST(StoreScriptLua, SurvivesTheFailureOfEachAllocation) {
  constexpr std::size_t kStepBytes = 16;
  const std::string body =
      "local t = cjson.decode(cjson.encode({redis.call('echo', ('ab'):rep(200)), {1.5}})) "
      "local text = t[1]:gsub('(a)(b)', function(a, b) return b .. a end) "
      "local _, problem = pcall(error, {words = text}) "
      "local next_word = coroutine.wrap(function() for w in problem.words:gmatch('..') do "
      "coroutine.yield(w) end end) "
      "return {next_word(), loadstring('return ...')(('%5s'):format(#text)), {map = {[text] = "
      "t[2]}}}";
  const std::string expected = Rig().run(body);
  ASSERT_THAT(expected, StartsWith("*3\r\n$2\r\nba\r\n"));
  for (const bool is_compiled : {false, true}) {
    Rig rig;
    std::string reply;
    std::size_t bytes = 0;
    for (; reply != expected; bytes += kStepBytes) {
      if (is_compiled) {
        rig.set_memory_limit(kMemoryBytes);
        rig.compile(body);
      }
      rig.set_memory_limit(bytes);
      reply = rig.run(body);
      ASSERT_TRUE(reply == expected || reply == "memory" || reply.ends_with("divide it"))
          << bytes << ": " << reply;
    }
    EXPECT_GT(bytes, 100 * kStepBytes);
  }
}

TEST(StoreScriptLua, SpellsNumbersForCommandsWithAllDigits) {
  Rig rig;
  for (const auto& [number, text] : {std::pair{"0.1", "0.10000000000000001"},
                                     {"2^53", "9007199254740992"},
                                     {"1e17", "1e+17"},
                                     {"-7", "-7"},
                                     {"0", "0"},
                                     {"1/0", "inf"}}) {
    EXPECT_EQ(rig.text(std::string("return redis.call('echo', ") + number + ")"), text);
  }
}

TEST(StoreScriptLua, ConvertsResultsForBothProtocols) {
  Rig rig;
  const std::string body =
      "return {1.9, true, false, {ok = 'a\\nb'}, {double = 0.5}, {map = {k = 'v'}}, "
      "{set = {7}}, {big_number = '12'}, {verbatim_string = {format = 'md', string = 'x'}}, nil, "
      "1}";
  EXPECT_EQ(rig.run(body),
            "*9\r\n:1\r\n:1\r\n$-1\r\n+a b\r\n$3\r\n0.5\r\n*2\r\n$1\r\nk\r\n$1\r\nv\r\n*1\r\n:1\r\n"
            "$2\r\n12\r\n$1\r\nx\r\n");
  EXPECT_EQ(rig.run(body, resp::Version::Three),
            "*9\r\n:1\r\n:1\r\n_\r\n+a b\r\n,0.5\r\n%1\r\n$1\r\nk\r\n$1\r\nv\r\n~1\r\n:1\r\n(12\r\n"
            "=5\r\nmd :x\r\n");
  EXPECT_EQ(rig.run("redis.setresp(3) return false", resp::Version::Three), "#f\r\n");
}

TEST(StoreScriptLua, ReturnsTheRepliesOfCommandsUnchanged) {
  Rig rig;
  rig.answer = "*5\r\n:7\r\n$-1\r\n+OK\r\n-ERR no\r\n*1\r\n$0\r\n\r\n";
  EXPECT_EQ(rig.run("return redis.call('get')"), rig.answer);
  rig.answer = "-WRONG no\r\n";
  EXPECT_EQ(rig.run("return redis.pcall('get')"), rig.answer);
  EXPECT_EQ(rig.text("return select(2, pcall(redis.call, 'get'))"), "WRONG no");
  EXPECT_EQ(rig.run("\nredis.call('get')"),
            "-WRONG no script: " + redis::ScriptDigest::of("\nredis.call('get')").text() +
                ", on @user_script:2.\r\n");
}

TEST(StoreScriptLua, ReachesNothingOutsideTheState) {
  Rig rig;
  for (const std::string name : {"os", "io", "debug", "require", "package", "dofile", "loadfile",
                                 "print", "newproxy", "getfenv", "setfenv", "module"}) {
    EXPECT_THAT(rig.run("return " + name), HasSubstr("nonexistent global variable '" + name));
  }
  EXPECT_THAT(rig.run("return cmsgpack"), HasSubstr("kvferry ring init --store managed"));
  EXPECT_THAT(rig.text("return select(2, loadstring(string.dump(function() end)))"),
              HasSubstr("unexpected symbol"));
  EXPECT_THAT(rig.text("local code = {string.dump(function() end)} "
                       "return select(2, load(function() return table.remove(code) end))"),
              HasSubstr("unexpected symbol"));
  EXPECT_THAT(rig.run("\x1bLuaQ"), StartsWith("ERR Error compiling script"));
}

TEST(StoreScriptLua, CannotWriteToASharedTable) {
  Rig rig;
  for (const char* const body :
       {"x = 1", "KEYS = 1", "redis.call = 1", "string.rep = 1", "cjson.x = 1", "coroutine.x = 1",
        "_G._G.x = 1", "rawset(_G, 'x', 1)", "rawget(_G, 'math').x = 1", "setmetatable(bit, {})",
        "table.insert(table, 1)", "getmetatable('').__index = 1", "getmetatable('').__index.x = 1",
        "getmetatable(_G).__index = 1", "select(2, pairs(redis)).x = 1", "loadstring('x = 1')()",
        "coroutine.wrap(function() x = 1 end)()",
        "for k, v in pairs(_G) do if k == 'table' then v.x = 1 end end"}) {
    EXPECT_THAT(rig.run(body), HasSubstr("Attempt to modify a readonly table")) << body;
  }
}

TEST(StoreScriptLua, ForgetsTheSettingsOfAScript) {
  Rig rig;
  EXPECT_EQ(rig.text("cjson.encode_number_precision(2) return cjson.encode(1/3)"), "0.33");
  EXPECT_EQ(rig.text("return cjson.encode(1/3)"), "0.33333333333333");
  EXPECT_EQ(rig.run("return collectgarbage('setpause', 900)"), ":200\r\n");
  EXPECT_EQ(rig.run("return collectgarbage('setpause', 900)"), ":200\r\n");
  EXPECT_EQ(rig.text("math.randomseed(7) return tostring(math.random())"), "0.26644419658298");
  const std::string draw = "return math.random() .. ' ' .. math.random()";
  const std::string first = rig.text(draw);
  rig.run("math.randomseed(7) math.random()");
  EXPECT_NE(rig.text(draw), first);
}

TEST(StoreScriptLua, MatchesPatternsAsLua51) {
  Rig rig;
  EXPECT_EQ(rig.text("return (string.gsub('abc', '%w*', 'x'))"), "xx");
  EXPECT_EQ(rig.text("return (('a b'):gsub('(%a)', '%1%0%-'))"), "aa- bb-");
  EXPECT_EQ(rig.text("return (('abc'):gsub('', '.', 3))"), ".a.b.c");
  EXPECT_EQ(rig.text("return table.concat({string.find('a:12', '(%d+)$')}, ' ')"), "3 4 12");
  EXPECT_EQ(rig.run("return string.find('abc', '', 10)"), ":4\r\n");
  EXPECT_EQ(rig.text("local t = {} for w in ('a,b'):gmatch('[^,]*') do t[#t + 1] = w end "
                     "return table.concat(t, '|')"),
            "a||b|");
}

TEST(StoreScriptLua, InsertsAndRemovesElements) {
  EXPECT_EQ(Rig().text("local t = {1, 2} table.insert(t, 1, 'a') table.insert(t, 'z') "
                       "return table.remove(t, 2) .. table.remove(t) .. table.concat(t) .. "
                       "select('#', table.remove(t, 9))"),
            "1za20");
}

TEST(StoreScriptLua, AnswersArgumentsThatOverflowInLuasLibraries) {
  Rig rig;
  EXPECT_EQ(rig.text("return bit.tohex(65535, -2147483648)"), "0000FFFF");
  EXPECT_EQ(rig.text("return bit.tohex(65535, 2147483648)"), "0000FFFF");
  EXPECT_THAT(rig.run("return unpack({1}, -2, 2147483647)"), HasSubstr("too many results"));
  EXPECT_EQ(rig.run("return unpack({1}, -2147483648, -2147483648)"), "$-1\r\n");
  EXPECT_EQ(rig.text("return string.rep('', 2147483647)"), "");
  EXPECT_THAT(rig.run("error({})"), StartsWith("-ERR unknown error script:"));
  EXPECT_THAT(rig.run("local function f() return 1 + f() end f()"), HasSubstr("stack overflow"));
  EXPECT_THAT(rig.run("local function f() ('a'):gsub('a', f) end f()"), HasSubstr("overflow"));
  EXPECT_THAT(rig.run("return ('a'):rep(9999):find(('a?'):rep(9999))"), HasSubstr("too complex"));
  EXPECT_THAT(rig.run("local t = {} t[1] = t return t"), HasSubstr("-ERR reached lua stack limit"));
}

TEST(StoreScriptLua, WritesAsManyElementsOfAWeakTableAsItHasAnnounced) {
  Rig rig;
  const std::string reply = rig.run(
      "local t, kept = setmetatable({}, {__mode = 'v'}), {} "
      "for i = 1, 5000 do kept[i] = {} t[i] = kept[i] end return {map = t}");
  EXPECT_THAT(reply, StartsWith("*10000\r\n"));
  EXPECT_EQ(std::ranges::count(reply, '\n'), 10001);
}

TEST(StoreScriptLua, CallsNoCommandAfterAnInterruption) {
  Rig rig;
  EXPECT_EQ(rig.run("pcall(redis.pcall, 'interrupt') redis.call('set')"), "interrupted");
  EXPECT_EQ(rig.run("xpcall(function() redis.call('interrupt') end, type) redis.pcall('set')"),
            "interrupted");
  EXPECT_EQ(rig.calls, 2);
}

class StoreScriptRunaway : public testing::TestWithParam<const char*> {};

TEST_P(StoreScriptRunaway, IsStoppedAndTheNextScriptRuns) {
  Rig rig;
  rig.time_limit.cpu = base::Millis(50);
  EXPECT_THAT(rig.run(GetParam()), testing::AnyOf("time", "memory"));
  EXPECT_EQ(rig.run("return 1"), ":1\r\n");
}

INSTANTIATE_TEST_SUITE_P(
    All, StoreScriptRunaway,
    testing::Values(
        "while true do pcall(function() while true do end end) end",
        "local function spin() while true do end end xpcall(spin, spin)",
        "local function f() for i = 1, 9 do coroutine.resume(coroutine.create(f)) end end f()",
        "return ('a'):rep(99):find(('a*'):rep(30) .. 'b')",
        "local a = ('\\0'):rep(4e6) local b = a .. 'x' while a < b do end",
        "local s, t = ('\\0'):rep(1e6), {} for i = 1, 1e5 do t[i] = s end table.sort(t)",
        "table.insert({}, -2147483000, 1)",
        "local t = {} for i = 1, 4095 do t['k' .. i] = 1 end table.insert(t, -1e7, 1)",
        "loadstring(('do local function f(a) return ' .. ('a and '):rep(6e4) .. 'a end end "
        "'):rep(9))",
        "while true do pcall(string.rep, 'x', 1e9) end",
        "local s = 'x' while true do pcall(function() s = s .. s end) end",
        "local t = {} for i = 1, 1e9 do t[i] = {} end",
        "local t = {'x'} for i = 1, 60 do t = {t, t} end return t",
        "local t = {'x'} for i = 1, 60 do t = {t, t} end return cjson.encode(t)",
        "cjson.encode_sparse_array(false, 0) return cjson.encode({[2^30] = 1})"));

}  // namespace
}  // namespace kvferry::script::interpreter_test
