#include "proxy/front/redis/commands/resp_operator_commands.h"

#include <string>
#include <vector>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_names.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/waiting.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/front/redis/redis_host.h"
#include "proxy/front/redis/resp_lookup.h"

namespace kvferry::front {

using call::Explanation;
using redis::Command;
using redis::Routing;
using resp::ReplyWriter;

namespace {

bool may_share_connection(const Command& command, std::span<const std::string_view> args) {
  return command.routing != Routing::Blocked && !redis::waiting_of(command, args).is_possible &&
         !command.has(redis::Trait::ChangesConnection);
}

/// Returns what EXPLAIN shows as the server of a command that is never forwarded, or an empty
/// string for other commands.
std::string_view answerer_here(const Command& command) {
  switch (command.routing) {
    case Routing::Local:
    case Routing::Session:
      return "kvferry";
    case Routing::Refused:
      return "nobody";
    default:
      return {};
  }
}

void write_keys(const std::vector<Explanation::Key>& keys, ReplyWriter& reply) {
  reply.array(keys.size());
  for (const Explanation::Key& key : keys) {
    reply.map(5);
    reply.bulk("key");
    reply.bulk(key.key);
    reply.bulk("hashed");
    reply.bulk(key.hashed);
    reply.bulk("hash");
    reply.bulk(std::to_string(key.hash));
    reply.bulk("server");
    reply.bulk(key.server);
    reply.bulk("why");
    reply.bulk(key.reason);
  }
}

/// KVFERRY EXPLAIN shows where a request would go, given the caller's listener, protocol version
/// and database.
void kvferry_explain(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  const CommandArgs asked = args.subspan(2);
  const redis::Resolution found =
      look_up_command(context.options, asked, static_cast<std::uint32_t>(asked.size()));
  std::string error;
  if (!check_name_and_arity(context.options, found, asked, error)) {
    reply.error(error);
    return;
  }
  const Command& command = *found.command;
  const redis::Request request{.command = command,
                               .args = asked,
                               .arg_count = static_cast<std::uint32_t>(asked.size()),
                               .bytes = {},
                               .version = context.version,
                               .database = context.database};
  Explanation explanation;
  if (const std::string_view here = answerer_here(command); here.empty()) {
    explanation = context.connection.target().explain(request);
  } else {
    explanation.server = here;
    explanation.reason = redis::facts(command).note;
  }
  const auto word = [](const auto& names, auto value) {
    return names[static_cast<std::size_t>(value)];
  };
  reply.map(explanation.error.empty() ? 8 : 9);
  reply.bulk("command");
  reply.bulk(command.name);
  reply.bulk("class");
  reply.bulk(word(redis::kRoutingNames, command.routing));
  reply.bulk("keys");
  write_keys(explanation.keys, reply);
  reply.bulk("server");
  reply.bulk(explanation.server);
  reply.bulk("why");
  reply.bulk(explanation.reason);
  reply.bulk("connection");
  reply.bulk("RESP" + std::to_string(static_cast<int>(context.version)) + ", database " +
             std::to_string(context.database));
  reply.bulk("read_from");
  reply.bulk(explanation.read_from);
  reply.bulk("repeatable");
  reply.bulk(word(redis::kRetryNames, command.retry));
  if (!explanation.error.empty()) {
    reply.bulk("error");
    reply.bulk(explanation.error);
  }
}

/// Passes a subcommand that concerns the whole process to the host.
void kvferry_operate(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  RedisHost* const host = context.worker.redis_host;
  if (host == nullptr) {
    reply.error("ERR kvferry: KVFERRY commands are not available on this listener");
    return;
  }
  host->operate(args.subspan(1), context.version, context.defer_to_any_thread());
}

void kvferry_backend(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  const CommandArgs words = args.subspan(3);
  const Command& command = *redis::resolve(words).command;
  if (!may_share_connection(command, words)) {
    reply.error(std::string("ERR kvferry: '")
                    .append(command.name)
                    .append("' would change a shared backend connection; connect to the "
                            "backend directly"));
    return;
  }
  send_to_backend(context, args[2], words);
}

constexpr CommandHandler kOperatorHandlers[] = {
    {redis::Id::KvferryAdmit, kvferry_operate},    {redis::Id::KvferryBackend, kvferry_backend},
    {redis::Id::KvferryBackends, kvferry_operate}, {redis::Id::KvferryConfig, kvferry_operate},
    {redis::Id::KvferryDrain, kvferry_operate},    {redis::Id::KvferryEject, kvferry_operate},
    {redis::Id::KvferryExplain, kvferry_explain},  {redis::Id::KvferryLanes, kvferry_operate},
    {redis::Id::KvferryPools, kvferry_operate},    {redis::Id::KvferryReload, kvferry_operate},
    {redis::Id::KvferryTopology, kvferry_operate}, {redis::Id::KvferryVersion, kvferry_operate},
};

}  // namespace

std::span<const CommandHandler> operator_handlers() {
  return kOperatorHandlers;
}

void send_to_backend(const CommandContext& context, std::string_view label, CommandArgs request) {
  call::Call& call = context.connection.defer_reply();
  RedisHost* const host = context.worker.redis_host;
  if (context.is_auth_passthrough) {
    // The request would run with the pool's credentials instead of the client's.
    call::fail(call,
               "-ERR kvferry: not available with auth_mode: passthrough; connect to the backend "
               "directly\r\n",
               call::not_sent(call::FailureKind::Rejected));
    return;
  }
  if (host == nullptr) {
    call::fail(call, "-ERR kvferry: this listener has no backends\r\n",
               call::not_sent(call::FailureKind::Rejected));
    return;
  }
  std::string bytes;
  resp::append_request(request, bytes);
  host->ask_backend(context.options, context.reach(), label, call,
                    redis::Request{.command = *redis::resolve(request).command,
                                   .args = request,
                                   .arg_count = static_cast<std::uint32_t>(request.size()),
                                   .bytes = bytes,
                                   .version = context.version,
                                   .database = context.database});
}

}  // namespace kvferry::front
