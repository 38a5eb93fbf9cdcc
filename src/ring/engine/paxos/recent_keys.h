// RecentKeys: a bounded map that forgets an entry one to two calls of age() after it was put in.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <string>
#include <unordered_map>
#include <utility>

namespace kvferry::convergence {

/// A generation that reaches this size ages early.
inline constexpr std::size_t kRecentKeysMax = 32'768;

template <typename T>
class RecentKeys {
 public:
  void put(const std::string& key, T value) {
    if (young_.size() >= kRecentKeysMax) {
      age();
    }
    young_.insert_or_assign(key, std::move(value));
  }
  /// Returns null for an unknown key. The pointer is valid until the next put(), erase() or age().
  const T* find(const std::string& key) const {
    for (const Map* map : {&young_, &old_}) {
      if (const auto found = map->find(key); found != map->end()) {
        return &found->second;
      }
    }
    return nullptr;
  }
  void erase(const std::string& key) {
    young_.erase(key);
    old_.erase(key);
  }
  void age() { old_ = std::exchange(young_, Map()); }

 private:
  using Map = std::unordered_map<std::string, T>;

  Map young_;
  Map old_;
};

}  // namespace kvferry::convergence
