// PieceSizer: decides how many elements the next read of a large collection asks for.
//
// No command reports the size of an element without sending it. The sizer therefore knows only the
// value's total size, its length and the replies so far. If those cannot explain the total, larger
// elements are still to come, and it asks for only a few at a time.
//
// Threads: a value.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace kvferry::cli {

class PieceSizer {
 public:
  static constexpr std::size_t kElementsMax = 2048;
  static constexpr std::size_t kCautiousElements = 8;

  /// A reply should have about `goal_bytes`. `bytes` is 0 if the server reports no size.
  PieceSizer(std::uint64_t goal_bytes, std::uint64_t bytes, std::uint64_t elements)
      : goal_bytes_(goal_bytes),
        bytes_left_(bytes),
        elements_left_(elements),
        count_max_(bytes == 0 ? kCautiousElements : kElementsMax) {}

  /// The expected size of an element in the next reply.
  std::uint64_t element_bytes() const noexcept {
    return std::max(last_element_bytes_, bytes_left_ / std::max<std::uint64_t>(elements_left_, 1));
  }

  std::size_t count() const noexcept {
    const std::uint64_t explained = 2 * last_element_bytes_ * elements_left_;
    const bool has_larger_ones = bytes_left_ > explained + (kUnexplainedGoals * goal_bytes_);
    return std::clamp<std::uint64_t>(goal_bytes_ / std::max<std::uint64_t>(element_bytes(), 1), 1,
                                     has_larger_ones ? kCautiousElements : count_max_);
  }

  /// Takes the size of the reply to a request for count() elements.
  void advance(std::uint64_t reply_bytes) noexcept {
    const std::size_t asked = count();
    last_element_bytes_ = reply_bytes / asked;
    // The server's allocator rounds a size up by as much as a quarter.
    bytes_left_ -= std::min(bytes_left_, reply_bytes + (reply_bytes / 4));
    elements_left_ -= std::min<std::uint64_t>(elements_left_, asked);
    count_max_ = std::min(2 * count_max_, kElementsMax);
  }

 private:
  /// Unexplained bytes up to this many goals may all arrive in one reply.
  static constexpr std::uint64_t kUnexplainedGoals = 4;

  std::uint64_t goal_bytes_;
  std::uint64_t bytes_left_;
  std::uint64_t elements_left_;
  std::size_t count_max_;
  std::uint64_t last_element_bytes_ = 0;
};

}  // namespace kvferry::cli
