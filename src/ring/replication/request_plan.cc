#include "ring/replication/request_plan.h"

#include <algorithm>
#include <array>
#include <span>
#include <string_view>

#include "protocol/redis_commands/command_table.h"
#include "protocol/redis_commands/effect.h"
#include "protocol/resp/words.h"
#include "ring/replication/scan_cursors.h"

namespace kvferry::ring {
namespace {

using redis::Command;
using redis::KeyRule;
using redis::Routing;

bool has_word(std::string_view words, std::string_view word) {
  while (!words.empty()) {
    const std::string_view first = words.substr(0, words.find(' '));
    if (first == word) {
      return true;
    }
    words.remove_prefix(std::min(words.size(), first.size() + 1));
  }
  return false;
}

struct NamedMatch {
  std::string_view name;
  ReplyMatch match;
};

/// Reads whose replies differ between equal replicas in a way that the table's tips do not
/// describe.
constexpr NamedMatch kTableMatches[] = {
    {"dump", ReplyMatch::Dump},
    {"expiretime", ReplyMatch::ExpirySeconds},
    {"hexpiretime", ReplyMatch::ExpirySeconds},
    {"hgetall", ReplyMatch::UnorderedPairs},
    {"hpexpiretime", ReplyMatch::ExpiryMillis},
    {"hpttl", ReplyMatch::ExpiryMillis},
    {"hscan", ReplyMatch::ScanPageOfPairs},
    {"httl", ReplyMatch::ExpirySeconds},
    {"memory|usage", ReplyMatch::Presence},
    {"pexpiretime", ReplyMatch::ExpiryMillis},
    {"pttl", ReplyMatch::ExpiryMillis},
    {"sscan", ReplyMatch::ScanPage},
    {"ttl", ReplyMatch::ExpirySeconds},
    {"xinfo|consumers", ReplyMatch::ButForIntegers},
    {"xinfo|stream", ReplyMatch::ButForIntegers},
    {"xpending", ReplyMatch::ButForIntegers},
    {"zscan", ReplyMatch::ScanPageOfPairs},
    // Each store builds the graph of a vector set with random numbers.
    {"vinfo", ReplyMatch::ButForIntegers},
    {"vlinks", ReplyMatch::Presence},
    {"vrandmember", ReplyMatch::Length},
    {"vsim", ReplyMatch::Length},
};

ReplyMatch match_of(const Command& command) {
  const auto* const named = std::ranges::find(kTableMatches, command.name, &NamedMatch::name);
  if (named != std::end(kTableMatches)) {
    return named->match;
  }
  const std::string_view tips = redis::facts(command).tips;
  if (command.merge == redis::Merge::KeyedArray) {
    return ReplyMatch::ByElement;
  }
  if (has_word(tips, "nondeterministic_output_order")) {
    return ReplyMatch::Unordered;
  }
  const bool is_random =
      !redis::may_change_data(command) && has_word(tips, "nondeterministic_output");
  return is_random ? ReplyMatch::Length : ReplyMatch::Exact;
}

/// Returns the match for the options of HSCAN or ZSCAN, which may leave the values out.
ReplyMatch scan_match_of(std::span<const std::string_view> args) {
  for (std::size_t at = kCursorWord + 1; at < args.size(); at += 2) {
    if (resp::is_word(args[at], "novalues") || resp::is_word(args[at], "noscores")) {
      return ReplyMatch::ScanPage;
    }
  }
  return ReplyMatch::ScanPageOfPairs;
}

/// SORT does not sort if its BY pattern lacks a '*'. A set then comes in the store's own order.
ReplyMatch sort_match_of(std::span<const std::string_view> args) {
  const auto has_option = [args](std::string_view name, auto accepts) {
    return std::ranges::adjacent_find(args, [&](std::string_view word, std::string_view value) {
             return resp::is_word(word, name) && accepts(value);
           }) != args.end();
  };
  if (!has_option("by",
                  [](std::string_view by) { return by.find('*') == std::string_view::npos; })) {
    return ReplyMatch::Exact;
  }
  return has_option("limit", [](std::string_view) { return true; }) ? ReplyMatch::Length
                                                                    : ReplyMatch::Unordered;
}

/// Commands without a key that leave something behind in every store. The table does not call
/// scripts writes.
bool changes_all(const Command& command) {
  constexpr std::array<std::string_view, 5> kOthers = {"script|load", "script|flush", "script|kill",
                                                       "function|kill", "memory|purge"};
  return command.routing == Routing::Broadcast &&
         (command.is_write() || std::ranges::find(kOthers, command.name) != kOthers.end());
}

}  // namespace

RequestPlanner::RequestPlanner() {
  traits_.reserve(redis::command_count());
  for (const Command& command : redis::all_commands()) {
    traits_.push_back(trait_of(command));
  }
}

RequestPlanner::Trait RequestPlanner::trait_of(const Command& command) {
  Trait trait;
  if (command.key_rule == KeyRule::None) {
    trait.reach =
        changes_all(command) ? RequestPlan::Reach::AllNodes : RequestPlan::Reach::OwnStore;
  }
  // XREADGROUP has no such tip, but its option CLAIM depends on idle times.
  trait.is_nondeterministic =
      command.is_write() && (has_word(redis::facts(command).tips, "nondeterministic_output") ||
                             command.name == "xreadgroup");
  trait.takes_stricter_level = command.name == "ttl";
  trait.match = match_of(command);
  return trait;
}

RequestPlan RequestPlanner::plan(const redis::Request& request, const Levels& levels) const {
  // Commands that only a configuration or a server knows share the id behind those of the table.
  const bool is_in_table = request.command.id < traits_.size();
  const Trait trait = is_in_table ? traits_[request.command.id] : trait_of(request.command);
  RequestPlan plan;
  plan.reach = trait.reach;
  plan.terms.is_write = redis::changes_data(request);
  plan.terms.is_nondeterministic = trait.is_nondeterministic;
  plan.terms.match = trait.match;
  plan.terms.is_cursor =
      trait.match == ReplyMatch::ScanPage || trait.match == ReplyMatch::ScanPageOfPairs;
  if (trait.match == ReplyMatch::ScanPageOfPairs) {
    plan.terms.match = scan_match_of(request.args);
  } else if (request.command.key_rule == KeyRule::Sort && !plan.terms.is_write) {
    plan.terms.match = sort_match_of(request.args);
  }
  plan.terms.level = plan.terms.is_write ? levels.write : levels.read;
  if (trait.takes_stricter_level) {
    plan.terms.level = std::max(levels.read, levels.write);
  }
  plan.terms.fails_over = levels.fails_over && levels.read == Consistency::DcOne;
  return plan;
}

}  // namespace kvferry::ring
