// EntryTable: a hash table of keys and values that only grows until it is cleared.
//
// Entries lie in large blocks, so adding one rarely allocates, and none moves before clear().
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

namespace kvferry::durable {

/// The head of an entry. Its key and its value follow it in memory.
struct Entry {
  enum class Kind : std::uint8_t {
    Present,
    Absent,
    Unknown,  // The entry says nothing, and the disk is up to date.
  };

  std::uint32_t key_bytes = 0;
  std::uint32_t value_bytes = 0;
  std::uint32_t capacity_bytes = 0;  // The value may grow to this size.
  Kind kind = Kind::Unknown;
  bool is_dirty = false;   // The next commit must write it.
  bool is_sealed = false;  // Its commit may still be under way.
  bool is_saved = false;   // The undo log can restore the key.

  std::string_view key() const noexcept {
    return {reinterpret_cast<const char*>(this + 1), key_bytes};
  }
  std::string_view value() const noexcept {
    return {reinterpret_cast<const char*>(this + 1) + key_bytes, value_bytes};
  }
  char* value_data() noexcept { return reinterpret_cast<char*>(this + 1) + key_bytes; }
};

/// Starts to load the entry into the CPU cache, with a short key and value.
void prefetch_content(const Entry& entry) noexcept;

class EntryTable {
 public:
  /// `hash` must be the same for equal keys. Returns null if there is no entry.
  Entry* find(std::string_view key, std::uint64_t hash) const noexcept;
  /// Adds an entry, which hides any earlier one of its key.
  /// It copies `key` and `value`. The entry is valid until clear().
  Entry& add(std::string_view key, std::uint64_t hash, Entry::Kind kind, std::string_view value,
             std::size_t spare_bytes = 0);
  /// The first starts to load the slot of `hash` into the CPU cache, and the second its entry.
  void prefetch_slot(std::uint64_t hash) const noexcept;
  void prefetch_entry(std::uint64_t hash) const noexcept;
  /// Forgets all entries, and keeps up to `kept_bytes` of their memory for the next ones.
  void clear(std::size_t kept_bytes);
  /// Returns the memory that the entries take, including hidden ones and the index.
  std::size_t used_bytes() const noexcept { return used_bytes_; }

 private:
  struct Slot {
    std::uint64_t hash = 0;
    Entry* entry = nullptr;
  };
  // NOLINTNEXTLINE(*-avoid-c-arrays): a block is not initialised
  using Block = std::unique_ptr<char[]>;

  std::size_t place_of(std::string_view key, std::uint64_t hash) const noexcept;
  void grow_index();
  char* allocate(std::size_t bytes);

  std::vector<Slot> slots_;  // Its size is a power of two, and at most half of it is used.
  std::size_t count_ = 0;
  std::vector<Block> blocks_;
  std::vector<Block> large_blocks_;  // Each holds one entry.
  std::size_t used_blocks_ = 0;
  std::size_t free_bytes_ = 0;  // At the end of the last used block.
  std::size_t used_bytes_ = 0;
};

}  // namespace kvferry::durable
