#include "proxy/route/bridge/redis_on_cache.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <utility>
#include <vector>

#include "core/base/instant.h"
#include "core/call/wide_get.h"
#include "core/protocol/memcache/number.h"
#include "core/protocol/memcache/request.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/set_options.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/reply_writer.h"
#include "core/protocol/resp/words.h"
#include "proxy/route/batches/batch_items.h"
#include "proxy/route/bridge/memcache_op.h"

namespace kvferry::route {

using memcache::ReplyCode;
using Words = request::RouteCommand::Words;

namespace {

constexpr std::string_view kNotANumber = "ERR value is not an integer or out of range";
constexpr std::string_view kSyntax = "ERR syntax error";
/// Memcached's times have 32 bits.
constexpr std::int64_t kTimeMax = std::numeric_limits<std::int32_t>::max();
/// The reply of TTL and PTTL for a missing key.
constexpr std::int64_t kTtlOfMissingKey = -2;

enum class CacheVerb : std::uint8_t { None, Get, Set, SetNx, Delete, Exists, Count, Expire, Ttl };

CacheVerb kind_of(const request::RouteCommand& command) {
  using redis::Id;
  switch (command.command().id) {
    case Id::Get:
    case Id::Mget:
      return CacheVerb::Get;
    case Id::Set:
    case Id::Mset:
      return CacheVerb::Set;
    case Id::Setnx:
      return CacheVerb::SetNx;
    case Id::Del:
    case Id::Unlink:
      return CacheVerb::Delete;
    case Id::Exists:
      return CacheVerb::Exists;
    case Id::Incr:
    case Id::Decr:
    case Id::Incrby:
    case Id::Decrby:
      return CacheVerb::Count;
    case Id::Expire:
      return CacheVerb::Expire;
    case Id::Ttl:
    case Id::Pttl:
      return CacheVerb::Ttl;
    default:
      return command.command().has(redis::Trait::SetsWithTtl) ? CacheVerb::Set : CacheVerb::None;
  }
}

bool is_cache_key(std::string_view key) {
  return !key.empty() && key.size() <= memcache::kKeyBytesMax &&
         std::ranges::none_of(key, [](char byte) {
           return static_cast<unsigned char>(byte) <= ' ' || byte == '\x7F';
         });
}

/// The options of SET.
struct StoreOptions {
  std::string_view verb = "set";
  std::int64_t exptime = 0;
};

std::int64_t seconds_of(base::WallTime now) {
  return std::chrono::duration_cast<base::Seconds>(now.time_since_epoch()).count();
}

CommandRefusal untranslatable(std::string error) {
  return {.error = std::move(error), .failure = call::not_sent(call::FailureKind::Rejected)};
}

/// Converts the expiry in the command's word `at` into memcached's exptime.
CommandRefusal read_exptime(const request::RouteCommand& command, std::size_t at, bool is_millis,
                            bool is_instant, base::WallTime now, std::int64_t& exptime) {
  std::int64_t number = 0;
  if (!resp::read_integer(command.words()[at], number) || number <= 0) {
    return {std::string("ERR invalid expire time in '").append(command.name()).append("' command")};
  }
  const std::int64_t seconds = is_millis ? number / 1000 + (number % 1000 != 0 ? 1 : 0) : number;
  if (seconds > kTimeMax - (is_instant ? 0 : seconds_of(now))) {
    return untranslatable("ERR kvferry: memcached has no expiry time after January 2038");
  }
  if (is_instant) {
    exptime = seconds <= seconds_of(now) ? -1 : seconds;
  } else {
    exptime = seconds <= base::kRelativeSecondsMax ? seconds : seconds_of(now) + seconds;
  }
  return {};
}

CommandRefusal translate_set_options(const request::RouteCommand& command, base::WallTime now,
                                     StoreOptions& options) {
  const Words words = command.words();
  const redis::SetOptions given = redis::set_options_of(words);
  if (given.returns_old || given.keeps_expiry) {
    return untranslatable("ERR kvferry: memcached has no equivalent of this option of SET");
  }
  if (given.is_malformed || given.compares_value) {
    return {std::string(kSyntax)};
  }
  if (given.if_absent || given.if_present) {
    options.verb = given.if_absent ? "add" : "replace";
  }
  if (given.form) {
    return read_exptime(command, given.expiry_at, !given.form->is_in_seconds,
                        !given.form->is_relative, now, options.exptime);
  }
  return {};
}

CommandRefusal write_store(const request::RouteCommand& command, base::WallTime now,
                           std::string& line, std::string& value) {
  const Words words = command.words();
  const redis::CommandId id = command.command().id;
  StoreOptions options;
  std::string_view stored = words[2];
  if (id == redis::Id::Set) {
    if (CommandRefusal refusal = translate_set_options(command, now, options);
        !refusal.error.empty()) {
      return refusal;
    }
  } else if (id == redis::Id::Setnx) {
    options.verb = "add";
  } else if (command.command().has(redis::Trait::SetsWithTtl)) {
    stored = words[3];
    CommandRefusal refusal = read_exptime(
        command, 2, command.command().has(redis::Trait::Milliseconds), false, now, options.exptime);
    if (!refusal.error.empty()) {
      return refusal;
    }
  }
  line.assign(options.verb).append(" ").append(words[1]).append(" 0 ");
  line.append(std::to_string(options.exptime)).append(" ");
  line.append(std::to_string(stored.size())).append("\r\n");
  value.assign(stored).append("\r\n");
  return {};
}

/// Translates the commands that raise a counter. memcached's decrement stops at 0, and pads the
/// value with spaces.
CommandRefusal write_count(const request::RouteCommand& command, std::string& line) {
  const Words words = command.words();
  std::int64_t change = 1;
  if (words.size() > 2 && (!resp::read_integer(words[2], change) ||
                           change == std::numeric_limits<std::int64_t>::min())) {
    return {std::string(kNotANumber)};
  }
  const redis::CommandId id = command.command().id;
  change = id == redis::Id::Decr || id == redis::Id::Decrby ? -change : change;
  if (change < 0) {
    return untranslatable("ERR kvferry: the bridge route refuses '" + std::string(command.name()) +
                          "', because memcached cannot count below 0; keep this counter in Redis");
  }
  const std::string amount = std::to_string(change);
  line.assign("ma ").append(words[1]).append(" v N0 J").append(amount);
  line.append(" D").append(amount).append(" MI\r\n");
  return {};
}

CommandRefusal write_expire(const request::RouteCommand& command, base::WallTime now,
                            std::string& line) {
  const Words words = command.words();
  std::int64_t seconds = 0;
  if (words.size() > 3) {
    return untranslatable("ERR kvferry: memcached has no equivalent of the options of EXPIRE");
  }
  if (!resp::read_integer(words[2], seconds)) {
    return {std::string(kNotANumber)};
  }
  if (seconds <= 0) {
    line.assign("delete ").append(words[1]).append("\r\n");
    return {};
  }
  std::int64_t exptime = 0;
  if (CommandRefusal refusal = read_exptime(command, 2, false, false, now, exptime);
      !refusal.error.empty()) {
    return refusal;
  }
  line.assign("touch ").append(words[1]).append(" ").append(std::to_string(exptime));
  line.append("\r\n");
  return {};
}

}  // namespace

bool is_cache_batch(const redis::Command& command, Words words) {
  return command.id == redis::Id::Mget && words.size() > 2 &&
         words.size() <= call::kGetWindowKeys + 1 &&
         std::ranges::all_of(words.subspan(1), is_cache_key);
}

CommandRefusal write_cache_request(const request::RouteCommand& command, base::WallTime now,
                                   std::string& line, std::string& value) {
  value.clear();
  const CacheVerb kind = command.is_block() ? CacheVerb::None : kind_of(command);
  if (kind == CacheVerb::None) {
    return untranslatable(std::string("ERR kvferry: memcached has no equivalent of '")
                              .append(command.name())
                              .append("'"));
  }
  const std::string_view key = command.words()[1];
  if (!is_cache_key(key)) {
    return untranslatable("ERR kvferry: a memcached key must have at most 250 bytes and no spaces");
  }
  switch (kind) {
    case CacheVerb::Get:
      line.assign("get ").append(key).append("\r\n");
      return {};
    case CacheVerb::Exists:
      line.assign("mg ").append(key).append("\r\n");
      return {};
    case CacheVerb::Ttl:
      line.assign("mg ").append(key).append(" t\r\n");
      return {};
    case CacheVerb::Delete:
      line.assign("delete ").append(key).append("\r\n");
      return {};
    case CacheVerb::Count:
      return write_count(command, line);
    case CacheVerb::Expire:
      return write_expire(command, now, line);
    default:
      return write_store(command, now, line, value);
  }
}

namespace {

call::Failure append_failure(const request::RouteReply& reply, resp::ReplyWriter& writer) {
  std::string_view line = reply.bytes();
  line = line.substr(0, line.find('\r'));
  if (line.empty()) {
    writer.error("UNAVAIL kvferry: memcached did not answer; the command may have run");
  } else if (reply.wire_code() == ReplyCode::ClientError &&
             line.find("non-numeric") != std::string_view::npos) {
    writer.error(kNotANumber);
    return {};
  } else {
    writer.error(std::string("ERR kvferry: memcached replied: ").append(line));
  }
  return reply.failure() ? reply.failure() : call::outcome_unknown(call::FailureKind::Rejected);
}

void append_ttl(const request::RouteCommand& command, const request::RouteReply& reply,
                resp::ReplyWriter& writer) {
  std::int64_t seconds = 0;
  if (!reply.is_hit()) {
    writer.integer(kTtlOfMissingKey);
  } else if (!resp::read_integer(reply.find_flag('t').text, seconds) || seconds > UINT32_MAX) {
    writer.error("ERR kvferry: memcached did not report a valid TTL");
  } else if (seconds < 0) {
    writer.integer(-1);
  } else {
    writer.integer(command.command().id == redis::Id::Pttl ? seconds * 1000 : seconds);
  }
}

void append_values(Words keys, const request::RouteReply& reply, resp::ReplyWriter& writer) {
  std::vector<std::string_view> items;
  if (!find_items(keys, reply.bytes(), items)) {
    writer.error("ERR kvferry: memcached has failed within its reply");
    return;
  }
  writer.array(keys.size());
  for (std::string_view item : items) {
    if (item.empty()) {
      writer.null();
    } else {
      item.remove_suffix(memcache::kValueEndBytes);
      writer.bulk(item.substr(item.find('\n') + 1));
    }
  }
}

void append_success(const request::RouteCommand& command, const request::RouteReply& reply,
                    resp::ReplyWriter& writer) {
  const ReplyCode code = reply.wire_code();
  std::int64_t number = 0;
  switch (kind_of(command)) {
    case CacheVerb::Get:
      if (command.command().id == redis::Id::Mget) {
        append_values(command.words().subspan(1), reply, writer);
      } else if (reply.has_value()) {
        writer.bulk(reply.value());
      } else {
        writer.null();
      }
      return;
    case CacheVerb::Set:
      if (code == ReplyCode::Stored) {
        writer.simple("OK");
      } else {
        writer.null();  // The condition NX or XX was not met.
      }
      return;
    case CacheVerb::SetNx:
      writer.integer(code == ReplyCode::Stored ? 1 : 0);
      return;
    case CacheVerb::Exists:
      writer.integer(code == ReplyCode::MetaHd ? 1 : 0);
      return;
    case CacheVerb::Ttl:
      append_ttl(command, reply, writer);
      return;
    case CacheVerb::Count:
      if (memcache::read_number(reply.value(), number)) {
        writer.integer(number);
      } else {
        writer.error("ERR increment or decrement would overflow");
      }
      return;
    default:
      writer.integer(code == ReplyCode::NotFound ? 0 : 1);
      return;
  }
}

}  // namespace

bool append_answer_for_impossible_key(const request::RouteCommand& command, std::string& out) {
  const CacheVerb kind = command.is_block() ? CacheVerb::None : kind_of(command);
  const bool creates_nothing = kind == CacheVerb::Get || kind == CacheVerb::Exists ||
                               kind == CacheVerb::Ttl || kind == CacheVerb::Delete;
  if (!creates_nothing || is_cache_key(command.words()[1])) {
    return false;
  }
  resp::ReplyWriter writer(command.ask().version(), out);
  if (command.command().id == redis::Id::Mget) {
    writer.array(1);
  }
  if (kind == CacheVerb::Get) {
    writer.null();
  } else {
    writer.integer(kind == CacheVerb::Ttl ? kTtlOfMissingKey : 0);
  }
  return true;
}

call::Failure append_redis_answer(const request::RouteCommand& command,
                                  const request::RouteReply& reply, std::string& out) {
  resp::ReplyWriter writer(command.ask().version(), out);
  if (!reply.is_ok()) {
    return append_failure(reply, writer);
  }
  append_success(command, reply, writer);
  return {};
}

}  // namespace kvferry::route
