// shrink() frees the spare capacity of a vector or a string. Their own member function for that
// does nothing in libstdc++ if exceptions are off, as they are here.
//
// Threads: any.
#pragma once

#include <iterator>
#include <type_traits>

namespace kvferry::base {

/// Invalidates all pointers to the elements.
template <typename Container>
void shrink(Container& container) {
  if constexpr (std::is_trivially_copyable_v<typename Container::value_type>) {
    Container(container).swap(container);
  } else {
    Container(std::make_move_iterator(container.begin()), std::make_move_iterator(container.end()))
        .swap(container);
  }
}

}  // namespace kvferry::base
