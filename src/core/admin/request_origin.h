// Tells from a request's header fields whether a web page may have caused it.
//
// Threads: The functions are pure.
#pragma once

#include <span>
#include <string>

#include "core/protocol/http/request.h"

namespace kvferry::admin {

/// Returns true if a web browser may have sent `request`. A page can suppress or replace some of a
/// browser's header fields, but not all of them.
bool is_from_browser(const http::Request& request) noexcept;

/// Returns true if a page of another origin has fetched or embedded the path. Following a link does
/// not count.
bool is_from_other_site(const http::Request& request) noexcept;

/// Returns true if the Host field has a name that a hostile site may have pointed at this server
/// (DNS rebinding). That is any name except `own_names`, localhost and the names below localhost.
bool has_foreign_host(const http::Request& request, std::span<const std::string> own_names);

}  // namespace kvferry::admin
