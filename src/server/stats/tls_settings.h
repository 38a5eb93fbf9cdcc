// memcached's names and numbers for TLS options, and the ssl_ rows of `stats settings`.
//
// Threads: pure.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "config/model.h"
#include "core/net/tls_options.h"

namespace kvferry::stats {

/// The index is the value of ssl_verify_mode.
inline constexpr std::array kMemcachedVerifyModes = {net::TlsVerify::None, net::TlsVerify::Request,
                                                     net::TlsVerify::Require, net::TlsVerify::Once};
/// The index is the value of ssl_min_version, and of net::TlsVersion.
inline constexpr std::array<std::string_view, 4> kMemcachedTlsVersions = {"tlsv1.0", "tlsv1.1",
                                                                          "tlsv1.2", "tlsv1.3"};

/// Appends the ssl_ rows as STAT lines.
void append_tls_settings(const config::MemcachedCompat& options, std::string& out);

}  // namespace kvferry::stats
