// Composes YAML text: scalars, lists and mappings. It knows no configuration key.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kvferry::config {

enum class YamlForm : std::uint8_t {
  Everything,  // Each key, defaults included.
  Changes,     // Keys that differ from the default of our own dialect.
};

/// Decides how a literal password is written. References to files and environment variables are
/// always written.
enum class Secrets : std::uint8_t {
  Hidden,  // "***", for people to read.
  Kept,    // The password, for a file that will be loaded.
};

/// The value of a key as YAML text. A key whose value is empty is left out of its mapping.
struct YamlValue {
  std::string text{};
  /// The text consists of whole lines, which are indented below the key.
  bool is_block = false;
  /// The key is written even when the text equals its documented default.
  bool is_required = false;
};

using YamlEntries = std::vector<std::pair<std::string, YamlValue>>;

/// Returns `text` as a scalar: bare if every parser reads it as it stands, otherwise quoted.
YamlValue yaml_scalar(std::string_view text);
/// Returns `text` as it is. The caller guarantees that it needs no quotes.
YamlValue yaml_plain(std::string_view text);

/// "[a, b]". If an item is a block, so is the result.
YamlValue yaml_flow_list(const std::vector<YamlValue>& items);
YamlValue yaml_flow_list(const std::vector<std::string>& scalars);
/// "{a: 1, b: 2}". If a value is a block, so is the result.
YamlValue yaml_flow_mapping(const YamlEntries& entries);

/// Return the block forms, with one item or entry per line. They are empty for empty input.
YamlValue yaml_block_list(const std::vector<YamlValue>& items);
YamlValue yaml_block_mapping(const YamlEntries& entries);

}  // namespace kvferry::config
