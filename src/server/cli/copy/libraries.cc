#include "server/cli/copy/libraries.h"

#include <string_view>

#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::cli {
namespace {

Libraries read_node_libraries(Side& side, std::size_t node) {
  const std::string reply = side.call(node, {"FUNCTION", "LIST", "WITHCODE"});
  std::vector<std::string_view> listed;
  if (!resp::split_array(reply, listed) && !is_unknown_command(reply)) {
    side.reject("FUNCTION LIST", reply);
  }
  Libraries libraries;
  for (const std::string_view library : listed) {
    std::vector<std::string_view> fields;
    resp::split_array(library, fields);
    std::map<std::string_view, std::string_view> texts;
    for (std::size_t i = 0; i + 1 < fields.size(); i += 2) {
      texts[resp::bulk_of(fields[i]).value_or("")] = resp::bulk_of(fields[i + 1]).value_or("");
    }
    libraries.emplace(texts["library_name"], texts["library_code"]);
  }
  return libraries;
}

std::vector<std::string> displaced_among(const Libraries& present, const Libraries& wanted,
                                         const Side& target) {
  std::vector<std::string> names;
  for (const auto& [name, code] : present) {
    const auto found = wanted.find(name);
    if (found == wanted.end() ? !target.url().database : found->second != code) {
      names.push_back(name);
    }
  }
  return names;
}

}  // namespace

Libraries read_libraries(Side& side) {
  Libraries libraries;
  for (std::size_t node = 0; node < side.node_count(); ++node) {
    libraries.merge(read_node_libraries(side, node));
  }
  return libraries;
}

std::vector<std::string> find_displaced_libraries(const Libraries& wanted, Side& target) {
  return displaced_among(read_libraries(target), wanted, target);
}

std::vector<std::string> write_libraries(const Libraries& wanted, Side& target) {
  std::vector<std::string> changed;
  const auto check = [&](const std::string& name, const std::string& reply) {
    changed.push_back(name);
    if (reply.empty() || reply.starts_with('-')) {
      target.reject(library_text(name), reply);
    }
  };
  for (std::size_t node = 0; node < target.node_count(); ++node) {
    Libraries present = read_node_libraries(target, node);
    // Deleting comes first, because a function may have moved from one library to another.
    for (const std::string& name : displaced_among(present, wanted, target)) {
      check(name, target.call(node, {"FUNCTION", "DELETE", name}));
      present.erase(name);
    }
    for (const auto& [name, code] : wanted) {
      if (!present.contains(name)) {
        check(name, target.call(node, {"FUNCTION", "LOAD", "REPLACE", code}));
      }
    }
  }
  return changed;
}

std::string library_text(const std::string& name) {
  return "the function library '" + name + "'";
}

}  // namespace kvferry::cli
