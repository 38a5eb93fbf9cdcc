#include "proxy/route/bridge/cache_on_redis.h"

#include <array>
#include <charconv>

#include "core/base/instant.h"
#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/protocol/memcache/reply_lines.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/protocol/redis_commands/script_cache.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/request/redis_type.h"

namespace kvferry::route {

using Verb = MemcacheOp::Verb;

namespace {

constexpr std::string_view kNoNumber =
    "CLIENT_ERROR cannot increment or decrement non-numeric value\r\n";

/// Marks a value that starts with four bytes of client flags, in little-endian order. These two
/// bytes never occur in UTF-8 text.
constexpr std::string_view kMark = "\xF5\xC1";
constexpr std::size_t kFlagBytes = 4;
constexpr std::size_t kHeadBytes = kMark.size() + kFlagBytes;

/// A CAS value consists of this many hex digits of the value's SHA-1.
constexpr std::size_t kUniqueDigits = 15;

}  // namespace

// The Lua scripts that run on the Redis server. Those that separate flags from values receive 1 as
// ARGV[1] if flags are stored.

struct CacheCommand::Script {
  std::string_view body;
  std::string digest;
  std::uint32_t bit;  // In told_.

  Script(std::string_view text, std::uint32_t number)
      : body(text), digest(redis::ScriptDigest::of(text).text()), bit(1U << number) {}
};

namespace {

constexpr std::string_view kAppend = R"(if redis.call('exists', KEYS[1]) == 0 then return 0 end
redis.call('append', KEYS[1], ARGV[1])
return 1)";

constexpr std::string_view kPrepend = R"(local value = redis.call('get', KEYS[1])
if not value then return 0 end
local head = ''
if ARGV[1] == '1' and string.sub(value, 1, 2) == '\245\193' then
  head, value = string.sub(value, 1, 6), string.sub(value, 7)
end
value = ARGV[2] .. value
if ARGV[1] == '1' and head == '' and string.sub(value, 1, 2) == '\245\193' then
  head = '\245\193\0\0\0\0'
end
redis.call('set', KEYS[1], head .. value, 'KEEPTTL')
return 1)";

constexpr std::string_view kPersist = R"(if redis.call('exists', KEYS[1]) == 0 then return 0 end
redis.call('persist', KEYS[1])
return 1)";

// Returns the TTL in seconds, a space and the value. Like memcached, it counts a started second.
constexpr std::string_view kReadWithTtl = R"(local value = redis.call('get', KEYS[1])
if not value then return false end
local left = redis.call('pttl', KEYS[1])
return string.format('%.0f ', left < 0 and -1 or math.ceil(left / 1000)) .. value)";

constexpr std::string_view kSwap = R"(local value = redis.call('get', KEYS[1])
if not value then return false end
if string.sub(redis.sha1hex(value), 1, 15) ~= ARGV[1] then return 0 end
if ARGV[3] == 'DEL' then redis.call('del', KEYS[1])
else redis.call('set', KEYS[1], ARGV[2], unpack(ARGV, 3)) end
return 1)";

// Splits a 64-bit number into two parts of ten digits, because Lua's numbers are exact only up to
// 2^53.
constexpr std::string_view kCount = R"(local value = redis.call('get', KEYS[1])
if not value then return false end
local head = ''
if ARGV[1] == '1' and string.sub(value, 1, 2) == '\245\193' then
  head, value = string.sub(value, 1, 6), string.sub(value, 7)
end
local sign, digits = string.match(value .. ' ', '^%s*([+-]?)(%d+)[%s%z]')
if not digits then return -1 end
value = string.match(digits, '^0*(.*)$')
if #value > 20 or #value == 20 and value > '18446744073709551615' then return -1 end
if sign == '-' and value ~= '' then return -1 end
local function parts(text)
  text = string.rep('0', 20 - #text) .. text
  return tonumber(string.sub(text, 1, 10)), tonumber(string.sub(text, 11))
end
local high, low = parts(value)
local high_by, low_by = parts(ARGV[3])
if ARGV[2] == 'incr' then
  high, low = high + high_by, low + low_by
  if low >= 1e10 then high, low = high + 1, low - 1e10 end
  if high > 1844674407 or high == 1844674407 and low >= 3709551616 then
    high, low = high - 1844674407, low - 3709551616
    if low < 0 then high, low = high - 1, low + 1e10 end
  end
elseif high < high_by or high == high_by and low < low_by then
  high, low = 0, 0
else
  high, low = high - high_by, low - low_by
  if low < 0 then high, low = high - 1, low + 1e10 end
end
local text = string.format('%.0f', low)
if high > 0 then text = string.format('%.0f', high) .. string.rep('0', 10 - #text) .. text end
redis.call('set', KEYS[1], head .. text, 'KEEPTTL')
return text)";

bool is_expired(const MemcacheOp& op) {
  return op.has_exptime && op.exptime < 0;
}

}  // namespace

