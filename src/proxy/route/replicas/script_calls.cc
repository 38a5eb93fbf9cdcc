#include "proxy/route/replicas/script_calls.h"

#include <memory>
#include <optional>
#include <vector>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/script_notes.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/reply_writer.h"
#include "core/request/each_request.h"
#include "proxy/route/replicas/block_writer.h"
#include "proxy/route/replicas/recorded_script.h"

namespace kvferry::route {
namespace {

constexpr std::string_view kImpossibleDigest = "0000000000000000000000000000000000000000";

std::shared_ptr<const std::string> body_of(std::string_view sha, redis::ScriptCache& scripts) {
  const std::optional<redis::ScriptDigest> digest = redis::ScriptDigest::parse(sha);
  return digest ? scripts.find(*digest) : nullptr;
}

/// Returns true if the request is a script that is recorded.
bool add_prepared(const redis::Request& request, redis::ScriptCache& scripts, BlockWriter& writer) {
  const redis::ScriptUse use = redis::script_use(request.command);
  if (use != redis::ScriptUse::Eval && use != redis::ScriptUse::EvalSha) {
    writer.add(request.command, request.args);
    return false;
  }
  std::vector<std::string_view> words(request.args.begin(), request.args.end());
  const bool may_write = request::may_write(request.command);
  std::shared_ptr<const std::string> body;
  if (use == redis::ScriptUse::EvalSha) {
    body = body_of(words[1], scripts);
    words[1] = body != nullptr ? *body : kImpossibleDigest;
  }
  if (body != nullptr) {
    words[0] = may_write ? "EVAL" : "EVAL_RO";
  }
  const std::string recorded = may_write && uses_chance(words[1]) ? with_recorder(words[1]) : "";
  if (!recorded.empty()) {
    words[1] = recorded;
  }
  writer.add(words);
  return !recorded.empty();
}

void append_own_reply(const redis::Request& request, std::string_view reply, std::string& out) {
  const bool is_recorded = request.command.id == redis::Id::Eval && has_recorder(request.args[1]);
  const std::optional<Recording> recording = is_recorded ? read_recording(reply) : std::nullopt;
  if (recording && recording->reply.empty()) {
    resp::ReplyWriter(request.version, out).null();
  } else {
    out.append(recording ? recording->reply : reply);
  }
}

}  // namespace

bool prepare_scripts(request::RouteCommand& command, redis::ScriptCache& scripts) {
  const request::RedisCommandOrBlock ask = command.ask();
  BlockWriter writer;
  bool is_recorded = false;
  request::for_each_request(ask, [&](const redis::Request& request) {
    is_recorded = add_prepared(request, scripts, writer) || is_recorded;
    return true;
  });
  writer.move_to(command, ask.session(), ask.is_block());
  return is_recorded;
}

std::string without_recordings(const request::RedisCommandOrBlock& ask, std::string_view reply) {
  std::string out;
  if (ask.request != nullptr) {
    append_own_reply(*ask.request, reply, out);
    return out;
  }
  std::vector<std::string_view> replies;
  if (!resp::split_array(reply, replies) || replies.size() != ask.block->commands.size()) {
    return std::string(reply);
  }
  resp::ReplyWriter(ask.version(), out).array(replies.size());
  auto next = replies.begin();
  redis::for_each_request(*ask.block, [&](const redis::Request& request) {
    append_own_reply(request, *next++, out);
    return true;
  });
  return out;
}

std::string list_known_scripts(const redis::Request& request, redis::ScriptCache& scripts) {
  std::string out;
  resp::ReplyWriter writer(request.version, out);
  writer.array(request.args.size() - 2);
  for (const std::string_view sha : request.args.subspan(2)) {
    writer.integer(body_of(sha, scripts) != nullptr ? 1 : 0);
  }
  return out;
}

}  // namespace kvferry::route
