// Fields reads the members of one JSON object by their types, and reports those that remain.
//
// Errors:   A member of the wrong type is reported, and then counts as absent.
// Lifetime: The translation and the node must outlive it, and keys must be literals.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "config/mcrouter/translation.h"

namespace kvferry::mcrouter {

enum class JsonType : std::uint8_t { Any, String, Integer, Number, Boolean, Array, Object };

/// Returns whether `node` has `type`, and otherwise reports that `what` must have it.
bool check_type(Translation& out, const Node& node, JsonType type, std::string_view what);
/// Returns the number in `node`. Unless it is from 0 to 1, this reports an error and returns 0.
double read_fraction(Translation& out, const Node& node, std::string_view what);
/// Returns the routing prefix in `node` with all its slashes, or reports that it is invalid.
std::string read_routing_prefix(Translation& out, const Node& node);
/// Returns the members of `object` by name. mcrouter reads policies in this order, which decides
/// whether a name is defined before its use.
std::vector<Node::Entry> sorted_entries(const Node& object);

class Fields {
 public:
  /// `noun` names the object in messages. A node that is no object has no members.
  Fields(Translation& out, const Node& node, std::string noun)
      : out_(out), node_(node), noun_(std::move(noun)) {}

  const Node& node() const { return node_; }
  /// Returns null if the member is absent.
  const Node* find(std::string_view key, JsonType type = JsonType::Any);
  /// Acts like find(), and reports an absent member.
  const Node* require(std::string_view key, JsonType type = JsonType::Any);
  /// These return an empty text, and false, for an absent member.
  std::string_view text(std::string_view key);
  bool flag(std::string_view key);
  std::optional<std::int64_t> integer(std::string_view key, std::int64_t least, std::int64_t most);

  /// Reports the members that were never asked for: as errors if they would change where mcrouter
  /// sends a request, and otherwise as warnings.
  void finish();

 private:
  Translation& out_;
  const Node& node_;
  std::string noun_;
  std::vector<std::string_view> known_;
};

}  // namespace kvferry::mcrouter
