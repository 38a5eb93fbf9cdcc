// KeyCopier: makes given keys of the target equal to those of the source.
//
// Errors:  After a side has failed, the calls do nothing.
// Threads: one.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "server/cli/copy/side.h"
#include "server/cli/copy/value_digest.h"
#include "server/cli/copy/value_reader.h"
#include "server/cli/copy/value_writer.h"

namespace kvferry::cli {

/// What a pass has found to differ.
struct Differences {
  std::uint64_t count = 0;
  std::string example{};  // Names the first key or library.
  /// Names a key whose two payloads of DUMP differ, which alone does not count as a difference.
  std::string unequal_dump{};
  /// Names the first key that another client has written on the target, and that was left as it is.
  std::string foreign_key{};

  void add(std::string name) {
    if (count++ == 0) {
      example = std::move(name);
    }
  }
};

class KeyCopier {
 public:
  enum class Origin : std::uint8_t { Scan, Feed };

  struct Hooks {
    /// Runs between the pieces of a large value, and may use neither side's own connections.
    std::function<void()> on_piece;
    /// Runs after the source has been found to lack keys, and before the target deletes them. It
    /// prevents that by failing the source.
    std::function<void()> before_deleting;
    /// Runs for a key that the target has, and the source lacks or has with another value. If it
    /// returns true, the key stays as it is.
    std::function<bool(const std::string& key)> is_foreign;
  };

  KeyCopier(Side& source, Side& target, Hooks hooks)
      : source_(source), target_(target), hooks_(std::move(hooks)) {}

  // `database` is the source's number in all calls.
  /// Writes the keys without looking at the target. Some writes wait until drain().
  void copy(std::uint16_t database, std::span<const std::string> keys);
  /// Writes only the keys that differ. Payloads of DUMP prove no difference, so a key that has only
  /// such a payload counts as one if the feed has named it.
  void repair(std::uint16_t database, std::span<const std::string> keys, Differences& found,
              Origin origin = Origin::Scan);
  /// Deletes those of the target's keys that the source lacks.
  void prune(std::uint16_t database, std::span<const std::string> keys, Differences& found);
  /// Waits for the writes. It must precede any other use of the target.
  void drain() { writer_.drain(); }
  base::SteadyTime last_write() const noexcept { return writer_.last_write(); }

  /// Counts the keys that repair() and prune() have found only in the target.
  std::uint64_t deleted_keys() const noexcept { return deleted_keys_; }
  bool has_copied_dumps() const noexcept { return has_copied_dumps_; }

 private:
  bool is_sound() const noexcept { return source_.is_sound() && target_.is_sound(); }
  void select_target(std::uint16_t database);
  std::vector<ValueDigest> digests_of(ValueReader& reader, std::span<const std::string> keys) const;
  /// Counts the key as a difference, and returns false if it must not be written.
  bool take_difference(std::uint16_t database, const std::string& key, bool may_be_foreign,
                       Differences& found) const;
  void remove(std::span<const std::string> keys);

  Side& source_;
  Side& target_;
  Hooks hooks_;
  ValueReader source_reader_{source_};
  ValueReader target_reader_{target_};
  ValueWriter writer_{target_};
  std::uint64_t deleted_keys_ = 0;
  bool has_copied_dumps_ = false;
};

}  // namespace kvferry::cli
