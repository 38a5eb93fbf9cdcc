#include "core/base/callback.h"

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include <gtest/gtest.h>

namespace kvferry::base::callback_test {
namespace {

static_assert(!std::is_copy_constructible_v<Callback<void()>>);
static_assert(std::is_nothrow_move_constructible_v<Callback<void()>>);
static_assert(!std::is_constructible_v<Callback<void(int)>, void (*)(std::string)>);

/// A closure of `Bytes` bytes that counts its live instances and returns its own address.
template <std::size_t Bytes, std::size_t Alignment = alignof(void*)>
class alignas(Alignment) Probe {
 public:
  explicit Probe(int& live) : live_(&live) { ++*live_; }
  Probe(Probe&& other) noexcept : live_(other.live_) { ++*live_; }
  ~Probe() { --*live_; }

  std::uintptr_t operator()() const { return reinterpret_cast<std::uintptr_t>(this); }

 private:
  int* live_;
  [[maybe_unused]] std::array<char, Bytes - sizeof(int*)> padding_{};
};

using Located = Callback<std::uintptr_t()>;
using LargestInline = Probe<kCallbackBytesInline>;
using SmallestBoxed = Probe<kCallbackBytesInline + 1>;

bool is_inline(Located& callback) {
  return callback() - reinterpret_cast<std::uintptr_t>(&callback) < sizeof(callback);
}

TEST(Callback, KeepsAClosureInPlaceUpToTheLimit) {
  int live = 0;
  Located small = LargestInline(live);
  Located large = SmallestBoxed(live);
  EXPECT_TRUE(is_inline(small));
  EXPECT_FALSE(is_inline(large));
}

TEST(Callback, RespectsAnExtendedAlignment) {
  int live = 0;
  Located callback = Probe<32, 32>(live);
  EXPECT_FALSE(is_inline(callback));
  EXPECT_EQ(callback() % 32, 0U);
}

template <typename Closure>
void expect_one_instance_throughout() {
  int live = 0;
  int replaced_live = 0;
  {
    Located first = Closure(live);
    Located second(std::move(first));
    EXPECT_FALSE(first);  // NOLINT(bugprone-use-after-move): a move must leave it empty
    EXPECT_EQ(live, 1);

    Located third = Closure(replaced_live);
    third = std::move(second);
    EXPECT_EQ(replaced_live, 0);
    Located& alias = third;
    third = std::move(alias);
    EXPECT_TRUE(third);
    EXPECT_EQ(live, 1);
  }
  EXPECT_EQ(live, 0);
}

TEST(Callback, DestroysEachClosureExactlyOnce) {
  expect_one_instance_throughout<LargestInline>();
  expect_one_instance_throughout<SmallestBoxed>();
}

TEST(Callback, AssigningAnEmptyOneReleasesTheClosure) {
  int live = 0;
  Located callback = LargestInline(live);
  callback = {};
  EXPECT_FALSE(callback);
  EXPECT_EQ(live, 0);
}

TEST(Callback, KeepsMoveOnlyStateBetweenCallsAndMoves) {
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): it loses track in placement new
  Callback<int()> first = [count = std::make_unique<int>(0)]() mutable { return ++*count; };
  EXPECT_EQ(first(), 1);
  Callback<int()> second = std::move(first);
  EXPECT_EQ(second(), 2);
}

template <std::size_t CapturedBytes>
void expect_forwarding() {
  Callback<int&(std::unique_ptr<int>, int&)> callback =
      [captured = std::array<char, CapturedBytes>{1}](
          std::unique_ptr<int> addend, int& sum) -> int& { return sum += *addend + captured[0]; };
  int sum = 10;
  EXPECT_EQ(&callback(std::make_unique<int>(5), sum), &sum);
  EXPECT_EQ(sum, 16);
}

TEST(Callback, ForwardsMoveOnlyArgumentsAndReferences) {
  expect_forwarding<1>();
  expect_forwarding<2 * kCallbackBytesInline>();
}

}  // namespace
}  // namespace kvferry::base::callback_test
