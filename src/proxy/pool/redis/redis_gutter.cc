#include "proxy/pool/redis/redis_gutter.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/call/reply_callbacks.h"
#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::pool {

using call::Call;
using redis::Request;

namespace {

/// Sets the gutter's short TTL on the keys of a write that went to the gutter.
struct ShortLife {
  PoolContext context;
  call::Target& target;
  base::Millis ttl;
  resp::Version version;
  std::uint32_t database;
  call::Origin origin;  // That of the write.

  /// Shortens the TTL of `keys` once the write's sink has taken its reply. Doing so earlier could
  /// overwrite that reply, because a store that answers at once reuses its buffer.
  void follow(Call& write, std::vector<std::string> keys) const {
    if (!keys.empty()) {
      call::watch_reply(write, {}, [*this, keys = std::move(keys)] {
        for (const std::string& key : keys) {
          shorten(key, true);
        }
      });
    }
  }

  /// Servers before Redis 7.0 refuse the option LT, so there each write renews the TTL.
  void shorten(const std::string& key, bool is_conditional) const {
    const redis::Command& pexpire = redis::command(redis::Id::Pexpire);
    const std::string time = std::to_string(ttl.count());
    const std::array<std::string_view, 4> all = {"PEXPIRE", key, time, "LT"};
    const std::span<const std::string_view> words(all.data(),
                                                  all.size() - (is_conditional ? 0U : 1U));
    std::string bytes;
    resp::append_request(words, bytes);
    Call& call = call::collect_reply(
        context.calls, origin, [*this, key, is_conditional](const call::WholeReply& reply) {
          if (is_conditional && !reply.failure && reply.bytes.starts_with("-ERR")) {
            shorten(key, false);
          }
        });
    call.origin.started = context.loop.now();
    call.redis_command = pexpire.id;
    target.send(call, Request{.command = pexpire,
                              .args = words,
                              .arg_count = static_cast<std::uint32_t>(words.size()),
                              .bytes = bytes,
                              .version = version,
                              .database = database});
  }
};

void append_keys(const Request& request, std::vector<std::string>& keys) {
  redis::KeyPlaces places;
  redis::find_keys(request.command, request.args, request.arg_count, places);
  for (const redis::KeyPlace& place : places.all()) {
    keys.emplace_back(request.args[place.index]);
  }
}

}  // namespace

void RedisGutter::send(Call& call, const Request& request) {
  std::vector<std::string> keys;
  if (redis::changes_data(request)) {
    append_keys(request, keys);
  }
  ShortLife{context_, *target_, ttl_, request.version, request.database, call.origin}.follow(
      call, std::move(keys));
  target_->send(call, request);
}

void RedisGutter::execute(Call& call, const redis::Block& block) {
  std::vector<std::string> keys;
  redis::for_each_request(block, [&](const Request& request) {
    if (redis::changes_data(request)) {
      append_keys(request, keys);
    }
    return true;
  });
  ShortLife{context_, *target_, ttl_, block.version, block.database, call.origin}.follow(
      call, std::move(keys));
  target_->execute(call, block);
}

}  // namespace kvferry::pool
