// RouteCommand: a Redis command or transaction that a route can inspect, edit and send repeatedly.
//
// It starts as views of the client's bytes (borrow), and copies them when it must outlive them
// (keep). An edit encodes it again. The words of a transaction are just EXEC, and only its keys
// can be renamed.
//
// Source:   docs/reference/routelib.md, "Requests".
// Units:    Words and keys are numbered from 0. Word 0 is the command's name.
// Lifetime: The views that it returns are valid until the next edit, keep() or reset().
// Threads:  One worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/request.h"
#include "core/request/redis_command_or_block.h"

namespace kvferry::request {

/// reset() frees buffers that have grown beyond this, and reuses smaller ones.
inline constexpr std::size_t kCommandBytesKept = std::size_t{4} * 1024;
/// The same limit for lists of words.
inline constexpr std::size_t kCommandWordsKept = 64;
/// The maximum size of an edited command. No server accepts a longer argument.
inline constexpr std::size_t kCommandBytesMax = std::size_t{512} << 20;

class RouteCommand {
 public:
  using Words = std::span<const std::string_view>;

  RouteCommand() = default;
  RouteCommand(const RouteCommand&) = delete;
  RouteCommand& operator=(const RouteCommand&) = delete;

  /// Copies nothing, so the request's bytes must stay valid until keep() or reset().
  void borrow(const RedisCommandOrBlock& ask);
  /// Becomes the command of `words`, which must not be empty and may be views of this command.
  void assign(Words words, const RedisSession& session);
  /// Copies the borrowed bytes.
  void keep();
  void reset();
  bool is_empty() const noexcept { return !request_ && !block_; }
  /// Returns roughly how much memory this command and its buffers take.
  std::size_t buffer_bytes() const {
    return sizeof(*this) + bytes_.capacity() + next_bytes_.capacity() + names_.capacity() +
           (words_.capacity() + next_words_.capacity()) * sizeof(std::string_view);
  }

  /// This function and ask() require that the command is not empty.
  const redis::Command& command() const { return ask().command(); }
  bool is_block() const noexcept { return block_.has_value(); }
  /// Returns the name from the command table, or the client's spelling for an unknown command.
  std::string_view name() const;
  /// Returns the value that SET, APPEND and similar commands store. For others its data() is null.
  std::string_view value() const;
  Words words() const;
  std::size_t key_count() const { return find_keys().size(); }
  /// Returns an empty view if there is no such key.
  std::string_view key(std::size_t number = 0) const;
  /// Returns the key's index among the words, or 0 if there is no such key.
  std::size_t key_word(std::size_t number) const;
  /// Returns the commands of a transaction, and none for a single command.
  std::span<const redis::QueuedCommand> queued() const {
    return block_ ? block_->commands : std::span<const redis::QueuedCommand>();
  }
  /// Makes `out` a view of the transaction's command `number`.
  /// `number` must be below queued().size(). `out` borrows this command's bytes.
  void show_queued(std::size_t number, RouteCommand& out) const;

  // An edit returns false, and changes nothing, if it is impossible or the result is too large.

  /// Replaces `removed` words from `at` on with `words`, which may be views of this command. It
  /// fails for a transaction.
  bool splice(std::size_t at, std::size_t removed, Words words);
  /// Replaces the key prefix `from` with `to`, in a transaction too.
  bool rename_keys(std::string_view from, std::string_view to);

  /// Sets the RESP version, database and client with which the command is sent.
  void set_session(const RedisSession& session);
  /// The result is valid until this command changes.
  RedisCommandOrBlock ask() const {
    // NOLINTNEXTLINE(bugprone-unchecked-optional-access): it has one of the two
    return block_ ? RedisCommandOrBlock(*block_) : RedisCommandOrBlock(*request_);
  }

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
  // Scratch in which an edit builds its result.
  std::string next_bytes_;
  std::vector<std::string_view> next_words_;
  std::string names_;  // Renamed keys.
  mutable redis::KeyPlaces keys_;
  mutable std::string first_key_;  // Of a transaction.
  mutable bool has_keys_ = false;
};

}  // namespace kvferry::request
