// RedisUrl: the address and the login of a server, as command lines give them.
//
// Errors:  No text contains a part of the URL, because it may have a password.
// Threads: a value and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/result.h"

namespace kvferry::cli {

struct RedisUrl {
  std::string host{};
  std::uint16_t port = 6379;
  std::string user{};
  std::string password{};
  std::optional<std::uint16_t> database{};
  bool uses_tls = false;
  bool has_one_word_login = false;  // It has no colon, and `password` holds it.
};

/// Sets the user and password of `url` from "[USER:]PASSWORD". Returns false for a wrong escape.
bool read_url_login(std::string_view login, RedisUrl& url);

/// Parses redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]. The scheme may also be valkey, and
/// rediss or valkeys for TLS. The error's text continues a sentence that names the URL's role.
base::Result<RedisUrl> parse_redis_url(std::string_view text);

/// Gives a URL without a password the one in the environment variable `name`, and returns whether
/// it has done so. A login of one word is then the user, unless it is that password.
bool take_password_variable(RedisUrl& url, const char* name);

/// Returns HOST:PORT, with an IPv6 address in brackets.
std::string host_and_port(const RedisUrl& url);

}  // namespace kvferry::cli
