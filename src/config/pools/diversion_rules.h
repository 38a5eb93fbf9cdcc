// Finds the ways in which a configuration diverts the keys of a pool, so that the rules of
// proxy/pool/diversion.h apply to it. The files of twemproxy and mcrouter keep their programs'
// behaviour.
#pragma once

#include "config/model.h"

namespace kvferry::config {

/// Returns whether the rules apply because of the pool's own `on_down`.
bool is_diverted_by_ejection(const PoolConfig& pool);

backend::DiversionOptions diversion_of(const Model& model, const PoolConfig& pool);

}  // namespace kvferry::config