void CacheCommand::begin_script(const Script& script, std::string_view key, bool is_whole) {
  // Send the script's text only once. The pool keeps it, and loads it into each server that needs
  // it before any later command runs.
  is_whole = is_whole || (told_ & script.bit) == 0;
  told_ |= script.bit;
  words_ = {is_whole ? "EVAL" : "EVALSHA", is_whole ? script.body : script.digest, "1", key};
}

void CacheCommand::add_value(const MemcacheOp& op, bool keeps_flags) {
  if (!keeps_flags || (op.client_flags == 0 && !op.value.starts_with(kMark))) {
    words_.push_back(op.value);
    return;
  }
  value_.assign(kMark);
  for (std::size_t i = 0; i < kFlagBytes; ++i) {
    value_.push_back(static_cast<char>((op.client_flags >> (8 * i)) & 0xFFU));
  }
  value_.append(op.value);
  words_.push_back(value_);
}

void CacheCommand::add_expiry(const MemcacheOp& op) {
  if (!op.has_exptime || op.exptime == 0) {
    return;
  }
  number_ = std::to_string(op.exptime);
  words_.emplace_back(op.exptime > base::kRelativeSecondsMax ? "EXAT" : "EX");
  words_.push_back(number_);
}

void CacheCommand::compose_read(const MemcacheOp& op) {
  words_ = {op.has_exptime ? "GETEX" : "GET", op.key};
  if (is_expired(op)) {
    words_.insert(words_.end(), {"EXAT", "1"});  // A time in the past.
  } else if (op.has_exptime && op.exptime == 0) {
    words_.emplace_back("PERSIST");
  }
  if (!is_expired(op)) {
    add_expiry(op);
  }
}

void CacheCommand::compose_set(const MemcacheOp& op, bool keeps_flags) {
  if (is_expired(op)) {
    // The item would expire at once, so a set only deletes the old one, and an add only looks for
    // it.
    words_ = {op.verb == Verb::Add ? "EXISTS" : "DEL", op.key};
    return;
  }
  words_ = {"SET", op.key};
  add_value(op, keeps_flags);
  add_expiry(op);
  if (op.verb != Verb::Set) {
    words_.emplace_back(op.verb == Verb::Add ? "NX" : "XX");
  }
}

void CacheCommand::add_swap_arguments(const MemcacheOp& op, bool keeps_flags) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::array<char, kUniqueDigits> digits{};
  for (std::size_t i = 0; i < digits.size(); ++i) {
    digits[digits.size() - 1 - i] = kDigits[(op.unique >> (4 * i)) & 15U];
  }
  unique_.assign(digits.data(), digits.size());
  words_.push_back(unique_);
  add_value(op, keeps_flags);
  if (is_expired(op)) {
    words_.emplace_back("DEL");
  } else {
    add_expiry(op);
  }
}

void CacheCommand::compose(const MemcacheOp& op, bool keeps_flags, bool is_whole) {
  static const Script kAppendScript(kAppend, 0);
  static const Script kPrependScript(kPrepend, 1);
  static const Script kPersistScript(kPersist, 2);
  static const Script kSwapScript(kSwap, 3);
  static const Script kCountScript(kCount, 4);
  static const Script kReadWithTtlScript(kReadWithTtl, 5);
  const std::string_view keeps = keeps_flags ? "1" : "0";
  switch (op.verb) {
    case Verb::Read:
      if (op.shows_ttl) {
        begin_script(kReadWithTtlScript, op.key, is_whole);
      } else {
        compose_read(op);
      }
      return;
    case Verb::Set:
    case Verb::Add:
    case Verb::Replace:
      compose_set(op, keeps_flags);
      return;
    case Verb::Append:
      begin_script(kAppendScript, op.key, is_whole);
      words_.push_back(op.value);
      return;
    case Verb::Prepend:
      begin_script(kPrependScript, op.key, is_whole);
      words_.insert(words_.end(), {keeps, op.value});
      return;
    case Verb::Swap:
      begin_script(kSwapScript, op.key, is_whole);
      add_swap_arguments(op, keeps_flags);
      return;
    case Verb::Delete:
      words_ = {"DEL", op.key};
      return;
    case Verb::Touch:
      if (is_expired(op)) {
        words_ = {"DEL", op.key};
      } else if (op.exptime == 0) {
        begin_script(kPersistScript, op.key, is_whole);
      } else {
        number_ = std::to_string(op.exptime);
        words_ = {op.exptime > base::kRelativeSecondsMax ? "EXPIREAT" : "EXPIRE", op.key, number_};
      }
      return;
    case Verb::Increase:
    case Verb::Decrease:
      begin_script(kCountScript, op.key, is_whole);
      words_.insert(words_.end(), {keeps, op.verb == Verb::Increase ? "incr" : "decr", op.delta});
      return;
  }
}

