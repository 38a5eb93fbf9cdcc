// These functions work out what the author of an unknown key meant, and where it belongs.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "config/keys/key_sections.h"
#include "config/keys/key_table.h"
#include "config/syntax/yaml_tree.h"

namespace kvferry::config {

struct KeyAdvice {
  std::string text;  // One clause, which follows a semicolon in the message.
  std::string hint{};
};

/// Advises on `entry` of `mapping`, whose key is not among `known`. `noun` names the mapping.
KeyAdvice advise_on_key(const Node::Entry& entry, const Node& mapping,
                        std::span<const KeyInfo* const> known, std::string_view noun);

/// Advises on a top-level entry that cannot be a pool and looks like something else. Returns
/// nothing if it may be meant as a pool.
std::optional<KeyAdvice> advise_on_top_level(const Node::Entry& entry);

/// Returns the places that have the key `name`, such as "under 'kvferry:' or in a pool", or an
/// empty text. It leaves out the sections of `ignored`.
std::string places_of_key(std::string_view name, std::optional<KeyHome> ignored = {});

}  // namespace kvferry::config
