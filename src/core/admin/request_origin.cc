#include "core/admin/request_origin.h"

#include <algorithm>
#include <string_view>

#include "core/base/text.h"
#include "core/net/address.h"

namespace kvferry::admin {

bool is_from_browser(const http::Request& request) noexcept {
  // Pages of the same origin count too, because a hostile site can point its own host name at this
  // server. Such a page can avoid Origin, Referer and Sec-Fetch-Site, and some browsers let it set
  // User-Agent, but it cannot remove Accept-Language. Node.js sends that field too, along with a
  // lone Sec-Fetch-Mode, which no page can cause.
  // PowerShell imitates a browser's User-Agent, but names itself there too.
  const std::string_view agent = request.field("user-agent").value_or("");
  return request.field("origin") || request.field("referer") || request.field("sec-fetch-site") ||
         (agent.starts_with("Mozilla/") && agent.find("PowerShell/") == std::string_view::npos) ||
         (request.field("accept-language") && !request.field("sec-fetch-mode"));
}

bool is_from_other_site(const http::Request& request) noexcept {
  // "same-site" includes the pages on all other ports of this host.
  const std::string_view site = request.field("sec-fetch-site").value_or("");
  return (site == "cross-site" || site == "same-site") &&
         request.field("sec-fetch-mode") != "navigate";
}

bool has_foreign_host(const http::Request& request, std::span<const std::string> own_names) {
  const std::string_view field = request.field("host").value_or("");
  const std::string host(field.starts_with('[') ? field.substr(1, field.find(']') - 1)
                                                : field.substr(0, field.find(':')));
  const auto is_host = [&host](std::string_view name) { return base::equals_any_case(host, name); };
  return !host.empty() && !net::Address::from_ip(host, 0) && !is_host("localhost") &&
         !host.ends_with(".localhost") && std::ranges::none_of(own_names, is_host);
}

}  // namespace kvferry::admin
