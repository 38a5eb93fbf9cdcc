// Writer turns parts of a model into YAML by their key tables. It is the counterpart of Reader.
//
// Threads: plain value.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "config/keys/key_table.h"
#include "config/model.h"
#include "config/syntax/yaml_text.h"
#include "core/base/clock.h"

namespace kvferry::config {

class Writer {
 public:
  Writer(YamlForm form, Secrets secrets) : form_(form), secrets_(secrets) {}

  /// Writes one key a line. YamlForm::Changes leaves out the keys that have their default.
  template <typename Target>
  YamlValue block_mapping(std::span<const Key<Target>> keys, const Settled<Target>& source) const {
    YamlEntries entries;
    for (const Key<Target>& key : keys) {
      YamlValue written = key.binding.write(source, for_key(key.info));
      if (form_ == YamlForm::Everything || written.is_required ||
          written.text != key.info.default_text) {
        entries.emplace_back(key.info.name, std::move(written));
      }
    }
    return yaml_block_mapping(entries);
  }

  /// Writes all keys on one line, defaults included in either form.
  template <typename Target>
  YamlValue flow_mapping(std::span<const Key<Target>> keys, const Settled<Target>& source) const {
    YamlEntries entries;
    for (const Key<Target>& key : keys) {
      entries.emplace_back(key.info.name, key.binding.write(source, for_key(key.info)));
    }
    return yaml_flow_mapping(entries);
  }

  // value() formats a member as the type of the current key requires, so only the write function
  // of a key may call it. An empty text or list, an unset secret and nullopt leave the key out.

  template <typename Number>
    requires std::is_integral_v<Number> || std::is_enum_v<Number>
  YamlValue value(Number member) const {
    return number(static_cast<std::int64_t>(member));
  }
  template <typename Rep, typename Period>
  YamlValue value(std::chrono::duration<Rep, Period> time) const {
    const bool is_count = key().type == ValueType::Int;
    return number(is_count ? time.count() : std::chrono::duration_cast<base::Millis>(time).count());
  }
  template <typename Member>
  YamlValue value(const std::optional<Member>& member) const {
    return member ? value(*member) : YamlValue();
  }
  YamlValue value(const std::string& text) const;
  YamlValue value(const std::vector<std::string>& texts) const;
  YamlValue value(const Secret& secret) const;
  YamlValue value(const Endpoint& endpoint) const;

  /// Returns an entry of `users`, with or without its passwords.
  std::string user_text(const UserLine& line) const;

  YamlForm form() const noexcept { return form_; }

 private:
  Writer for_key(const KeyInfo& info) const;
  const KeyInfo& key() const;
  YamlValue number(std::int64_t number) const;

  YamlForm form_;
  Secrets secrets_;
  const KeyInfo* key_ = nullptr;  // The key that is being written.
};

/// Returns `keys` with those that `first` names in front, in that order. The others follow in the
/// order of the table, so a key that `first` does not name is still written.
template <typename Target>
std::vector<Key<Target>> reorder(std::span<const Key<Target>> keys,
                                 std::span<const std::string_view> first) {
  std::vector<Key<Target>> ordered;
  for (const std::string_view name : first) {
    for (const Key<Target>& key : keys) {
      if (key.info.name == name) {
        ordered.push_back(key);
      }
    }
  }
  for (const Key<Target>& key : keys) {
    if (std::find(first.begin(), first.end(), key.info.name) == first.end()) {
      ordered.push_back(key);
    }
  }
  return ordered;
}

}  // namespace kvferry::config
