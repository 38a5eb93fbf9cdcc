// PayloadCipher encrypts and decrypts the payloads of one connection with AES-128 in CBC mode.
//
// It splits a payload into chunks, and encrypts each separately with the same IV. The chunks match
// the buffers of Dynomite's C nodes, so all nodes of a ring must have the same `mbuf_size`.
//
//     plain      | buffer - 64 bytes | buffer - 64 bytes | the rest |
//     encrypted  | buffer - 48 bytes | buffer - 48 bytes | the rest, and 1 to 16 bytes more |
//
// Source:    Netflix Dynomite; NIST SP 800-38A; padding of RFC 5652 section 6.3.
// Threads:   It is not thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/protocol/dnode/session_key.h"

struct evp_cipher_ctx_st;

namespace kvferry::dnode {

/// The range of `mbuf_size`, which must be a multiple of 16.
inline constexpr std::size_t kBufferBytesMin = 512;
inline constexpr std::size_t kBufferBytesMax = 512'000;
inline constexpr std::size_t kBufferBytesDefault = 16'384;

class PayloadCipher {
 public:
  /// `buffer_bytes` is the `mbuf_size` of the ring.
  /// The process aborts unless it is a multiple of 16 in the range above. The key is copied.
  PayloadCipher(const SessionKey& key, std::size_t buffer_bytes);

  /// Returns the encrypted size of a payload of `plain_bytes`.
  std::uint64_t encrypted_bytes(std::uint64_t plain_bytes) const noexcept;

  /// Encrypts the next piece of a payload and appends it. `is_last` ends the payload.
  void encrypt(std::string_view plain, bool is_last, std::string& encrypted);
  /// Decrypts the next piece of a payload and appends it. Returns false if the input is invalid,
  /// and the caller must then discard both the output and this cipher.
  [[nodiscard]] bool decrypt(std::string_view encrypted, bool is_last, std::string& plain);

 private:
  struct Free {
    void operator()(evp_cipher_ctx_st* context) const noexcept;
  };
  /// The state of the current payload in one direction.
  struct Lane {
    std::unique_ptr<evp_cipher_ctx_st, Free> context;
    std::size_t chunk_bytes = 0;  // Input size of a full chunk.
    std::size_t chunk_left = 0;
  };

  using Block = std::array<std::uint8_t, 16>;

  Lane open(std::size_t chunk_bytes, bool is_encrypting) const;
  bool pass(Lane& lane, std::string_view bytes, bool is_last, std::string& output) const;
  bool end_chunk(Lane& lane, std::string& output) const;

  Block key_{};  // Also the IV of each chunk.
  Lane encrypting_;
  Lane decrypting_;
};

}  // namespace kvferry::dnode
