// The rules that relate the keys of `convergence: on` to the rest of a node's file.
// With that setting, a ring versions every data key and repairs replicas that differ.
//
// Threads: any.
#pragma once

#include <string_view>
#include <vector>

#include "config/model.h"
#include "config/problem.h"
#include "config/reader.h"
#include "config/ring/dynomite_reader.h"

namespace kvferry::config {

/// The default of `read_consistency` and `write_consistency` with `convergence: on`.
inline constexpr ring::Consistency kConvergenceLevel = ring::Consistency::DcQuorum;

/// A key that has no effect, or only a partial one, because of other settings.
struct IdleKey {
  std::string_view name{};
  std::string_view predicate{};  // Completes the sentence "'name' ...".
  std::string_view hint{};
};

/// Returns the keys that are idle for `node`, whether or not its file sets them. `store` is the
/// pool that NodeConfig::store_name() names.
std::vector<IdleKey> idle_convergence_keys(const ring::NodeConfig& node, const PoolConfig& store);

/// Fills in the defaults that depend on other keys, beginning with `convergence` itself. Then
/// checks the rules that concern only the node's own keys.
void check_convergence(NodeDraft& draft, Reader& reader);

/// Checks the rules that depend on the store, and warns of each idle key that the file sets.
/// It appends to `problems`.
void check_convergence_store(const RingNodeFile& file, const PoolConfig& store,
                             std::vector<Problem>& problems);

}  // namespace kvferry::config
