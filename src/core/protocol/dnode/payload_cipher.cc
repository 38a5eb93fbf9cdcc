#include "core/protocol/dnode/payload_cipher.h"

#include <algorithm>

#include <openssl/err.h>
#include <openssl/evp.h>

#include "core/base/check.h"

namespace kvferry::dnode {

namespace {

constexpr std::size_t kBlockBytes = 16;
/// Nodes of Dynomite's C implementation keep this many bytes free at the end of a buffer.
constexpr std::size_t kReservedPlain = 64;
constexpr std::size_t kReservedEncrypted = 48;
static_assert(kReservedPlain - kReservedEncrypted == kBlockBytes);

/// Returns the encrypted size: whole blocks, with at least one byte of padding.
constexpr std::uint64_t padded_bytes(std::uint64_t plain_bytes) noexcept {
  return (plain_bytes / kBlockBytes + 1) * kBlockBytes;
}

std::uint8_t* place_in(std::string& text, std::size_t at) noexcept {
  return reinterpret_cast<std::uint8_t*>(text.data() + at);
}

}  // namespace

void PayloadCipher::Free::operator()(evp_cipher_ctx_st* context) const noexcept {
  EVP_CIPHER_CTX_free(context);
}

PayloadCipher::PayloadCipher(const SessionKey& key, std::size_t buffer_bytes) {
  KVF_CHECK(buffer_bytes >= kBufferBytesMin && buffer_bytes <= kBufferBytesMax &&
            buffer_bytes % kBlockBytes == 0);
  std::copy_n(key.begin(), key_.size(), key_.begin());
  encrypting_ = open(buffer_bytes - kReservedPlain, true);
  decrypting_ = open(buffer_bytes - kReservedEncrypted, false);
}

PayloadCipher::Lane PayloadCipher::open(std::size_t chunk_bytes, bool is_encrypting) const {
  Lane lane{.context = std::unique_ptr<evp_cipher_ctx_st, Free>(EVP_CIPHER_CTX_new()),
            .chunk_bytes = chunk_bytes,
            .chunk_left = chunk_bytes};
  KVF_CHECK(lane.context != nullptr &&
            EVP_CipherInit_ex(lane.context.get(), EVP_aes_128_cbc(), nullptr, key_.data(),
                              key_.data(), is_encrypting ? 1 : 0) == 1);
  return lane;
}

std::uint64_t PayloadCipher::encrypted_bytes(std::uint64_t plain_bytes) const noexcept {
  if (plain_bytes == 0) {
    return padded_bytes(0);
  }
  const std::uint64_t full_chunks = (plain_bytes - 1) / encrypting_.chunk_bytes;
  return full_chunks * padded_bytes(encrypting_.chunk_bytes) +
         padded_bytes(plain_bytes - full_chunks * encrypting_.chunk_bytes);
}

void PayloadCipher::encrypt(std::string_view plain, bool is_last, std::string& encrypted) {
  KVF_CHECK(pass(encrypting_, plain, is_last, encrypted));
}

bool PayloadCipher::decrypt(std::string_view encrypted, bool is_last, std::string& plain) {
  return pass(decrypting_, encrypted, is_last, plain);
}

bool PayloadCipher::pass(Lane& lane, std::string_view bytes, bool is_last,
                         std::string& output) const {
  while (!bytes.empty()) {
    // A full chunk ends only when more bytes follow, so that the last chunk is never empty.
    if (lane.chunk_left == 0 && !end_chunk(lane, output)) {
      return false;
    }
    const std::string_view piece = bytes.substr(0, lane.chunk_left);
    bytes.remove_prefix(piece.size());
    lane.chunk_left -= piece.size();

    const std::size_t begin = output.size();
    output.resize(begin + piece.size() + kBlockBytes);
    int made = 0;
    const int status = EVP_CipherUpdate(lane.context.get(), place_in(output, begin), &made,
                                        reinterpret_cast<const std::uint8_t*>(piece.data()),
                                        static_cast<int>(piece.size()));
    KVF_CHECK(status == 1);
    output.resize(begin + static_cast<std::size_t>(made));
  }
  return !is_last || end_chunk(lane, output);
}

bool PayloadCipher::end_chunk(Lane& lane, std::string& output) const {
  const std::size_t begin = output.size();
  output.resize(begin + kBlockBytes);
  int made = 0;
  const bool is_good = EVP_CipherFinal_ex(lane.context.get(), place_in(output, begin), &made) == 1;
  if (!is_good) {
    ERR_clear_error();
    made = 0;
  }
  output.resize(begin + static_cast<std::size_t>(made));
  lane.chunk_left = lane.chunk_bytes;
  // Keep the key and reset the IV, so that every chunk starts like the first.
  return EVP_CipherInit_ex(lane.context.get(), nullptr, nullptr, nullptr, key_.data(), -1) == 1 &&
         is_good;
}

}  // namespace kvferry::dnode
