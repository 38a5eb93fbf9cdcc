// StoreCommands runs the string, expiry and key commands of Redis against the embedded store. Their
// arities and key positions come from the command table.
//
// Source:    Replies and errors are those of redis-server 7.0, except where README.md says so.
// Threads:   An object is not thread-safe, but any number of them may share one store.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/command.h"
#include "core/protocol/resp/reply_writer.h"
#include "core/protocol/resp/words.h"
#include "store/cache/store.h"
#include "store/local/redis/expiry.h"
#include "store/local/store_command_stats.h"

namespace kvferry::local {

/// Limits the retries of an edit whose item has changed concurrently. Each retry means that another
/// worker has succeeded, so a handful of workers never reach the limit.
inline constexpr int kEditTries = 10'000;
/// SCAN's default COUNT, and how many places of the store it visits per requested item and in all.
inline constexpr std::int64_t kScanCountDefault = 10;
inline constexpr std::int64_t kScanPlacesPerItem = 10;
inline constexpr std::int64_t kScanPlacesMax = 1'000'000;
/// KEYS fails rather than collect more than this.
inline constexpr std::size_t kKeysBytesMax = std::size_t{64} << 20;
/// A buffer that has grown beyond this size is freed after the command.
inline constexpr std::size_t kScratchBytesKept = std::size_t{64} * 1024;

class StoreCommands {
 public:
  /// `store` and `stats` must outlive this object. `stats`, if set, counts the hits and misses of
  /// the commands that return a whole value.
  explicit StoreCommands(store::Store& store, StoreCommandStats* stats = nullptr)
      : store_(store), stats_(stats) {}

  enum class Outcome : std::uint8_t {
    Unknown,   // Redis has no such command either, and nothing was written.
    Answered,  // The reply is the one that Redis would give.
    Refused,   // The reply is an error about a limit of the store that Redis does not have.
    Script,    // The command is for script::Runner, and nothing was written.
  };

  /// Runs the command that args[0] names, in any letter case, and writes its one reply. `database`
  /// is below base::kStoreDatabases, and `now_ms` is the time of the store's clock.
  Outcome run(std::span<const std::string_view> args, std::uint32_t database, std::int64_t now_ms,
              resp::ReplyWriter& reply);
  /// Removes the keys of a refused command that would have replaced them unconditionally, such as a
  /// plain SET. A cache must not go on serving a value that its client has replaced.
  void drop_overwritten(std::span<const std::string_view> args, std::uint32_t database,
                        std::int64_t now_ms);
  /// While this is on, a read leaves the pieces of a large value out of its reply. They belong
  /// after the first line, and the caller must take them from lent_pieces(). It is only for one
  /// GET.
  void lend_pieces(bool is_on) noexcept { lends_pieces_ = is_on; }
  store::ItemRef& lent_pieces() noexcept { return lent_pieces_; }
  /// Adds the shards of the items that run() would touch.
  void add_shards(std::span<const std::string_view> args, std::uint32_t database,
                  store::ShardSet& shards);
  /// Appends the keys that run() would touch, and returns the command. Returns
  /// redis::unknown_command() if run() would refuse the request for its name, arity or keys.
  static const redis::Command& list_keys(std::span<const std::string_view> args,
                                         std::vector<std::string_view>& keys);

 private:
  /// A request that is being run.
  struct Request {
    const redis::Command& command;
    std::span<const std::string_view> args;  // The keys are replaced by their names.
    std::uint32_t database;
    std::int64_t now_ms;  // By the wall clock.
    base::Instant now;    // By the store's clock.
    base::WallOffset offset;
    resp::ReplyWriter& reply;
    Outcome outcome = Outcome::Answered;
  };
  using Handler = void (StoreCommands::*)(Request&);
  /// Returns null if the store lacks `command`, which must be built in.
  static Handler handler_of(const redis::Command& command);
  /// Returns the subcommand of `args` if the store has it, and otherwise the command, or null.
  static const redis::Command* find(std::span<const std::string_view> args);
  /// Returns null if run() would refuse the request for its name, arity or keys.
  static const redis::Command* find_runnable(std::span<const std::string_view> args);
  /// Returns `args` with names in place of the keys. It is valid until the next call.
  std::span<const std::string_view> with_names(const redis::Command& command,
                                               std::span<const std::string_view> args,
                                               std::uint32_t database);

  // Values.
  void get(Request& request);
  void set(Request& request);
  void get_delete(Request& request);
  void get_expire(Request& request);
  void get_set(Request& request);
  void set_expire(Request& request);
  void set_if_absent(Request& request);
  void get_many(Request& request);
  void set_many(Request& request);
  void set_many_if_absent(Request& request);
  void append(Request& request);
  void length(Request& request);
  void get_range(Request& request);
  void set_range(Request& request);
  // Numbers.
  void increment(Request& request);
  void increment_by(Request& request);
  void decrement(Request& request);
  void decrement_by(Request& request);
  void increment_by_float(Request& request);
  // Bits.
  void get_bit(Request& request);
  void set_bit(Request& request);
  void count_bits(Request& request);
  void find_bit(Request& request);
  void combine_bits(Request& request);
  // Exptimes.
  void expire(Request& request);
  void time_to_live(Request& request);
  void expire_time(Request& request);
  void persist(Request& request);
  // Keys.
  void remove(Request& request);
  void count_existing(Request& request);
  void type(Request& request);
  void encoding(Request& request);
  void rename(Request& request);
  void copy(Request& request);
  void keys(Request& request);
  void scan(Request& request);
  void count_all(Request& request);
  void random_key(Request& request);
  void flush(Request& request);

