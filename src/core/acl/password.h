// PasswordHash is the SHA-256 of a password, which kvferry stores instead of it, as Redis does.
//
// Source:    redis.io, "ACL": >password, #hash, ACL GENPASS.
// Threads:   Any thread may call these functions. generate_password() uses the system's randomness.
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace kvferry::acl {

inline constexpr std::size_t kHashBytes = 32;
/// The largest and the default size of a password from ACL GENPASS.
inline constexpr unsigned kGeneratedBitsMax = 4096;
inline constexpr unsigned kGeneratedBitsDefault = 256;

class PasswordHash {
 public:
  static PasswordHash of(std::string_view password) noexcept;
  /// Returns nothing unless `digits` are 64 lower-case hexadecimal digits.
  static std::optional<PasswordHash> parse(std::string_view digits) noexcept;

  /// Returns the 64 hexadecimal digits.
  std::string text() const;
  /// Compares in constant time.
  friend bool operator==(const PasswordHash& left, const PasswordHash& right) noexcept;

 private:
  std::array<unsigned char, kHashBytes> bytes_{};
};

/// Returns `bits` random bits as hexadecimal digits. `bits` must be 1 to kGeneratedBitsMax.
std::string generate_password(unsigned bits);

}  // namespace kvferry::acl
