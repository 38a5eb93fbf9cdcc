#include "server/cli/memcached/memcached_tls.h"

#include <algorithm>
#include <array>
#include <optional>

#include "core/base/number_text.h"
#include "server/stats/tls_settings.h"

namespace kvferry::cli {
namespace {

using net::TlsKeyFormat;
using net::TlsVersion;

/// The key formats in the order of OpenSSL's numbers. memcached takes the numbers, and its help
/// shows these words.
constexpr std::array<std::string_view, 2> kKeyFormats = {"PEM", "DER"};
constexpr std::uint32_t kBufferKilobytesMax = 1024 * 1024;

/// Returns the index of `text` in `words`. `text` may also be a number, where `first` is index 0.
template <std::size_t Size>
std::optional<std::size_t> find(const std::array<std::string_view, Size>& words,
                                std::string_view text, std::uint32_t first) {
  const auto word = std::find(words.begin(), words.end(), text);
  if (word != words.end()) {
    return static_cast<std::size_t>(word - words.begin());
  }
  const auto number = base::to_number<std::uint32_t>(text);
  const bool is_one = number && *number >= first && *number - first < Size;
  return is_one ? std::optional<std::size_t>(*number - first) : std::nullopt;
}

}  // namespace

std::string_view take_tls_suboption(std::string_view name, std::string_view value,
                                    MemcachedOptions& options) {
  net::TlsOptions& tls = options.tls;
  if (name == "ssl_chain_cert") {
    tls.cert = value;
  } else if (name == "ssl_key") {
    tls.key = value;
  } else if (name == "ssl_ca_cert") {
    tls.ca = value;
  } else if (name == "ssl_ciphers") {
    tls.ciphers = value;
  } else if (name.ends_with("ssl_session_cache")) {
    tls.has_session_cache = !name.starts_with("no_");
  } else if (name.ends_with("ssl_kernel_tls")) {
    options.wants_kernel_tls = !name.starts_with("no_");
  } else if (name == "ssl_verify_mode") {
    const auto mode = base::to_number<std::uint32_t>(value);
    if (!mode || *mode >= stats::kMemcachedVerifyModes.size()) {
      return "0 (none), 1 (request), 2 (require) or 3 (once)";
    }
    tls.verify = stats::kMemcachedVerifyModes[*mode];
  } else if (name == "ssl_keyformat") {
    const auto format = find(kKeyFormats, value, 1);
    if (!format) {
      return "1 (PEM) or 2 (DER)";
    }
    tls.key_format = static_cast<TlsKeyFormat>(*format);
  } else if (name == "ssl_min_version") {
    const auto version = find(stats::kMemcachedTlsVersions, value, 0);
    if (!version) {
      return "0 (tlsv1.0), 1 (tlsv1.1), 2 (tlsv1.2) or 3 (tlsv1.3)";
    }
    tls.min_version = static_cast<TlsVersion>(*version);
  } else {
    const auto kilobytes = base::to_number<std::uint32_t>(value);
    if (!kilobytes || *kilobytes > kBufferKilobytesMax) {
      return "kilobytes, up to 1048576";
    }
    options.tls_buffer_kilobytes = *kilobytes;
  }
  return {};
}

}  // namespace kvferry::cli
