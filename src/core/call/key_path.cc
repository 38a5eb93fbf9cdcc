#include "core/call/key_path.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace kvferry::call {

bool KeyPath::Step::selects(std::string_view key) const {
  const auto has_prefix = [key](const std::string& other) { return key.starts_with(other); };
  return has_prefix(prefix) && std::ranges::none_of(excluded, has_prefix);
}

void KeyPath::add_selection(std::string prefix, std::vector<std::string> excluded) {
  steps_.push_back({.prefix = std::move(prefix), .excluded = std::move(excluded)});
}

void KeyPath::add_renaming(std::string from, std::string to) {
  steps_.push_back({.is_renaming = true, .prefix = std::move(from), .replacement = std::move(to)});
}

bool KeyPath::to_server(std::string_view key, std::string& name) const {
  name.assign(key);
  for (const Step& step : steps_) {
    const bool is_selected = step.selects(name);
    if (!step.is_renaming && !is_selected) {
      return false;
    }
    if (step.is_renaming && is_selected) {
      name.replace(0, step.prefix.size(), step.replacement);
    }
  }
  return true;
}

void KeyPath::to_clients(std::string_view name, std::vector<std::string>& keys) const {
  keys.resize(1);
  keys.front().assign(name);
  for (std::size_t left = steps_.size(); left != 0; --left) {
    const Step& step = steps_[left - 1];
    if (!step.is_renaming) {
      std::erase_if(keys, [&step](const std::string& key) { return !step.selects(key); });
      continue;
    }
    // A name can come from a renamed key, and from a key that already had that name.
    for (std::string& key : std::exchange(keys, {})) {
      if (key.starts_with(step.replacement)) {
        keys.push_back(step.prefix + key.substr(step.replacement.size()));
      }
      if (!step.selects(key)) {
        keys.push_back(std::move(key));
      }
    }
  }
}

}  // namespace kvferry::call
