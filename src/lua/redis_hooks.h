// RedisHooks: which function gets what a client of Redis asks, for listeners of one tag.
//
//   closest hook with the tag  else  closest hook without a tag  else  the embedded store
//
// Threads: one worker.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lua/hookable.h"
#include "lua/redis_cover.h"
#include "request/redis_ask.h"

namespace kvferry::lua {

struct RedisHook {
  Hookable* target = nullptr;  // Null: none.
  /// A command that pools divide by its keys is run once for each of them.
  bool is_split = false;
};

/// What scripts have attached under one tag, in the order in which they did.
class RedisAttachments {
 public:
  struct Entry {
    RedisCover cover;
    RedisHook hook;
  };

  /// The entry takes the place of one for the same commands, whose target is returned; else null.
  Hookable* put(const RedisCover& cover, const RedisHook& hook);
  /// The closest hook, of equals the last.
  RedisHook find(const redis::Command& command) const;
  const std::vector<Entry>& entries() const { return entries_; }
  std::vector<Entry> take() { return std::exchange(entries_, {}); }

 private:
  std::vector<Entry> entries_;
};

/// Those of a tag together with those without one, by command.
class RedisHooks {
 public:
  /// Both outlive this, or the next call.
  void build(const RedisAttachments& own, const RedisAttachments& untagged);
  /// Nothing is attached: no client of Redis is served.
  bool is_empty() const { return by_command_.empty(); }
  /// For a transaction whose commands have a native route that of the first one with a key, unless
  /// something is attached to EXEC.
  RedisHook find(const request::RedisAsk& ask) const;
  RedisHook find(const redis::Command& command) const;
  /// What is attached to EXEC.
  RedisHook find_exec() const {
    return by_command_.empty() ? RedisHook() : by_command_[request::exec_command().id];
  }
  /// By id: commands of the session that a hook answers; null: none.
  const std::shared_ptr<const std::vector<bool>>& taken_from_session() const { return taken_; }

 private:
  RedisHook find_by_keys(const redis::Block& block) const;
  RedisHook find_unlisted(const request::RedisAsk& ask) const;

  const RedisAttachments* own_ = nullptr;
  const RedisAttachments* untagged_ = nullptr;
  std::vector<RedisHook> by_command_;                        // Of the built-in table.
  std::vector<std::pair<std::string, RedisHook>> unlisted_;  // Commands that the table has not.
  std::shared_ptr<const std::vector<bool>> taken_;
};

}  // namespace kvferry::lua
