#include "core/acl/password.h"

#include <span>

#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "core/base/check.h"
#include "core/base/number_text.h"

namespace kvferry::acl {
namespace {

constexpr std::string_view kDigits = "0123456789abcdef";
constexpr unsigned kBitsPerDigit = 4;

}  // namespace

PasswordHash PasswordHash::of(std::string_view password) noexcept {
  static_assert(kHashBytes == SHA256_DIGEST_LENGTH);
  PasswordHash hash;
  SHA256(reinterpret_cast<const unsigned char*>(password.data()), password.size(),
         hash.bytes_.data());
  return hash;
}

std::optional<PasswordHash> PasswordHash::parse(std::string_view digits) noexcept {
  if (digits.size() != 2 * kHashBytes) {
    return std::nullopt;
  }
  PasswordHash hash;
  for (std::size_t at = 0; at < digits.size(); ++at) {
    const std::size_t value = kDigits.find(digits[at]);
    if (value == std::string_view::npos) {
      return std::nullopt;
    }
    unsigned char& byte = hash.bytes_[at / 2];
    byte = static_cast<unsigned char>((static_cast<unsigned>(byte) << kBitsPerDigit) | value);
  }
  return hash;
}

std::string PasswordHash::text() const {
  return base::to_hex(bytes_);
}

bool operator==(const PasswordHash& left, const PasswordHash& right) noexcept {
  return CRYPTO_memcmp(left.bytes_.data(), right.bytes_.data(), kHashBytes) == 0;
}

std::string generate_password(unsigned bits) {
  KVF_CHECK(bits > 0 && bits <= kGeneratedBitsMax);
  std::array<unsigned char, kGeneratedBitsMax / 8> bytes{};
  const std::size_t digits = (bits + kBitsPerDigit - 1) / kBitsPerDigit;
  const std::size_t size_bytes = (digits + 1) / 2;
  // Abort if the system has no random bits, because the password could be guessed.
  KVF_CHECK(RAND_bytes(bytes.data(), static_cast<int>(size_bytes)) == 1);
  return base::to_hex(std::span(bytes).first(size_bytes)).substr(0, digits);
}

}  // namespace kvferry::acl
