// ChannelTable: the channels of a hub by kind and name.
// A hub delivers published messages to the subscribers on one worker.
//
// ChannelType is call::Channel or a hub's subclass of it.
//
// Threads: One worker.
// Lifetime: The table owns the channels. Each keeps its address until erase() or clear() destroys
//           it.
#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <string_view>
#include <unordered_set>

#include "core/call/subscriptions.h"

namespace kvferry::call {

template <typename ChannelType>
class ChannelTable {
 public:
  /// Returns null if there is no such channel.
  ChannelType* find(ChannelKind kind, std::string_view name) const {
    const Names& names = of(kind);
    const auto found = names.find(name);
    return found == names.end() ? nullptr : found->get();
  }
  ChannelType& find_or_make(ChannelKind kind, std::string_view name) {
    ChannelType* const found = find(kind, name);
    return found != nullptr ? *found
                            : **of(kind).insert(std::make_unique<ChannelType>(kind, name)).first;
  }
  /// `channel` must be in this table.
  void erase(ChannelType& channel) {
    Names& names = of(channel.kind);
    names.erase(names.find(std::string_view(channel.name)));
  }
  bool is_empty() const {
    return std::ranges::all_of(names_, [](const Names& names) { return names.empty(); });
  }
  void clear() {
    for (Names& names : names_) {
      names.clear();
    }
  }
  /// `use` must not change the table.
  template <typename Use>
  void for_each(ChannelKind kind, Use use) const {
    for (const auto& channel : of(kind)) {
      use(*channel);
    }
  }

 private:
  using Owned = std::unique_ptr<ChannelType>;
  static std::string_view name_of(std::string_view name) noexcept { return name; }
  static std::string_view name_of(const Owned& channel) noexcept { return channel->name; }
  /// Hash and Equal treat a channel as its name.
  struct Hash {
    using is_transparent = void;
    template <typename Named>
    std::size_t operator()(const Named& named) const noexcept {
      return std::hash<std::string_view>()(name_of(named));
    }
  };
  struct Equal {
    using is_transparent = void;
    template <typename Left, typename Right>
    bool operator()(const Left& left, const Right& right) const noexcept {
      return name_of(left) == name_of(right);
    }
  };
  using Names = std::unordered_set<Owned, Hash, Equal>;

  const Names& of(ChannelKind kind) const { return names_[static_cast<std::size_t>(kind)]; }
  Names& of(ChannelKind kind) { return names_[static_cast<std::size_t>(kind)]; }

  std::array<Names, kChannelKinds> names_;
};

}  // namespace kvferry::call
