#include "proxy/route/tiers/fill_gate.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "proxy/route/tiers/tier_depth.h"

namespace kvferry::route {

namespace {

constexpr std::size_t kGateWords = std::size_t{1} << 15;

// From its low bits up, a word counts the fills in flight, the writes in flight, and all writes.
constexpr std::uint64_t kGateWrite = std::uint64_t{1} << 12;
constexpr std::uint64_t kGateGeneration = std::uint64_t{1} << 40;
constexpr std::uint64_t kGateFills = kGateWrite - 1;
constexpr std::uint64_t kGateWrites = kGateGeneration - kGateWrite;

bool has_no_write(std::uint64_t observed, std::uint64_t now) {
  return (observed & kGateWrites) == 0 && (observed | kGateFills) == (now | kGateFills);
}

}  // namespace

FillGate::FillGate(std::uint64_t key_hash, std::uint32_t tier) noexcept {
  // The pages of unused tiers are never touched.
  static std::array<std::array<std::atomic<std::uint64_t>, kGateWords>, kTierDepthMax> words{};
  KVF_CHECK(tier < kTierDepthMax);
  cells_[0].word = &words[tier][key_hash % kGateWords];
  cells_[1].word = &words[tier][(key_hash >> 32U) % kGateWords];
}

void FillGate::observe() noexcept {
  for (Cell& cell : cells_) {
    cell.observed = cell.word->load();
  }
}

bool FillGate::is_undisturbed() const noexcept {
  return std::ranges::any_of(
      cells_, [](const Cell& cell) { return has_no_write(cell.observed, cell.word->load()); });
}

bool FillGate::try_begin_fill() noexcept {
  KVF_CHECK(filling_ == nullptr);
  for (const Cell& cell : cells_) {
    std::uint64_t now = cell.word->load();
    while (has_no_write(cell.observed, now) && (now & kGateFills) != kGateFills) {
      if (cell.word->compare_exchange_weak(now, now + 1)) {
        filling_ = cell.word;
        return true;
      }
    }
  }
  return false;
}

bool FillGate::end_fill() noexcept {
  if (filling_ == nullptr) {
    return false;
  }
  std::exchange(filling_, nullptr)->fetch_sub(1);
  return true;
}

void FillGate::begin_write() noexcept {
  for (const Cell& cell : cells_) {
    cell.word->fetch_add(kGateGeneration + kGateWrite);
  }
}

bool FillGate::is_filling() const noexcept {
  return std::ranges::any_of(
      cells_, [](const Cell& cell) { return (cell.word->load() & kGateFills) != 0; });
}

void FillGate::end_write() noexcept {
  for (const Cell& cell : cells_) {
    cell.word->fetch_sub(kGateWrite);
  }
}

}  // namespace kvferry::route
