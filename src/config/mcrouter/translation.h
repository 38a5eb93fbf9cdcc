// A Translation owns the nodes and problems that arise from one JSON file, and bounds the work.
//
// Lifetime: The source must outlive it. Nodes live as long as it does, and may have several
//           parents.
// Threads:  one translation, one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "config/problem.h"
#include "config/syntax/source.h"
#include "config/syntax/yaml_tree.h"

namespace kvferry::mcrouter {

using config::Node;
using Nodes = std::vector<const Node*>;
/// The entries of a mapping. An entry whose value is null is left out.
using Members = std::vector<std::pair<std::string_view, const Node*>>;

/// The limit on values once each named handle and pool is expanded wherever it is used.
inline constexpr std::size_t kExpandedValuesMax = 200'000;
/// A text counts as one more value for each multiple of this size.
inline constexpr std::size_t kBytesPerValue = 64;
/// Further warnings about a file are dropped.
inline constexpr std::size_t kWarningsMax = 100;

class Translation {
 public:
  explicit Translation(const config::Source& source) : source_(source) {}

  const config::Source& source() const { return source_; }
  /// Returns a new, empty node for the JSON reader.
  Node& add_node() { return nodes_.emplace_back(); }

  // These make a node of the result, with the position of `at`.
  const Node* text(const Node& at, std::string_view text);
  /// Returns null for an empty text.
  const Node* text_if_any(const Node& at, std::string_view text);
  const Node* number(const Node& at, std::int64_t number, std::string_view unit = {});
  const Node* list(const Node& at, Nodes items);
  const Node* mapping(const Node& at, const Members& members);
  const Node* route(const Node& at, std::string_view kind, const Members& arguments = {});
  const Node* error_route(const Node& at, std::string_view message);
  /// Returns a `commands` route. If a child is a `commands` route too, only its route for that
  /// command is used. `commands` must have an entry `all`.
  const Node* by_command(const Node& at, Members commands);
  /// Returns a route that removes the routing prefix from keys, and passes them to `child`.
  const Node* without_routing_prefix(const Node& child);

  /// Counts `values` of intermediate results towards kExpandedValuesMax.
  void spend(const Node& at, std::size_t values);

  // Each node gets at most one error and one warning.
  void fail(const Node& at, std::string_view code, std::string message, std::string_view hint = {});
  /// Reports a feature of mcrouter that kvferry lacks.
  void refuse(const Node& at, std::string_view feature, std::string_view hint = {});
  void warn(const Node& at, std::string message, std::string_view hint = {});
  /// Reports that a limit is exceeded, after which nothing more is reported.
  void stop(const Node& at, std::string message);

  bool has_errors() const { return problems_.has_errors(); }
  /// Returns true if further work is useless.
  bool is_stopped() const { return is_stopped_ || problems_.is_full(); }
  config::ProblemList& problems() { return problems_; }

 private:
  Node& make(const Node& at, Node::Kind kind);
  void adopt(Node& parent, const Node& child);
  void check_expansion(const Node& at, std::size_t values);
  void report(const Node& at, config::Problem problem);

  const config::Source& source_;
  std::deque<Node> nodes_;
  config::ProblemList problems_;
  std::set<const Node*> failed_;
  std::set<const Node*> warned_;
  std::size_t spent_ = 0;
  bool is_stopped_ = false;
};

/// Returns a user's text in quotes, shortened and safe for a terminal.
std::string cite(std::string_view text);
/// Returns whether `word` is among `words`, which spaces separate.
bool is_among(std::string_view word, std::string_view words);
/// Returns a hint with the one of `words` that resembles `text`, or an empty text.
std::string spelling_hint(std::string_view text, const std::vector<std::string_view>& words);

}  // namespace kvferry::mcrouter
