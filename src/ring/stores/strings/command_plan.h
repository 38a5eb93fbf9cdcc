// CommandPlanner: validates a command for a store that holds only strings, and finds out what the
// command can change.
//
// Lifetime: The views of a plan point into its command.
// Threads:  Only one thread at a time may use an object.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/store_keys.h"
#include "ring/stores/strings/items.h"

namespace kvferry::convergence {

struct CommandPlan {
  enum class Change : std::uint8_t {
    None,
    /// The command has the same result on every replica and at any time, as a plain SET does.
    Repeats,
    Deletes,   // The command removes its keys.
    Stores,    // The command stores `value` with `flags`.
    Computes,  // The store computes the new values, as for INCR.
    Edits,     // The command changes a part of a value and keeps the expiry, as APPEND does.
    /// The command changes only the expiry time, or wins the right to refresh a memcached item (the
    /// reply flag W).
    Touches,
    /// The command is a script, whose reply lists the changed keys (see store/script/ring_form.h).
    Scripted,
  };
  /// Which non-error replies show that the command has changed its key. For example, SETNX has the
  /// value NotZero, because any reply but 0 shows a change.
  enum class Proof : std::uint8_t { Any, NotZero, Null, NotNull, Stored, Found };

  /// If this is not empty, the command must not run, and the client gets this reply.
  std::string_view error{};
  Change change = Change::None;
  Proof proof = Proof::Any;
  bool appends = false;   // The command is Redis's APPEND.
  bool prepends = false;  // The command is memcached's prepend.
  /// A cache deletes the command's keys if it has no room for a value, as it does for a plain SET.
  bool replaces = false;
  /// If this is not empty, the client gets this reply, whatever the store answers.
  std::string_view refusal{};
  CommandNotes notes{};
  std::uint32_t flags = 0;
  std::string_view value{};
  /// The only key that the command writes, as for COPY and BITOP. If this is unset, the command
  /// writes all its keys.
  std::optional<std::string_view> target{};
  /// The expiry time that a memcached command names, or kAbsent if it names none.
  Expiry expiry = kAbsent;

  bool probes_before() const noexcept {
    return change == Change::Edits || change == Change::Touches;
  }
  bool probes_after() const noexcept {
    return probes_before() || change == Change::Stores || change == Change::Computes;
  }
  bool writes(std::string_view key) const noexcept {
    return !target || base::plain_key_of(key) == *target;
  }
};

class CommandPlanner {
 public:
  /// `now_ms` is the current Unix time on the store's clock.
  CommandPlanner(bool is_redis, std::int64_t now_ms) noexcept
      : is_redis_(is_redis),
        now_ms_(now_ms),
        dialect_(is_redis ? embedded_redis_dialect() : memcached_dialect()) {}

  bool is_redis() const noexcept { return is_redis_; }
  const Dialect& dialect() const noexcept { return dialect_; }

  /// Analyzes the command `text`, which may be any bytes. A memcached CAS condition is compared
  /// with `cas`. Unless `needs_change` is set, the plan may leave out what the command changes.
  CommandPlan plan(std::string_view text, std::optional<std::uint64_t> cas, bool needs_change);
  /// Appends an argument to the Redis command that was last passed to plan().
  void append_word(std::string word);
  /// Returns the command that was last passed to plan(), in the form that the store must receive.
  /// The command runs in the database that `key` belongs to.
  StoreCommand command(std::string_view key) const noexcept {
    return {.text = text_, .words = words_, .database = base::store_database_of(key)};
  }
  bool proves_change(const CommandPlan& plan, std::string_view reply) const;

 private:
  const bool is_redis_;
  const std::int64_t now_ms_;
  const Dialect& dialect_;
  std::string_view text_;
  std::vector<std::string_view> words_;
  std::string adapted_;
  std::string appended_word_;
};

}  // namespace kvferry::convergence
