#include "core/protocol/dnode/session_key.h"

#include <algorithm>
#include <cerrno>

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/rsa.h>

#include "core/protocol/dnode/frame.h"

namespace kvferry::dnode {

static_assert(kRingKeyBitsMax / 8 == kDataBytesMax);

namespace {

using base::Error;
using base::ErrorCode;

/// Returns the reason for OpenSSL's last failure.
std::string reason_text() {
  const char* const text = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return text == nullptr ? "unknown error" : text;
}

/// Replaces OpenSSL's password callback, which would prompt on the terminal.
int refuse_password(char* /*buffer*/, int /*size*/, int /*for_writing*/, void* /*user*/) {
  return 0;
}

struct FreeContext {
  void operator()(EVP_PKEY_CTX* context) const noexcept { EVP_PKEY_CTX_free(context); }
};
using ContextPtr = std::unique_ptr<EVP_PKEY_CTX, FreeContext>;

/// Returns a context that `begin` has prepared to encrypt or decrypt, or null on failure.
ContextPtr make_context(evp_pkey_st* key, int (*begin)(EVP_PKEY_CTX*)) {
  ERR_clear_error();
  ContextPtr context(EVP_PKEY_CTX_new(key, nullptr));
  // OAEP defaults to SHA-1 and an empty label, which is what the protocol uses.
  if (context == nullptr || begin(context.get()) != 1 ||
      EVP_PKEY_CTX_set_rsa_padding(context.get(), RSA_PKCS1_OAEP_PADDING) != 1) {
    return nullptr;
  }
  return context;
}

const std::uint8_t* bytes_of(std::string_view text) noexcept {
  return reinterpret_cast<const std::uint8_t*>(text.data());
}

}  // namespace

base::Result<SessionKey> make_session_key() {
  SessionKey key{};
  ERR_clear_error();
  if (RAND_bytes(key.data(), static_cast<int>(key.size())) != 1) {
    return Error(ErrorCode::System, "cannot generate a random session key: " + reason_text());
  }
  return key;
}

void RingKey::Free::operator()(evp_pkey_st* key) const noexcept {
  EVP_PKEY_free(key);
}

base::Result<RingKey> RingKey::open(const std::string& path) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> file(BIO_new_file(path.c_str(), "re"), &BIO_free);
  if (file == nullptr) {
    return Error::from_errno("cannot read '" + path + "'", errno);
  }
  ERR_clear_error();
  KeyPtr key(PEM_read_bio_PrivateKey(file.get(), nullptr, &refuse_password, nullptr));
  if (key == nullptr) {
    return Error(ErrorCode::InvalidInput,
                 "cannot use the private key in '" + path +
                     "', which must be in PEM form and without a password: " + reason_text());
  }
  if (EVP_PKEY_is_a(key.get(), "RSA") != 1) {
    return Error(ErrorCode::InvalidInput, "the key in '" + path + "' is not an RSA key");
  }
  RingKey made(std::move(key));
  if (made.bits() < kRingKeyBitsCompatible || made.bits() > kRingKeyBitsMax) {
    return Error(ErrorCode::Unsupported, "the key in '" + path + "' has " +
                                             std::to_string(made.bits()) +
                                             " bits; it must have 1024 to 4096");
  }
  return made;
}

std::size_t RingKey::bits() const noexcept {
  return static_cast<std::size_t>(EVP_PKEY_get_bits(key_.get()));
}

base::Result<std::string> RingKey::encrypt(const SessionKey& key) const {
  const ContextPtr context = make_context(key_.get(), &EVP_PKEY_encrypt_init);
  std::string data(kDataBytesMax, '\0');
  std::size_t size = data.size();
  if (context == nullptr ||
      EVP_PKEY_encrypt(context.get(), reinterpret_cast<std::uint8_t*>(data.data()), &size,
                       key.data(), key.size()) != 1) {
    return Error(ErrorCode::System, "cannot encrypt a session key: " + reason_text());
  }
  data.resize(size);
  return data;
}

std::optional<SessionKey> RingKey::decrypt(std::string_view data) const {
  const ContextPtr context = make_context(key_.get(), &EVP_PKEY_decrypt_init);
  std::array<std::uint8_t, kDataBytesMax> plain{};
  std::size_t size = plain.size();
  SessionKey key{};
  const bool is_open = context != nullptr && EVP_PKEY_decrypt(context.get(), plain.data(), &size,
                                                              bytes_of(data), data.size()) == 1;
  ERR_clear_error();
  if (!is_open || size != key.size()) {
    return std::nullopt;
  }
  std::copy_n(plain.begin(), key.size(), key.begin());
  return key;
}

}  // namespace kvferry::dnode
