#include "proxy/front/redis/commands/resp_config_get.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/call/reply_callbacks.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/glob.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/front/redis/redis_host.h"
#include "proxy/front/redis/resp_access.h"
#include "proxy/front/redis/server_settings.h"

namespace kvferry::front {
namespace {

/// Returns a variant of CONFIG GET that a pool sends to every server, concatenating the replies.
const redis::Command& broadcast_config_get() {
  static const redis::Command kCommand = [] {
    redis::Command command = redis::command(redis::Id::ConfigGet);
    command.routing = redis::Routing::Broadcast;
    command.merge = redis::Merge::Concatenated;
    return command;
  }();
  return kCommand;
}

/// Returns the value that all name-value pairs in `reply` share, or nothing if they differ.
std::optional<std::string_view> agreed_value(std::string_view reply) {
  resp::ReplyCursor cursor(reply);
  std::int64_t count = 0;
  std::optional<std::string_view> agreed;
  if (!cursor.array(count)) {
    return std::nullopt;
  }
  for (std::int64_t i = 0; i < count; i += 2) {
    std::string_view value;
    if (!cursor.skip() || !cursor.text(value) || agreed.value_or(value) != value) {
      return std::nullopt;
    }
    agreed = value;
  }
  return agreed;
}

void write_settings(const RedisHost::Settings& settings, resp::ReplyWriter& reply) {
  reply.map(settings.size());
  for (const auto& [name, value] : settings) {
    reply.bulk(name);
    reply.bulk(value);
  }
}

/// kvferry's own settings and those of the servers, while the client waits for them.
struct PendingSettings {
  void end_one() {
    if (--open != 0) {
      return;
    }
    std::ranges::sort(settings);
    std::string text;
    resp::ReplyWriter writer(version, text);
    write_settings(settings, writer);
    call::answer(client, text, memcache::ReplyCode::Value);
  }

  call::Call& client;
  resp::Version version;
  RedisHost::Settings settings;
  std::size_t open;  // Unanswered calls, plus one while sending.
};

/// Each name gets its own request, because servers before Redis 7.0 accept only one. The names must
/// view kServerSettings.
void add_server_settings(const CommandContext& context, RedisHost& host, RedisHost::Settings own,
                         const std::vector<std::string_view>& names) {
  const auto pending = std::make_shared<PendingSettings>(PendingSettings{
      context.connection.defer_reply(), context.version, std::move(own), names.size() + 1});
  for (const std::string_view name : names) {
    const std::array<std::string_view, 3> words = {"CONFIG", "GET", name};
    std::string bytes;
    resp::append_request(words, bytes);
    call::Call& call = call::collect_reply(context.worker.calls, pending->client.origin,
                                           [pending, name](const call::WholeReply& reply) {
                                             if (const auto value = agreed_value(reply.bytes)) {
                                               pending->settings.emplace_back(name, *value);
                                             }
                                             pending->end_one();
                                           });
    call.redis_command = broadcast_config_get().id;
    const redis::Request request{.command = broadcast_config_get(),
                                 .args = words,
                                 .arg_count = words.size(),
                                 .bytes = bytes};
    if (!host.ask_pool(context.options, call, request)) {
      call::fail(call, {}, call::not_sent(call::FailureKind::Draining));
    }
  }
  pending->end_one();
}

}  // namespace

void answer_config_get(const CommandContext& context, CommandArgs args, resp::ReplyWriter& reply) {
  const auto is_wanted = [&](std::string_view name) {
    return std::ranges::any_of(args.subspan(2), [&](std::string_view pattern) {
      return resp::matches_glob(pattern, name, resp::LetterCase::Ignored);
    });
  };
  RedisHost* const host = context.worker.redis_host;
  if (host == nullptr) {
    reply.map(0);
    return;
  }
  RedisHost::Settings own = host->settings(context.options);
  std::erase_if(own, [&](const auto& setting) { return !is_wanted(setting.first); });
  // A Lua hook needs this reply at once, so the servers are not asked for a hooked command.
  const auto& hooked = context.options.hooked;
  const bool may_defer = hooked == nullptr || !(*hooked)[broadcast_config_get().id];
  std::vector<std::string_view> names;
  // The servers are asked with the login of the listener's pool, so only its clients may ask.
  const bool uses_listeners_pool =
      !context.is_auth_passthrough && context.access.user().additions().pool.empty();
  if (context.options.has_servers && may_defer && uses_listeners_pool) {
    std::ranges::copy_if(kServerSettings, std::back_inserter(names), is_wanted);
  }
  if (names.empty()) {
    write_settings(own, reply);
    return;
  }
  add_server_settings(context, *host, std::move(own), names);
}

}  // namespace kvferry::front
