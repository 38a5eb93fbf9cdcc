// CommandHead: the name and the length of a Redis command in an effect.
//
// Threads: plain values.
#pragma once

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <string_view>

#include "core/base/number_text.h"
#include "core/base/text.h"

namespace kvferry::convergence {

struct CommandHead {
  /// The command of another protocol has no words and no name.
  explicit CommandHead(std::string_view command) {
    if (command.starts_with('*')) {
      words = base::leading_number(base::take_until(command, "\n").substr(1));
      base::take_until(command, "\n");
      name = base::take_until(command, "\r");
    }
  }

  /// `names` are in upper case.
  bool is_among(std::initializer_list<std::string_view> names) const {
    return std::ranges::any_of(names, [this](std::string_view upper) {
      return std::ranges::equal(name, upper, {}, base::to_upper);
    });
  }

  std::size_t words = 0;
  std::string_view name;
};

}  // namespace kvferry::convergence
