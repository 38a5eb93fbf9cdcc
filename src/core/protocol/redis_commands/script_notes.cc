#include "core/protocol/redis_commands/script_notes.h"

#include <algorithm>
#include <functional>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"

namespace kvferry::redis {

ScriptUse script_use(const Command& command) noexcept {
  switch (command.id) {
    case Id::Eval:
    case Id::EvalRo:
      return ScriptUse::Eval;
    case Id::Evalsha:
    case Id::EvalshaRo:
      return ScriptUse::EvalSha;
    case Id::ScriptLoad:
      return ScriptUse::Load;
    case Id::ScriptFlush:
      return ScriptUse::Flush;
    default:
      return ScriptUse::None;
  }
}

void ScriptNotes::note(const Request& request) {
  switch (script_use(request.command)) {
    case ScriptUse::Eval:
      remember(request.args[1]);
      return;
    case ScriptUse::Load:
      remember(request.args[2]);
      return;
    case ScriptUse::Flush:
      cache_.clear();
      return;
    case ScriptUse::EvalSha:
    case ScriptUse::None:
      return;
  }
}

void ScriptNotes::remember(std::string_view body) {
  if (const std::uint64_t losses = cache_.losses(); losses != losses_) {
    losses_ = losses;
    remembered_.fill(0);
  }
  const std::size_t hash = std::hash<std::string_view>()(body) | 1U;
  std::size_t& slot = remembered_[(hash >> 8U) % remembered_.size()];
  if (slot != hash) {
    slot = hash;
    cache_.put(ScriptDigest::of(body), body);
  }
}

void ScriptNotes::note(const Block& block) {
  const auto has_script = [](const QueuedCommand& queued) {
    return script_use(*queued.command) != ScriptUse::None;
  };
  if (std::ranges::any_of(block.commands, has_script)) {
    for_each_request(block, [this](const Request& request) {
      note(request);
      return true;
    });
  }
}

}  // namespace kvferry::redis
