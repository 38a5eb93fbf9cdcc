// Explains keys by the pools and routes of a configuration.
// The explainer prints to `out`, which must stay open for as long as it is used.
//
// Threads: one.
#pragma once

#include <cstdio>
#include <memory>

#include "config/model.h"
#include "core/base/result.h"
#include "server/cli/explain/cli_explain.h"
#include "server/cli/explain/key_explainer.h"

namespace kvferry::cli {

/// Returns an explainer that places a key in each pool that has listeners, and follows it through
/// each entry of `routes`. If `options` name a pool or ask for --tsv, it uses one pool and no
/// route. `ring` explains the pool that stands for a ring node, and is null if there is none.
///
/// Lifetime: `model` must outlive the result.
/// Errors:   `options` do not select a pool, or a pool's placement cannot be built.
base::Result<std::unique_ptr<KeyExplainer>> explain_model(const config::Model& model,
                                                          const ExplainOptions& options,
                                                          std::unique_ptr<KeyExplainer> ring,
                                                          std::FILE* out);

}  // namespace kvferry::cli
