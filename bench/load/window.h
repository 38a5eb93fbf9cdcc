// The requests in flight on one connection, oldest first.
//
// The window is a ring buffer that reuses its entries, so it allocates only when it grows.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

#include "load/traffic.h"

namespace kvferry::load {

class Window {
 public:
  std::size_t size() const { return size_; }
  Pending& oldest() { return requests_[first_]; }

  /// Returns the entry that the next push() adds. Earlier references become invalid.
  Pending& next_free() {
    if (size_ == requests_.size()) {
      std::rotate(requests_.begin(), requests_.begin() + static_cast<std::ptrdiff_t>(first_),
                  requests_.end());
      first_ = 0;
      requests_.resize(std::max<std::size_t>(1, 2 * size_));
    }
    return requests_[(first_ + size_) % requests_.size()];
  }
  void push() { ++size_; }
  void pop() {
    first_ = (first_ + 1) % requests_.size();
    --size_;
  }

 private:
  std::vector<Pending> requests_;
  std::size_t first_ = 0;
  std::size_t size_ = 0;
};

}  // namespace kvferry::load
