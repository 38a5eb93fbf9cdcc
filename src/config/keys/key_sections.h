// This catalogue lists every key table with the place in a file where its keys belong.
//
// The reference (document.h) and the advice about misplaced keys are both made from it. Reader
// asserts that each table it reads is listed, so the reference cannot omit a key.
// Threads: constant data.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/keys/key_table.h"

namespace kvferry::config {

/// The kinds of mapping that advice distinguishes.
enum class KeyHome : std::uint8_t { Other, Pool, RingNode, RouteEntry, Admin };

struct KeySection {
  std::string_view title{};  // For the arguments of a route, this is the route's name.
  std::string place{};       // Continues "These keys go", such as "under `kvferry: log:`".
  std::string_view note{};   // Further sentences for the reference.
  std::vector<const KeyInfo*> keys{};
  KeyHome home = KeyHome::Other;
  bool is_route = false;
};

/// Returns the sections in the order of the reference.
std::span<const KeySection> key_sections();

/// Returns the section that holds this very row of a table, or null.
const KeySection* find_key_section(const KeyInfo& key);

/// Return the keys of an entry of `groups`, and of `read` as a mapping.
std::vector<const KeyInfo*> group_key_infos();
std::vector<const KeyInfo*> read_key_infos();

}  // namespace kvferry::config
