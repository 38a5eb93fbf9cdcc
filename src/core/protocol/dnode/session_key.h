// This header provides session keys, and the RSA key that protects them in transit.
//
// The connecting node generates a session key, encrypts it with the RSA key that the ring shares,
// and sends it in the data field of its first frame. Both sides then encrypt their payloads with
// it.
//
// The scheme does not protect against an attacker who can modify traffic. It exists for
// compatibility with Dynomite's C nodes, so prefer TLS between nodes that support it.
//
// Source:    Netflix Dynomite; RFC 8017 (OAEP with SHA-1 and an empty label).
// Errors:    Messages include OpenSSL's reason if there is one.
// Threads:   Any number of threads may use a RingKey. open() blocks while it reads a file.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/result.h"

struct evp_pkey_st;

namespace kvferry::dnode {

/// The first half is the AES key and the IV. The second half exists because C nodes send it.
using SessionKey = std::array<std::uint8_t, 32>;

/// Returns a random key, or an error if the system cannot supply random bytes.
base::Result<SessionKey> make_session_key();

/// C nodes accept only this key size.
inline constexpr std::size_t kRingKeyBitsCompatible = 1024;
inline constexpr std::size_t kRingKeyBitsMax = 4096;

/// The key pair of a ring.
class RingKey {
 public:
  /// Reads `path`: a private RSA key in PEM form, without a password.
  static base::Result<RingKey> open(const std::string& path);

  std::size_t bits() const noexcept;
  /// Returns bits() / 8 bytes for a frame's data field. The result differs at each call.
  base::Result<std::string> encrypt(const SessionKey& key) const;
  /// Decrypts a frame's data field. Returns nothing if it was not encrypted with this key.
  std::optional<SessionKey> decrypt(std::string_view data) const;

 private:
  struct Free {
    void operator()(evp_pkey_st* key) const noexcept;
  };
  using KeyPtr = std::unique_ptr<evp_pkey_st, Free>;

  explicit RingKey(KeyPtr key) noexcept : key_(std::move(key)) {}

  KeyPtr key_;
};

}  // namespace kvferry::dnode
