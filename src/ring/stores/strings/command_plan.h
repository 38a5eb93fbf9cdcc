// CommandPlanner: checks a command for a store of strings, and finds out what it can change.
//
// Lifetime: the views of a plan point into its command.
// Threads:  one at a time.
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
    Repeats,   // The command has the same result everywhere and at any time.
    Deletes,   // It removes its keys.
    Stores,    // It stores `value` with `flags`.
    Computes,  // Only the store knows the new values.
    Edits,     // It changes a part of a value, and keeps the expiry.
    Touches,   // It changes only the expiry or the lease.
    Scripted,  // The store's reply reports the changes; see store/script/ring_form.h.
  };
  /// The replies, other than errors, which show that the change has happened.
  enum class Proof : std::uint8_t { Any, NotZero, Null, NotNull, Stored, Found };

  std::string_view error{};  // If it is set, this is the reply, and the command must not run.
  Change change = Change::None;
  Proof proof = Proof::Any;
  bool appends = false;   // The command is Redis's APPEND.
  bool prepends = false;  // It is memcached's prepend.
  CommandNotes notes{};
  std::uint32_t flags = 0;
  std::string_view value{};
  std::optional<std::string_view> target{};  // If it is set, the command only reads its other keys.
  Expiry expiry = kAbsent;                   // The time that a memcached command names, if any.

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
  /// `now_ms` is the store's Unix time.
  CommandPlanner(bool is_redis, std::int64_t now_ms) noexcept
      : is_redis_(is_redis),
        now_ms_(now_ms),
        dialect_(is_redis ? embedded_redis_dialect() : memcached_dialect()) {}

  bool is_redis() const noexcept { return is_redis_; }
  const Dialect& dialect() const noexcept { return dialect_; }

  /// Plans any bytes. A CAS condition is decided against `cas`. Unless `needs_change` is set, the
  /// plan may leave out what the command changes.
  CommandPlan plan(std::string_view text, std::optional<std::uint64_t> cas, bool needs_change);
  /// Appends a word to the Redis command of the last plan.
  void append_word(std::string word);
  /// Returns the command of the last plan, as the store must receive it. It runs in the database of
  /// `key`.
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
