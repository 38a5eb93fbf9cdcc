// FillGate keeps a fill, which copies an item between caches, from undoing a write of its key.
//
//   fill:   observe() -> read the source -> try_begin_fill() -> store the copy -> end_fill()
//   write:  begin_write() -> wait while is_filling() -> write and invalidate -> end_write()
//
// Keys share counters by hash. A write marks two counters and a fill needs only one of its two, so
// a key that is written all the time does not keep other keys from being filled.
//
// Threads: An object belongs to one request. The counters are atomic and belong to the process, so
//          they cover all workers and listeners, and both sides of a reload.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

namespace kvferry::route {

class FillGate {
 public:
  /// A fill through a nested route is a write to that route, and must not wait for itself. Each
  /// `tier`, which is below kTierDepthMax, therefore has its own counters.
  FillGate(std::uint64_t key_hash, std::uint32_t tier) noexcept;

  void observe() noexcept;
  /// Returns true if no write of the key has been in progress since observe().
  bool is_undisturbed() const noexcept;
  /// Fails unless is_undisturbed().
  bool try_begin_fill() noexcept;
  bool has_fill() const noexcept { return filling_ != nullptr; }
  /// Returns whether a fill had begun.
  bool end_fill() noexcept;

  void begin_write() noexcept;
  bool is_filling() const noexcept;
  void end_write() noexcept;

 private:
  struct Cell {
    std::atomic<std::uint64_t>* word = nullptr;
    std::uint64_t observed = 0;
  };

  std::array<Cell, 2> cells_;
  std::atomic<std::uint64_t>* filling_ = nullptr;
};

}  // namespace kvferry::route