void CacheCommand::compose_batch(const memcache::Request& request) {
  words_ = {"MGET"};
  memcache::KeyWalker keys(request.keys);
  for (std::string_view key = keys.next(); !key.empty(); key = keys.next()) {
    words_.push_back(key);
  }
}

bool lacks_script(const request::RouteReply& reply) {
  return reply.bytes().starts_with("-NOSCRIPT ");
}

namespace {

/// A Redis value as memcached clients see it.
struct StoredValue {
  std::string_view value;
  std::uint32_t client_flags = 0;
  std::uint64_t unique = 0;
  std::string_view ttl{};
};

StoredValue read_stored(std::string_view stored, bool keeps_flags, const MemcacheOp& op) {
  const std::string_view ttl = op.shows_ttl ? base::take_until(stored, " ") : std::string_view();
  StoredValue found{.value = stored, .ttl = ttl};
  if (op.shows_unique) {
    const std::string digest = redis::ScriptDigest::of(stored).text();
    std::from_chars(digest.data(), digest.data() + kUniqueDigits, found.unique, 16);
  }
  if (keeps_flags && stored.size() >= kHeadBytes && stored.starts_with(kMark)) {
    for (std::size_t i = 0; i < kFlagBytes; ++i) {
      const auto byte = static_cast<unsigned char>(stored[kMark.size() + i]);
      found.client_flags |= std::uint32_t{byte} << (8 * i);
    }
    found.value.remove_prefix(kHeadBytes);
  }
  return found;
}

/// Appends the flags that a meta request asks for, in its order, and the line end. `found` is null
/// for a reply without an item.
void append_flags(const request::RouteRequest& request, const StoredValue* found,
                  std::string& out) {
  for_each_flag(request, [&](char letter, std::string_view text) {
    if (letter == 'k') {
      out.append(" k").append(request.key()).append(request.shown().base64_key ? " b" : "");
    } else if (letter == 'O') {
      out.append(" O").append(text);
    } else if (found != nullptr && letter == 't') {
      out.append(" t").append(found->ttl);
    } else if (found != nullptr && letter == 'f') {
      base::append_number(out.append(" f"), found->client_flags);
    } else if (found != nullptr && (letter == 's' || letter == 'c')) {
      out.append(" ").push_back(letter);
      base::append_number(out, letter == 's' ? found->value.size() : found->unique);
    }
    return std::string_view();
  });
  out.append("\r\n");
}

void append_classic_item(std::string_view key, const MemcacheOp& op, const StoredValue& found,
                         std::string& out) {
  out.append("VALUE ").append(key).append(" ");
  base::append_number(out, found.client_flags);
  out.append(" ");
  base::append_number(out, found.value.size());
  if (op.shows_unique) {
    out.append(" ");
    base::append_number(out, found.unique);
  }
  out.append("\r\n").append(found.value).append("\r\n");
}

/// Appends the items in the `reply` to an MGET, or an error line if an element is no value or null.
void append_items(const memcache::Request& request, const MemcacheOp& op, bool keeps_flags,
                  std::string_view reply, std::string& out) {
  out.reserve(reply.size() + (2 * request.keys.size()));
  resp::ReplyCursor values(reply);
  std::int64_t count = 0;
  values.array(count);
  memcache::KeyWalker keys(request.keys);
  for (std::string_view key = keys.next(); !key.empty(); key = keys.next()) {
    if (std::string_view value; !values.null() && values.text(value)) {
      append_classic_item(key, op, read_stored(value, keeps_flags, op), out);
    }
  }
  if (values.is_over()) {
    out.append(memcache::kEndLine);
  } else {
    out.assign("SERVER_ERROR backend failure\r\n");
  }
}

void append_item(const request::RouteRequest& request, const MemcacheOp& op,
                 const StoredValue& found, std::string& out) {
  if (!op.is_meta) {
    append_classic_item(op.key, op, found, out);
    out.append(memcache::kEndLine);
    return;
  }
  const bool shows_value = request.find_flag('v').is_found;
  out.append(shows_value ? "VA " : "HD");
  if (shows_value) {
    base::append_number(out, found.value.size());
  }
  append_flags(request, &found, out);
  if (shows_value) {
    out.append(found.value).append("\r\n");
  }
}

/// The outcome of a write, as a classic line and as the meta line that means the same.
struct WriteOutcome {
  memcache::ReplyLine classic;
  memcache::ReplyLine meta;
};
constexpr WriteOutcome kItemStored{memcache::kStored, memcache::kMetaDone};
constexpr WriteOutcome kItemNotStored{memcache::kNotStored, memcache::kMetaNotStored};
constexpr WriteOutcome kItemChanged{memcache::kCasMismatch, memcache::kMetaCasMismatch};
constexpr WriteOutcome kItemMissing{memcache::kNotFound, memcache::kMetaNotFound};
constexpr WriteOutcome kItemDeleted{memcache::kDeleted, memcache::kMetaDone};
constexpr WriteOutcome kItemTouched{memcache::kTouched, memcache::kMetaDone};

void append_outcome(const request::RouteRequest& request, const MemcacheOp& op,
                    const WriteOutcome& outcome, std::string& out) {
  if (op.is_meta) {
    out.append(outcome.meta.word());
    append_flags(request, nullptr, out);
  } else {
    out.append(outcome.classic.text);
  }
}

void append_count(const request::RouteRequest& request, const MemcacheOp& op,
                  const request::RouteReply& reply, std::string& out) {
  if (request::type_of(reply.bytes()) == request::RedisType::Integer) {
    out.append(kNoNumber);
  } else if (op.is_meta) {
    append_item(request, op, {.value = reply.value()}, out);
  } else {
    out.append(reply.value()).append("\r\n");
  }
}

/// Returns true if a write took effect. Redis then replies with 1 or OK, and otherwise 0 or null.
bool is_done(const request::RouteReply& reply) {
  const request::RedisType type = request::type_of(reply.bytes());
  return type == request::RedisType::Simple ||
         (type == request::RedisType::Integer && reply.bytes()[1] != '0');
}

}  // namespace

