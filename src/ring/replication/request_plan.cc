#include "ring/replication/request_plan.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "protocol/redis_commands/command_table.h"
#include "protocol/redis_commands/effect.h"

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

/// Reads whose replies differ between copies that are equal. Time to live in seconds is the same
/// nearly always, and worth a quorum.
bool is_own_matter(const Command& command) {
  constexpr std::array<std::string_view, 3> kMaps = {"hgetall", "hkeys", "hvals"};
  return command.name != "ttl" &&
         (has_word(redis::facts(command).tips, "nondeterministic_output") ||
          std::ranges::find(kMaps, command.name) != kMaps.end());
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
  trait.is_own_rack = !redis::may_change_data(command) && is_own_matter(command);
  trait.is_nondeterministic =
      command.is_write() && has_word(redis::facts(command).tips, "nondeterministic_output");
  trait.takes_stricter_level = command.name == "ttl";
  if (command.merge == redis::Merge::KeyedArray) {
    trait.match = ReplyMatch::ByElement;
  } else if (has_word(redis::facts(command).tips, "nondeterministic_output_order")) {
    trait.match = ReplyMatch::Unordered;
  }
  return trait;
}

RequestPlan RequestPlanner::plan(const redis::Request& request, const Levels& levels) const {
  // Commands that only a configuration or a server knows share the id behind those of the table.
  const Trait trait =
      request.command.id < traits_.size() ? traits_[request.command.id] : trait_of(request.command);
  RequestPlan plan;
  plan.reach = trait.reach;
  plan.terms.is_write = redis::changes_data(request);
  plan.terms.is_nondeterministic = trait.is_nondeterministic;
  plan.terms.match = trait.match;
  plan.terms.level = plan.terms.is_write ? levels.write : levels.read;
  if (trait.is_own_rack) {
    plan.terms.level = Consistency::DcOne;
  } else if (trait.takes_stricter_level) {
    plan.terms.level = std::max(levels.read, levels.write);
  }
  plan.terms.fails_over = levels.fails_over && levels.read == Consistency::DcOne;
  return plan;
}

}  // namespace kvferry::ring
