#include "ring/stores/redis_log/redis_recorder.h"

#include <algorithm>
#include <array>
#include <set>

#include "core/base/number_text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/words.h"
#include "proxy/pool/redis/script_cache.h"
#include "ring/model/key_name.h"
#include "ring/stores/channel.h"
#include "ring/stores/redis_log/recorder_lua.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {
namespace {

constexpr char kPendingFormat = 1;

/// Returns the element of `specs` for `command`.
std::string lua_spec_of(const redis::Command& command) {
  for (const redis::CommandId id : command.subcommands) {
    if (redis::command(id).is_write()) {
      return lua_spec_of(redis::command(id));
    }
  }
  if (command.key_rule == redis::KeyRule::None && command.subcommands.empty()) {
    return "false";
  }
  if (!command.is_write()) {
    return command.sole_key == 1 ? "true" : "0";
  }
  if ((command.flags & redis::kMovableKeys) != 0) {
    return "{2,-1,1," + std::to_string(static_cast<int>(probe_for(command))) + ",true,true}";
  }
  std::string spec = "{";
  for (const int number : {command.first_key + 1, command.last_key + (command.last_key < 0 ? 0 : 1),
                           int{command.key_step}, static_cast<int>(probe_for(command))}) {
    spec += std::to_string(number) + ",";
  }
  return spec + (needs_old_expiry(command) ? "true}" : "}");
}

/// What the words of a script reveal. A false match only costs time.
struct CodeSurvey {
  std::string specs{};
  bool is_reflective = false;
  bool is_repeatable = true;
};

CodeSurvey survey_code(std::string_view code) {
  constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_";
  CodeSurvey survey;
  std::set<redis::CommandId> named;
  while (!code.empty()) {
    const std::string_view word = code.substr(0, code.find_first_not_of(kLetters));
    code.remove_prefix(std::max<std::size_t>(word.size(), 1));
    survey.is_reflective = survey.is_reflective || word == "_G" || word == "getfenv" ||
                           word == "loadstring" || word == "load";
    const bool computes_name = word.ends_with("call") && code.starts_with('(') &&
                               !code.starts_with("('") && !code.starts_with("(\"");
    survey.is_repeatable = survey.is_repeatable && word != "random" && !computes_name;
    const bool is_quoted = !word.empty() && (code.starts_with('\'') || code.starts_with('"'));
    if (const redis::Command* command = is_quoted ? redis::find_command(word) : nullptr) {
      named.insert(command->id);
    }
  }
  for (const redis::CommandId id : named) {
    const redis::Command& command = redis::command(id);
    survey.specs.append("['").append(command.name).append("']=").append(lua_spec_of(command));
    survey.specs += ',';
    survey.is_repeatable =
        survey.is_repeatable &&
        redis::facts(command).tips.find("nondeterministic") == std::string_view::npos;
  }
  return survey;
}

bool is_same_name(std::string_view one, std::string_view other) noexcept {
  return std::ranges::equal(one, other, {}, resp::small_letter, resp::small_letter);
}

/// Returns the first line of a script with its line end if it is a shebang, and otherwise "".
std::string_view shebang_in(std::string_view code) noexcept {
  return code.starts_with("#!") ? code.substr(0, code.find('\n') + 1) : std::string_view();
}

/// Returns the shebang of a script that has the flags in the array `reply`.
std::string shebang_with(std::string_view reply) {
  std::string flags;
  resp::ReplyCursor cursor(reply);
  std::int64_t count = 0;
  cursor.array(count);
  for (std::string_view flag; cursor.text(flag);) {
    flags.append(flags.empty() ? " flags=" : ",").append(flag);
  }
  return "#!lua" + flags + "\n";
}

/// Returns the tags of ScriptTerms for a placement with this `hash_tag`.
std::string tags_for(std::string_view hash_tag) {
  return std::string(hash_tag.size() == 2 ? hash_tag : kDeclaredKeysOnly);
}

/// Splits `bytes` into `words`, and returns their command if it is a valid call of a script.
const redis::Command* script_command_in(std::string_view bytes,
                                        std::vector<std::string_view>& words) {
  if (!resp::split_words(bytes, words) || words.empty()) {
    return nullptr;
  }
  const redis::Command* const command = redis::resolve(words).command;
  return is_script_call(*command, words) ? command : nullptr;
}

}  // namespace

bool is_script_call(const redis::Command& command, RedisWords words) noexcept {
  std::size_t key_count = 0;
  return command.key_rule == redis::KeyRule::Script && words.size() >= 3 &&
         base::read_number(words[2], key_count) && key_count <= words.size() - 3;
}

