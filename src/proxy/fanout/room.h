// Room: one allocation for a variable-sized object and its data, so that each of thousands of such
// objects in flight costs a single cache miss.
//
// Threads: That of the block pool.
#pragma once

#include <cstddef>
#include <new>

#include "core/base/byte_chain.h"

namespace kvferry::fanout {

struct Room {
  base::Block* block = nullptr;  // Set if the allocation fits into a block.
  std::size_t heap_bytes = 0;    // Otherwise its size on the heap, charged to the budget.
};

/// Allocates `bytes`, and records in `room` how to free them.
/// The memory is not initialised. Free it with release_room(), while `blocks` exists.
inline char* acquire_room(base::BlockPool& blocks, std::size_t bytes, Room& room) {
  if (bytes <= base::kBlockBytesLarge - sizeof(base::Block)) {
    room = {.block = blocks.acquire(bytes > base::kBlockBytesSmall - sizeof(base::Block))};
    return room.block->bytes();
  }
  room = {.heap_bytes = bytes};
  blocks.budget().charge(bytes);
  return static_cast<char*>(::operator new(bytes));
}

/// `memory` is what acquire_room() returned with `room`.
inline void release_room(base::BlockPool& blocks, const Room& room, void* memory) {
  if (room.block != nullptr) {
    base::BlockPool::release(room.block);
    return;
  }
  ::operator delete(memory);
  blocks.budget().release(room.heap_bytes);
}

}  // namespace kvferry::fanout
