// PieceSet allocates the pieces that hold large values, eight to a frame.
//
// A value above kInlineBytesMax is a chain of full pieces, and its remainder is in the item's
// record. A chain belongs to one item, and its first piece counts the readers that are sending it.
// If the item is removed meanwhile, the last reader frees the chain.
//
//   frame: | carrier header | piece | piece | ... | piece |
//
// Threads: the caller holds the shard's lock, except to access the bytes of a chain that is pinned
// or has no item yet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/intrusive_list.h"
#include "core/base/prefetch.h"
#include "store/cache/frame_pool.h"

namespace kvferry::store {

inline constexpr std::size_t kPiecesPerFrame = 8;
inline constexpr std::size_t kCarrierHeadBytes = 64;
inline constexpr std::size_t kPieceTotalBytes = (kFrameBytes - kCarrierHeadBytes) / kPiecesPerFrame;
inline constexpr std::size_t kPieceBytes = kPieceTotalBytes - 16;

struct Piece {
  Piece* next;
  std::uint32_t readers;  // In the first piece only: the number of pins.
  std::uint32_t orphans;  // In the first piece only: the chain's length, once its item is gone.
  char bytes[kPieceBytes];

  std::string_view view() const noexcept { return {bytes, kPieceBytes}; }
};
static_assert(sizeof(Piece) == kPieceTotalBytes);

/// Returns the piece after `piece`. If that lies in another frame, it prefetches the headers there,
/// among which a chain mostly continues. Each step would otherwise wait for a cache miss.
inline Piece* next_piece(const Piece& piece) noexcept {
  if (piece.next != nullptr && frame_of(piece.next) != frame_of(&piece)) {
    const char* const first = static_cast<const char*>(frame_of(piece.next)) + kCarrierHeadBytes;
    for (std::size_t i = 0; i < kPiecesPerFrame; ++i) {
      base::prefetch(first + i * kPieceTotalBytes);
    }
  }
  return piece.next;
}

/// Values up to this size are stored in their record, and are copied under the shard's lock.
inline constexpr std::size_t kInlineBytesMax = kPieceBytes;

class PieceSet {
 public:
  PieceSet() = default;
  PieceSet(const PieceSet&) = delete;
  PieceSet& operator=(const PieceSet&) = delete;
  /// Does not release the frames. The FramePool unmaps them.
  ~PieceSet();

  /// Returns null if no piece is free. The caller should then call add_frame().
  Piece* try_acquire() noexcept;
  /// Adds the pieces of `frame`, which must be an unused block from the FramePool.
  void add_frame(void* frame) noexcept;
  /// Frees `piece`. If that empties its frame, it returns the frame, which the caller then owns.
  [[nodiscard]] void* release(Piece* piece) noexcept;
  /// Copies `piece` to the frame that is being filled, if it lies in another partly used one, and
  /// returns the copy or null. A few remaining values would otherwise each keep a whole frame.
  Piece* copy_to_pack(const Piece& piece) noexcept;
  std::size_t free_count() const noexcept { return free_count_; }

 private:
  struct CarrierTag;
  struct Carrier : base::ListHook<CarrierTag> {
    Piece* free = nullptr;
    std::uint32_t live = 0;
    std::uint32_t carved = 0;  // Pieces handed out at least once.
  };
  static_assert(sizeof(Carrier) <= kCarrierHeadBytes);

  base::List<Carrier, CarrierTag> partial_;  // Have at least one free piece.
  std::size_t free_count_ = 0;
};

}  // namespace kvferry::store