  // These commands have no key. A session answers them itself, unless it has queued them for EXEC.
  void echo(Request& request);
  void lolwut(Request& request);
  void ping(Request& request);
  void select(Request& request);
  void time(Request& request);
  void unwatch(Request& request);

  /// The action that an edit takes on an item.
  enum class Edit : std::uint8_t { Keep, Store, Remove, SetExptime };
  /// Calls `decide(copy, options)` and applies its result, retrying if the item has changed.
  /// `decide` leaves a new value in value_. Returns false if it has written an error.
  template <typename Decide>
  bool edit(Request& request, std::string_view key, Decide decide);
  store::EditStatus carry_out(Request& request, const store::Key& key, Edit edit,
                              const store::EditOptions& options);
  void delta(Request& request, std::int64_t delta);
  /// Loads the value of `copy` into value_, or its bytes from `begin` up to `end`.
  void load_value(store::ItemCopy& copy, std::size_t begin = 0, std::size_t end = SIZE_MAX);
  /// Returns the size of the value in copy_, which is 0 for a missing item.
  std::int64_t copied_size() const {
    return copy_.is_found ? static_cast<std::int64_t>(copy_.value_bytes) : 0;
  }
  void count_read(bool is_hit);
  /// Writes `value` if the item `was_found`, and otherwise null.
  void write_found(Request& request, bool was_found, std::string_view value);
  /// Writes the value of `key`, or null.
  void write_value(Request& request, std::string_view key);
  bool store_value(Request& request, std::string_view key, std::string_view value,
                   base::Instant exptime);
  /// Stores all keys and values of an MSET, or writes an error and leaves none of the values. If
  /// memory runs out, the keys that it has already overwritten are removed.
  bool store_pairs(Request& request);
  /// Stores `value` under `key`. Unlike in store_value(), lack of memory leaves the old item.
  /// The shard of `key` must be held. Returns false if it has written an error.
  bool replace_value(Request& request, std::string_view key, std::string_view value,
                     const store::EditOptions& options);
  enum class Duplication : std::uint8_t { Done, NoSource, TargetExists, Failed };
  /// Copies the item of args[1] to args[2], with its expiry and flags. Failed has written an error.
  Duplication duplicate(Request& request, bool may_replace);
  static void write_error(Request& request, ExpiryError error);
  /// `value_bytes` is the size of the value that was to be stored.
  void write_error(Request& request, store::EditStatus status, std::uint64_t value_bytes) const;
  /// Returns whether an item of these sizes is within the limit, and otherwise writes the error.
  bool check_size(Request& request, std::string_view key, std::uint64_t value_bytes) const;
  /// An item's attributes, without its value.
  struct Look {
    bool is_found = false;
    std::uint64_t value_bytes = 0;
    base::Instant exptime = base::kNever;
    std::uint32_t client_flags = 0;
  };
  /// Whether a lookup counts as an access, which protects the item from eviction.
  enum class Access : std::uint8_t { Counts, DoesNot };
  Look look_at(Request& request, std::string_view key, Access access);

  store::Store& store_;
  StoreCommandStats* stats_;
  bool lends_pieces_ = false;
  store::ItemRef lent_pieces_;
  store::ItemCopy copy_;
  std::string value_;  // During an edit, the old value and then the new one.
  std::string old_value_;
  std::vector<std::string_view> named_args_;
  std::vector<std::string_view> keys_;
  std::string names_;
  std::uint64_t random_state_ = 0x9e3779b97f4a7c15;
};

/// Returns the error for a value of `value_bytes` in a store whose items may take `item_bytes_max`.
std::string value_size_error(std::uint64_t value_bytes, std::size_t item_bytes_max);
inline constexpr std::string_view kValueSizeErrorHead =
    "ERR kvferry: the value is larger than the store takes";

inline constexpr std::string_view kSyntaxError = "ERR syntax error";
inline constexpr std::string_view kNoIntegerError = "ERR value is not an integer or out of range";

using resp::is_word;

template <typename Decide>
bool StoreCommands::edit(Request& request, std::string_view key_bytes, Decide decide) {
  const store::Key key(key_bytes);
  for (int i = 0; i < kEditTries; ++i) {
    store_.copy(key, request.now, copy_);
    store::EditOptions options{.client_flags = copy_.is_found ? copy_.client_flags : 0,
                               .exptime = copy_.is_found ? copy_.exptime : base::kNever};
    const Edit edit = decide(copy_, options);
    if (edit == Edit::Keep) {
      return true;
    }
    const store::EditStatus status = carry_out(request, key, edit, options);
    if (status == store::EditStatus::Done) {
      return true;
    }
    if (status != store::EditStatus::Changed) {
      write_error(request, status, value_.size());
      return false;
    }
  }
  write_error(request, store::EditStatus::Changed, value_.size());
  return false;
}

}  // namespace kvferry::local