bool is_function_call(const redis::Command& command) noexcept {
  return command.id == redis::Id::Fcall || command.id == redis::Id::FcallRo;
}

bool is_call_by_digest(const redis::Command& command) noexcept {
  return command.id == redis::Id::Evalsha || command.id == redis::Id::EvalshaRo;
}

void append_script_call(std::string& out, std::array<std::string_view, 2> head, RedisWords words,
                        const ScriptTerms& terms) {
  const Decimal database(terms.database);
  const std::array tail = {terms.mode, database.text(), terms.tags, terms.field, terms.prefix};
  const std::size_t tail_size = terms.mode.empty() ? 0 : tail.size();
  append_array_header(out, words.size() + tail_size);
  for (const RedisWords part :
       {RedisWords(head), words.subspan(2), RedisWords(tail).first(tail_size)}) {
    for (const std::string_view word : part) {
      append_bulk(out, word);
    }
  }
}

RedisRecorder::RedisRecorder(const NodeStoreOptions& options, const backend::PoolOptions& pool)
    : catalog_(options.scripts != nullptr ? *options.scripts : own_catalog_),
      version_db_(std::to_string(options.version_db)),
      range_tags_(tags_for(options.hash_tag)) {
  if (pool.servers.size() > 1) {
    const bool has_tags = pool.placement.filter == placement::KeyFilter::HashTag;
    server_tags_ = tags_for(has_tags ? pool.placement.hash_tag : "");
    const bool has_both = server_tags_ != kDeclaredKeysOnly && range_tags_ != kDeclaredKeysOnly;
    range_tags_ = has_both ? range_tags_ + server_tags_ : std::string(kDeclaredKeysOnly);
  }
}

// The client's code keeps its line numbers. A tail call leaves no trace of its line, so an error in
// one is ascribed to the first line that has one.
void RedisRecorder::set_text(WrappedScript& script, std::string_view shebang,
                             std::string_view code) {
  if (bytes_ > kWrappedScriptBytesMax) {
    forget_scripts();
  }
  bytes_ += (2 * (shebang.size() + code.size())) + (2 * kRecorderLua.size());
  script.is_read_only = shebang.find("no-writes") != std::string_view::npos;
  const CodeSurvey survey = survey_code(code);
  script.is_repeatable = survey.is_repeatable;
  if (code.starts_with("#!")) {
    return;
  }
  const auto line_at = [&](std::size_t offset) {
    return std::to_string(std::ranges::count(code.substr(0, offset), '\n') +
                          (shebang.empty() ? 1 : 2));
  };
  std::string& text = script.text;
  text.append(shebang).append(survey.is_reflective ? kReflectiveBodyHeadLua : kBodyHeadLua);
  text.append(code).append("\nend local specs, last_line, tail_line, versions, mark, bytes_max, ");
  text += "searches, module_error, name = {" + survey.specs + "}," + line_at(code.size()) + "," +
          line_at(code.find("return redis.call")) + "," + version_db_ + ",'" +
          std::string(kDatabaseMark) + "'," + std::to_string(kScriptEffectBytesMax) + ",'" +
          std::string(kReplicableSearchCommands) + "','" + std::string(kModuleWriteError) + "'" +
          (script.is_function ? ",'" + script.name + "'" : "");
  text.append(kKeyGuardLua).append(kRecorderLua);
  text.append(survey.is_reflective ? kReflectionLua : "").append(kRunnerLua);
  script.digest = pool::ScriptDigest::of(script.text).text();
}

WrappedScriptPtr RedisRecorder::wrap(const redis::Command& command, std::string_view subject) {
  if (const std::uint64_t flushes = catalog_.flushes(); flushes != flushes_) {
    flushes_ = flushes;
    forget_scripts();
  }
  if (is_function_call(command)) {
    return wrap_function(subject);
  }
  return is_call_by_digest(command) ? find_script(subject) : wrap_script(subject);
}

void RedisRecorder::forget_scripts() {
  by_body_.clear();
  by_digest_.clear();
  functions_.clear();
  bytes_ = 0;
}

WrappedScriptPtr RedisRecorder::wrap_script(std::string_view body) {
  if (const auto found = by_body_.find(body); found != by_body_.end()) {
    return found->second;
  }
  auto script = std::make_shared<WrappedScript>();
  script->body = body;
  script->name = pool::ScriptDigest::of(body).text();
  const std::string_view shebang = shebang_in(body);
  set_text(*script, shebang, body.substr(shebang.size()));
  by_body_.emplace(script->body, script);
  by_digest_.emplace(script->name, script);
  return script;
}

