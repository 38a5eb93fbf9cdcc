#include "ring/topology/consistency.h"

#include <algorithm>
#include <cstddef>

#include "core/base/text.h"

namespace kvferry::ring {

std::optional<Consistency> find_consistency(std::string_view word) noexcept {
  const auto* const found =
      std::ranges::find_if(kConsistencyWords, [&](std::string_view candidate) {
        return std::ranges::equal(candidate, word, {}, {}, base::to_upper);
      });
  if (found == kConsistencyWords.end()) {
    return std::nullopt;
  }
  return static_cast<Consistency>(found - kConsistencyWords.begin());
}

}  // namespace kvferry::ring
