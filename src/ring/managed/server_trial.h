// Tries the lines of `managed_config` on a server in an empty temporary directory, because only its
// program knows their syntax.
//
// Threads: any thread that may wait for some seconds.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "core/base/result.h"
#include "ring/managed/server_program.h"

namespace kvferry::ring {

/// Fails if `program` does not start with `lines`, or then refuses a write in `version_db`.
base::Result<void> try_server_settings(const ServerProgram& program,
                                       std::span<const std::string> lines,
                                       std::uint32_t version_db);

}  // namespace kvferry::ring
