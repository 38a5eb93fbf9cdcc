#include "lua/bindings/inspector.h"

#include <algorithm>

#include "core/protocol/memcache/number.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"
#include "core/request/redis_type.h"

namespace kvferry::lua {
namespace {

using ValueKind = InspectValue::Kind;

InspectValue boolean_result(bool is_true) {
  return {.kind = ValueKind::Boolean, .is_true = is_true};
}

InspectValue text_value(std::string_view text) {
  return {.kind = ValueKind::Text, .text = text};
}

/// Returns piece number `position` of `key`. Leading separators are skipped. After the first piece,
/// two separators in a row enclose an empty piece.
std::string_view find_piece(std::string_view key, char separator, std::int64_t position) {
  if (position < 1) {
    return {};
  }
  while (key.starts_with(separator)) {
    key.remove_prefix(1);
  }
  for (std::int64_t i = 1; i < position; ++i) {
    const std::size_t end = key.find(separator);
    if (end == std::string_view::npos) {
      return {};
    }
    key.remove_prefix(end + 1);
  }
  return key.substr(0, key.find(separator));
}

InspectValues inspect_flag(const InspectStep& step, const request::FlagToken& flag) {
  InspectValues values{boolean_result(flag.is_found), InspectValue{}};
  if (!flag.is_found) {
    return values;
  }
  if (step.kind == InspectKind::FlagToken) {
    values[1] = text_value(flag.text);
  } else if (step.kind == InspectKind::FlagIs) {
    values[1] = boolean_result(flag.text == step.text);
  } else if (step.kind == InspectKind::FlagInteger &&
             memcache::read_number(flag.text, values[1].integer)) {
    values[1].kind = ValueKind::Integer;
  }
  return values;
}

InspectValue inspect_key(const InspectStep& step, std::string_view key) {
  switch (step.kind) {
    case InspectKind::KeyBegins:
      return boolean_result(key.size() > step.text.size() && key.starts_with(step.text));
    case InspectKind::KeyIs:
      return boolean_result(key == step.text);
    default:
      break;
  }
  const std::string_view piece = find_piece(key, step.separator, step.position);
  return piece.empty() ? InspectValue{} : text_value(piece);
}

std::size_t word_count(const request::RouteRequest& request) {
  const request::RouteCommand* const command = request.redis();
  return command != nullptr ? command->words().size() : request.token_count();
}

/// Returns token `number`, which must exist.
std::string_view line_word_at(const request::RouteRequest& request, std::size_t number) {
  const request::RouteCommand* const command = request.redis();
  return command != nullptr ? command->words()[number - 1] : request.token(number);
}

/// Whether `text` names the request's command. Scripts write "client list" for "client|list".
bool is_command(const request::RouteRequest& request, std::string_view text) {
  const request::RouteCommand* const command = request.redis();
  if (command == nullptr) {
    return memcache::command_name(request.command()) == text;
  }
  const std::string_view name = command->name();
  return std::ranges::equal(name, text, {}, &resp::small_letter,
                            [](char byte) { return byte == ' ' ? '|' : resp::small_letter(byte); });
}

bool has_word(const request::RouteRequest& request, std::string_view text) {
  for (std::size_t number = 2; number <= word_count(request); ++number) {
    if (std::ranges::equal(line_word_at(request, number), text, {}, &resp::small_letter,
                           &resp::small_letter)) {
      return true;
    }
  }
  return false;
}

InspectValues inspect_words(const InspectStep& step, const request::RouteRequest& request) {
  if (step.kind == InspectKind::CommandIs) {
    return {boolean_result(is_command(request, step.text)), InspectValue{}};
  }
  if (step.kind == InspectKind::HasWord) {
    return {boolean_result(has_word(request, step.text)), InspectValue{}};
  }
  const auto number = static_cast<std::size_t>(step.position);
  if (step.position < 1 || number > word_count(request)) {
    return {boolean_result(false), InspectValue{}};
  }
  const std::string_view word = line_word_at(request, number);
  if (step.kind == InspectKind::WordIs) {
    return {boolean_result(word == step.text), InspectValue{}};
  }
  if (step.kind == InspectKind::WordBegins) {
    return {boolean_result(word.starts_with(step.text)), InspectValue{}};
  }
  InspectValues values{boolean_result(true), InspectValue{}};
  if (resp::read_integer(word, values[1].integer)) {
    values[1].kind = ValueKind::Integer;
  }
  return values;
}

InspectValue inspect_redis_reply(const InspectStep& step, const request::RouteReply& reply) {
  const std::string_view bytes = reply.is_redis() ? reply.bytes() : std::string_view();
  const request::RedisType type = request::type_of(bytes);
  if (step.kind == InspectKind::ReplyType) {
    return {.kind = ValueKind::Integer, .integer = static_cast<std::int64_t>(type)};
  }
  if (step.kind == InspectKind::ReplyError) {
    const std::string_view text = request::text_of_reply(bytes);
    return boolean_result(type == request::RedisType::Error &&
                          text.substr(0, text.find(' ')) == step.text);
  }
  InspectValue value;
  if (type == request::RedisType::Integer &&
      resp::read_integer(bytes.substr(1, bytes.find('\r') - 1), value.integer)) {
    value.kind = ValueKind::Integer;
  }
  return value;
}

}  // namespace

std::size_t result_count(InspectKind kind) noexcept {
  const bool has_two =
      kind == InspectKind::WordInteger || (reads_flag(kind) && kind != InspectKind::HasFlag);
  return has_two ? 2 : 1;
}

InspectValues inspect(const InspectStep& step, const request::RouteRequest& request) noexcept {
  if (step.kind <= InspectKind::KeyIs) {
    return {inspect_key(step, request.key()), InspectValue{}};
  }
  if (reads_flag(step.kind)) {
    return inspect_flag(step, request.find_flag(step.letter));
  }
  return reads_request(step.kind) ? inspect_words(step, request) : InspectValues{};
}

InspectValues inspect(const InspectStep& step, const request::RouteReply& reply) noexcept {
  if (reads_flag(step.kind)) {
    return inspect_flag(step, reply.find_flag(step.letter));
  }
  return reads_reply(step.kind) ? InspectValues{inspect_redis_reply(step, reply), InspectValue{}}
                                : InspectValues{};
}

}  // namespace kvferry::lua
