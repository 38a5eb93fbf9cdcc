#include "ring/topology/bucket_types.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace kvferry::ring {

BucketTypes::BucketTypes(std::vector<BucketType> types, std::string_view default_name)
    : types_(std::move(types)) {
  std::ranges::sort(types_, {}, &BucketType::name);
  default_ = index_of(default_name);
}

const BucketType* BucketTypes::search(std::string_view key) const noexcept {
  if (const std::size_t end = key.find('/'); end != std::string_view::npos) {
    if (const std::optional<std::size_t> index = index_of(key.substr(0, end))) {
      return &types_[*index];
    }
  }
  return default_type();
}

std::optional<std::size_t> BucketTypes::index_of(std::string_view name) const noexcept {
  const auto found = std::ranges::lower_bound(types_, name, std::less<>(), &BucketType::name);
  if (found == types_.end() || found->name != name) {
    return std::nullopt;
  }
  return static_cast<std::size_t>(found - types_.begin());
}

}  // namespace kvferry::ring
