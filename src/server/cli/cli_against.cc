#include "server/cli/cli_against.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "server/runtime/fleet/key_moves.h"
#include "server/runtime/scripts/script_trial.h"

namespace kvferry::cli {
namespace {

struct PoolsOfFiles {
  std::shared_ptr<const lua::ConfigValue> scripts{};  // It keeps the C modules of `pools` loaded.
  runtime::PlacedPools pools{};
};

base::Result<PoolsOfFiles> find_pools_of_files(const config::Model& model) {
  PoolsOfFiles found{.pools = runtime::placed_pools_of(model)};
  if (model.process.lua) {
    auto scripts = runtime::load_script_pools(*model.process.lua, model);
    if (!scripts) {
      return std::move(scripts).error();
    }
    found.scripts = *scripts;
    std::ranges::move(runtime::placed_pools_of(*found.scripts), std::back_inserter(found.pools));
  }
  return found;
}

}  // namespace

base::Result<std::vector<config::Problem>> compare_placements(const config::Model& before,
                                                              const config::Model& after,
                                                              const std::string& file,
                                                              config::Severity severity) {
  const base::Result<PoolsOfFiles> from = find_pools_of_files(before);
  const base::Result<PoolsOfFiles> to = find_pools_of_files(after);
  if (!from || !to) {
    return (from ? to : from).error();
  }
  std::vector<config::Problem> problems;
  for (const runtime::KeyMove& move : runtime::find_key_moves(from->pools, to->pools)) {
    const bool is_harmful = move.leaves_staying_server;
    problems.push_back({.severity = is_harmful ? severity : config::Severity::Notice,
                        .code = std::string(is_harmful ? runtime::kKeyMoveCode : "N10"),
                        .where = {.file = file},
                        .pool = move.pool,
                        .message = move.text,
                        .hint = std::string(move.hides_data ? runtime::kDataMoveHint
                                            : is_harmful    ? runtime::kKeyMoveHint
                                                            : "")});
  }
  return problems;
}

}  // namespace kvferry::cli
