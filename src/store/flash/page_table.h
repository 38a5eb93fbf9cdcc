// PageTable: which pages are in use, how much of each is live, and where the next entry goes.
//
//   Free --allocate()--> Open --full, or close()--> Closed --empty, compacted or dropped--> Free
//
// Generations come from one counter, so they also order the pages by age. A table of at least
// kCompactedPagesMin pages keeps one free page for compaction. A smaller one has a single stream
// and is never compacted.
//
// A stream is a class of values that share pages. A generation numbers one use of a page.
//
// Threads: Any. The lock is never held during I/O, and is_current() takes none.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <vector>

#include "store/flash/entry.h"
#include "store/flash/options.h"

namespace kvferry::flash {

inline constexpr std::size_t kCompactedPagesMin = 8;

/// A closed page that is being compacted.
struct Compaction {
  Location next{};  // Where the scan continues.
  std::uint32_t end_bytes = 0;
  bool drops_unread = false;
};

class PageTable {
 public:
  PageTable(std::size_t pages, std::uint32_t page_bytes, std::uint32_t entry_bytes_max);

  /// Returns whether the next allocate() continues directly after the stream's last entry.
  bool fits(Stream stream, std::size_t bytes) const;
  /// Reserves `bytes` and counts them as a live entry. It drops the oldest page if none is free.
  Location allocate(Stream stream, std::size_t bytes);
  /// Ends the stream's open page, so that its next entry goes elsewhere.
  void close(Stream stream);
  /// Stops counting `entry` as live.
  void release(const Entry& entry) noexcept;
  /// Counts an entry that an earlier process wrote. Returns false if it cannot be in this table.
  bool adopt(const Entry& entry);

  /// Returns false if the page has been freed or reused. `location.page` must be in the table.
  bool is_current(const Location& location) const noexcept {
    return pages_[location.page].generation.load(std::memory_order_acquire) == location.generation;
  }
  std::uint32_t drop_count() const noexcept { return drop_count_.load(std::memory_order_acquire); }

  /// Selects the page to compact, if free pages are scarce and a page is worth it.
  std::optional<Compaction> select_compaction(const Tuning& tuning);
  /// Frees a compacted page. Entries that are still live in it are lost.
  void finish_compaction(const Location& location);
  /// Returns whether the next page that values need costs a dropped page.
  bool is_exhausted() const;
  /// Returns the page that would be dropped for new values, or nothing while one is spare.
  std::optional<std::uint32_t> next_to_drop();

  /// Sets the fields that describe pages, and clears the others.
  LogStats stats() const;
  std::vector<PageStats> page_stats() const;

 private:
  struct Page {
    std::atomic<std::uint32_t> generation{0};  // 0: the page is free.
    std::uint32_t end_bytes = 0;
    std::uint32_t live_bytes = 0;
    std::uint32_t live_objects = 0;
    Stream stream = Stream::Default;
    bool is_open = false;
  };
  static constexpr std::size_t kStreams = 3;

  bool is_compacted() const noexcept { return pages_.size() >= kCompactedPagesMin; }
  std::size_t slot_of(Stream stream) const noexcept {
    return is_compacted() ? static_cast<std::size_t>(stream) : 0;
  }
  /// The free pages that new values may take.
  std::size_t spare_pages() const noexcept;
  std::uint32_t age_of(const Page& page) const noexcept;
  bool has_room(const Page* page, std::size_t bytes) const noexcept;
  Page& open_page(Stream stream);
  void close_page(Page*& open) noexcept;
  Page* find_oldest(bool may_be_open) noexcept;
  Page* find_emptiest(double live_share_max) noexcept;
  void add_live(Page& page, std::size_t bytes) noexcept;
  void free_page(Page& page) noexcept;

  const std::uint32_t page_bytes_;
  const std::uint32_t entry_bytes_max_;
  std::atomic<std::uint32_t> drop_count_{0};
  mutable std::mutex mutex_;
  std::vector<Page> pages_;
  std::array<Page*, kStreams> open_{};
  std::size_t next_page_ = 0;  // The search for a free page starts here, so that pages take turns.
  std::uint32_t last_generation_ = 0;
  bool has_new_page_ = false;  // New values have taken a page since the last compaction began.
  LogStats counts_;
};

}  // namespace kvferry::flash
