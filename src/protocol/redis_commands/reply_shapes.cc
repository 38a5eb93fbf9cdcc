#include "protocol/redis_commands/reply_shapes.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "protocol/redis_commands/command_table.h"
#include "protocol/redis_commands/packed_word.h"
#include "protocol/resp/integer.h"

namespace kvferry::redis {
namespace {

using Form = ReplyShape::Form;
using Field = ReplyShape::Field;
using When = ShapeRule::When;

constexpr ReplyShape kPlain{};
constexpr ReplyShape kNumber{.form = Form::Number};
constexpr ReplyShape kText{.form = Form::Text};
constexpr ReplyShape kSet{.form = Form::Set};
constexpr ReplyShape kMap{.form = Form::Map};
constexpr ReplyShape kMaps{.inner = &kMap};
constexpr ReplyShape kNumbers{.inner = &kNumber};
constexpr ReplyShape kPairs{.form = Form::Pairs};
constexpr ReplyShape kScores{.form = Form::Pairs, .inner = &kNumber};
constexpr ReplyShape kStreams{.form = Form::PairMap};

// A member and its score, with or without the key before them; a key and several of those.
constexpr ReplyShape kScored{.last = &kNumber};
constexpr ReplyShape kAllScored{.inner = &kScored};
constexpr ReplyShape kKeyAndScored{.last = &kAllScored};

// Places: arrays inside of what is told about a member are coordinates, and nothing else is one.
constexpr ReplyShape kPositions{.inner = &kNumbers};
constexpr ReplyShape kPlaces{.inner = &kPositions};

constexpr Field kGroupFields[] = {{"consumers", &kMaps}};
constexpr ReplyShape kGroup{.form = Form::Map, .fields = kGroupFields};
constexpr ReplyShape kGroups{.inner = &kGroup};
constexpr Field kStreamFields[] = {{"groups", &kGroups}};
constexpr ReplyShape kStream{.form = Form::Map, .fields = kStreamFields};

constexpr Field kFunctionFields[] = {{"flags", &kSet}};
constexpr ReplyShape kFunction{.form = Form::Map, .fields = kFunctionFields};
constexpr ReplyShape kFunctions{.inner = &kFunction};
constexpr Field kLibraryFields[] = {{"functions", &kFunctions}};
constexpr ReplyShape kLibrary{.form = Form::Map, .fields = kLibraryFields};
constexpr ReplyShape kLibraries{.inner = &kLibrary};

constexpr ReplyShape kMapOfMaps{.form = Form::Map, .inner = &kMap};
constexpr Field kRunningFields[] = {{"running_script", &kMap}, {"engines", &kMapOfMaps}};
constexpr ReplyShape kRunning{.form = Form::Map, .fields = kRunningFields};

constexpr ShapeRule kRules[] = {
    {"bzmpop", &kKeyAndScored},
    {"bzpopmax", &kScored},
    {"bzpopmin", &kScored},
    {"client|info", &kText},
    {"client|list", &kText},
    {"cluster|info", &kText},
    {"cluster|nodes", &kText},
    {"config|get", &kMap},
    {"function|list", &kLibraries},
    {"function|stats", &kRunning},
    {"geopos", &kPositions},
    {"georadius", &kPlaces},
    {"georadius_ro", &kPlaces},
    {"georadiusbymember", &kPlaces},
    {"georadiusbymember_ro", &kPlaces},
    {"geosearch", &kPlaces},
    {"hgetall", &kMap},
    {"hrandfield", &kPairs, When::Count, 3},  // Then the fourth can only be WITHVALUES.
    {"info", &kText},
    {"latency|doctor", &kText},
    {"lcs", &kMap},
    {"lolwut", &kText},
    {"memory|doctor", &kText},
    {"memory|malloc-stats", &kText},
    {"memory|stats", &kMapOfMaps},
    {"sdiff", &kSet},
    {"sinter", &kSet},
    {"smembers", &kSet},
    {"spop", &kSet},
    {"sunion", &kSet},
    {"xinfo|consumers", &kMaps},
    {"xinfo|groups", &kMaps},
    {"xinfo|stream", &kStream},
    {"xread", &kStreams},
    {"xreadgroup", &kStreams},
    {"zadd", &kNumber},
    {"zdiff", &kScores, When::WordLast, 2, "withscores"},
    {"zincrby", &kNumber},
    {"zinter", &kScores, When::WordLast, 2, "withscores"},
    {"zmpop", &kKeyAndScored},
    {"zmscore", &kNumbers},
    {"zpopmax", &kScores, When::Count, 2},
    {"zpopmax", &kScored},
    {"zpopmin", &kScores, When::Count, 2},
    {"zpopmin", &kScored},
    {"zrandmember", &kScores, When::Count, 3},  // Then the fourth can only be WITHSCORES.
    {"zrange", &kScores, When::Word, 4, "withscores"},
    {"zrangebyscore", &kScores, When::Word, 4, "withscores"},
    {"zrevrange", &kScores, When::Word, 4, "withscores"},
    {"zrevrangebyscore", &kScores, When::Word, 4, "withscores"},
    {"zscore", &kNumber},
    {"zunion", &kScores, When::WordLast, 2, "withscores"},
};

bool has_word(std::span<const std::string_view> args, std::size_t from, std::string_view word) {
  return from < args.size() &&
         std::ranges::any_of(
             args.subspan(from),
             [word](std::string_view argument) { return equal_letters(argument, word); });
}

bool rule_fits(const ShapeRule& rule, std::span<const std::string_view> args) {
  switch (rule.when) {
    case When::Always:
      return true;
    case When::Count:
      return args.size() > rule.at;
    case When::Word:
      return has_word(args, rule.at, rule.word);
    case When::WordLast: {
      std::int64_t keys = 0;
      return args.size() > 1 && resp::read_integer(args[1], keys) && keys > 0 &&
             static_cast<std::uint64_t>(keys) < args.size() &&
             has_word(args, rule.at + static_cast<std::size_t>(keys), rule.word);
    }
  }
  return false;
}

}  // namespace

std::span<const ShapeRule> shape_rules() noexcept {
  return kRules;
}

const ReplyShape& shape_of(const Command& command,
                           std::span<const std::string_view> args) noexcept {
  /// By the id of the command: its first row; others of it follow.
  static const std::vector<const ShapeRule*> kById = [] {
    std::vector<const ShapeRule*> by_id(command_count() + 1, nullptr);
    for (const ShapeRule& rule : kRules) {
      const ShapeRule*& first = by_id[find_full_name(rule.command)->id];
      first = first == nullptr ? &rule : first;
    }
    return by_id;
  }();
  const ShapeRule* const first = kById[command.id];
  const ShapeRule* const end = std::end(kRules);
  for (const ShapeRule* rule = first;
       rule != nullptr && rule != end && rule->command == first->command; ++rule) {
    if (rule_fits(*rule, args)) {
      return *rule->shape;
    }
  }
  return kPlain;
}

}  // namespace kvferry::redis
