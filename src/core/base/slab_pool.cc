#include "core/base/slab_pool.h"

#include <algorithm>
#include <bit>
#include <new>
#include <sys/mman.h>

#include "core/base/check.h"
#include "core/base/prefetch.h"

#if defined(__SANITIZE_ADDRESS__)
#define KVF_ASAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define KVF_ASAN 1
#endif
#endif
#if defined(KVF_ASAN)
#include <sanitizer/asan_interface.h>
#endif

namespace kvferry::base {
namespace {

constexpr std::size_t kPieceAlign = 16;
constexpr std::size_t kWordBits = 64;
constexpr unsigned kReciprocalShift = 32;

constexpr std::size_t round_up(std::size_t value, std::size_t unit) {
  return (value + unit - 1) / unit * unit;
}

constexpr std::size_t words_for(std::size_t bits) {
  return round_up(bits, kWordBits) / kWordBits;
}

// Released pieces are poisoned, so that AddressSanitizer reports their use as it does for freed
// memory.
#if defined(KVF_ASAN)
void poison_piece(void* piece, std::size_t bytes) noexcept {
  ASAN_POISON_MEMORY_REGION(piece, bytes);
}
void unpoison_piece(void* piece, std::size_t bytes) noexcept {
  ASAN_UNPOISON_MEMORY_REGION(piece, bytes);
}
#else
void poison_piece(void* /*piece*/, std::size_t /*bytes*/) noexcept {}
void unpoison_piece(void* /*piece*/, std::size_t /*bytes*/) noexcept {}
#endif

/// Maps kSlabBytes aligned to their size, by mapping twice as much and unmapping the ends.
void* map_slab() noexcept {
  void* raw =
      mmap(nullptr, 2 * kSlabBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  KVF_CHECK(raw != MAP_FAILED);
  auto* base = static_cast<char*>(raw);
  const auto address = reinterpret_cast<std::uintptr_t>(raw);
  const std::size_t head = round_up(address, kSlabBytes) - address;
  if (head != 0) {
    munmap(base, head);
  }
  const std::size_t tail = kSlabBytes - head;
  if (tail != 0) {
    munmap(base + head + kSlabBytes, tail);
  }
  return base + head;
}

}  // namespace

SlabPool::SlabPool(std::size_t piece_bytes, MemoryBudget& budget)
    : budget_(budget),
      piece_bytes_(round_up(std::max(piece_bytes, kPieceAlign), kPieceAlign)),
      head_bytes_(
          round_up(sizeof(Slab) + words_for(kSlabBytes / piece_bytes_) * sizeof(std::uint64_t),
                   kCacheLineBytes)),
      pieces_per_slab_((kSlabBytes - head_bytes_) / piece_bytes_),
      reciprocal_((std::uint64_t{1} << kReciprocalShift) / piece_bytes_ + 1) {
  KVF_CHECK(pieces_per_slab_ >= 2);
}

SlabPool::~SlabPool() {
  KVF_CHECK(live_pieces_ == 0);
  while (Slab* slab = partial_.front()) {
    remove_slab(*slab);
  }
}

void* SlabPool::acquire() noexcept {
  Slab* slab = partial_.front();
  if (slab == nullptr) [[unlikely]] {
    slab = add_slab();
  }
  std::uint64_t* const bits = slab->free_bits();
  std::size_t word = slab->first_word;
  while (bits[word] == 0) {
    ++word;
  }
  slab->first_word = static_cast<std::uint32_t>(word);
  const auto bit = static_cast<std::size_t>(std::countr_zero(bits[word]));
  bits[word] &= bits[word] - 1;
  char* const piece = piece_at(*slab, word * kWordBits + bit);
  unpoison_piece(piece, piece_bytes_);
  ++live_pieces_;
  if (++slab->live == pieces_per_slab_) [[unlikely]] {
    on_full(*slab);
  } else if (slab->live == 1) [[unlikely]] {
    on_used_again();
  }
  return piece;
}

void SlabPool::release(void* memory) noexcept {
  const std::size_t offset = reinterpret_cast<std::uintptr_t>(memory) % kSlabBytes;
  Slab& slab = *reinterpret_cast<Slab*>(static_cast<char*>(memory) - offset);
  const std::size_t index = (offset - head_bytes_) * reciprocal_ >> kReciprocalShift;
  const auto word = static_cast<std::uint32_t>(index / kWordBits);
  const std::uint64_t mask = std::uint64_t{1} << (index % kWordBits);
  KVF_CHECK((slab.free_bits()[word] & mask) == 0);
  slab.free_bits()[word] |= mask;
  slab.first_word = std::min(slab.first_word, word);
  poison_piece(memory, piece_bytes_);
  --live_pieces_;
  if (slab.live-- == pieces_per_slab_) [[unlikely]] {
    on_no_longer_full(slab);
  }
  if (slab.live == 0) [[unlikely]] {
    on_empty(slab);
  }
}

const void* SlabPool::next_free() noexcept {
  Slab* const slab = partial_.front();
  if (slab == nullptr) {
    return nullptr;
  }
  // Return the second free piece, which leaves more time for the prefetch than the first.
  std::uint64_t bits = slab->free_bits()[slab->first_word];
  bits &= bits - 1;
  const std::size_t index =
      slab->first_word * kWordBits + static_cast<std::size_t>(std::countr_zero(bits));
  return index < pieces_per_slab_ ? piece_at(*slab, index) : nullptr;
}

SlabPool::Slab* SlabPool::add_slab() noexcept {
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): remove_slab() unmaps what this made.
  auto* slab = new (map_slab()) Slab;
  std::fill_n(slab->free_bits(), pieces_per_slab_ / kWordBits, ~std::uint64_t{0});
  if (const std::size_t rest = pieces_per_slab_ % kWordBits; rest != 0) {
    slab->free_bits()[pieces_per_slab_ / kWordBits] = (std::uint64_t{1} << rest) - 1;
  }
  budget_.charge(kSlabBytes);
  ++slab_count_;
  ++empty_slabs_;
  partial_.push_front(*slab);
  return slab;
}

void SlabPool::remove_slab(Slab& slab) noexcept {
  slab.unlink();
#if defined(KVF_ASAN)
  ASAN_UNPOISON_MEMORY_REGION(&slab, kSlabBytes);  // The addresses will be mapped again.
#endif
  slab.~Slab();
  munmap(&slab, kSlabBytes);
  budget_.release(kSlabBytes);
  --slab_count_;
  --empty_slabs_;
}

void SlabPool::on_full(Slab& slab) noexcept {
  if (slab.live == 1) {
    on_used_again();
  }
  slab.unlink();
  full_.push_back(slab);
}

void SlabPool::on_no_longer_full(Slab& slab) noexcept {
  slab.unlink();
  partial_.push_front(slab);
}

void SlabPool::on_empty(Slab& slab) noexcept {
  ++empty_slabs_;
  // Move the empty slab to the back, so that slabs in use fill up first and empty ones can be
  // freed.
  slab.unlink();
  partial_.push_back(slab);
}

void SlabPool::on_used_again() noexcept {
  --empty_slabs_;
  busy_peak_ = std::max(busy_peak_, slab_count_ - empty_slabs_);
}

void SlabPool::trim(bool all_empty) noexcept {
  const std::size_t keep = all_empty ? 0 : std::max({busy_peak_, busy_peak_last_, std::size_t{1}});
  while (empty_slabs_ > 0 && slab_count_ > keep) {
    remove_slab(*partial_.back());
  }
  busy_peak_last_ = busy_peak_;
  busy_peak_ = slab_count_ - empty_slabs_;
}

}  // namespace kvferry::base
