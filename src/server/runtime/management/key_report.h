// Describes in JSON where requests for a key go.
//
// The report follows the same routes and placements as `kvferry explain`, but it uses the running
// configuration and the current health of backends and peers. It sends no request.
//
// Threads: control.
#pragma once

#include <string>
#include <string_view>

#include "config/model.h"
#include "server/runtime/pools/pool_set.h"
#include "server/runtime/ring_service.h"

namespace kvferry::runtime {

/// Returns the body of /explain: one entry in "paths" for each place where a request can end.
std::string compose_key_report(std::string_view key, const config::Model& model,
                               const PoolSet& pools, const RingService& service);

}  // namespace kvferry::runtime
