#include "core/request/route_command.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "core/base/check.h"
#include "core/base/line_end.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/request_parser.h"
#include "core/protocol/resp/request_writer.h"

// NOLINTBEGIN(bugprone-unchecked-optional-access): a command in use has a request or a block
namespace kvferry::request {

using redis::KeyPlaces;
using redis::QueuedCommand;
using Words = RouteCommand::Words;

namespace {

bool lies_in(std::string_view word, std::string_view bytes) {
  const std::less_equal<> is_not_behind;
  return is_not_behind(bytes.data(), word.data()) &&
         is_not_behind(word.data() + word.size(), bytes.data() + bytes.size());
}

/// Points `words` into `bytes`, the request that resp::append_request() has built from them.
void show_composed(std::string_view bytes, std::span<std::string_view> words) {
  std::size_t at = resp::LengthLine('*', words.size()).text().size();
  for (std::string_view& word : words) {
    at += resp::LengthLine('$', word.size()).text().size();
    word = bytes.substr(at, word.size());
    at += word.size() + base::kLineEndBytes;
  }
}

void clear_list(std::string& buffer) {
  buffer.clear();
  if (buffer.capacity() > kCommandBytesKept) {
    std::string().swap(buffer);
  }
}

template <typename Item>
void clear_list(std::vector<Item>& list) {
  list.clear();
  if (list.capacity() > kCommandWordsKept) {
    std::vector<Item>().swap(list);
  }
}

}  // namespace

void RouteCommand::borrow(const RedisCommandOrBlock& ask) {
  has_keys_ = false;
  is_own_ = false;
  request_.reset();
  block_.reset();
  if (ask.request != nullptr) [[likely]] {
    request_.emplace(*ask.request);
  } else {
    block_.emplace(*ask.block);
  }
}

void RouteCommand::assign(Words words, const RedisSession& session) {
  next_words_.assign(words.begin(), words.end());
  compose(session);
  block_.reset();
}

void RouteCommand::set_session(const RedisSession& session) {
  if (request_) [[likely]] {
    request_->version = session.version;
    request_->database = session.database;
    request_->client_id = session.client_id;
  } else if (block_) {
    block_->version = session.version;
    block_->database = session.database;
    block_->client_id = session.client_id;
  }
}

/// Replaces the command with next_words_, which may point into the current command.
void RouteCommand::compose(const RedisSession& session) {
  next_bytes_.clear();
  resp::append_request(next_words_, next_bytes_);
  bytes_.swap(next_bytes_);
  words_.swap(next_words_);
  show_composed(bytes_, words_);
  // The built-in table lacks a module's command, whose edited request must keep its keys.
  const redis::Resolution found = redis::resolve(words_);
  const redis::Command& before = request_ ? request_->command : *found.command;
  const bool is_extra =
      found.state != redis::Resolution::State::Known && !words_.empty() &&
      base::equals_any_case(before.name.substr(0, before.name.find('|')), words_.front());
  request_.emplace(redis::Request{.command = is_extra ? before : *found.command,
                                  .args = words_,
                                  .arg_count = static_cast<std::uint32_t>(words_.size()),
                                  .bytes = bytes_,
                                  .version = session.version,
                                  .database = session.database,
                                  .client_id = session.client_id});
  is_own_ = true;
  has_keys_ = false;
}

void RouteCommand::keep() {
  if (is_own_ || is_empty()) {
    return;
  }
  if (block_) {
    bytes_.assign(block_->bytes);
    queued_.assign(block_->commands.begin(), block_->commands.end());
    block_->bytes = bytes_;
    block_->commands = queued_;
    is_own_ = true;
    return;
  }
  const redis::Request before = *request_;
  bytes_.assign(before.bytes);
  words_.assign(before.args.begin(), before.args.end());
  const bool is_in_bytes = std::ranges::all_of(
      words_, [&](std::string_view word) { return lies_in(word, before.bytes); });
  if (is_in_bytes) [[likely]] {
    for (std::string_view& word : words_) {
      word = std::string_view(bytes_).substr(
          static_cast<std::size_t>(word.data() - before.bytes.data()), word.size());
    }
  } else {
    // The request was inline, so `bytes_` holds its RESP encoding, not the original words.
    show_composed(bytes_, words_);
  }
  request_.emplace(redis::Request{.command = before.command,
                                  .args = words_,
                                  .arg_count = before.arg_count,
                                  .bytes = bytes_,
                                  .version = before.version,
                                  .database = before.database,
                                  .client_id = before.client_id});
  is_own_ = true;
}

void RouteCommand::reset() {
  request_.reset();
  block_.reset();
  is_own_ = false;
  has_keys_ = false;
  clear_list(bytes_);
  clear_list(next_bytes_);
  clear_list(words_);
  clear_list(next_words_);
  clear_list(names_);
  clear_list(queued_);
}

Words RouteCommand::words() const {
  static constexpr std::string_view kExecWord[] = {"EXEC"};
  return block_ ? Words(kExecWord) : request_->args;
}

std::string_view RouteCommand::name() const {
  return &command() == &redis::unknown_command() ? words().front() : command().name;
}

std::string_view RouteCommand::value() const {
  const std::size_t at = command().value_at;
  return at == 0 || at >= words().size() ? std::string_view() : words()[at];
}

const KeyPlaces& RouteCommand::find_keys() const {
  if (std::exchange(has_keys_, true)) {
    return keys_;
  }
  if (!block_) {
    redis::find_keys(request_->command, request_->args, request_->arg_count, keys_);
    return keys_;
  }
  keys_.clear();
  first_key_.clear();
  RouteCommand queued;
  for (std::size_t i = 0; i < block_->commands.size(); ++i) {
    show_queued(i, queued);
    if (queued.key_count() != 0) {
      first_key_ = queued.key();
      keys_.add(0, 0);
      break;
    }
  }
  return keys_;
}

std::string_view RouteCommand::key(std::size_t number) const {
  if (!block_ && number == 0 && request_->command.sole_key != 0 &&
      request_->command.sole_key < request_->args.size()) [[likely]] {
    return request_->args[request_->command.sole_key];
  }
  const KeyPlaces& keys = find_keys();
  if (number >= keys.size()) {
    return {};
  }
  return block_ ? std::string_view(first_key_) : request_->args[keys.all()[number].index];
}

std::size_t RouteCommand::key_word(std::size_t number) const {
  const KeyPlaces& keys = find_keys();
  return number < keys.size() ? keys.all()[number].index : 0;
}

void RouteCommand::show_queued(std::size_t number, RouteCommand& out) const {
  const QueuedCommand& queued = block_->commands[number];
  const std::string_view bytes = block_->bytes.substr(queued.begin, queued.size_bytes);
  resp::RequestParser parser({.stream_bytes_min = bytes.size() + 1});
  const auto parsed = parser.parse(bytes);
  KVF_CHECK(parsed.is_done());  // It was parsed when it was queued.
  out.words_.assign(parsed.value().args.begin(), parsed.value().args.end());
  out.block_.reset();
  out.request_.emplace(redis::Request{.command = *queued.command,
                                      .args = out.words_,
                                      .arg_count = queued.arg_count,
                                      .bytes = bytes,
                                      .version = block_->version,
                                      .database = block_->database,
                                      .client_id = block_->client_id});
  out.is_own_ = false;
  out.has_keys_ = false;
}

bool RouteCommand::splice(std::size_t at, std::size_t removed, Words words) {
  if (block_ || at + removed > request_->args.size()) {
    return false;
  }
  std::size_t size_bytes = request_->bytes.size();
  for (const std::string_view word : words) {
    size_bytes += word.size();
  }
  const std::size_t count = request_->args.size() - removed + words.size();
  if (size_bytes > kCommandBytesMax || count == 0 || count > resp::kArgsMaxDefault) {
    return false;
  }
  const Words before = request_->args;
  next_words_.assign(before.begin(), before.begin() + static_cast<std::ptrdiff_t>(at));
  next_words_.insert(next_words_.end(), words.begin(), words.end());
  next_words_.insert(next_words_.end(), before.begin() + static_cast<std::ptrdiff_t>(at + removed),
                     before.end());
  compose(ask().session());
  return true;
}

bool RouteCommand::rename_keys(std::string_view from, std::string_view to) {
  if (block_) {
    return rename_keys_of_block(from, to);
  }
  const KeyPlaces& keys = find_keys();
  std::size_t renamed_bytes = 0;
  for (const redis::KeyPlace& place : keys.all()) {
    renamed_bytes += to.size() + request_->args[place.index].size();
  }
  if (renamed_bytes + request_->bytes.size() > kCommandBytesMax) {
    return false;
  }
  names_.clear();
  names_.reserve(renamed_bytes);  // Appends must not invalidate the views into it.
  next_words_.assign(request_->args.begin(), request_->args.end());
  bool is_renamed = false;
  for (const redis::KeyPlace& place : keys.all()) {
    std::string_view& word = next_words_[place.index];
    if (word.starts_with(from)) {
      const std::size_t begin = names_.size();
      names_.append(to).append(word.substr(from.size()));
      word = std::string_view(names_).substr(begin);
      is_renamed = true;
    }
  }
  if (is_renamed) {
    compose(ask().session());
  }
  return true;
}

bool RouteCommand::rename_keys_of_block(std::string_view from, std::string_view to) {
  std::string bytes;
  std::vector<QueuedCommand> queued(block_->commands.begin(), block_->commands.end());
  RouteCommand command;
  for (std::size_t i = 0; i < queued.size(); ++i) {
    show_queued(i, command);
    if (!command.rename_keys(from, to) ||
        bytes.size() + command.request_->bytes.size() > kCommandBytesMax) {
      return false;
    }
    queued[i].begin = bytes.size();
    queued[i].size_bytes = command.request_->bytes.size();
    bytes.append(command.request_->bytes);
  }
  bytes_.swap(bytes);
  queued_.swap(queued);
  block_->bytes = bytes_;
  block_->commands = queued_;
  is_own_ = true;
  has_keys_ = false;
  return true;
}

}  // namespace kvferry::request
// NOLINTEND(bugprone-unchecked-optional-access)
