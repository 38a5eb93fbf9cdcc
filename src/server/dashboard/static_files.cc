#include "server/dashboard/static_files.h"

#include <algorithm>
#include <span>
#include <string>
#include <string_view>

#include "server/dashboard/embedded_files.h"

namespace kvferry::dashboard {
namespace {

constexpr std::string_view kPageName = "index.html";
constexpr std::string_view kFilesPrefix = "/dashboard/";

/// The page may use only this server's files and data. Trusted Types make the browser refuse every
/// assignment that would parse a string as HTML.
constexpr std::string_view kContentSecurityPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

std::string_view content_type_of(std::string_view name) {
  if (name.ends_with(".js")) {
    return "text/javascript; charset=utf-8";
  }
  if (name.ends_with(".css")) {
    return "text/css; charset=utf-8";
  }
  return name.ends_with(".svg") ? "image/svg+xml" : "text/html; charset=utf-8";
}

/// Returns an empty name if the request is not for a file.
std::string_view requested_name(const http::Request& request) {
  if (request.method != "GET" && request.method != "HEAD") {
    return {};
  }
  if (request.path == "/") {
    const std::string_view accepted = request.field("accept").value_or("");
    const bool wants_page = accepted.find("text/html") != std::string_view::npos;
    return wants_page ? kPageName : std::string_view();
  }
  // The page's relative links resolve only from "/".
  const bool is_file = request.path.starts_with(kFilesPrefix) && !request.path.ends_with(kPageName);
  return is_file ? request.path.substr(kFilesPrefix.size()) : std::string_view();
}

}  // namespace

std::optional<http::Response> serve_static_file(const http::Request& request) {
  const std::span<const EmbeddedFile> files = embedded_files();
  const auto file = std::ranges::find(files, requested_name(request), &EmbeddedFile::name);
  if (file == files.end()) {
    return std::nullopt;
  }
  // Without no-store, a browser could mix the files of two versions after an upgrade.
  return http::Response{.content_type = std::string(content_type_of(file->name)),
                        .body = std::string(file->text),
                        .fields = {{"Content-Security-Policy", std::string(kContentSecurityPolicy)},
                                   {"X-Content-Type-Options", "nosniff"},
                                   {"Referrer-Policy", "no-referrer"},
                                   {"Cache-Control", "no-store"}}};
}

}  // namespace kvferry::dashboard
