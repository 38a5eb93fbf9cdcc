// Reads memcached's authentication file (-Y).
//
// Threads: The function blocks the calling thread while it reads the file.
#pragma once

#include <memory>
#include <string>

#include "core/base/result.h"
#include "proxy/front/credentials.h"

namespace kvferry::runtime {

/// The file must consist of lines of the form user:password. Errors: System, InvalidInput.
base::Result<std::shared_ptr<const front::Credentials>> read_credentials(const std::string& path);

}  // namespace kvferry::runtime
