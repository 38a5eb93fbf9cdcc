#include "proxy/placement/hash_md5.h"

#include <md5.h>

#include "proxy/placement/little_endian.h"

namespace kvferry::placement {

Md5Words md5_words(std::string_view text) noexcept {
  MD5_CTX context;
  MD5Init(&context);
  MD5Update(&context, reinterpret_cast<const std::uint8_t*>(text.data()), text.size());
  std::array<char, MD5_DIGEST_LENGTH> digest{};
  MD5Final(reinterpret_cast<std::uint8_t*>(digest.data()), &context);
  return {load_little32(digest.data()), load_little32(&digest[4]), load_little32(&digest[8]),
          load_little32(&digest[12])};
}

}  // namespace kvferry::placement
