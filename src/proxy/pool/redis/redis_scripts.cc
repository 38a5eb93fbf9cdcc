#include "proxy/pool/redis/redis_scripts.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <optional>
#include <span>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/pool/redis/redis_script_call.h"

namespace kvferry::pool {

using call::Call;
using redis::Block;
using redis::QueuedCommand;
using redis::Request;

namespace {

/// Returns the EVAL command that corresponds to EVALSHA or EVALSHA_RO.
const redis::Command& eval_for(const redis::Command& command) {
  return redis::command(command.id == redis::Id::EvalshaRo ? redis::Id::EvalRo : redis::Id::Eval);
}

void append_eval(const redis::Command& command, std::span<const std::string_view> args,
                 std::string_view body, std::string& bytes) {
  const auto write = [&](std::string_view piece) { bytes += piece; };
  bytes += resp::LengthLine('*', args.size()).text();
  resp::write_bulk(eval_for(command).name, write);
  resp::write_bulk(body, write);
  for (const std::string_view word : args.subspan(2)) {
    resp::write_bulk(word, write);
  }
}

/// Changes whenever the server may have lost its scripts.
std::uint64_t epoch_of(RedisBackend& backend, const RedisShared& shared) {
  return backend.stats().connects.get() + (shared.scripts.clears() << 40U);
}

}  // namespace

std::string RedisScripts::expected_reply(const Request& request) {
  return script_use(request.command) == ScriptUse::Load
             ? "$40\r\n" + redis::ScriptDigest::of(request.args[2]).text() + "\r\n"
             : std::string();
}

void RedisScripts::note_known(RedisBackend& backend, const redis::ScriptDigest& digest) {
  backend.known_scripts().add(digest, epoch_of(backend, shared_), context_.loop.now());
}

/// Returns the script's body if the server must load it before EVALSHA, or else null.
std::shared_ptr<const std::string> RedisScripts::missing_body(RedisBackend& backend,
                                                              const backend::Link& link,
                                                              const redis::ScriptDigest& digest) {
  const KnownScripts::Answer answer =
      link.stage() == backend::Link::Stage::Up
          ? backend.known_scripts().has(digest, epoch_of(backend, shared_), context_.loop.now())
          : KnownScripts::Answer::Unknown;
  if (answer == KnownScripts::Answer::Known) [[likely]] {
    return nullptr;
  }
  if (answer == KnownScripts::Answer::Due) {
    shared_.scripts.find(digest);  // The lookup keeps the script in the cache.
    return nullptr;
  }
  return body_to_load(link, digest);
}

std::shared_ptr<const std::string> RedisScripts::body_to_load(const backend::Link& link,
                                                              const redis::ScriptDigest& digest) {
  for (RedisScriptCall* call = asked_.front(); call != nullptr; call = asked_.next(*call)) {
    if (call->loads(digest, link)) {
      return nullptr;  // An earlier request on this link is already loading it.
    }
  }
  return shared_.scripts.find(digest);
}

void RedisScripts::send(RedisBackend& backend, backend::Backend& lane, Call& parent,
                        const Request& request) {
  const std::optional<redis::ScriptDigest> digest = redis::ScriptDigest::parse(request.args[1]);
  if (!digest) {
    lane.forward(parent, request.bytes);  // The digest is malformed, and the server reports that.
    return;
  }
  parent.answerer = lane.answerer();
  backend::Failure why;
  backend::Link* const link = lane.admit(parent, why);
  if (link == nullptr) {
    lane.refuse(parent, why);
    return;
  }
  const std::size_t size = request.bytes.size();
  fanout::Room room;
  char* const memory =
      fanout::acquire_room(context_.loop.blocks(), sizeof(RedisScriptCall) + size, room);
  char* const bytes = memory + sizeof(RedisScriptCall);
  std::memcpy(bytes, request.bytes.data(), size);
  auto& made = *new (memory) RedisScriptCall(*this, backend, lane, parent, *digest);
  made.set_memory(room, {bytes, size});
  made.ask(*link, missing_body(backend, *link, *digest));
}

template <typename Use>
void RedisScripts::take_waiting(const RedisScriptCall& like, Use use) {
  // Collect the calls first, because `use` answers clients, which may change `waiting_`.
  Calls taken;
  for (RedisScriptCall* call = waiting_.front(); call != nullptr;) {
    RedisScriptCall& waiting = *call;
    call = waiting_.next(waiting);
    if (waiting.is_like(like)) {
      waiting.unlink();
      taken.push_back(waiting);
    }
  }
  while (RedisScriptCall* const call = taken.pop_front()) {
    use(*call);
  }
}

void RedisScripts::on_missing(RedisScriptCall& missing) {
  const auto ask_again = [](RedisScriptCall& call) { call.ask_again(); };
  const auto give_up = [](RedisScriptCall& call) { call.give_up(); };
  const bool is_hopeless = missing.is_elsewhere() || missing.was_loaded() ||
                           shared_.scripts.find(missing.digest()) == nullptr;
  std::uint32_t asked = 0;
  for (RedisScriptCall* call = asked_.front(); call != nullptr; call = asked_.next(*call)) {
    asked += call->is_like(missing) ? 1 : 0;
  }
  const std::uint32_t later = is_hopeless ? 0 : missing.later_calls();
  if (is_hopeless || later != asked) {
    take_waiting(missing, give_up);
    missing.give_up();
  } else if (later != 0) {
    waiting_.push_back(missing);
  } else {
    take_waiting(missing, ask_again);
    ask_again(missing);
  }
}

void RedisScripts::on_run(const RedisScriptCall& answered) {
  if (!waiting_.empty()) [[unlikely]] {
    take_waiting(answered, [](RedisScriptCall& call) { call.give_up(); });
  }
}

std::string RedisScripts::spell_out(const Request& request) {
  std::string bytes;
  const std::optional<redis::ScriptDigest> digest =
      script_use(request.command) == ScriptUse::EvalSha
          ? redis::ScriptDigest::parse(request.args[1])
          : std::nullopt;
  const auto body = digest ? shared_.scripts.find(*digest) : nullptr;
  if (body != nullptr) {
    append_eval(request.command, request.args, *body, bytes);
  }
  return bytes;
}

bool RedisScripts::spell_out(const Block& block, SpelledBlock& spelled) {
  const auto uses_cache = [](const QueuedCommand& queued) {
    return script_use(*queued.command) != ScriptUse::None;
  };
  if (std::ranges::none_of(block.commands, uses_cache)) [[likely]] {
    return false;
  }
  std::vector<redis::ScriptDigest> done;
  redis::for_each_request(block, [&](const Request& request) {
    note(request);
    const std::size_t begin = spelled.bytes.size();
    const redis::Command* command = &request.command;
    const std::optional<redis::ScriptDigest> digest =
        script_use(*command) == ScriptUse::EvalSha ? redis::ScriptDigest::parse(request.args[1])
                                                   : std::nullopt;
    // Only a script's first use becomes EVAL, which loads it for the later ones.
    const bool is_new = digest && std::ranges::find(done, *digest) == done.end();
    const auto body = is_new ? shared_.scripts.find(*digest) : nullptr;
    if (body != nullptr) {
      done.push_back(*digest);
      append_eval(*command, request.args, *body, spelled.bytes);
      command = &eval_for(*command);
    } else {
      spelled.bytes += request.bytes;
    }
    spelled.commands.push_back({.command = command,
                                .arg_count = request.arg_count,
                                .begin = begin,
                                .size_bytes = spelled.bytes.size() - begin});
    return true;
  });
  return !done.empty();
}

}  // namespace kvferry::pool
