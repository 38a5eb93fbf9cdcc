// Parses a YAML document into a tree of nodes with source positions.
//
// Source:    a subset of YAML 1.2 as libyaml reads it; see docs/reference/configuration.md.
// Units:     lines and columns count from 1, and columns count characters.
// Lifetime:  nodes live as long as their Tree. An alias shares the node of its anchor.
// Errors:    parsing stops at the first syntax error.
// Threads:   plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/problem.h"
#include "config/syntax/source.h"

namespace kvferry::config {

inline constexpr std::size_t kFileBytesMax = std::size_t{1} << 20;
inline constexpr std::uint32_t kDepthMax = 64;
/// The limit on nodes after aliases are expanded. No file without aliases can reach it.
inline constexpr std::size_t kExpandedNodesMax = std::size_t{1} << 20;
/// The limit on the bytes of all keys and values after aliases and variables are expanded.
inline constexpr std::size_t kExpandedBytesMax = std::size_t{16} << 20;

struct Mark {
  std::uint32_t line = 1;
  std::uint32_t column = 1;
};

class Node {
 public:
  enum class Kind : std::uint8_t { Scalar, Sequence, Mapping };
  struct Entry {
    const Node* key = nullptr;  // Always a scalar.
    const Node* value = nullptr;
  };

  Kind kind = Kind::Scalar;
  bool is_quoted = false;  // A quoted or block scalar, which is a value even if it is empty.
  Mark start;
  Mark end;
  std::string text;                // Of a scalar.
  std::vector<const Node*> items;  // Of a sequence.
  std::vector<Entry> entries;      // Of a mapping, duplicates included.
  std::uint32_t depth = 0;         // Containers from here to the deepest leaf, itself included.
  std::size_t expanded_nodes = 1;  // Nodes below and including this one, aliases expanded.

  bool is_scalar() const noexcept { return kind == Kind::Scalar; }
  bool is_sequence() const noexcept { return kind == Kind::Sequence; }
  bool is_mapping() const noexcept { return kind == Kind::Mapping; }
  /// Returns true for the value of a key that has nothing after its colon.
  bool is_absent() const noexcept { return is_scalar() && !is_quoted && text.empty(); }
  /// Returns "text", "a list" or "a mapping".
  std::string_view kind_text() const noexcept;
  /// Returns the number of characters that an error marks on the first line.
  std::uint32_t width() const noexcept;
  /// Returns the first entry of a mapping with this key, or null.
  const Entry* find(std::string_view key) const noexcept;
};

class Tree {
 public:
  /// Returns null for an empty document.
  const Node* root() const noexcept { return root_; }
  /// Returns every node once, in no particular order.
  const std::deque<Node>& nodes() const noexcept { return nodes_; }
  std::deque<Node>& nodes() noexcept { return nodes_; }

 private:
  friend class TreeBuilder;

  std::deque<Node> nodes_;  // A deque keeps addresses when it grows.
  const Node* root_ = nullptr;
};

struct TreeOutcome {
  std::optional<Tree> tree;
  std::optional<Problem> problem;  // Set when tree is not.
};

/// Parses `source`, which must hold only one document.
TreeOutcome parse_tree(const Source& source);

/// Calls parse_tree(), adds what is wrong with the text to `problems`, hides the lines of `source`
/// that belong to secrets, expands variables, and applies kExpandedBytesMax. Every loader reads its
/// files this way.
std::optional<Tree> read_document(Source& source, ProblemList& problems);

}  // namespace kvferry::config
