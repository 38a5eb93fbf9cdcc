#include "server/cli/flag_config.h"

#include <fmt/format.h>
#include <optional>
#include <string_view>

#include "config/syntax/source.h"
#include "config/syntax/yaml_text.h"

namespace kvferry::cli {
namespace {

void replace_in_problem(config::Problem& problem, std::string_view from, std::string_view to) {
  for (std::string* const text : {&problem.message, &problem.hint}) {
    for (std::size_t at = text->find(from); at != std::string::npos;
         at = text->find(from, at + to.size())) {
      text->replace(at, from.size(), to);
    }
  }
}

/// Returns the index of the server that `where` points at.
std::optional<std::size_t> find_marked_server(const FlagConfig& config,
                                              const config::Position& where) {
  const config::Source source(where.file, config.yaml);
  const std::string_view line = source.raw_line(where.line);
  const std::size_t list_begin = line.find(config::yaml_flow_list(config.servers).text);
  if (list_begin == std::string_view::npos || where.column <= list_begin) {
    return std::nullopt;
  }
  std::vector<std::string> first;
  for (const std::string& server : config.servers) {
    first.push_back(server);
    if (where.column <= list_begin + config::character_count(config::yaml_flow_list(first).text)) {
      return first.size() - 1;
    }
  }
  return std::nullopt;
}

}  // namespace

void FlagConfig::restate(config::Problem& problem) const {
  const auto known = flags.find(problem.key);
  Flag flag = known == flags.end() ? main_flag : known->second;
  if (const std::optional<std::size_t> server = find_marked_server(*this, problem.where)) {
    flag.value = backends.at(*server);
  }
  for (const auto& [key, origin] : flags) {
    replace_in_problem(problem, fmt::format("'{}'", key), origin.name);
  }
  // Drop the reference to the first occurrence. All servers are on one line, so it would only
  // repeat this position.
  replace_in_problem(problem, "; first at " + problem.where.to_string(), "");
  problem.where = {flag.value.empty() ? flag.name : flag.name + " " + flag.value};
  problem.source_line.clear();
  problem.pool.clear();
}

void FlagConfig::install(runtime::ConfigSource& source) const {
  source.text = yaml;
  source.restate = [copy = *this](config::Problem& problem) { copy.restate(problem); };
}

}  // namespace kvferry::cli
