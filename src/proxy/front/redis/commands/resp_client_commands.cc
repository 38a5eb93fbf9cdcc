#include "proxy/front/redis/commands/resp_client_commands.h"

#include <algorithm>
#include <fmt/format.h>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/acl/user_registry.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"
#include "proxy/front/redis/client_list.h"
#include "proxy/front/redis/client_registry.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/redis/resp_blocking.h"
#include "proxy/front/redis/resp_connection.h"

namespace kvferry::front {

using resp::is_word;
using resp::ReplyWriter;

namespace {

constexpr std::string_view kSyntaxError = "ERR syntax error";
constexpr std::string_view kBadName =
    "ERR Client names cannot contain spaces, newlines or special characters.";

/// CLIENT LIST separates its fields with spaces, so a name must not contain any.
bool is_printable(std::string_view text) {
  return std::ranges::all_of(text, [](char byte) { return byte >= '!' && byte <= '~'; });
}

void client_id(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  reply.integer(static_cast<std::int64_t>(context.client_info.id()));
}

void client_get_name(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  const std::string name = context.client_info.name();
  if (name.empty()) {
    reply.null();
  } else {
    reply.bulk(name);
  }
}

void client_set_name(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  if (set_client_name(context.client_info, args[2], reply)) {
    reply.simple("OK");
  }
}

void client_set_info(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  const bool is_name = is_word(args[2], "lib-name");
  if (!is_name && !is_word(args[2], "lib-ver")) {
    reply.error(fmt::format("ERR Unrecognized option '{}'", args[2]));
    return;
  }
  const std::string_view value = args[3];
  if (!is_printable(value)) {
    reply.error(fmt::format("ERR {} cannot contain spaces, newlines or special characters.",
                            is_name ? "lib-name" : "lib-ver"));
    return;
  }
  context.client_info.edit_texts(
      [&](ClientInfo::Texts& texts) { (is_name ? texts.lib_name : texts.lib_version) = value; });
  reply.simple("OK");
}

void client_info(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  context.connection.publish_buffer_sizes();
  reply.verbatim("txt", client_line(context.client_info, steady_ms(context.worker.loop.now()),
                                    context.worker.sessions.piece_bytes()) +
                            "\n");
}

using Clients = std::vector<std::shared_ptr<ClientInfo>>;

Clients clients_within(const ClientRegistry& registry, const Reach& reach) {
  Clients clients = registry.list();
  if (!reach.is_total()) {
    std::erase_if(clients, [&reach](const auto& one) { return !reach.has(one->texts().pool); });
  }
  return clients;
}

/// Returns one line for each client of the given type. A non-empty `ids` restricts the list
/// further.
std::string list_clients(const Clients& clients, const std::vector<std::uint64_t>& ids,
                         ClientFilter::Type type, std::int64_t now_ms, std::size_t session_bytes) {
  const ClientFilter filter{.type = type};
  std::string text;
  for (const auto& client_info : clients) {
    const bool is_named = ids.empty() || std::ranges::find(ids, client_info->id()) != ids.end();
    if (is_named && filter.matches(*client_info, now_ms)) {
      text.append(client_line(*client_info, now_ms, session_bytes)).append("\n");
    }
  }
  return text;
}

void client_list(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  std::vector<std::uint64_t> ids;
  ClientFilter filter;
  if (args.size() == 4 && is_word(args[2], "type")) {
    if (const auto error = parse_client_filter(args.subspan(2), filter)) {
      reply.error(*error);
      return;
    }
  } else if (args.size() > 3 && is_word(args[2], "id")) {
    for (const std::string_view word : args.subspan(3)) {
      std::int64_t id = 0;
      if (!resp::read_integer(word, id) || id <= 0) {
        reply.error("ERR Invalid client ID");
        return;
      }
      ids.push_back(static_cast<std::uint64_t>(id));
    }
  } else if (args.size() != 2) {
    reply.error(kSyntaxError);
    return;
  }
  ClientRegistry* const clients = context.worker.clients;
  // Each worker first publishes the buffer sizes of its clients.
  ClientInfo::post_all(
      clients->list(), [](RespConnection& client) { client.note_buffers(); },
      [clients, reach = context.reach(), ids, type = filter.type,
       now_ms = steady_ms(context.worker.loop.now()), version = context.version,
       session_bytes = context.worker.sessions.piece_bytes(),
       later = context.defer_to_any_thread()] {
        std::string text;
        ReplyWriter(version, text)
            .verbatim("txt", list_clients(clients_within(*clients, reach), ids, type, now_ms,
                                          session_bytes));
        later->answer(std::move(text));
      });
}

/// Closes the matching clients other than the caller, and returns their number.
std::int64_t kill_others(const CommandContext& context, const ClientFilter& filter) {
  const std::int64_t now_ms = steady_ms(context.worker.loop.now());
  std::int64_t count = 0;
  for (const auto& client_info : clients_within(*context.worker.clients, context.reach())) {
    if (client_info.get() != &context.client_info && filter.matches(*client_info, now_ms)) {
      ++count;
      ClientInfo::post(client_info,
                       [](RespConnection& client) { client.session().abort("normal"); });
    }
  }
  return count;
}

void client_kill(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  ClientFilter filter;
  const bool is_old_form = args.size() == 3;
  if (is_old_form) {
    filter.address = args[2];
    filter.skips_caller = false;
  } else if (const auto error = parse_client_filter(args.subspan(2), filter)) {
    reply.error(*error);
    return;
  }
  if (filter.user && context.worker.users->users()->find(*filter.user) == nullptr) {
    reply.error(fmt::format("ERR No such user '{}'", *filter.user));
    return;
  }
  const bool kills_caller =
      !filter.skips_caller &&
      filter.matches(context.client_info, steady_ms(context.worker.loop.now()));
  const std::int64_t count = kill_others(context, filter) + (kills_caller ? 1 : 0);
  if (!is_old_form) {
    reply.integer(count);
  } else if (count == 0) {
    reply.error("ERR No such client");
  } else {
    reply.simple("OK");
  }
  if (kills_caller) {
    context.connection.close_after_reply();
  }
}

void client_reply(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  if (is_word(args[2], "on")) {
    context.connection.set_reply_mode(ReplyMode::On);
    reply.simple("OK");
  } else if (is_word(args[2], "off")) {
    context.connection.set_reply_mode(ReplyMode::Off);
  } else if (is_word(args[2], "skip")) {
    context.connection.set_reply_mode(ReplyMode::Skip);
  } else {
    reply.error(kSyntaxError);
  }
}

/// CLIENT NO-EVICT and CLIENT NO-TOUCH are accepted and have no effect.
void client_switch(const CommandContext& /*context*/, CommandArgs args, ReplyWriter& reply) {
  if (is_word(args[2], "on") || is_word(args[2], "off")) {
    reply.simple("OK");
  } else {
    reply.error(kSyntaxError);
  }
}

/// CLIENT CAPA is accepted and has no effect.
void client_capabilities(const CommandContext& /*context*/, CommandArgs /*args*/,
                         ReplyWriter& reply) {
  reply.simple("OK");
}

void client_unblock(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  std::int64_t id = 0;
  if (!resp::read_integer(args[2], id)) {
    reply.error("ERR value is not an integer or out of range");
  } else if (args.size() == 4 && !is_word(args[3], "timeout") && !is_word(args[3], "error")) {
    reply.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  } else {
    const auto other =
        id <= 0 ? nullptr : context.worker.clients->find(static_cast<std::uint64_t>(id));
    if (other == nullptr || !other->is_waiting() || !context.reach().has(other->texts().pool)) {
      reply.integer(0);
      return;
    }
    const bool is_error = args.size() == 4 && is_word(args[3], "error");
    const call::Unblocking how = is_error ? call::Unblocking::Error : call::Unblocking::Timeout;
    // The reply is sent after the other client's worker and its backend have answered.
    const auto answer = std::make_shared<UnblockAnswer>(context.defer_to_any_thread());
    ClientInfo::post(other, [how, answer](RespConnection& client) { client.unblock(how, answer); });
  }
}

void client_pause(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  std::int64_t millis = 0;
  if (!resp::read_integer(args[2], millis)) {
    reply.error("ERR timeout is not an integer or out of range");
    return;
  }
  if (millis < 0) {
    reply.error("ERR timeout is negative");
    return;
  }
  const bool is_for_writes = args.size() == 4 && resp::is_word(args[3], "write");
  if (args.size() > 4 || (args.size() == 4 && !is_for_writes && !resp::is_word(args[3], "all"))) {
    reply.error("ERR CLIENT PAUSE mode must be WRITE or ALL");
    return;
  }
  const base::SteadyTime now = context.worker.loop.now();
  const auto mode = is_for_writes ? ClientPause::Mode::Writes : ClientPause::Mode::All;
  const base::Millis time = std::min(base::Millis(millis), kClientPauseMax);
  context.worker.console->pause.pause(mode, now, now + time);
  reply.simple("OK");
}

void client_unpause(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  context.worker.console->pause.unpause();
  ClientInfo::post_all(
      context.worker.clients->list(),
      [](RespConnection& client) { client.session().unhold(SessionPort::kPaused); }, [] {});
  reply.simple("OK");
}

constexpr CommandHandler kClientHandlers[] = {
    {redis::Id::ClientCapa, client_capabilities},
    {redis::Id::ClientGetname, client_get_name, HookAccess::Allowed},
    {redis::Id::ClientId, client_id, HookAccess::Allowed},
    {redis::Id::ClientInfo, client_info},
    {redis::Id::ClientKill, client_kill},
    {redis::Id::ClientList, client_list},
    {redis::Id::ClientNoEvict, client_switch},
    {redis::Id::ClientNoTouch, client_switch},
    {redis::Id::ClientPause, client_pause, HookAccess::Allowed},
    {redis::Id::ClientReply, client_reply},
    {redis::Id::ClientSetinfo, client_set_info},
    {redis::Id::ClientSetname, client_set_name},
    {redis::Id::ClientUnblock, client_unblock},
    {redis::Id::ClientUnpause, client_unpause, HookAccess::Allowed},
};

}  // namespace

std::span<const CommandHandler> client_handlers() {
  return kClientHandlers;
}

bool set_client_name(ClientInfo& client, std::string_view name, ReplyWriter& reply) {
  if (!is_printable(name)) {
    reply.error(kBadName);
    return false;
  }
  client.edit_texts([name](ClientInfo::Texts& texts) { texts.name = name; });
  return true;
}

}  // namespace kvferry::front
