// SlabPool allocates pieces of one size from aligned slabs, and unmaps slabs that stay empty.
//
// Per-request objects and buffer blocks come from here, so the steady state allocates nothing. The
// owner calls trim() about once a second, which releases the memory of a past burst.
//
//   slab (kSlabBytes, aligned to its size)
//   +--------+--------+-------+-----+-------+
//   | header | bitmap | piece | ... | piece |     the bitmap has a set bit for each free piece
//   +--------+--------+-------+-----+-------+
//
// A slab hands out its free pieces in address order. Requests that arrive together then lie side by
// side, and the CPU prefetches them when a queue is walked. A free list would lose that order over
// time, and following it costs a cache miss per piece when thousands of requests are in flight.
//
// Threads: one. The budget alone is shared.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/intrusive_list.h"
#include "core/base/memory_budget.h"

namespace kvferry::base {

inline constexpr std::size_t kSlabBytes = std::size_t{256} * 1024;

class SlabPool {
 public:
  /// `piece_bytes` is rounded up to a multiple of 16. `budget` must outlive the pool.
  SlabPool(std::size_t piece_bytes, MemoryBudget& budget);
  SlabPool(const SlabPool&) = delete;
  SlabPool& operator=(const SlabPool&) = delete;
  /// Every piece must have been released.
  ~SlabPool();

  /// Never returns null. If the system refuses a slab, the process ends with a message.
  void* acquire() noexcept;
  /// `memory` must come from acquire() of this pool. No destructor runs.
  void release(void* memory) noexcept;

  /// Releases the empty slabs beyond the peak use of the last two periods between calls, or every
  /// empty slab if `all_empty` is set.
  void trim(bool all_empty = false) noexcept;

  /// Returns a piece that acquire() will soon return, for prefetching, or null if none is known.
  const void* next_free() noexcept;

  std::size_t piece_bytes() const noexcept { return piece_bytes_; }
  std::size_t live_pieces() const noexcept { return live_pieces_; }
  std::size_t slab_count() const noexcept { return slab_count_; }
  /// Returns the size of the free pieces, which are already charged to the budget.
  std::size_t spare_bytes() const noexcept {
    return (slab_count_ * pieces_per_slab_ - live_pieces_) * piece_bytes_;
  }

 private:
  struct SlabTag;
  struct Slab : ListHook<SlabTag> {
    std::uint32_t live = 0;
    std::uint32_t first_word = 0;  // The words of the bitmap before this one are zero.

    std::uint64_t* free_bits() noexcept { return reinterpret_cast<std::uint64_t*>(this + 1); }
  };

  char* piece_at(Slab& slab, std::size_t index) const noexcept {
    return reinterpret_cast<char*>(&slab) + head_bytes_ + index * piece_bytes_;
  }
  Slab* add_slab() noexcept;
  void remove_slab(Slab& slab) noexcept;
  void on_full(Slab& slab) noexcept;
  void on_no_longer_full(Slab& slab) noexcept;
  void on_empty(Slab& slab) noexcept;
  void on_used_again() noexcept;

  List<Slab, SlabTag> partial_;  // Slabs with free pieces. Empty slabs are at the back.
  List<Slab, SlabTag> full_;
  MemoryBudget& budget_;
  std::size_t piece_bytes_;
  std::size_t head_bytes_;  // The header and the bitmap.
  std::size_t pieces_per_slab_;
  std::uint64_t reciprocal_;  // 2^32 / piece_bytes_, rounded up: release() multiplies to divide.
  std::size_t live_pieces_ = 0;
  std::size_t slab_count_ = 0;
  std::size_t empty_slabs_ = 0;
  std::size_t busy_peak_ = 0;       // Most slabs in use since the last trim.
  std::size_t busy_peak_last_ = 0;  // The same for the period before.
};

}  // namespace kvferry::base
