#include "proxy/front/redis/commands/resp_info_command.h"

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/call/reply_callbacks.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "core/protocol/resp/words.h"
#include "proxy/front/redis/commands/resp_operator_commands.h"
#include "proxy/front/redis/commands/ring_store_info.h"
#include "proxy/front/redis/redis_host.h"

namespace kvferry::front {
namespace {

/// The text of INFO without the lines of its Keyspace section.
struct KeyspaceGap {
  std::string before;
  std::string after;

  std::string filled_with(std::string_view lines) const {
    return before + std::string(lines) + after;
  }
};

/// Returns nothing if `text` has no Keyspace section.
std::optional<KeyspaceGap> cut_keyspace(const std::string& text) {
  constexpr std::string_view kTitle = "# Keyspace\r\n";
  const std::size_t title = text.find(kTitle);
  if (title == std::string::npos) {
    return std::nullopt;
  }
  const std::size_t begin = title + kTitle.size();
  const std::size_t end = std::min(text.find("\r\n#", begin), text.size());
  return KeyspaceGap{.before = text.substr(0, begin), .after = text.substr(end)};
}

std::string info_reply(resp::Version version, std::string_view text) {
  std::string reply;
  resp::ReplyWriter(version, reply).verbatim("txt", text);
  return reply;
}

/// Defers the reply until the backends have reported their key counts.
void defer_for_keyspace(const CommandContext& context, RedisHost& host, KeyspaceGap gap) {
  const std::shared_ptr<LaterReply> later = context.defer_to_any_thread();
  const bool is_asked = host.count_keys(
      context.options,
      [later, version = context.version, gap = std::move(gap)](std::string_view lines) {
        later->answer(info_reply(version, gap.filled_with(lines)));
      });
  if (!is_asked) {
    later->answer("-UNAVAIL kvferry: this pool no longer exists\r\n",
                  call::not_sent(call::FailureKind::Draining));
  }
}

/// Answers with the store's reply to INFO, or with `own_text` if the store fails or refuses it.
void ask_store_for_info(const CommandContext& context, RedisHost& host, CommandArgs args,
                        std::string own_text) {
  call::Call& client = context.connection.defer_reply();
  call::Call& call = call::collect_reply(
      context.worker.calls, client.origin,
      [&client, &options = context.options, version = context.version,
       address = context.connection.local_address(),
       own = std::move(own_text)](const call::WholeReply& reply) {
        std::string_view text;
        const bool is_text = !reply.is_broken && resp::ReplyCursor(reply.bytes).text(text);
        std::string merged(is_text ? text : own);
        if (is_text && options.store_db_base) {
          const std::size_t colon = address.rfind(':');
          merged = merge_ring_info(text, own, options,
                                   colon == std::string::npos ? "0" : address.substr(colon + 1));
        }
        call::answer(client, info_reply(version, merged), memcache::ReplyCode::Value);
      });
  call.redis_command = redis::Id::Info;
  std::string request;
  resp::append_request(args, request);
  host.ask_store_server(context.options, call, request);
}

/// Whether `name` is a section that kvferry has and Redis does not.
bool is_proxy_section(std::string_view name) {
  constexpr std::array<std::string_view, 5> kNames = {"backends", "latency", "pools",
                                                      "serverlatency", "slowlog"};
  return std::ranges::any_of(kNames,
                             [name](std::string_view own) { return resp::is_word(name, own); });
}

}  // namespace

void answer_info(const CommandContext& context, CommandArgs args, resp::ReplyWriter& reply) {
  if (args.size() > 2 && resp::is_word(args[1], "backend")) {
    // INFO BACKEND <label> [section] becomes INFO [section] at that backend.
    std::vector<std::string_view> words(args.begin() + 2, args.end());
    const std::string_view label = std::exchange(words.front(), "info");
    send_to_backend(context, label, words);
    return;
  }
  RedisHost* const host = context.worker.redis_host;
  if (host == nullptr) {
    reply.verbatim("txt", {});
    return;
  }
  const CommandArgs sections = args.subspan(1);
  std::string text;
  host->info(context.options, context.reach(), sections, text);
  std::optional<KeyspaceGap> gap = cut_keyspace(text);
  if (host->has_sole_store_server(context.options) &&
      std::ranges::none_of(sections, is_proxy_section)) {
    ask_store_for_info(context, *host, args,
                       gap ? gap->filled_with("servers_missing:1\r\n") : text);
  } else if (context.options.sums_keyspace && gap) {
    defer_for_keyspace(context, *host, std::move(*gap));
  } else {
    reply.verbatim("txt", text);
  }
}

}  // namespace kvferry::front
