#include "request/redis_answers.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/check.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/reply_writer.h"

namespace kvferry::request {

namespace {

enum class Shape : std::uint8_t {
  Null,
  NullArray,
  Zero,
  MinusTwo,
  Ok,
  None,  // Of TYPE.
  NoSuchKey,
  Text,
  Array,
  Set,
  Map,
  Cursor,
  // One for each word behind the first one, or two.
  NullEachKey,
  NullEachField,
  NullArrayEachField,
  ZeroEachField,
  // A null, or an aggregate when a count is asked for.
  NullOrArray,
  NullOrSet,
  NullOrNullArray,
};

struct ShapeRow {
  Shape shape;
  std::string_view names;  // With a blank between them.
};

/// All others are answered with a null.
constexpr ShapeRow kRows[] = {
    {Shape::Zero,
     "bitcount exists getbit hexists hlen hstrlen llen pfcount scard sintercard sismember strlen "
     "touch xlen zcard zcount zintercard zlexcount dbsize "
     "del unlink expire expireat pexpire pexpireat persist hdel lrem srem smove move copy zrem "
     "zremrangebyrank zremrangebylex zremrangebyscore xdel xtrim xack lpushx rpushx linsert"},
    {Shape::MinusTwo, "ttl pttl expiretime pexpiretime"},
    {Shape::Ok, "ltrim"},
    {Shape::None, "type"},
    {Shape::NoSuchKey, "rename renamenx lset xinfo|consumers xinfo|groups xinfo|stream"},
    {Shape::Text, "getrange substr lcs"},
    {Shape::Array,
     "georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch hkeys hvals keys "
     "lrange sort sort_ro xrange xrevrange zdiff zinter zunion zrange zrangebylex zrangebyscore "
     "zrevrange zrevrangebylex zrevrangebyscore zpopmin zpopmax"},
    {Shape::Set, "sdiff sinter sunion smembers"},
    {Shape::Map, "hgetall"},
    {Shape::Cursor, "hscan sscan zscan scan"},
    {Shape::NullArray, "xread lmpop zmpop blpop brpop blmpop bzpopmin bzpopmax bzmpop"},
    {Shape::NullEachKey, "mget"},
    {Shape::NullEachField, "hmget zmscore geohash"},
    {Shape::NullArrayEachField, "geopos"},
    {Shape::ZeroEachField, "smismember"},
    {Shape::NullOrArray, "hrandfield srandmember zrandmember"},
    {Shape::NullOrSet, "spop"},
    {Shape::NullOrNullArray, "lpop rpop"},
};

redis::CommandId id_of_known(std::string_view name) {
  const redis::Command* const command = redis::find_full_name(name);
  KVF_CHECK(command != nullptr);
  return command->id;
}

std::vector<Shape> make_shapes() {
  std::vector<Shape> shapes(redis::command_count() + 1, Shape::Null);
  for (const ShapeRow& row : kRows) {
    for (std::string_view rest = row.names; !rest.empty();) {
      const std::string_view name = rest.substr(0, rest.find(' '));
      shapes[id_of_known(name)] = row.shape;
      rest.remove_prefix(std::min(name.size() + 1, rest.size()));
    }
  }
  return shapes;
}

Shape shape_of(const redis::Command& command, std::size_t word_count) {
  static const std::vector<Shape> kShapes = make_shapes();
  const bool has_count = word_count > 2;
  switch (const Shape shape = kShapes[command.id]) {
    case Shape::NullOrArray:
      return has_count ? Shape::Array : Shape::Null;
    case Shape::NullOrSet:
      return has_count ? Shape::Set : Shape::Null;
    case Shape::NullOrNullArray:
      return has_count ? Shape::NullArray : Shape::Null;
    default:
      return shape;
  }
}

/// An array with one element for each word from `first` on.
template <typename WriteOne>
void write_each(resp::ReplyWriter& reply, std::size_t words, std::size_t first, WriteOne write) {
  const std::size_t count = words - std::min(words, first);
  reply.array(count);
  for (std::size_t i = 0; i < count; ++i) {
    write();
  }
}

void write_shape(Shape shape, std::size_t words, resp::ReplyWriter& reply) {
  switch (shape) {
    case Shape::NullArray:
      return reply.null_array();
    case Shape::Zero:
      return reply.integer(0);
    case Shape::MinusTwo:
      return reply.integer(-2);
    case Shape::Ok:
      return reply.simple("OK");
    case Shape::None:
      return reply.simple("none");
    case Shape::NoSuchKey:
      return reply.error("ERR no such key");
    case Shape::Text:
      return reply.bulk("");
    case Shape::Array:
      return reply.array(0);
    case Shape::Set:
      return reply.set(0);
    case Shape::Map:
      return reply.map(0);
    case Shape::Cursor:
      reply.array(2);
      reply.bulk("0");
      return reply.array(0);
    case Shape::NullEachKey:
      return write_each(reply, words, 1, [&] { reply.null(); });
    case Shape::NullEachField:
      return write_each(reply, words, 2, [&] { reply.null(); });
    case Shape::NullArrayEachField:
      return write_each(reply, words, 2, [&] { reply.null_array(); });
    case Shape::ZeroEachField:
      return write_each(reply, words, 2, [&] { reply.integer(0); });
    default:
      return reply.null();
  }
}

constexpr bool is_code_letter(char byte) {
  return (byte >= 'A' && byte <= 'Z') || (byte >= '0' && byte <= '9') || byte == '_';
}

}  // namespace

void answer_redis_error(call::Call& call, std::string_view text) {
  std::string line;
  resp::ReplyWriter(resp::Version::Two, line).error(text);
  call::answer(call, line, memcache::ReplyCode::ServerError);
}

void refuse_redis(call::Call& call, std::string_view text, call::FailureKind kind) {
  std::string line;
  resp::ReplyWriter(resp::Version::Two, line).error(text);
  call::fail(call, line, call::not_sent(kind));
}

void append_error_reply(std::string_view text, std::string& reply) {
  const std::string_view word = text.substr(0, text.find(' '));
  const bool has_code = word.size() > 1 && word[0] >= 'A' && word[0] <= 'Z' &&
                        std::ranges::all_of(word, is_code_letter);
  resp::ReplyWriter(resp::Version::Two, reply)
      .error(has_code ? std::string(text) : std::string("ERR ").append(text));
}

void append_empty_answer(const RedisAsk& ask, std::string& reply) {
  resp::ReplyWriter writer(ask.version(), reply);
  if (!ask.is_block()) {
    const std::size_t words = ask.request->args.size();
    write_shape(shape_of(ask.command(), words), words, writer);
    return;
  }
  writer.array(ask.block->commands.size());
  for (const redis::QueuedCommand& queued : ask.block->commands) {
    write_shape(shape_of(*queued.command, queued.arg_count), queued.arg_count, writer);
  }
}

}  // namespace kvferry::request
