#include "ring/stores/strings/command_plan.h"

#include <algorithm>
#include <span>
#include <utility>

#include "core/base/instant.h"
#include "core/protocol/memcache/effect.h"
#include "core/protocol/memcache/meta_flags.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/protocol/memcache/storage_args.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/set_options.h"
#include "core/protocol/resp/request_writer.h"
#include "core/protocol/resp/words.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/strings/logged_scripts.h"

namespace kvferry::convergence {
namespace {

void plan_redis_set(std::span<const std::string_view> words, CommandPlan& plan) {
  const redis::SetOptions options = redis::set_options_of(words);
  plan.replaces = options.is_plain();
  if (options.is_plain() && !options.is_relative()) {
    plan.change = CommandPlan::Change::Repeats;
    return;
  }
  plan.change = CommandPlan::Change::Stores;
  plan.value = words[2];
  if (options.if_absent || options.if_present) {
    plan.proof = options.if_absent && options.returns_old ? CommandPlan::Proof::Null
                                                          : CommandPlan::Proof::NotNull;
  }
}

/// Whether the command is EVAL or one of its variants. Testing the first letter rules out nearly
/// all other commands at little cost.
bool is_script(std::string_view name, std::string_view text) {
  return !name.empty() && resp::small_letter(name.front()) == 'e' && is_script_command(text);
}

/// Fills in what a Redis command changes. The plan stays empty for an unknown command or a wrong
/// number of arguments, because the store itself refuses those.
void plan_redis_change(std::span<const std::string_view> words, CommandPlan& plan) {
  using enum CommandPlan::Change;
  using redis::Id;
  const redis::Command* const command = redis::find_command(words.front());
  if (command == nullptr ||
      !redis::has_good_count(*command, static_cast<std::uint32_t>(words.size()))) {
    return;
  }
  const redis::CommandId id = command->id;
  if (id == Id::Setnx || id == Id::Msetnx || id == Id::Renamenx || id == Id::Copy) {
    plan.proof = CommandPlan::Proof::NotZero;
  }
  plan.replaces = id == Id::Setex || id == Id::Psetex || id == Id::Mset;
  switch (id) {
    case Id::Set:
      plan_redis_set(words, plan);
      break;
    case Id::Setnx:
    case Id::Setex:
    case Id::Psetex:
    case Id::Getset:
      plan.change = Stores;
      plan.value = words.back();
      break;
    case Id::Del:
    case Id::Unlink:
    case Id::Getdel:
      plan.change = Deletes;
      plan.proof = id == Id::Getdel ? CommandPlan::Proof::NotNull : CommandPlan::Proof::Any;
      break;
    case Id::Append:
    case Id::Setbit:
    case Id::Setrange:
      plan.value = words.back();
      plan.appends = id == Id::Append;
      plan.change = id == Id::Setrange && plan.value.empty() ? None : Edits;
      break;
    case Id::Expire:
    case Id::Expireat:
    case Id::Pexpire:
    case Id::Pexpireat:
    case Id::Persist:
    case Id::Getex:
      plan.change = Touches;
      break;
    case Id::Bitop:
    case Id::Copy:
      plan.change = Computes;
      plan.target = words[2];
      break;
    default:
      plan.change = id == Id::Rename && words[1] == words[2] ? None : Computes;
  }
}

/// Fills in what a memcached meta command changes. Returns the exptime that the command names, or
/// 0.
std::int32_t plan_meta_change(const memcache::Request& request, CommandPlan& plan) {
  using enum CommandPlan::Change;
  const memcache::MetaFlags flags = memcache::parse_meta_flags(request);
  plan.change = Computes;
  plan.flags = flags.client_flags;
  if (request.command == memcache::Command::Mg) {
    plan.change = Touches;
    plan.proof = CommandPlan::Proof::Found;
  } else if (request.command == memcache::Command::Ms) {
    plan.prepends = flags.mode == 'P';
    plan.change = plan.prepends || flags.mode == 'A' ? Edits : Stores;
    plan.replaces = (flags.mode == 0 || flags.mode == 'S') && !flags.has('C');
  } else if (request.command == memcache::Command::Md && !flags.has('x')) {
    plan.change = Deletes;
    plan.proof = flags.has('C') ? CommandPlan::Proof::Stored : CommandPlan::Proof::Any;
  }
  if (flags.has('T') && plan.change != Edits) {
    return flags.exptime;
  }
  // The exptime of the flag N (create on a miss) counts as the item's expiry time only if it is
  // absolute. The flag leaves an existing item unchanged, so using a relative exptime would wrongly
  // move the expiry forward with each request that finds the item.
  return flags.vivify_exptime > base::kRelativeSecondsMax ? flags.vivify_exptime : 0;
}

/// Fills in what a memcached command changes. Returns the exptime that the command names, or 0.
std::int32_t plan_memcached_change(const memcache::Request& request, CommandPlan& plan) {
  using enum CommandPlan::Change;
  const memcache::Command name = request.command;
  plan.proof = CommandPlan::Proof::Stored;
  plan.value = request.value;
  plan.replaces = name == memcache::Command::Set;
  if (memcache::is_meta(name)) {
    return plan_meta_change(request, plan);
  }
  plan.prepends = name == memcache::Command::Prepend;
  if (plan.prepends || name == memcache::Command::Append) {
    plan.change = Edits;
  } else if (memcache::is_storage(name)) {
    const memcache::StorageArgs args = memcache::parse_storage_args(request);
    const bool is_relative = args.exptime > 0 && args.exptime <= base::kRelativeSecondsMax;
    plan.change = name == memcache::Command::Set && !is_relative ? Repeats : Stores;
    plan.flags = args.client_flags;
    return args.exptime;
  } else if (name == memcache::Command::Delete) {
    plan.change = Deletes;
    plan.proof = CommandPlan::Proof::Any;
  } else if (name == memcache::Command::Touch || memcache::is_retrieval(name)) {
    plan.change = Touches;
    plan.proof = CommandPlan::Proof::Found;
    return memcache::parse_touch_args(request).exptime;
  } else {
    plan.change = Computes;
  }
  return 0;
}

}  // namespace

CommandPlan CommandPlanner::plan(std::string_view text, std::optional<std::uint64_t> cas,
                                 bool needs_change) {
  CommandPlan plan;
  if (is_redis_) {
    text_ = text;
    if (!resp::split_words(text, words_) || words_.empty()) {
      plan.error = kMalformedCommandError;
    } else if (is_script(words_.front(), text)) [[unlikely]] {
      plan.change = CommandPlan::Change::Scripted;
    } else if (needs_change) {
      plan_redis_change(words_, plan);
    }
    return plan;
  }
  adapted_.clear();
  plan.error = dialect_.append_client_command(adapted_, text, cas, plan.notes);
  text_ = adapted_;
  if (!plan.error.empty() || !needs_change) {
    return plan;
  }
  memcache::RequestParser parser({.stream_bytes_min = memcache::kValueBytesMax});
  const auto parsed = parser.parse(text);
  if (memcache::effect_of(parsed.value()) == base::Effect::Read) {
    return plan;
  }
  if (const std::int32_t exptime = plan_memcached_change(parsed.value(), plan); exptime > 0) {
    const std::int64_t from =
        exptime > base::kRelativeSecondsMax ? 0 : now_ms_ / base::kMillisPerSecond;
    plan.expiry = (from + exptime) * base::kMillisPerSecond;
  }
  return plan;
}

void CommandPlanner::append_word(std::string word) {
  appended_word_ = std::move(word);
  words_.emplace_back(appended_word_);
  adapted_.clear();
  resp::append_request(words_, adapted_);
  text_ = adapted_;
}

bool CommandPlanner::proves_change(const CommandPlan& plan, std::string_view reply) const {
  if (dialect_.is_error(reply)) {
    return false;
  }
  switch (plan.proof) {
    case CommandPlan::Proof::Any:
      break;
    case CommandPlan::Proof::NotZero:
      return reply != ":0\r\n";
    case CommandPlan::Proof::Null:
      return reply == kNullBulk;
    case CommandPlan::Proof::NotNull:
      return reply != kNullBulk;
    case CommandPlan::Proof::Stored:
      return dialect_.has_changed_item(plan.notes, reply);
    case CommandPlan::Proof::Found:
      return dialect_.is_hit(reply) && !reply.starts_with("NOT_FOUND");
  }
  return true;
}

}  // namespace kvferry::convergence