void append_cache_answer(const request::RouteRequest& request, const MemcacheOp& op,
                         bool keeps_flags, const request::RouteReply& reply, std::string& out) {
  const request::RedisType type = request::type_of(reply.bytes());
  if (type == request::RedisType::Error || type == request::RedisType::None) {
    out.append("SERVER_ERROR ").append(request::text_of_reply(reply.bytes())).append("\r\n");
    return;
  }
  const bool is_missing = type == request::RedisType::Null;
  const bool is_gone = is_expired(op);
  switch (op.verb) {
    case Verb::Read:
      if (request.shown().key_count > 1) {
        append_items(request.shown(), op, keeps_flags, reply.bytes(), out);
      } else if (is_missing && op.is_meta) {
        append_flags(request, nullptr, out.append("EN"));
      } else if (is_missing) {
        out.append("END\r\n");
      } else {
        append_item(request, op, read_stored(reply.value(), keeps_flags, op), out);
      }
      return;
    case Verb::Increase:
    case Verb::Decrease:
      if (is_missing) {
        append_outcome(request, op, kItemMissing, out);
      } else {
        append_count(request, op, reply, out);
      }
      return;
    case Verb::Set:
      append_outcome(request, op, kItemStored, out);
      return;
    case Verb::Add:
    case Verb::Replace:
    case Verb::Append:
    case Verb::Prepend: {
      // An add of an expired item was sent as EXISTS, so it succeeds if the key is missing.
      const bool is_stored = is_done(reply) != (is_gone && op.verb == Verb::Add);
      append_outcome(request, op, is_stored ? kItemStored : kItemNotStored, out);
      return;
    }
    case Verb::Swap:
      if (is_missing) {
        append_outcome(request, op, kItemMissing, out);
      } else {
        append_outcome(request, op, is_done(reply) ? kItemStored : kItemChanged, out);
      }
      return;
    case Verb::Delete:
      append_outcome(request, op, is_done(reply) ? kItemDeleted : kItemMissing, out);
      return;
    case Verb::Touch:
      append_outcome(request, op, is_done(reply) ? kItemTouched : kItemMissing, out);
      return;
  }
}

}  // namespace kvferry::route
