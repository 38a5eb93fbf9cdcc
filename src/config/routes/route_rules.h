// The rules that relate the arguments of one route to each other and to its protocol.
//
// Threads: one reader, one thread.
#pragma once

#include "config/routes/route_reader.h"

namespace kvferry::config {

/// Reports what `draft` violates. Each of its arguments must have been read without an error.
void check_route_rules(const RouteDraft& draft, Reader& reader);

}  // namespace kvferry::config