WrappedScriptPtr RedisRecorder::find_script(std::string_view digest) {
  if (const auto found = by_digest_.find(digest); found != by_digest_.end()) {
    return found->second;
  }
  const std::optional<pool::ScriptDigest> parsed = pool::ScriptDigest::parse(digest);
  const std::shared_ptr<const std::string> body = parsed ? catalog_.find(*parsed) : nullptr;
  return body == nullptr ? nullptr : wrap_script(*body);
}

std::string RedisRecorder::unordered_form(std::string_view bytes, std::uint32_t database) {
  std::vector<std::string_view> words;
  const redis::Command* const command = script_command_in(bytes, words);
  if (command == nullptr) {
    return std::string(bytes);
  }
  std::string out;
  const WrappedScriptPtr script = wrap(*command, words[1]);
  if (script != nullptr && !script->text.empty()) {
    ++texts_sent;
    append_script_call(out, {"EVAL", script->text}, words,
                       {.mode = "unordered", .database = database, .tags = kDeclaredKeysOnly});
  } else {
    out = script == nullptr && is_call_by_digest(*command) ? kUnknownScriptCall : bytes;
  }
  return out;
}

bool RedisRecorder::is_repeatable(std::string_view bytes) {
  std::vector<std::string_view> words;
  const redis::Command* const command = script_command_in(bytes, words);
  if (command == nullptr) {
    return words.empty() || !depends_on_replica(*redis::resolve(words).command, words);
  }
  const WrappedScriptPtr script = wrap(*command, words[1]);
  return script != nullptr && script->is_repeatable;
}

void RedisRecorder::set_libraries(std::string_view reply) {
  if (reply != libraries_) {
    libraries_ = reply;
    functions_.clear();
  }
}

WrappedScriptPtr RedisRecorder::wrap_function(std::string_view name) {
  if (const auto found = functions_.find(name); found != functions_.end()) {
    return found->second;
  }
  std::vector<std::string_view> libraries;
  std::vector<std::string_view> functions;
  resp::split_array(libraries_, libraries);
  for (const std::string_view library : libraries) {
    resp::split_array(value_named(library, "functions"), functions);
    const auto function = std::ranges::find_if(functions, [name](std::string_view pairs) {
      return is_same_name(resp::bulk_of(value_named(pairs, "name")).value_or(""), name);
    });
    const std::string_view code = resp::bulk_of(value_named(library, "library_code")).value_or("");
    if (function != functions.end() &&
        resp::is_word(code.substr(0, code.find_first_of(" \t")), "#!lua")) {
      auto script = std::make_shared<WrappedScript>();
      script->name = resp::bulk_of(value_named(*function, "name")).value_or("");
      script->is_function = true;
      set_text(*script, shebang_with(value_named(*function, "flags")),
               code.substr(shebang_in(code).size()));
      return functions_.emplace(script->name, script).first->second;
    }
  }
  return nullptr;
}

bool ScriptReport::read(std::string_view reply, const WrappedScript& script) {
  constexpr std::size_t kResultAt = 4;
  calls_.clear();
  copied_.clear();
  if (!resp::split_array(reply, parts_) || parts_.size() < kResultAt ||
      !resp::split_array(parts_[3], messages_)) {
    return false;
  }
  const std::optional<std::string_view> pending = resp::bulk_of(parts_[0]);
  if (pending ? !read_pending(*pending, copied_) : !resp::split_array(parts_[0], calls_)) {
    return false;
  }
  has_pending_keys_ = resp::integer_of(parts_[1]) != 0;
  client_reply_ = parts_.size() > kResultAt ? parts_[kResultAt] : kNullBulk;
  if (const std::int64_t line = resp::integer_of(parts_[2]).value_or(0); line != 0) {
    constexpr std::string_view kScriptSource = "user_script:";
    const std::string_view source = script.is_function ? "user_function:" : kScriptSource;
    error_ = client_reply_.substr(0, client_reply_.size() - 2);
    if (const std::size_t at = error_.find(kScriptSource); at != std::string::npos) {
      error_.replace(at, kScriptSource.size(), source);
    }
    error_.append(" script: ").append(script.name).append(", on @").append(source);
    client_reply_ = error_.append(Decimal(line).text()).append(".\r\n");
  }
  if (!messages_.empty()) {
    recycle(with_messages_);
    for (const std::string_view message : messages_) {
      with_messages_.append(">").append(message.substr(1));
    }
    client_reply_ = with_messages_.append(client_reply_);
  }
  return true;
}

