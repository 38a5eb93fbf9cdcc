#include "server/cli/redis_url.h"

#include <cstdlib>
#include <fmt/format.h>

#include "core/base/number_text.h"
#include "core/protocol/http/query.h"

namespace kvferry::cli {

/// A login without a colon is a password, as for redis-cli.
bool read_url_login(std::string_view login, RedisUrl& url) {
  const std::size_t colon = login.find(':');
  const auto user =
      http::percent_decoded(login.substr(0, colon == std::string_view::npos ? 0 : colon));
  const auto password = http::percent_decoded(login.substr(colon + 1));
  url.user = user.value_or("");
  url.password = password.value_or("");
  url.has_one_word_login = colon == std::string_view::npos;
  return user && password;
}

base::Result<RedisUrl> parse_redis_url(std::string_view text) {
  RedisUrl url;
  url.uses_tls = text.starts_with("rediss://") || text.starts_with("valkeys://");
  if (!url.uses_tls && !text.starts_with("redis://") && !text.starts_with("valkey://")) {
    return base::Error(base::ErrorCode::Unsupported, "must begin with redis://");
  }
  text.remove_prefix(text.find("//") + 2);
  bool is_sound = true;
  if (const std::size_t at = text.rfind('@'); at != std::string_view::npos) {
    is_sound = read_url_login(text.substr(0, at), url);
    text.remove_prefix(at + 1);
  }
  if (const std::size_t slash = text.find('/'); slash != std::string_view::npos) {
    url.database = base::to_number<std::uint16_t>(text.substr(slash + 1));
    is_sound = is_sound && (url.database || slash + 1 == text.size());
    text = text.substr(0, slash);
  }
  if (const std::size_t colon = text.rfind(':');
      colon != std::string_view::npos && !text.ends_with(']')) {
    is_sound = is_sound && base::read_number(text.substr(colon + 1), url.port);
    text = text.substr(0, colon);
  }
  url.host = text.starts_with('[') && text.ends_with(']') ? text.substr(1, text.size() - 2) : text;
  // Messages show the host, so it must not be a mistyped login or a query with a password.
  const bool has_stray_colon =
      url.host.find(':') != std::string::npos &&
      url.host.substr(0, url.host.find('%')).find_first_not_of("0123456789abcdefABCDEF:.") !=
          std::string::npos;
  const bool is_host =
      !url.host.empty() && url.host.find('?') == std::string::npos && !has_stray_colon;
  if (!is_sound || !is_host || url.port == 0) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "must have the form redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE], with "
                       "%25 for a percent sign");
  }
  return url;
}

bool take_password_variable(RedisUrl& url, const char* name) {
  const char* const password = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): never changed
  if (password == nullptr || *password == '\0' || url.password == password ||
      (!url.password.empty() && !url.has_one_word_login)) {
    return false;
  }
  if (url.has_one_word_login) {
    url.user = url.password;
  }
  url.password = password;
  return true;
}

std::string host_and_port(const RedisUrl& url) {
  return url.host.find(':') == std::string::npos ? fmt::format("{}:{}", url.host, url.port)
                                                 : fmt::format("[{}]:{}", url.host, url.port);
}

}  // namespace kvferry::cli
