// Every write that the server itself lists has a form in write_forms.h, and a follower that applies
// it ends equal to the leader or reports the keys that it must copy, however late it is.
#include <chrono>
#include <map>
#include <set>
#include <thread>

#include "core/protocol/resp/reply_cursor.h"
#include "ring/stores/redis_log/redis_words.h"
#include "tests/unit/ring/stores/redis_log/redis_log_rig.h"
#include "tests/unit/ring/stores/redis_log/write_forms.h"

namespace kvferry::convergence::command_table_test {
namespace {

using redis_log_rig::Line;
using redis_log_rig::LogNode;
using testing::IsEmpty;
using Names = std::set<std::string>;

enum class Way : std::uint8_t { Plain, Transaction, Script };
/// What has expired between the leader's execution and the follower's.
enum class Expired : std::uint8_t { Nothing, Keys, Fields };

std::vector<std::string_view> elements_in(std::string_view array) {
  std::vector<std::string_view> elements;
  resp::split_array(array, elements);
  return elements;
}

std::string lower(std::string_view word) {
  std::string text;
  std::ranges::transform(word, std::back_inserter(text), resp::small_letter);
  return text;
}

void add_options(const std::string& command, std::string_view documented, Names& names) {
  for (const std::string_view argument : elements_in(value_named(documented, "arguments"))) {
    if (const auto token = resp::bulk_of(value_named(argument, "token"))) {
      names.insert(command + " " + std::string(*token));
    }
    add_options(command, argument, names);
  }
}

/// Adds "set", "set NX" and so on for the writes in a reply to COMMAND.
void add_writes(const LogNode& node, std::string_view commands, Names& names) {
  for (const std::string_view command : elements_in(commands)) {
    const std::vector<std::string_view> facts = elements_in(command);
    const std::string name = lower(resp::bulk_of(facts.at(0)).value());
    const auto is_unlogged = [&name](std::string_view other) { return other == name; };
    if (facts.at(2).find("+write\r\n") != std::string_view::npos &&
        std::ranges::none_of(write_forms::kUnlogged, is_unlogged)) {
      names.insert(name);
      add_options(name, elements_in(node.ask({"COMMAND", "DOCS", name})).at(1), names);
    }
    add_writes(node, facts.back(), names);
  }
}

/// Runs all forms in one batch, each on keys of its own, and then lets a follower apply them.
class Trial {
 public:
  Trial(Way way, Expired expired) {
    leader_.ask("SET dumped 1");
    payload_ = resp::bulk_of(leader_.ask("DUMP dumped")).value();
    leader_.ask("DEL dumped");
    for (std::size_t form = 0; form < std::size(write_forms::kForms); ++form) {
      add_form(form, way, expired);
    }
    replies_ = leader_.lead(lines_);
    leader_.ask({"SET", "clock", "1", "PX", kLifetimeMs});
    while (leader_.ask("EXISTS clock") != ":0\r\n") {
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
  }

  /// Returns the commands and options that have run without an error.
  Names covered() const {
    Names names(std::begin(write_forms::kUnlogged), std::end(write_forms::kUnlogged));
    for (const auto& [reply_at, line] : known_) {
      EXPECT_THAT(replies_.at(reply_at), testing::Not(testing::StartsWith("-"))) << line[0];
      const std::string name = lower(line[0] == "XGROUP" ? line[0] + "|" + line[1] : line[0]);
      names.insert(name);
      for (const std::string& word : line) {
        names.insert(name + " " + word);
      }
    }
    return names;
  }

  /// Changes the command of each effect that has `old`, as a fault of RedisEffects would.
  void break_effects(std::string_view old, std::string_view wrong) {
    std::string& effects = leader_.executed.steps[0].effects;
    for (std::size_t at = effects.find(old); at != std::string::npos; at = effects.find(old, at)) {
      effects.replace(at, old.size(), wrong);
    }
  }

  /// Fills `copied` and `unequal`.
  void follow() {
    const LogApplied applied = follower_.follow(leader_);
    ASSERT_EQ(applied.outcome, StoreOutcome::Done) << follower_.reason;
    // A server shows a hash whose fields have all expired until it has collected them.
    for (LogNode* const node : {&leader_, &follower_}) {
      for (const std::string& key : node->scan_all()) {
        while (node->ask({"HGETALL", key}) == "*0\r\n" && node->ask({"EXISTS", key}) == ":1\r\n") {
          std::this_thread::sleep_for(std::chrono::milliseconds(20));
        }
      }
    }
    Names names = leader_.scan_all();
    names.merge(follower_.scan_all());
    for (const std::size_t missed : applied.missed) {
      for (const EffectKey& key : leader_.effects.at(missed).keys) {
        names.erase(std::string(key.name));
        copied.insert(form_of(key.name));
      }
    }
    const std::vector<std::string> keys(names.begin(), names.end());
    const Inspection expected = leader_.inspect(keys, Detail::WithDigest);
    const Inspection found = follower_.inspect(keys, Detail::WithDigest);
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const Line times{"HPEXPIRETIME", keys[i], "FIELDS", "3", "a", "b", "c"};
      if (KeyState::fields(found.keys.at(i)) != KeyState::fields(expected.keys.at(i)) ||
          follower_.ask(times) != leader_.ask(times)) {
        unequal.insert(form_of(keys[i]));
      }
    }
  }

