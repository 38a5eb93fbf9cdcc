// TlsOptions holds the settings from which a TlsContext is built. A reload compares them with == to
// detect a change.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/clock.h"

namespace kvferry::net {

/// The time limit for a client's handshake. A backend's handshake counts towards its connect
/// timeout.
inline constexpr base::Millis kTlsHandshakeTimeout{10000};

enum class TlsRole : std::uint8_t { Server, Client };

enum class TlsVersion : std::uint8_t { V10, V11, V12, V13 };

/// How the peer's certificate is verified.
///
///             Server role                                   Client role
///   None      requests no certificate                       does not verify
///   Request   verifies a certificate if one is sent         -
///   Require   requires a valid certificate                  requires a trusted CA
///   Once      as Require (there is no renegotiation)        -
///   Full      -                                             also requires the server's name
enum class TlsVerify : std::uint8_t { None, Request, Require, Once, Full };

enum class TlsKeyFormat : std::uint8_t { Pem, Der };

struct TlsOptions {
  TlsRole role = TlsRole::Server;
  std::string cert{};     // PEM file: certificate first, then its chain. Needed by servers.
  std::string key{};      // The private key's file. If empty, the key is in `cert`.
  std::string ca{};       // A PEM file of CA certificates. If empty, the system's are used.
  std::string sni{};      // Client: the name to send and verify. If empty, the server's host.
  std::string ciphers{};  // OpenSSL's list, for TLS 1.2 and older; empty: OpenSSL's choice.
  TlsKeyFormat key_format = TlsKeyFormat::Pem;
  TlsVerify verify = TlsVerify::None;
  TlsVersion min_version = TlsVersion::V12;
  base::Millis handshake_timeout = kTlsHandshakeTimeout;  // Server.
  bool has_session_cache = true;                          // Server: clients may resume sessions.
  bool sends_host_as_sni = true;  // Client: the host is sent as SNI when `sni` is empty.

  friend bool operator==(const TlsOptions&, const TlsOptions&) = default;
};

}  // namespace kvferry::net
