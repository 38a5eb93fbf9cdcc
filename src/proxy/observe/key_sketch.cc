#include "proxy/observe/key_sketch.h"

#include <algorithm>

namespace kvferry::observe {

void KeySketch::add(std::uint64_t hash, std::string_view name) {
  std::size_t index = find(hash);
  if (index == kSketchKeysMax) {
    index = find_lowest();
    tags_[index] = static_cast<char>(hash);
    entries_[index].hash = hash;
    entries_[index].inherited = counts_[index];
    entries_[index].name.assign(name);
  }
  ++counts_[index];
  ++total_;
}

/// Returns kSketchKeysMax if the key has no entry.
std::size_t KeySketch::find(std::uint64_t hash) const noexcept {
  const std::string_view tags(tags_.data(), tags_.size());
  const auto tag = static_cast<char>(hash);
  for (std::size_t at = tags.find(tag); at != std::string_view::npos; at = tags.find(tag, at + 1)) {
    if (entries_[at].hash == hash) {
      return at;
    }
  }
  return kSketchKeysMax;
}

/// Counts only grow, so one pass serves all replacements until the lowest count has risen.
std::size_t KeySketch::find_lowest() noexcept {
  while (cursor_ < kSketchKeysMax && counts_[cursor_] != floor_) {
    ++cursor_;
  }
  if (cursor_ == kSketchKeysMax) {
    cursor_ = static_cast<std::size_t>(std::ranges::min_element(counts_) - counts_.begin());
    floor_ = counts_[cursor_];
  }
  return cursor_;
}

void KeySketch::halve() noexcept {
  for (std::size_t i = 0; i < kSketchKeysMax; ++i) {
    const std::uint64_t own = (counts_[i] - entries_[i].inherited) / 2;
    counts_[i] /= 2;
    entries_[i].inherited = counts_[i] - own;
  }
  total_ /= 2;
  floor_ /= 2;
  cursor_ = 0;
}

std::vector<KeySketch::Count> KeySketch::counts() const {
  std::vector<Count> found;
  found.reserve(kSketchKeysMax);
  for (std::size_t i = 0; i < kSketchKeysMax; ++i) {
    const Entry& entry = entries_[i];
    if (counts_[i] > entry.inherited) {
      found.push_back(
          {.hash = entry.hash, .name = entry.name, .samples = counts_[i] - entry.inherited});
    }
  }
  return found;
}

}  // namespace kvferry::observe