  const LogNode& leader() const { return leader_; }

  Names copied;   // The forms for which the follower must copy keys.
  Names unequal;  // Those that have left a difference which it has not reported.

 private:
  static constexpr const char* kLifetimeMs = "100";

  static std::string form_of(std::string_view key) {
    return write_forms::kForms[std::stoul(std::string(key))];
  }

  Line line_of(std::size_t form, const char* text) const {
    Line line(text + (text[0] == '!' ? 1 : 0));
    for (std::string& word : line) {
      word = word == "PAYLOAD" ? payload_ : word[0] == '@' ? std::to_string(form) + word : word;
    }
    return line;
  }

  /// Asks a plain server whether it accepts the call.
  bool is_known(const Line& line, const std::vector<Line>& setup) {
    for (const Line& one : setup) {
      plain_.ask(rig::words(one));
    }
    return !plain_.ask(rig::words(line)).starts_with('-');
  }

  void add_form(std::size_t form, Way way, Expired expired) {
    const Line line = line_of(form, write_forms::kForms[form]);
    std::vector<Line> setup;
    Names keys;
    for (const char* const text : write_forms::kKeys) {
      const Line one = line_of(form, text);
      const std::string& key = *std::ranges::find_if(
          one, [](const std::string& word) { return word.find('@') != std::string::npos; });
      if (std::ranges::count(line, key) != 0) {
        setup.push_back(one);
        keys.insert(key);
      }
    }
    Line call = line;
    if (way == Way::Script) {
      call.insert(call.begin(), {"EVAL", "return redis.call(unpack(ARGV))", "0"});
    }
    if (!is_known(call, setup)) {
      return;
    }
    for (const std::string& key : keys) {
      if (expired == Expired::Keys) {
        setup.push_back({"PEXPIRE", key, kLifetimeMs});
      } else if (expired == Expired::Fields && (key.ends_with("@h") || key.ends_with("@mixed"))) {
        setup.push_back({"HPEXPIRE", key, kLifetimeMs, "FIELDS", "2", "a", "b"});
      }
    }
    lines_.insert(lines_.end(), setup.begin(), setup.end());
    request_count_ += setup.size();
    if (way == Way::Transaction) {
      lines_.insert(lines_.end(), {"MULTI", "GET none", call, "EXEC"});
      ++request_count_;
    } else {
      lines_.push_back(call);
    }
    known_.emplace(request_count_++, line);
  }

  LogNode leader_;
  LogNode follower_;
  rig::ServerProcess plain_{"redis-server"};
  std::string payload_;
  std::vector<Line> lines_;
  std::size_t request_count_ = 0;
  std::map<std::size_t, Line> known_;  // By the index of the reply.
  std::vector<std::string> replies_;
};

using RedisEffectsOfTheServersTable = testing::TestWithParam<Way>;
INSTANTIATE_TEST_SUITE_P(Ways, RedisEffectsOfTheServersTable,
                         testing::Values(Way::Plain, Way::Transaction, Way::Script));

TEST_P(RedisEffectsOfTheServersTable, CoverEveryWriteAndCopyOnlyWhatIsListed) {
  Trial trial(GetParam(), Expired::Nothing);
  Names missing;
  add_writes(trial.leader(), trial.leader().ask("COMMAND"), missing);
  ASSERT_TRUE(missing.contains("set KEEPTTL"));
  std::erase_if(missing, [all = trial.covered()](const auto& name) { return all.contains(name); });
  // Redis 7.0 has no blocking commands in scripts.
  std::erase_if(missing, [](const std::string& name) {
    return GetParam() == Way::Script &&
           (name.starts_with("bl") || name.starts_with("br") || name.starts_with("bz"));
  });
  EXPECT_THAT(missing, IsEmpty()) << "add these to write_forms.h";
  trial.follow();
  EXPECT_THAT(trial.unequal, IsEmpty());
  std::erase_if(trial.copied, [](const std::string& form) { return form.starts_with('!'); });
  EXPECT_THAT(trial.copied, IsEmpty());
}

TEST_P(RedisEffectsOfTheServersTable, LeaveNoHiddenDifferenceAfterKeysHaveExpired) {
  Trial trial(GetParam(), Expired::Keys);
  trial.follow();
  EXPECT_THAT(trial.unequal, IsEmpty());
}

TEST_P(RedisEffectsOfTheServersTable, LeaveNoHiddenDifferenceAfterFieldsHaveExpired) {
  if (LogNode().ask("HTTL h FIELDS 1 a").starts_with('-')) {
    GTEST_SKIP() << "this redis-server has no expiry of hash fields";
  }
  Trial trial(GetParam(), Expired::Fields);
  trial.follow();
  EXPECT_THAT(trial.unequal, IsEmpty());
}

TEST(RedisEffectsThatAreBroken, FailTheComparison) {
  Trial trial(Way::Plain, Expired::Nothing);
  trial.break_effects("$6\r\nLPUSHX", "$6\r\nRPUSHX");
  trial.follow();
  EXPECT_THAT(trial.unequal, testing::ElementsAre("LPUSHX @l 4"));
}

}  // namespace
}  // namespace kvferry::convergence::command_table_test
