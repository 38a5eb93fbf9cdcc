#include "proxy/pool/copy_deleter.h"

#include <array>
#include <string>

#include "core/base/check.h"
#include "core/call/server_errors.h"
#include "core/protocol/memcache/base64.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/backend/deletes/delete_log.h"

namespace kvferry::pool {

using backend::DeleteRecord;

namespace {

/// A stand-in that refuses writes has received none, so only its silence leaves a copy there.
CopyDeleter::Outcome outcome_of_delete(const call::WholeReply& reply, bool is_stand_in) {
  if (reply.failure.kind == call::FailureKind::Overload) {
    return CopyDeleter::Outcome::Overloaded;
  }
  const bool is_missed = reply.failure
                             ? reply.failure.kind != call::FailureKind::Rejected
                             : memcache::is_error(reply.code) &&
                                   (is_stand_in ? call::is_server_closed_error(reply.bytes)
                                                : call::is_server_state_error(reply.bytes));
  return is_missed ? CopyDeleter::Outcome::Missed : CopyDeleter::Outcome::Deleted;
}

/// Passes the delete of `record` in `protocol` to `send`, which takes requests of both protocols.
template <typename Send>
void compose_delete(backend::Protocol protocol, DeleteRecord record, call::Call& call, Send send) {
  std::string bytes;
  if (protocol == backend::Protocol::Redis) {
    std::array<char, memcache::kDecodedKeyBytesMax> plain{};
    if (std::exchange(record.kind, DeleteRecord::Kind::RedisKey) == DeleteRecord::Kind::Base64Key) {
      record.key = memcache::decode_base64_key(record.key, plain).value_or(record.key);
    }
    backend::append_delete_command(record, bytes);
    const std::array<std::string_view, 2> args = {
        std::string_view(bytes).substr(bytes.find("DEL"), 3),
        std::string_view(bytes).substr(bytes.size() - 2 - record.key.size(), record.key.size())};
    call.redis_command = redis::Id::Del;
    send(redis::Request{.command = redis::command(redis::Id::Del),
                        .args = args,
                        .arg_count = 2,
                        .bytes = bytes,
                        .database = record.database});
    return;
  }
  if (record.kind == DeleteRecord::Kind::RedisKey) {
    record = {.kind = DeleteRecord::Kind::MemcachedKey, .key = record.key};
  }
  backend::append_delete_command(record, bytes);
  memcache::RequestParser parser(memcache::ParserLimits{});
  const auto parsed = parser.parse(bytes);
  if (!record.is_valid() || !parsed.is_done()) {
    call::answer(call, {}, memcache::ReplyCode::NotFound);  // No item can have that key.
    return;
  }
  call.command = parsed.value().command;
  call.reply_kind = memcache::reply_kind_of(call.command);
  send(parsed.value());
}

}  // namespace

bool log_missed_delete(const PoolSnapshot& pool, std::uint32_t server, DeleteRecord record) {
  if (record.kind == DeleteRecord::Kind::RedisKey) {
    record.database += pool.options.redis.db_base;
  }
  return log_key(pool, *pool.delete_logs[server], record);
}

bool log_key(const PoolSnapshot& pool, backend::DeleteLog& log, const DeleteRecord& record) {
  std::string packed;
  backend::pack_delete(record, packed);
  // An invalid memcached key names no item, whereas a Redis key may just be too long for a log.
  return packed.empty() ? record.kind != DeleteRecord::Kind::RedisKey
                        : log.append(packed, backend::log_limit_of(pool.options));
}

void CopyDeleter::send(std::uint32_t place, const DeleteRecord& record, call::Origin origin,
                       const Done& done) const {
  KVF_CHECK(backend::holds_cache(snapshot_->options));
  const bool is_stand_in = place == placement::kNoServer;
  origin = {.started = context_.loop.now(), .client = origin.client, .client_fd = origin.client_fd};
  origin.is_delete = true;
  const auto make_call = [&]() -> call::Call& {
    return call::collect_reply(context_.calls, origin,
                               [done, is_stand_in](const call::WholeReply& reply) {
                                 done(outcome_of_delete(reply, is_stand_in));
                               });
  };
  if (is_stand_in) {
    for (const StandIn& stand_in : stand_ins_) {
      call::Call& call = make_call();
      compose_delete(stand_in.protocol, record, call,
                     [&](const auto& request) { stand_in.target->send(call, request); });
    }
    return;
  }
  call::Call& call = make_call();
  compose_delete(snapshot_->options.protocol, record, call,
                 [&]<typename Request>(const Request& request) {
                   if constexpr (std::is_same_v<Request, redis::Request>) {
                     servers_.redis(place, call, request);
                   } else {
                     servers_.memcached(place, call, request);
                   }
                 });
}

}  // namespace kvferry::pool
