// Finds the ways in which a configuration diverts the keys of a pool, so that the rules of
// proxy/pool/diversion.h apply to it. The files of twemproxy and mcrouter keep their programs'
// behaviour.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "config/model.h"
#include "config/problem.h"

namespace kvferry::config {

/// Returns whether the rules apply because of the pool's own `on_down`.
bool is_diverted_by_ejection(const PoolConfig& pool);

backend::DiversionOptions diversion_of(const Model& model, const PoolConfig& pool);

/// Applies the rules that depend on all routes. The pools in `default_waits` name no
/// `restart_wait`. If they divert keys, they wait even without a listener, so that a short restart
/// diverts none.
void settle_diversions(Model& model, const std::set<std::string, std::less<>>& default_waits,
                       ProblemList& problems);

}  // namespace kvferry::config
