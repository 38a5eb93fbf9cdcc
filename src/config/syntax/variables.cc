#include "config/syntax/variables.h"

#include <algorithm>
#include <cstdlib>
#include <fmt/format.h>
#include <optional>
#include <unordered_set>
#include <utility>
#include <vector>

#include "config/keys/key_table.h"
#include "config/syntax/scalar.h"
#include "core/base/json_text.h"

namespace kvferry::config {
namespace {

constexpr std::string_view kReferenceStart = "${";
constexpr std::string_view kDefaultStart = ":-";
constexpr std::string_view kEscapeHint = "write $${ for the characters ${ themselves";

struct VariableReference {
  std::string name;
  std::optional<std::string_view> fallback;
  std::size_t size = 0;  // The length of the whole reference, in bytes.
};

bool is_variable_name(std::string_view name) {
  const auto is_digit = [](char byte) { return byte >= '0' && byte <= '9'; };
  const auto is_allowed = [&is_digit](char byte) {
    return is_digit(byte) || (byte >= 'A' && byte <= 'Z') || (byte >= 'a' && byte <= 'z') ||
           byte == '_';
  };
  return !name.empty() && !is_digit(name.front()) && std::ranges::all_of(name, is_allowed);
}

/// `text` must begin with kReferenceStart. Returns nothing if no valid reference follows.
std::optional<VariableReference> parse_reference(std::string_view text) {
  const std::size_t end = text.find('}');
  if (end == std::string_view::npos) {
    return std::nullopt;
  }
  const std::string_view body = text.substr(kReferenceStart.size(), end - kReferenceStart.size());
  const std::string_view name = body.substr(0, body.find(kDefaultStart));
  if (!is_variable_name(name) || body.find(kReferenceStart) != std::string_view::npos) {
    return std::nullopt;
  }
  VariableReference reference{.name = std::string(name), .fallback = {}, .size = end + 1};
  if (name.size() < body.size()) {
    reference.fallback = body.substr(name.size() + kDefaultStart.size());
  }
  return reference;
}

bool is_printable_line(std::string_view text) {
  while (!text.empty()) {
    const auto first = static_cast<unsigned char>(text.front());
    const std::size_t size = base::utf8_character_bytes(text);
    if (size == 0 || first < ' ' || first == 0x7f) {
      return false;
    }
    text.remove_prefix(size);
  }
  return true;
}

/// Returns why `value` cannot replace `reference`, or an Expansion without an error.
Expansion check_variable(const VariableReference& reference, std::string_view value,
                         bool is_whole_text) {
  if (value.empty() && !reference.fallback) {
    return {.error = "is not set, or is empty",
            .hint = "set it, or give a default as in ${NAME:-default}"};
  }
  if (!is_printable_line(value)) {
    return {.error = "has a line break, a control character or bytes that are not UTF-8",
            .hint = "remove them from its value"};
  }
  // Spaces separate the rules of a user, so a password with one could grant permissions.
  if (!is_whole_text && value.find(' ') != std::string_view::npos) {
    return {.error = "has a space, so it cannot be a part of a longer value",
            .hint = "put the whole value in the variable, or write a password as env:NAME"};
  }
  return {};
}

/// Whether the range from `start` to `end` is the whole first word of `text`, or a user's whole
/// password, which follows a '>'.
bool is_word_of(std::string_view text, std::size_t start, std::size_t end) {
  return (start == 0 || text[start - 1] == '>') && (end == text.size() || text[end] == ' ');
}

std::string_view environment_variable(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? "" : value;
}

/// Returns the value of kExpandEnvKey, or null if the file does not have that key.
const Node* find_expand_env(const Tree& tree) {
  const Node::Entry* const process =
      tree.root() == nullptr ? nullptr : tree.root()->find(kProcessKey);
  const Node::Entry* const entry =
      process == nullptr ? nullptr : process->value->find(kExpandEnvKey);
  return entry == nullptr ? nullptr : entry->value;
}

/// Returns the scalars that contain kReferenceStart and are not keys, in the order of the file.
std::vector<Node*> values_with_references(Tree& tree) {
  std::unordered_set<const Node*> keys;
  for (const Node& node : tree.nodes()) {
    for (const Node::Entry& entry : node.entries) {
      keys.insert(entry.key);
    }
  }
  std::vector<Node*> values;
  for (Node& node : tree.nodes()) {
    if (node.text.find(kReferenceStart) != std::string::npos && !keys.contains(&node)) {
      values.push_back(&node);
    }
  }
  return values;
}

Problem problem_at_value(const Node& node, const Source& source) {
  Problem problem;
  problem.where = {source.name(), node.start.line, node.start.column};
  problem.width = node.width();
  problem.source_line = source.line(node.start.line);
  return problem;
}

/// A file without `kvferry:` may be another program's, which takes the text as it is. In any other
/// file, the text could become a password that anyone can guess, or a prefix that tenants share.
void report_unexpanded(Tree& tree, const Source& source, ProblemList& problems) {
  const std::vector<Node*> values = values_with_references(tree);
  const auto found = std::ranges::find_if(values, [](const Node* node) {
    const std::string_view text = node->text;
    return parse_reference(text.substr(text.find(kReferenceStart))).has_value();
  });
  if (found == values.end()) {
    return;
  }
  Problem problem = problem_at_value(**found, source);
  const bool is_own_file = tree.root()->find(kProcessKey) != nullptr;
  problem.severity = is_own_file ? Severity::Error : Severity::Warning;
  problem.code = is_own_file ? "E-env" : kUnexpandedCode;
  problem.message = "this value looks as if it names a variable, but the file expands none";
  problem.hint =
      "add 'expand_env: true' under 'kvferry:' in this file to expand variables, or "
      "'expand_env: false' to keep the text";
  problems.add(std::move(problem));
}

void fail_expansion(const Node& node, Expansion expansion, const Source& source,
                    ProblemList& problems) {
  Problem problem = problem_at_value(node, source);
  problem.code = "E-env";
  problem.hint = std::move(expansion.hint);
  const bool may_be_secret = problem.source_line != source.raw_line(node.start.line);
  if (expansion.variable.empty()) {
    problem.message = std::move(expansion.error);
  } else if (may_be_secret && !expansion.is_whole_word) {
    problem.message = fmt::format("a variable that this secret names {}", expansion.error);
    problem.hint = fmt::format("{}; {}", problem.hint, kEscapeHint);
  } else {
    problem.message = fmt::format("the variable {} {}", expansion.variable, expansion.error);
  }
  problems.add(std::move(problem));
}

}  // namespace

Expansion expand_variables(std::string_view text, const VariableLookup& lookup,
                           std::size_t bytes_max) {
  std::string out;
  std::size_t done = 0;
  while (done < text.size() && out.size() <= bytes_max) {
    const std::size_t start = std::min(text.find(kReferenceStart, done), text.size());
    out.append(text.substr(done, start - done));
    if (start == text.size()) {
      break;
    }
    if (start > done && text[start - 1] == '$') {
      out.push_back('{');
      done = start + kReferenceStart.size();
      continue;
    }
    const std::optional<VariableReference> reference = parse_reference(text.substr(start));
    if (!reference) {
      return {.error = "'${' must begin ${NAME} or ${NAME:-default}, which cannot be nested",
              .hint = std::string(kEscapeHint)};
    }
    done = start + reference->size;
    const std::string_view value = lookup(reference->name);
    Expansion refusal = check_variable(*reference, value, reference->size == text.size());
    if (!refusal.error.empty()) {
      refusal.variable = reference->name;
      refusal.is_whole_word = is_word_of(text, start, done);
      return refusal;
    }
    out.append(value.empty() ? reference->fallback.value_or("") : value);
  }
  if (out.size() > bytes_max) {
    return {.error = "the variables make this file too large", .hint = "shorten their values"};
  }
  return {.text = std::move(out)};
}

bool expand_environment(Tree& tree, const Source& source, ProblemList& problems) {
  const Node* const setting = find_expand_env(tree);
  if (setting == nullptr) {
    report_unexpanded(tree, source, problems);
    return true;
  }
  // The reader reports a value that is neither true nor false.
  if (!parse_bool(setting->text).value_or(false)) {
    return true;
  }
  bool is_expanded = true;
  std::size_t bytes_left = kFileBytesMax;
  for (Node* const node : values_with_references(tree)) {
    Expansion expansion = expand_variables(node->text, environment_variable, bytes_left);
    if (expansion.error.empty()) {
      bytes_left -= expansion.text.size();
      node->text = std::move(expansion.text);
    } else {
      fail_expansion(*node, std::move(expansion), source, problems);
      is_expanded = false;
    }
  }
  return is_expanded;
}

}  // namespace kvferry::config
