// RouteCommand: a command of Redis, or a transaction, as a route holds it: read in parts, edited,
// sent on any number of times.
//
// It begins as views of the client's bytes (borrow) and copies them when it must outlive them
// (keep). An edit composes it anew. A transaction cannot be edited; its words are EXEC alone.
//
// Source:    docs/lua.md, "Requests of Redis".
// Units:     words count from 0, the name of the command being 0; keys from 0.
// Lifetime:  views it returns die with the next edit, keep(), or reset().
// Threads:   values; one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/redis_commands/key_places.h"
#include "protocol/redis_commands/request.h"
#include "request/redis_ask.h"

namespace kvferry::request {

/// Buffers that have grown beyond this are given back by reset(); smaller ones are used again.
inline constexpr std::size_t kCommandBytesKept = std::size_t{4} * 1024;
/// And so is room for more words than this.
inline constexpr std::size_t kCommandWordsKept = 64;
/// What an edit may make: no server takes more in one word.
inline constexpr std::size_t kCommandBytesMax = std::size_t{512} << 20;

class RouteCommand {
 public:
  using Words = std::span<const std::string_view>;

  RouteCommand() = default;
  RouteCommand(const RouteCommand&) = delete;
  RouteCommand& operator=(const RouteCommand&) = delete;

  // Making.

  /// Shows what a client asks, whose views stay valid until keep() or reset().
  void borrow(const RedisAsk& ask);
  /// Becomes the command of `words`, of which there is at least one. They may be views of this.
  void assign(Words words, const RedisSession& session);
  /// Copies what is borrowed, so that the client's bytes may go.
  void keep();
  void reset();
  bool is_empty() const noexcept { return !request_ && !block_; }

  // Reading.

  const redis::Command& command() const { return ask().command(); }
  bool is_block() const noexcept { return block_.has_value(); }
  /// The name of the command; of one that the table does not have as the client wrote it.
  std::string_view name() const;
  /// What SET, APPEND and the like are to store; null data: it is none of these.
  std::string_view value() const;
  Words words() const;
  std::size_t key_count() const { return find_keys().size(); }
  /// Empty when there are not so many.
  std::string_view key(std::size_t number = 0) const;
  /// Which word it is; 0 when there are not so many.
  std::size_t key_word(std::size_t number) const;
  /// The commands of a transaction; none otherwise.
  std::span<const redis::QueuedCommand> queued() const {
    return block_ ? block_->commands : std::span<const redis::QueuedCommand>();
  }
  /// Makes `out` the command `number` of the transaction, as views of it.
  void show_queued(std::size_t number, RouteCommand& out) const;

  // Editing. False, and nothing has changed: it is a transaction, or would be too large.

  /// Puts `words` in the place of `removed` words from `at` on. They may be views of this.
  bool splice(std::size_t at, std::size_t removed, Words words);
  /// Keys that begin with `from` begin with `to` then, those of a transaction too.
  bool rename_keys(std::string_view from, std::string_view to);

  // Sending.

  /// Whose request it is from now on.
  void set_session(const RedisSession& session);
  /// Valid as long as this is not changed.
  // NOLINTNEXTLINE(bugprone-unchecked-optional-access): it has one of the two
  RedisAsk ask() const { return block_ ? RedisAsk(*block_) : RedisAsk(*request_); }

 private:
  const redis::KeyPlaces& find_keys() const;
  void compose(const RedisSession& session);
  bool rename_keys_of_block(std::string_view from, std::string_view to);

  std::optional<redis::Request> request_;
  std::optional<redis::Block> block_;
  bool is_own_ = false;  // The bytes lie in bytes_, and the words in words_.
  std::string bytes_;
  std::vector<std::string_view> words_;
  std::vector<redis::QueuedCommand> queued_;
  // Of an edit, before and after it.
  std::string next_bytes_;
  std::vector<std::string_view> next_words_;
  std::string names_;  // Keys under other names.
  mutable redis::KeyPlaces keys_;
  mutable std::string first_key_;  // Of a transaction.
  mutable bool has_keys_ = false;
};

}  // namespace kvferry::request
