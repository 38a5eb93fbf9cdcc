// The service's state directory holds the delete logs of the pools that divert keys and name no
// `delete_log`. It is $STATE_DIRECTORY, which systemd sets. Without that variable, it is the
// package's directory if that exists, so an operator's `kvferry check` agrees with the service.
//
// Threads: any.
#pragma once

#include "core/base/result.h"
#include "proxy/backend/options.h"

namespace kvferry::runtime {

/// Gives `pool` its default `delete_log` if it needs one. `pool.diversion` must be set.
/// Errors: NotFound if there is no state directory. Any other means that it is not writable.
base::Result<void> settle_delete_log(backend::PoolOptions& pool);

}  // namespace kvferry::runtime
