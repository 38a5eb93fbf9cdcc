#include "proxy/route/rename/renamed_request.h"

#include <array>

#include "core/base/check.h"
#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/words.h"
#include "proxy/route/rename/channel_names.h"

namespace kvferry::route {
namespace {

/// Gives `command` the arguments `words`, which begin with its name.
bool replace_arguments(request::RouteCommand& command, const std::vector<std::string>& words) {
  const std::vector<std::string_view> arguments(words.begin() + 1, words.end());
  return command.splice(1, arguments.size(), arguments);
}

}  // namespace

std::vector<std::size_t> find_key_patterns(std::span<const std::string_view> words) {
  std::vector<std::size_t> places;
  for (std::size_t at = 2; at + 1 < words.size(); ++at) {
    if (resp::is_word(words[at], "by") || resp::is_word(words[at], "get")) {
      // A word without an asterisk, such as # or nosort, makes the server read no key.
      if (words[++at].find('*') != std::string_view::npos) {
        places.push_back(at);
      }
    } else if (resp::is_word(words[at], "store")) {
      at += 1;
    } else if (resp::is_word(words[at], "limit")) {
      at += 2;
    }
  }
  return places;
}

void counted_channel_to_server(const Renaming& renaming, const redis::Command& command,
                               std::string_view channel, std::string& out) {
  if (command.id == redis::Id::PubsubNumsub) {
    channel_to_server(renaming, channel, out);
  } else {
    renaming.to_server(channel, 0, out);
  }
}

bool RenamedRequest::rename(const Renaming& renaming, const request::RedisCommandOrBlock& ask) {
  block_.reset();
  return ask.is_block() ? rename_block(renaming, *ask.block)
                        : rename_command(renaming, *ask.request);
}

const redis::Request& RenamedRequest::request() const {
  const redis::Request* const request = command_.ask().request;
  KVF_CHECK(request != nullptr);
  return *request;
}

void RenamedRequest::reset() {
  command_.reset();
  block_.reset();
  if (name_.capacity() + block_bytes_.capacity() > request::kCommandBytesKept) [[unlikely]] {
    std::string().swap(name_);
    std::string().swap(block_bytes_);
    std::vector<redis::QueuedCommand>().swap(block_commands_);
  }
}

bool RenamedRequest::rename_command(const Renaming& renaming, const redis::Request& request) {
  command_.borrow(request::RedisCommandOrBlock(request));
  switch (request.command.id) {
    case redis::Id::Publish:
      return rename_message(renaming, request);
    case redis::Id::PubsubNumsub:
    case redis::Id::PubsubShardnumsub:
      return rename_counted_channels(renaming, request);
    case redis::Id::Sort:
    case redis::Id::SortRo:
      return command_.rename_keys(renaming.from, renaming.to) && rename_key_patterns(renaming);
    default:  // The command table lists a shard channel as a key.
      return command_.rename_keys(renaming.from, renaming.to);
  }
}

bool RenamedRequest::rename_block(const Renaming& renaming, const redis::Block& block) {
  block_bytes_.clear();
  block_commands_.clear();
  const bool fits = redis::for_each_request(block, [&](const redis::Request& queued) {
    if (!rename_command(renaming, queued)) {
      return false;
    }
    const std::string_view bytes = request().bytes;
    block_commands_.push_back({.command = &queued.command,
                               .arg_count = queued.arg_count,
                               .begin = block_bytes_.size(),
                               .size_bytes = bytes.size()});
    return block_bytes_.append(bytes).size() <= request::kCommandBytesMax;
  });
  redis::Block& renamed = block_.emplace(block);
  renamed.commands = block_commands_;
  renamed.bytes = block_bytes_;
  return fits;
}

/// A client's own message on the channel of a notification is renamed like the server's.
bool RenamedRequest::rename_message(const Renaming& renaming, const redis::Request& request) {
  if (request.args.size() != 3) {
    return true;  // The server refuses it.
  }
  const NamePlace place = name_place_of(request.args[1]);
  if (place.part == NamePlace::Part::Channel) [[likely]] {
    renaming.to_server(request.args[1], place.at, name_);
    return command_.splice(1, 1, std::array{std::string_view(name_)});
  }
  return !payload_to_server(renaming, place, request.args[2], name_) ||
         command_.splice(2, 1, std::array{std::string_view(name_)});
}

bool RenamedRequest::rename_key_patterns(const Renaming& renaming) {
  const request::RouteCommand::Words before = command_.words();
  const std::vector<std::size_t> places = find_key_patterns(before);
  if (places.empty()) {
    return true;
  }
  std::vector<std::string> words(before.begin(), before.end());
  for (const std::size_t at : places) {
    renaming.to_server(before[at], 0, words[at]);
  }
  return replace_arguments(command_, words);
}

bool RenamedRequest::rename_counted_channels(const Renaming& renaming,
                                             const redis::Request& request) {
  std::vector<std::string> words(request.args.begin(), request.args.end());
  for (std::size_t at = 2; at < words.size(); ++at) {
    counted_channel_to_server(renaming, request.command, request.args[at], words[at]);
  }
  return replace_arguments(command_, words);
}

}  // namespace kvferry::route
