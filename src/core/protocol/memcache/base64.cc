#include "core/protocol/memcache/base64.h"

#include <algorithm>
#include <array>

#include <openssl/evp.h>

namespace kvferry::memcache {
namespace {

/// Runs OpenSSL's `convert` on `input`, and returns false unless it has made `output_bytes`.
template <typename Convert>
bool convert_block(Convert convert, std::string_view input, char* output,
                   std::size_t output_bytes) {
  return convert(reinterpret_cast<unsigned char*>(output),
                 reinterpret_cast<const unsigned char*>(input.data()),
                 static_cast<int>(input.size())) == static_cast<int>(output_bytes);
}

}  // namespace

// OpenSSL writes a decoded padding, and a NUL behind encoded text. Both functions therefore convert
// their last group apart.

std::optional<std::string_view> decode_base64_key(std::string_view encoded,
                                                  std::span<char> out) noexcept {
  const std::size_t padding = encoded.ends_with("==") ? 2 : (encoded.ends_with('=') ? 1 : 0);
  const std::size_t size = (encoded.size() / 4 * 3) - padding;
  // OpenSSL accepts padding anywhere. It also skips outer white space, which shortens its result.
  if (encoded.empty() || encoded.size() % 4 != 0 || size > out.size() ||
      encoded.substr(0, encoded.size() - padding).contains('=')) {
    return std::nullopt;
  }
  const std::string_view front = encoded.substr(0, encoded.size() - 4);
  const std::size_t front_bytes = front.size() / 4 * 3;
  std::array<char, 3> last{};
  if (!convert_block(EVP_DecodeBlock, front, out.data(), front_bytes) ||
      !convert_block(EVP_DecodeBlock, encoded.substr(front.size()), last.data(), last.size())) {
    return std::nullopt;
  }
  std::copy_n(last.data(), size - front_bytes, &out[front_bytes]);
  return std::string_view(out.data(), size);
}

std::string_view encode_base64_key(std::string_view plain, std::span<char> out) noexcept {
  const std::size_t size = encoded_base64_bytes(plain.size());
  if (plain.empty() || size > out.size()) {
    return {};
  }
  const std::string_view front = plain.substr(0, (plain.size() - 1) / 3 * 3);
  std::array<char, 5> last{};
  convert_block(EVP_EncodeBlock, front, out.data(), size - 4);
  convert_block(EVP_EncodeBlock, plain.substr(front.size()), last.data(), 4);
  std::copy_n(last.data(), 4, &out[size - 4]);
  return {out.data(), size};
}

}  // namespace kvferry::memcache
