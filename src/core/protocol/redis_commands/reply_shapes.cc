#include "core/protocol/redis_commands/reply_shapes.h"

#include <algorithm>
#include <cstddef>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/packed_word.h"
#include "core/protocol/resp/integer.h"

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
constexpr ReplyShape kMapOfNumbers{.form = Form::Map, .inner = &kNumber};
constexpr ReplyShape kPairs{.form = Form::Pairs};
constexpr ReplyShape kScores{.form = Form::Pairs, .inner = &kNumber};
constexpr ReplyShape kStreams{.form = Form::PairMap};

// Sorted sets: a member and its score, possibly after the key; or a key and a list of such pairs.
constexpr ReplyShape kScored{.last = &kNumber};
constexpr ReplyShape kAllScored{.inner = &kScored};
constexpr ReplyShape kKeyAndScored{.last = &kAllScored};

// Geo replies: within a member's entry, the only nested array is its pair of coordinates.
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
    {Id::Arinfo, &kMapOfNumbers},
    {Id::Bzmpop, &kKeyAndScored},
    {Id::Bzpopmax, &kScored},
    {Id::Bzpopmin, &kScored},
    {Id::ClientInfo, &kText},
    {Id::ClientList, &kText},
    {Id::ClusterInfo, &kText},
    {Id::ClusterNodes, &kText},
    {Id::ConfigGet, &kMap},
    {Id::FunctionList, &kLibraries},
    {Id::FunctionStats, &kRunning},
    {Id::Geopos, &kPositions},
    {Id::Georadius, &kPlaces},
    {Id::GeoradiusRo, &kPlaces},
    {Id::Georadiusbymember, &kPlaces},
    {Id::GeoradiusbymemberRo, &kPlaces},
    {Id::Geosearch, &kPlaces},
    {Id::Hgetall, &kMap},
    {Id::Hrandfield, &kPairs, When::Count, 3},  // Then the fourth can only be WITHVALUES.
    {Id::Increx, &kNumbers},
    {Id::Info, &kText},
    {Id::LatencyDoctor, &kText},
    {Id::Lcs, &kMap},
    {Id::Lolwut, &kText},
    {Id::MemoryDoctor, &kText},
    {Id::MemoryMallocStats, &kText},
    {Id::MemoryStats, &kMapOfMaps},
    {Id::Sdiff, &kSet},
    {Id::Sinter, &kSet},
    {Id::Smembers, &kSet},
    {Id::Spop, &kSet},
    {Id::Sunion, &kSet},
    {Id::XinfoConsumers, &kMaps},
    {Id::XinfoGroups, &kMaps},
    {Id::XinfoStream, &kStream},
    {Id::Xread, &kStreams},
    {Id::Xreadgroup, &kStreams},
    {Id::Zadd, &kNumber},
    {Id::Zdiff, &kScores, When::WordLast, 2, "withscores"},
    {Id::Zincrby, &kNumber},
    {Id::Zinter, &kScores, When::WordLast, 2, "withscores"},
    {Id::Zmpop, &kKeyAndScored},
    {Id::Zmscore, &kNumbers},
    {Id::Zpopmax, &kScores, When::Count, 2},
    {Id::Zpopmax, &kScored},
    {Id::Zpopmin, &kScores, When::Count, 2},
    {Id::Zpopmin, &kScored},
    {Id::Zrandmember, &kScores, When::Count, 3},  // Then the fourth can only be WITHSCORES.
    {Id::Zrange, &kScores, When::Word, 4, "withscores"},
    {Id::Zrangebyscore, &kScores, When::Word, 4, "withscores"},
    {Id::Zrank, &kScored},
    {Id::Zrevrange, &kScores, When::Word, 4, "withscores"},
    {Id::Zrevrangebyscore, &kScores, When::Word, 4, "withscores"},
    {Id::Zrevrank, &kScored},
    {Id::Zscore, &kNumber},
    {Id::Zunion, &kScores, When::WordLast, 2, "withscores"},
};
static_assert(std::ranges::is_sorted(kRules, {}, &ShapeRule::command));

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
  for (const ShapeRule& rule :
       std::ranges::equal_range(kRules, command.id, {}, &ShapeRule::command)) {
    if (rule_fits(rule, args)) {
      return *rule.shape;
    }
  }
  return kPlain;
}

}  // namespace kvferry::redis
