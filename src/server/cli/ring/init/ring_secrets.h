// Makes the certificates and passwords of a ring. Keys are ECDSA keys on the curve P-256.
//
// Threads: any.
#pragma once

#include <string>
#include <string_view>

#include "core/base/result.h"

namespace kvferry::cli {

/// A certificate and its unencrypted private key, both as PEM text.
struct CertifiedKey {
  std::string certificate{};
  std::string key{};
};

/// Returns a new certificate authority, which is valid for twenty years.
base::Result<CertifiedKey> make_ring_authority();

/// Returns a certificate for both ends of a peer connection, which is valid for five years. It
/// fails if `authority` is damaged or has expired.
/// `host` must be an IP address or a valid DNS name.
base::Result<CertifiedKey> certify_node(const CertifiedKey& authority, const std::string& host);

/// Returns 192 random bits as hexadecimal digits, which need no escaping in a URL.
base::Result<std::string> make_password();

/// Returns the SHA-256 digest of `content` as hexadecimal digits.
std::string secret_digest(std::string_view content);

}  // namespace kvferry::cli
