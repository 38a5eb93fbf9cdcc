// Parses a DNS response to a query for SRV records.
//
// Source:  RFC 1035 and RFC 2782.
// Threads: a pure function.
#pragma once

#include <span>

#include "core/base/result.h"
#include "core/net/resolver.h"

namespace kvferry::net {

/// Errors: NotFound if the response has no SRV record, and InvalidInput if it is malformed.
base::Result<SrvAnswer> parse_srv_answer(std::span<const unsigned char> response);

}  // namespace kvferry::net
