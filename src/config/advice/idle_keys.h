// These checks find keys that are valid, but that other settings make ineffective.
// "Key" means a configuration key here. A draft holds a pool while its keys are being read.
//
// A key with its default value is never reported, because `config show` writes every default.
// Threads: one reader, one thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "config/model.h"
#include "config/pools/pool_draft.h"
#include "config/reader.h"

namespace kvferry::config {

/// The code of a warning about such a key.
inline constexpr std::string_view kIdleCode = "W15";

/// Precondition: the pool has no errors, and its listeners are still in the draft.
void warn_of_idle_pool_keys(const PoolDraft& pool, Reader& reader);

/// Returns a sentence for each ineffective key of `kvferry: store:`. Flags can set some of them,
/// so the caller passes the model that will run.
std::vector<std::string> find_idle_store_keys(const Model& model);

}  // namespace kvferry::config
