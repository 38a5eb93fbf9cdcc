#include "store/cache/piece_set.h"

#include <new>

#include "core/base/check.h"

namespace kvferry::store {

PieceSet::~PieceSet() {
  while (partial_.pop_front() != nullptr) {
  }
}

Piece* PieceSet::try_acquire() noexcept {
  Carrier* carrier = partial_.front();
  if (carrier == nullptr) {
    return nullptr;
  }
  Piece* piece = carrier->free;
  if (piece != nullptr) {
    carrier->free = piece->next;
  } else {
    char* const pieces = reinterpret_cast<char*>(carrier) + kCarrierHeadBytes;
    piece = reinterpret_cast<Piece*>(pieces + carrier->carved * kPieceTotalBytes);
    ++carrier->carved;
  }
  if (++carrier->live == kPiecesPerFrame) {
    carrier->unlink();
  }
  --free_count_;
  piece->next = nullptr;
  piece->readers = 0;
  piece->orphans = 0;
  return piece;
}

void PieceSet::add_frame(void* frame) noexcept {
  // Add it at the back, so that carriers in use fill up first and others can become empty.
  partial_.push_back(*new (frame) Carrier);
  free_count_ += kPiecesPerFrame;
}

Piece* PieceSet::copy_to_pack(const Piece& piece) noexcept {
  const auto* const carrier = static_cast<const Carrier*>(frame_of(&piece));
  if (carrier->live == kPiecesPerFrame || carrier == partial_.front()) {
    return nullptr;
  }
  Piece* const copy = try_acquire();
  KVF_CHECK(copy != nullptr);
  KVF_DCHECK(!partial_.empty() && partial_.front()->is_linked());  // The frame of `piece` remains.
  *copy = piece;
  return copy;
}

void* PieceSet::release(Piece* piece) noexcept {
  auto* carrier = static_cast<Carrier*>(frame_of(piece));
  piece->next = carrier->free;
  carrier->free = piece;
  ++free_count_;
  if (carrier->live == kPiecesPerFrame) {
    partial_.push_front(*carrier);
  }
  if (--carrier->live > 0) {
    return nullptr;
  }
  free_count_ -= kPiecesPerFrame;
  carrier->unlink();
  carrier->~Carrier();
  return carrier;
}

}  // namespace kvferry::store
