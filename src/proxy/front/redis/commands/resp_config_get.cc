#include "proxy/front/redis/commands/resp_config_get.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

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

/// CONFIG GET as a pool has to treat it: each server is asked, and the replies are concatenated.
const redis::Command& broadcast_config_get() {
  static const redis::Command kCommand = [] {
    redis::Command command = redis::command(redis::Id::ConfigGet);
    command.routing = redis::Routing::Broadcast;
    command.merge = redis::Merge::Concatenated;
    return command;
  }();
  return kCommand;
}

/// Returns the value that all pairs of name and value in `reply` have, if there is one.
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

/// Adds the servers' settings to kvferry's own and answers the client. It then deletes itself.
class ServerSettingsCall final : public call::ReplySink {
 public:
  ServerSettingsCall(const CommandContext& context, RedisHost::Settings own,
                     std::vector<std::string_view> names)
      : calls_(context.worker.calls),
        parent_(context.connection.defer_reply()),
        version_(context.version),
        settings_(std::move(own)),
        names_(std::move(names)),
        replies_(names_.size()) {}

  /// Each name gets its own request, because servers before Redis 7.0 accept only one.
  void start(RedisHost& host, const RespOptions& asker) {
    for (std::uint32_t i = 0; i < names_.size(); ++i) {
      const std::array<std::string_view, 3> words = {"CONFIG", "GET", names_[i]};
      std::string bytes;
      resp::append_request(words, bytes);
      call::Call& call = calls_.acquire_child(parent_, *this);
      call.redis_command = broadcast_config_get().id;
      call.owner_index = i;
      ++calls_left_;
      const redis::Request request{.command = broadcast_config_get(),
                                   .args = words,
                                   .arg_count = words.size(),
                                   .bytes = bytes};
      if (!host.ask_pool(asker, call, request)) {
        calls_.release(call);
        --calls_left_;
      }
    }
    on_call_done();
  }

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override {
    std::string& reply = replies_[call.owner_index];
    reply += part.bytes;
    if (!part.is_last) {
      return call::Flow::Continue;
    }
    if (const auto value = part.is_broken ? std::nullopt : agreed_value(reply)) {
      settings_.emplace_back(names_[call.owner_index], *value);
    }
    calls_.release(call);
    on_call_done();
    return call::Flow::Continue;
  }

 private:
  void on_call_done() {
    if (--calls_left_ != 0) {
      return;
    }
    std::ranges::sort(settings_);
    std::string text;
    resp::ReplyWriter writer(version_, text);
    write_settings(settings_, writer);
    call::answer(parent_, text, memcache::ReplyCode::Value);
    delete this;  // NOLINT(cppcoreguidelines-owning-memory): see answer_config_get()
  }

  call::CallPool& calls_;
  call::Call& parent_;
  resp::Version version_;
  RedisHost::Settings settings_;
  std::vector<std::string_view> names_;  // They view kServerSettings.
  std::vector<std::string> replies_;     // One per name.
  std::size_t calls_left_ = 1;           // start() counts as one.
};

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
  // A Lua hook that asks for this reply cannot wait for it.
  const auto& hooked = context.options.hooked;
  const bool may_defer = hooked == nullptr || !(*hooked)[broadcast_config_get().id];
  std::vector<std::string_view> names;
  // The question goes to the listener's pool, with that pool's own login.
  const bool uses_listeners_pool =
      !context.is_auth_passthrough && context.access.user().additions().pool.empty();
  if (context.options.has_servers && may_defer && uses_listeners_pool) {
    std::ranges::copy_if(kServerSettings, std::back_inserter(names), is_wanted);
  }
  if (names.empty()) {
    write_settings(own, reply);
    return;
  }
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): it deletes itself after the last reply
  (new ServerSettingsCall(context, std::move(own), std::move(names)))
      ->start(*host, context.options);
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): its calls hold it
}

}  // namespace kvferry::front
