// The part of RedisExecute that turns requests into commands for the server.
#include <algorithm>

#include "convergence/stores/redis_log/redis_execute.h"
#include "convergence/stores/resp_text.h"
#include "protocol/redis_commands/command_ids.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/redis_commands/command_traits.h"

namespace kvferry::convergence {
namespace {

/// A server keeps at least this many of the scripts that EVAL has sent last.
constexpr std::uint64_t kServerScriptsKept = 256;

}  // namespace

void RedisExecute::add_request(std::size_t step) {
  Request& request = requests_.emplace_back();
  request.step = step;
  request.bytes = decoded_.command;
  request.is_malformed = !resp::split_words(request.bytes, results_) || results_.size() < 2;
  if (request.is_malformed || decoded_.kind == LogRequest::Kind::Read) {
    return;
  }
  const redis::Command& command = *redis::resolve(results_).command;
  request.command = &command;
  request.words_begin = static_cast<std::uint32_t>(words_.size());
  request.word_count = static_cast<std::uint32_t>(results_.size());
  words_.insert(words_.end(), results_.begin(), results_.end());
  request.uses_begin = static_cast<std::uint32_t>(uses_.size());
  request.is_understood = effects_.add_keys(command, results_, {}, uses_);
  if (request.is_understood) {
    request.probe = probe_for(command, results_);
  } else {
    for (const std::string_view name : decoded_.keys) {
      uses_.push_back({.name = name});
    }
  }
  request.use_count = static_cast<std::uint32_t>(uses_.size()) - request.uses_begin;
  for (const EffectKey& use : uses_of(request)) {
    Key& key = keys_[key_index(use.name)];
    key.stored = use.is_written ? work_.steps[step].version : key.stored;
  }
}

void RedisExecute::find_scripts() {
  const Request* last = nullptr;
  has_one_script_ = true;
  for (Request& request : requests_) {
    if (request.command == nullptr) {
      continue;
    }
    const redis::CommandId id = request.command->id;
    if (request.is_understood && id == redis::Id::Eval) {
      request.script = recorder_.wrap_script(words_of(request)[1]);
    } else if (request.is_understood && id == redis::Id::Evalsha) {
      request.script = recorder_.find_script(words_of(request)[1]);
    } else if (request.is_understood && id == redis::Id::Fcall) {
      request.script = recorder_.wrap_function(words_of(request)[1]);
    }
    has_one_script_ = has_one_script_ && request.script != nullptr && request.script->is_loaded &&
                      (last == nullptr || last->script == request.script);
    last = &request;
  }
  has_one_script_ = has_one_script_ && last != nullptr;
}

// One INFO can prove that no key has an expiry time, provided that no request sets one.
bool RedisExecute::may_skip_counter_probes() const {
  constexpr std::size_t kProbesPerInfo = 32;
  std::size_t counters = 0;
  for (const Request& request : requests_) {
    if (request.command == nullptr) {
      continue;
    }
    const redis::Command& command = *request.command;
    const bool is_plain_set = command.id == redis::Id::Set && request.word_count == 3;
    if (!request.is_understood || command.key_rule == redis::KeyRule::Script ||
        (command.has(redis::Trait::SetsExpiry) && !is_plain_set)) {
      return false;
    }
    counters += is_counter(command) ? 1U : 0U;
  }
  return counters >= kProbesPerInfo;
}

void RedisExecute::compose(Mode mode) {
  mode_ = mode;
  commands_.clear();
  commands_.add() += "*1\r\n$6\r\nDBSIZE\r\n";
  skips_counter_probes_ =
      mode == Mode::Transaction && !link_.has_expiring_keys && may_skip_counter_probes();
  if (skips_counter_probes_) {
    append_command(commands_.add(), {"INFO", "keyspace"});
  }
  const std::uint64_t texts_before = recorder_.texts_sent;
  for (Request& request : requests_) {
    request.is_merged = false;
    request.probes_keys = request.is_understood && needs_old_expiry(*request.command) &&
                          !(skips_counter_probes_ && is_counter(*request.command));
    if (!is_sent(request)) {
      continue;
    }
    for (const EffectKey& use : request.probes_keys ? uses_of(request) : std::span<EffectKey>()) {
      append_probe(commands_.add(), RedisProbe::ExpiryTime, use.name);
    }
    if (request.script != nullptr && !request.script->text.empty()) {
      add_script_call(request, texts_before);
    } else if (mode == Mode::Transaction && link_.allows_mset && request.is_understood) {
      request.is_merged = commands_.add_or_merge(request.bytes);
    } else {
      commands_.add() += request.bytes;
    }
    if (request.probe != RedisProbe::None) {
      append_probe(commands_.add(), request.probe, words_of(request)[1]);
    }
  }
}

std::string RedisExecute::pending_field(const Request& request) const {
  return encode(work_.slot) + encode(static_cast<std::uint32_t>(&request - requests_.data()));
}

// A script that the server has forgotten cannot run after the writes that follow it. So its text is
// sent once in each transaction, unless there are no other writes or the client expects NOSCRIPT.
void RedisExecute::add_script_call(const Request& request, std::uint64_t texts_before) {
  WrappedScript& script = *request.script;
  const bool is_just_sent =
      script.sent_at > texts_before && recorder_.texts_sent - script.sent_at < kServerScriptsKept;
  const bool sends_digest = request.command->id == redis::Id::Evalsha ||
                            (mode_ == Mode::Transaction && link_.allows_evalsha &&
                             script.is_loaded && (has_one_script_ || is_just_sent));
  if (!sends_digest) {
    script.sent_at = ++recorder_.texts_sent;
  }
  if (pending_prefix_.empty()) {
    pending_prefix_ = pending_prefix(std::ranges::max(work_.steps, {}, &LogStep::version).version);
  }
  std::string& out = commands_.add();
  append_array_header(out, request.word_count + 2);
  append_bulk(out, sends_digest ? "EVALSHA" : "EVAL");
  append_bulk(out, sends_digest ? script.digest : script.text);
  for (const std::string_view word : words_of(request).subspan(2)) {
    append_bulk(out, word);
  }
  append_bulk(out, pending_field(request));
  append_bulk(out, pending_prefix_);
}

}  // namespace kvferry::convergence
