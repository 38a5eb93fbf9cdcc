// Mutators that write commands and replies of Redis.
#include "core/base/line_end.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/integer.h"
#include "lua/bindings/mutator.h"

namespace kvferry::lua {

using Kind = MutateArgument::Kind;

namespace {

/// Returns the value of a request of either protocol. The view's data is null if there is no value.
std::string_view value_of(const request::RouteRequest& request) {
  if (const request::RouteCommand* const command = request.redis()) {
    return command->value();
  }
  const std::string_view value = request.value_with_end();
  return value.size() < base::kLineEndBytes ? std::string_view()
                                            : value.substr(0, value.size() - base::kLineEndBytes);
}

std::string_view command_of(const request::RouteRequest& request) {
  const request::RouteCommand* const command = request.redis();
  return command != nullptr ? command->words().front() : memcache::command_name(request.command());
}

}  // namespace

std::optional<std::string_view> Mutator::redis_word(const MutateStep& step) const {
  if (step.argument == 0) {
    return step.text;
  }
  const MutateArgument& from = arguments_[step.argument - 1];
  if (from.kind == Kind::Text) {
    return from.text;
  }
  if (from.kind == Kind::Reply) {
    const bool takes_value =
        step.kind != MutateKind::CopyKey && step.kind != MutateKind::CopyCommand;
    return takes_value && from.reply->has_value() ? std::optional(from.reply->value())
                                                  : std::nullopt;
  }
  if (from.kind != Kind::Request || from.request->is_empty()) {
    return std::nullopt;
  }
  std::string_view word;
  switch (step.kind) {
    case MutateKind::CopyCommand:
      word = command_of(*from.request);
      break;
    case MutateKind::CopyValue:
    case MutateKind::ReplyBulk:
    case MutateKind::ReplyInteger:
      word = value_of(*from.request);
      break;
    default:
      word = from.request->key();
      break;
  }
  return word.data() == nullptr ? std::nullopt : std::optional(word);
}

bool Mutator::edit_key(const MutateStep& step) {
  if (key_place_ == 0) {
    return false;
  }
  if (step.kind == MutateKind::PrefixKey) {
    prefix_ = step.text;
    return true;
  }
  std::string_view& key = words_[key_place_];
  if (step.left_bytes + step.right_bytes >= key.size()) {
    return false;
  }
  key = key.substr(step.left_bytes, key.size() - step.left_bytes - step.right_bytes);
  return true;
}

bool Mutator::add_word(const MutateStep& step) {
  switch (step.kind) {
    case MutateKind::SetFlag:
    case MutateKind::CopyFlag:
    case MutateKind::CopyAllFlags:
      return false;
    case MutateKind::PrefixKey:
    case MutateKind::TrimKey:
      return edit_key(step);
    case MutateKind::SetKey:
    case MutateKind::CopyKey:
      key_place_ = words_.size();
      break;
    default:
      break;
  }
  const std::optional<std::string_view> word = redis_word(step);
  words_.push_back(word.value_or(std::string_view()));
  return word.has_value();
}

MutateResult Mutator::write_command(request::RouteRequest& request) {
  words_.clear();
  prefix_ = {};
  key_place_ = 0;
  for (const MutateStep& step : steps_) {
    if (!add_word(step)) {
      return MutateResult::Unusable;
    }
  }
  if (words_.empty() || words_.front().empty()) {
    return MutateResult::Malformed;
  }
  if (!prefix_.empty()) {
    line_.assign(prefix_).append(words_[key_place_]);
    words_[key_place_] = line_;
  }
  std::size_t size_bytes = 0;
  for (const std::string_view word : words_) {
    size_bytes += word.size();
  }
  if (size_bytes > request::kCommandBytesMax) {
    return MutateResult::TooLong;
  }
  // An existing command is not reset, because `request` may also be an argument, whose words must
  // stay valid until they are copied.
  request::RouteCommand& command =
      request.redis() != nullptr ? *request.redis() : request.begin_command();
  command.assign(words_, {});
  return MutateResult::Written;
}

MutateResult Mutator::write_redis(request::RouteReply& reply, resp::Version version) {
  if (steps_.size() != 1) {
    return MutateResult::Malformed;
  }
  const MutateStep& step = steps_.front();
  line_.clear();
  resp::ReplyWriter writer(version, line_);
  const auto word = redis_word(step);
  std::int64_t number = 0;
  switch (step.kind) {
    case MutateKind::ReplyOk:
      writer.simple("OK");
      break;
    case MutateKind::NothingThere:
      writer.null();
      break;
    case MutateKind::SetError:
      writer.error(step.redis_text);
      break;
    case MutateKind::ReplyBulk:
    case MutateKind::CopyValue:
      if (!word) {
        return MutateResult::Unusable;
      }
      writer.bulk(*word);
      break;
    case MutateKind::ReplyInteger:
      if (!word || !resp::read_integer(*word, number)) {
        return MutateResult::Unusable;
      }
      writer.integer(number);
      break;
    default:
      return MutateResult::Unusable;
  }
  // The reply belongs to no known command, so that an empty array does not count as a miss.
  reply.take(call::ReplyPart{.bytes = line_,
                             .code = call::redis_reply_code(line_[0], line_[1]),
                             .is_first = true,
                             .is_last = true},
             redis::unknown_command());
  reply.keep();
  return MutateResult::Written;
}

}  // namespace kvferry::lua
