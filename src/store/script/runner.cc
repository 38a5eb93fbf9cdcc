#include "store/script/runner.h"

#include <chrono>
#include <fmt/format.h>
#include <memory>
#include <utility>

#include "core/base/shrink.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"
#include "store/script/cpu_time.h"
#include "store/script/limits.h"
#include "store/script/ring_form.h"

namespace kvferry::script {
namespace {

using redis::Id;
using redis::ScriptDigest;

constexpr std::string_view kNoScriptError = "NOSCRIPT No matching script. Please use EVAL.";
constexpr std::size_t kDigestTextBytes = 40;
/// The name, the script and the number of keys come before the keys.
constexpr std::size_t kFirstKeyAt = 3;
constexpr std::size_t kRingWords = 2;
/// A runner forgets all parsed rules when it has this many.
constexpr std::size_t kParsedRulesMax = 256;
constexpr std::size_t kRingBytesKept = std::size_t{64} << 10;
constexpr unsigned kMebibyteBits = 20;

/// Reads the number of keys from `words`, which have at least kFirstKeyAt.
redis::KeyOutcome read_key_count(Words words, std::size_t& count) noexcept {
  std::int64_t number = 0;
  if (!resp::read_integer(words[kFirstKeyAt - 1], number)) {
    return redis::KeyOutcome::BadCount;
  }
  if (number < 0) {
    return redis::KeyOutcome::CountNegative;
  }
  count = static_cast<std::size_t>(number);
  return count > words.size() - kFirstKeyAt ? redis::KeyOutcome::CountTooLarge
                                            : redis::KeyOutcome::Found;
}

Runner::Outcome refuse(std::string_view error, std::string& reply) {
  resp::ReplyWriter(resp::Version::Two, reply).error(error);
  return Runner::Outcome::Answered;
}

}  // namespace

Runner::Runner(Shared& shared, std::size_t item_bytes_max)
    : shared_(shared),
      item_bytes_max_(item_bytes_max),
      memory_bytes_max_(memory_bytes_max(item_bytes_max)),
      interpreter_(memory_bytes_max_),
      execution_(shared.log),
      limit_log_(shared.log) {}

bool Runner::takes(const redis::Command& command) noexcept {
  return is_evaluation(command) || command.id == Id::Script;
}

Words Runner::declared_keys(Words words) noexcept {
  std::size_t count = 0;
  const bool has_keys =
      words.size() > kFirstKeyAt && read_key_count(words, count) == redis::KeyOutcome::Found;
  return has_keys ? words.subspan(kFirstKeyAt, count) : Words();
}

Runner::Outcome Runner::run(Words words, const Caller& caller, Storage& storage,
                            std::string& reply) {
  const redis::Resolution found = redis::resolve(words);
  const redis::Command& command = *found.command;
  if (std::string error;
      !redis::check_count(found, words, static_cast<std::uint32_t>(words.size()), error)) {
    return refuse(error, reply);
  }
  time_limit_ = caller.is_ring ? TimeLimit() : time_limit_of(shared_.cpu_time_max);
  memory_bytes_max_ = memory_bytes_max(
      item_bytes_max_, shared_.budget == nullptr ? 0 : shared_.budget->limit_bytes());
  interpreter_.set_memory_limit(memory_bytes_max_);
  has_failed_to_compile_ = false;
  Outcome outcome = Outcome::Answered;
  if (command.key_rule != redis::KeyRule::Script) {
    resp::ReplyWriter writer(caller.version, reply);
    manage_scripts(command, words, writer);
  } else if (caller.transaction != nullptr && !draw_on(*caller.transaction)) {
    refuse(kAfterStopError, reply);
  } else if (caller.is_ring) {
    outcome = evaluate_for_ring(command, words, caller.database, storage, reply);
  } else {
    outcome = evaluate(
        command, words, caller,
        {.storage = &storage, .subscriptions = caller.subscriptions, .messages = caller.messages},
        reply);
  }
  if (caller.transaction != nullptr &&
      (outcome == Outcome::Stopped || outcome == Outcome::Flushed)) {
    caller.transaction->has_stopped = true;
  }
  execution_.end();
  interpreter_.tidy();
  return outcome;
}

bool Runner::draw_on(TransactionBudget& budget) {
  const base::Nanos now = thread_cpu_time();
  const base::Nanos start = budget.cpu_time_at_start.value_or(now);
  budget.cpu_time_at_start = start;
  time_limit_.cpu -= std::chrono::floor<base::Millis>(now - start);
  return !budget.has_stopped && time_limit_.cpu.count() > 0;
}

void Runner::manage_scripts(const redis::Command& command, Words words, resp::ReplyWriter& reply) {
  const Words operands = words.subspan(2);
  if (command.id == Id::ScriptLoad) {
    if (const Program* const program = program_of_body(operands.front(), reply)) {
      reply.bulk(program->digest.text());
    }
  } else if (command.id == Id::ScriptExists) {
    reply.array(operands.size());
    for (const std::string_view text : operands) {
      const std::optional<ScriptDigest> digest = ScriptDigest::parse(text);
      reply.integer(digest && shared_.cache.find(*digest) != nullptr ? 1 : 0);
    }
  } else if (command.id == Id::ScriptFlush) {
    const bool has_mode = operands.size() == 1 && (resp::is_word(operands.front(), "sync") ||
                                                   resp::is_word(operands.front(), "async"));
    if (operands.empty() || has_mode) {
      shared_.cache.clear();
      reply.simple("OK");
    } else {
      reply.error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
    }
  } else if (command.id == Id::ScriptKill) {
    reply.error("NOTBUSY No scripts in execution right now.");  // The limits stop a script.
  } else {
    reply.error(fmt::format("ERR kvferry: '{}' is not available here", command.name));
  }
}

Program* Runner::compile(std::shared_ptr<const std::string> body, resp::ReplyWriter& reply) {
  std::string error;
  Program* const program = interpreter_.compile(std::move(body), time_limit_, error);
  if (program == nullptr) {
    has_failed_to_compile_ = true;
    reply.error(error);
  }
  return program;
}

// These two take the cache's lock only for a new script, and after the cache has lost any script.

Program* Runner::program_of_body(std::string_view body, resp::ReplyWriter& reply) {
  Program* program = interpreter_.find(body);
  if (program == nullptr) {
    program = compile(std::make_shared<const std::string>(body), reply);
  }
  const std::uint64_t losses = shared_.cache.losses();
  if (program != nullptr && std::exchange(program->cached_at, losses) != losses) {
    shared_.cache.put(program->digest, body);
  }
  return program;
}

Program* Runner::program_of_digest(std::string_view text, resp::ReplyWriter& reply) {
  const std::optional<ScriptDigest> digest = ScriptDigest::parse(text);
  Program* program = digest ? interpreter_.find(*digest) : nullptr;
  const std::uint64_t losses = shared_.cache.losses();
  if (program != nullptr && program->cached_at == losses) {
    return program;
  }
  std::shared_ptr<const std::string> body = digest ? shared_.cache.find(*digest) : nullptr;
  if (body == nullptr) {
    reply.error(kNoScriptError);
    return nullptr;
  }
  program = program != nullptr ? program : compile(std::move(body), reply);
  if (program != nullptr) {
    program->cached_at = losses;
  }
  return program;
}

/// Returns null if the rules are malformed.
const acl::ScriptRules* Runner::rules_of(std::string_view text) {
  auto found = rules_.find(text);
  if (found == rules_.end()) {
    if (rules_.size() == kParsedRulesMax) {
      rules_.clear();
    }
    found = rules_.emplace(text, acl::ScriptRules::parse(text)).first;
  }
  const std::optional<acl::ScriptRules>& rules = found->second;
  return rules ? &*rules : nullptr;
}

Runner::Outcome Runner::evaluate(const redis::Command& command, Words words, const Caller& caller,
                                 Execution::Options options, std::string& reply) {
  const bool has_body = command.id == Id::Eval || command.id == Id::EvalRo;
  if (!has_body && words[1].size() != kDigestTextBytes) {
    return refuse(kNoScriptError, reply);
  }
  std::size_t key_count = 0;
  if (const redis::KeyOutcome keys = read_key_count(words, key_count);
      keys != redis::KeyOutcome::Found) {
    return refuse(redis::key_error(command, keys), reply);
  }
  resp::ReplyWriter writer(caller.version, reply);
  const Program* const program =
      has_body ? program_of_body(words[1], writer) : program_of_digest(words[1], writer);
  if (program == nullptr) {
    return Outcome::Answered;
  }
  const bool is_read_command = (command.flags & redis::kReadonly) != 0;
  if (is_read_command && program->writes == Shebang::Writes::Allowed) {
    return refuse("ERR Can not execute a script with write flag using *_ro command.", reply);
  }
  options.rules = caller.rules.empty() ? nullptr : rules_of(caller.rules);
  if (!caller.rules.empty() && options.rules == nullptr) {
    return refuse("ERR kvferry: the script has not run, because its client's rules are unknown",
                  reply);
  }
  options.database = caller.database;
  options.declared_keys = words.subspan(kFirstKeyAt, key_count);
  options.is_read_only =
      options.is_read_only || is_read_command || program->writes == Shebang::Writes::Forbidden;
  options.growth_bytes_max = growth_bytes_max(item_bytes_max_, options.storage->capacity_bytes());
  options.reply_bytes_max = memory_bytes_max_;
  execution_.begin(options);
  const Invocation invocation{.keys = options.declared_keys,
                              .arguments = words.subspan(kFirstKeyAt + key_count),
                              .version = caller.version,
                              .time_limit = time_limit_};
  switch (interpreter_.run(*program, invocation, execution_, reply)) {
    case Ending::Answered:
      return Outcome::Answered;
    case Ending::OutOfTime:
      return stop(fmt::format("may take {} ms of CPU time, and {} ms in all{}",
                              time_limit_.cpu.count(), time_limit_.elapsed.count(),
                              options.ring == nullptr ? " (script_time_max of 'store')" : ""),
                  reply);
    case Ending::OutOfMemory:
      return stop(fmt::format("may take {} MiB of memory", memory_bytes_max_ >> kMebibyteBits),
                  reply);
    case Ending::Interrupted:
      break;
  }
  if (execution_.is_undo_log_full()) {
    return stop(fmt::format("may change {} MiB of values", kUndoBytesMax >> kMebibyteBits), reply);
  }
  if (execution_.has_grown_too_much()) {
    return stop(fmt::format("may add {} bytes to this store", options.growth_bytes_max), reply);
  }
  execution_.roll_back();
  return Outcome::Interrupted;
}

Runner::Outcome Runner::stop(std::string_view reason, std::string& reply) {
  execution_.roll_back();
  const bool has_flushed = execution_.has_flushed();
  const std::size_t error_at = reply.size();
  refuse(fmt::format("ERR kvferry: the script was stopped, and {}; a script {}, so divide its work",
                     has_flushed ? "only its flush has taken effect" : "its writes were undone",
                     reason),
         reply);
  limit_log_.write(std::string_view(reply).substr(error_at));
  return has_flushed ? Outcome::Flushed : Outcome::Stopped;
}

std::string Runner::collect_changes(const RingScriptOptions& ring, Storage& storage,
                                    std::size_t& count) {
  std::string obstacle;
  execution_.writes().for_each_change(
      storage, [&](std::string_view key, const std::optional<Item>& item) {
        const std::size_t bytes = key.size() + (item ? item->value.size() : 0);
        if (ring.item_bytes_max != 0 && bytes > ring.item_bytes_max) {
          obstacle = fmt::format("may write items of {} bytes, for another node's item_size_max",
                                 ring.item_bytes_max);
        } else if (changes_.size() + bytes > memory_bytes_max_) {
          obstacle = fmt::format("may write {} MiB on a ring", memory_bytes_max_ >> kMebibyteBits);
        } else {
          append_change(key, item, changes_);
          ++count;
        }
      });
  return obstacle;
}

Runner::Outcome Runner::evaluate_for_ring(const redis::Command& command, Words words,
                                          std::uint32_t database, Storage& storage,
                                          std::string& reply) {
  const std::optional<RingScriptOptions> ring = read_options_word(words.back());
  const std::optional<RingCaller> client = read_caller_word(words[words.size() - kRingWords]);
  if (!ring || !client || words.size() < kFirstKeyAt + kRingWords) {
    return refuse("ERR kvferry: the script has reached the store without the arguments of its ring",
                  reply);
  }
  if (ring->time_max.count() > 0) {
    time_limit_ = {.cpu = ring->time_max, .elapsed = ring->time_max};
  }
  Outcome outcome = evaluate(
      command, words.first(words.size() - kRingWords),
      {.database = database, .version = client->version, .rules = client->rules},
      {.storage = &storage, .is_read_only = ring->is_read, .ring = &*ring, .messages = &messages_},
      answer_);
  // A node also remembers the scripts that do not compile, which Redis forgets.
  if (client->has_sent_digest && has_failed_to_compile_) {
    answer_.clear();
    refuse(kNoScriptError, answer_);
  }
  std::size_t count = 0;
  if (const std::string obstacle = collect_changes(*ring, storage, count); !obstacle.empty()) {
    count = 0;
    changes_.clear();
    answer_.clear();
    outcome = stop(obstacle, answer_);
  }
  answer_.insert(0, messages_);
  if (outcome != Outcome::Interrupted && ring->is_logged) {
    begin_report({.reply = answer_, .is_stopped = outcome == Outcome::Stopped}, count, reply);
    reply.append(changes_);
  } else {
    reply.append(answer_);
  }
  for (std::string* const buffer : {&messages_, &answer_, &changes_}) {
    buffer->clear();
    if (buffer->capacity() > kRingBytesKept) {
      base::shrink(*buffer);
    }
  }
  return outcome;
}

}  // namespace kvferry::script