// The compiler meets the wrapper where an unfinished script ends.
std::string_view ScriptReport::read_failure(std::string_view reply, const WrappedScript& script) {
  constexpr std::string_view kHead = "-ERR Error compiling script (new function): user_script:";
  const std::string_view rest = reply.starts_with(kHead) ? reply.substr(kHead.size()) : "";
  const std::int64_t last_line = rest.empty() ? 0 : std::ranges::count(script.body, '\n') + 1;
  const std::size_t begin = rest.find(':');
  const std::size_t end = rest.rfind(" near '");
  if (base::leading_number<std::int64_t>(rest) <= last_line || end == std::string_view::npos ||
      begin > end) {
    return reply;
  }
  error_.assign(kHead).append(Decimal(last_line).text()).append(rest.substr(begin, end - begin));
  return error_.append(" near '<eof>'\r\n");
}

void ScriptReport::derive(RedisEffects& effects, std::span<const EffectKey> declared,
                          std::int64_t unix_ms) {
  constexpr std::size_t kCallParts = 7;
  std::set<std::string_view> reported;
  for (const Record& record : copied_) {
    if (reported.insert(record.key).second) {
      effects.report_opaque(std::array{EffectKey{.name = plain_key_of(record.key)}});
    }
  }
  for (const std::string_view call : calls_) {
    if (!resp::split_array(call, parts_) || parts_.size() != kCallParts ||
        !resp::split_words(parts_[0], words_) || words_.size() < 2 ||
        !resp::split_array(parts_[2], probes_)) {
      effects.report_opaque(declared);
      continue;
    }
    expiry_.clear();
    for (const std::string_view probe : probes_) {
      expiry_.push_back(resp::integer_of(probe).value_or(kUncertainExpiry));
    }
    expiry_.resize(words_.size(), kPersistent);
    keys_.clear();
    const redis::Command& command = *redis::resolve(words_).command;
    if (!command.is_write() && command.id != redis::Id::Unknown) {
      continue;
    }
    if (effects.add_keys(command, words_, expiry_, keys_)) {
      const auto probe = static_cast<std::size_t>(probe_for(command, words_));
      effects.derive({.command = &command,
                      .words = words_,
                      .bytes = parts_[0],
                      .keys = keys_,
                      .reply = parts_[1],
                      .probe = probe == 0 ? std::string_view() : parts_[2 + probe],
                      .unix_ms = unix_ms,
                      .is_from_script = true});
    } else if (command.id == redis::Id::Unknown || command.key_rule != redis::KeyRule::None) {
      keys_.push_back({.name = words_[1]});
      std::ranges::copy_if(declared, std::back_inserter(keys_), [this](const EffectKey& key) {
        return key.name != words_[1] && std::ranges::count(words_, key.name) != 0;
      });
      effects.report_opaque(keys_);
    }
  }
}

std::string pending_prefix(const Version& version) {
  const std::array<char, kVersionBytes> packed = pack_version(version);
  return std::string(1, kPendingFormat).append(packed.data(), packed.size());
}

bool read_pending(std::string_view value, std::vector<Record>& records) {
  const std::optional<Version> version = value.starts_with(kPendingFormat)
                                             ? unpack_version(value.substr(1, kVersionBytes))
                                             : std::nullopt;
  if (!version) {
    return false;
  }
  RedisEffects finder({});
  std::vector<std::string_view> words;
  std::vector<EffectKey> keys;
  std::uint16_t database = 0;
  for (resp::ReplyCursor commands(value.substr(1 + kVersionBytes)); !commands.is_over();) {
    std::string_view bytes;
    if (!commands.value(bytes) || !resp::split_words(bytes, words) || words.size() < 2) {
      return false;
    }
    const redis::Command& command = *redis::resolve(words).command;
    if (command.id == redis::Id::Select && !base::read_number(words[1], database)) {
      return false;
    }
    if (!finder.add_keys(command, words, {}, keys) && command.id == redis::Id::Unknown) {
      keys.push_back({.name = words[1]});
    }
  }
  for (const EffectKey& key : keys) {
    if (key.is_written) {
      records.push_back({key_name(database, key.name), *version});
    }
  }
  return true;
}

}  // namespace kvferry::convergence
