// Serves the dashboard's page at "/", and its other files below "/dashboard/".
//
// The files are the same in every installation and hold no data, so they need no admin token.
//
// Threads: pure functions.
#pragma once

#include <optional>

#include "core/protocol/http/request.h"
#include "core/protocol/http/response.h"

namespace kvferry::dashboard {

/// Returns nothing unless `request` reads one of the files. "/" is the page only for a client that
/// lists text/html in its Accept field, as browsers do.
std::optional<http::Response> serve_static_file(const http::Request& request);

}  // namespace kvferry::dashboard
