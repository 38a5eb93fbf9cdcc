#include "server/stats/tls_settings.h"

#include <algorithm>

#include "server/stats/stat_line.h"

namespace kvferry::stats {
namespace {

std::string_view yes_no(bool flag) {
  return flag ? "yes" : "no";
}

std::string_view or_null(const std::string& text, std::string_view null) {
  return text.empty() ? null : std::string_view(text);
}

std::size_t verify_number(net::TlsVerify verify) {
  const auto* const mode =
      std::find(kMemcachedVerifyModes.begin(), kMemcachedVerifyModes.end(), verify);
  return static_cast<std::size_t>(mode - kMemcachedVerifyModes.begin());
}

}  // namespace

void append_tls_settings(const config::MemcachedCompat& options, std::string& out) {
  const net::TlsOptions& tls = options.tls;
  stat_line(out, "ssl_enabled", yes_no(options.has_tls));
  stat_line(out, "ssl_chain_cert", or_null(tls.cert, "(null)"));
  stat_line(out, "ssl_key", or_null(tls.key, "(null)"));
  stat_line(out, "ssl_verify_mode", std::to_string(verify_number(tls.verify)));
  stat_line(out, "ssl_keyformat", std::to_string(static_cast<int>(tls.key_format) + 1));
  stat_line(out, "ssl_ciphers", or_null(tls.ciphers, "NULL"));
  stat_line(out, "ssl_ca_cert", or_null(tls.ca, "NULL"));
  stat_line(out, "ssl_wbuf_size",
            std::to_string(std::uint64_t{options.tls_buffer_kilobytes} * 1024));
  stat_line(out, "ssl_session_cache", yes_no(tls.has_session_cache));
  stat_line(out, "ssl_kernel_tls", yes_no(options.wants_kernel_tls));
  stat_line(out, "ssl_min_version",
            kMemcachedTlsVersions[static_cast<std::size_t>(tls.min_version)]);
}

}  // namespace kvferry::stats
