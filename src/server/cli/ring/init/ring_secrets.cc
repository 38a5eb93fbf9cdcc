#include "server/cli/ring/init/ring_secrets.h"

#include <array>
#include <cstddef>
#include <fmt/format.h>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <openssl/x509v3.h>

#include "core/base/check.h"
#include "core/base/number_text.h"

namespace kvferry::cli {
namespace {

constexpr int kAuthorityDays = 7305;
constexpr int kNodeCertificateDays = 1826;
/// A certificate is valid from yesterday, because the clock of its host may be behind.
constexpr int kBackdatedDays = 1;
constexpr int kSerialBits = 127;
constexpr std::size_t kCommonNameBytesMax = 64;
constexpr std::size_t kPasswordRandomBytes = 24;

template <auto Free>
struct OpenSslFree {
  void operator()(auto* object) const { Free(object); }
};
template <typename Object, auto Free>
using OpenSslPtr = std::unique_ptr<Object, OpenSslFree<Free>>;

struct CertificateOrder {
  std::string common_name{};
  int days = 0;
  std::vector<std::pair<int, std::string>> extensions{};  // In the syntax of x509v3_config(5).
  X509* issuer = nullptr;                                 // Null for a self-signed certificate.
  EVP_PKEY* issuer_key = nullptr;
};

base::Error openssl_failure(std::string_view what) {
  const char* const reason = ERR_reason_error_string(ERR_get_error());
  return {base::ErrorCode::System,
          fmt::format("{}: {}", what, reason == nullptr ? "OpenSSL gave no reason" : reason)};
}

bool describe_subject(X509* certificate, const CertificateOrder& order) {
  const OpenSslPtr<BIGNUM, BN_free> serial(BN_new());
  const OpenSslPtr<X509_NAME, X509_NAME_free> subject(X509_NAME_new());
  return serial && subject &&
         BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr &&
         X509_set_version(certificate, X509_VERSION_3) == 1 &&
         X509_time_adj_ex(X509_getm_notBefore(certificate), -kBackdatedDays, 0, nullptr) !=
             nullptr &&
         X509_time_adj_ex(X509_getm_notAfter(certificate), order.days, 0, nullptr) != nullptr &&
         X509_NAME_add_entry_by_NID(
             subject.get(), NID_commonName, MBSTRING_ASC,
             reinterpret_cast<const unsigned char*>(order.common_name.c_str()), -1, -1, 0) == 1 &&
         X509_set_subject_name(certificate, subject.get()) == 1;
}

bool sign_certificate(X509* certificate, EVP_PKEY* key, const CertificateOrder& order) {
  X509* const issuer = order.issuer == nullptr ? certificate : order.issuer;
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  for (const auto& [id, value] : order.extensions) {
    const OpenSslPtr<X509_EXTENSION, X509_EXTENSION_free> extension(
        X509V3_EXT_nconf_nid(nullptr, &context, id, value.c_str()));
    if (!extension || X509_add_ext(certificate, extension.get(), -1) != 1) {
      return false;
    }
  }
  return X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
         X509_sign(certificate, order.issuer == nullptr ? key : order.issuer_key, EVP_sha256()) > 0;
}

std::string drain_bio(BIO* memory) {
  std::string text(BIO_ctrl_pending(memory), '\0');
  BIO_read(memory, text.data(), static_cast<int>(text.size()));
  return text;
}

base::Result<CertifiedKey> issue_certificate(const CertificateOrder& order) {
  ERR_clear_error();
  const OpenSslPtr<EVP_PKEY, EVP_PKEY_free> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  const OpenSslPtr<X509, X509_free> certificate(X509_new());
  const OpenSslPtr<BIO, BIO_free> certificate_pem(BIO_new(BIO_s_mem()));
  const OpenSslPtr<BIO, BIO_free> key_pem(BIO_new(BIO_s_mem()));
  const bool is_made = key && certificate && certificate_pem && key_pem &&
                       describe_subject(certificate.get(), order) &&
                       X509_set_pubkey(certificate.get(), key.get()) == 1 &&
                       sign_certificate(certificate.get(), key.get(), order) &&
                       PEM_write_bio_X509(certificate_pem.get(), certificate.get()) == 1 &&
                       PEM_write_bio_PrivateKey(key_pem.get(), key.get(), nullptr, nullptr, 0,
                                                nullptr, nullptr) == 1;
  if (!is_made) {
    return openssl_failure("cannot make the certificate of " + order.common_name);
  }
  return CertifiedKey{.certificate = drain_bio(certificate_pem.get()),
                      .key = drain_bio(key_pem.get())};
}

/// Calls one of OpenSSL's PEM readers, and keeps it from asking the terminal for a passphrase.
template <typename Read>
auto* read_pem(const std::string& text, Read read) {
  const OpenSslPtr<BIO, BIO_free> memory(
      BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
  return read(memory.get(), nullptr, [](char*, int, int, void*) { return -1; }, nullptr);
}

}  // namespace

base::Result<CertifiedKey> make_ring_authority() {
  return issue_certificate({.common_name = "kvferry ring authority",
                            .days = kAuthorityDays,
                            .extensions = {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
                                           {NID_key_usage, "critical,keyCertSign,cRLSign"},
                                           {NID_subject_key_identifier, "hash"}}});
}

base::Result<CertifiedKey> certify_node(const CertifiedKey& authority, const std::string& host) {
  const OpenSslPtr<X509, X509_free> issuer(read_pem(authority.certificate, PEM_read_bio_X509));
  const OpenSslPtr<EVP_PKEY, EVP_PKEY_free> key(read_pem(authority.key, PEM_read_bio_PrivateKey));
  if (!issuer || !key || X509_check_private_key(issuer.get(), key.get()) != 1 ||
      X509_check_ca(issuer.get()) == 0 ||
      X509_cmp_current_time(X509_get0_notAfter(issuer.get())) <= 0) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "ca.crt and ca.key must be the unexpired certificate of an authority and "
                       "its unencrypted key; restore them from a backup");
  }
  const OpenSslPtr<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free> address(a2i_IPADDRESS(host.c_str()));
  return issue_certificate(
      {.common_name = host.substr(0, kCommonNameBytesMax),
       .days = kNodeCertificateDays,
       .extensions = {{NID_basic_constraints, "critical,CA:FALSE"},
                      {NID_key_usage, "critical,digitalSignature"},
                      {NID_ext_key_usage, "serverAuth,clientAuth"},
                      {NID_subject_key_identifier, "hash"},
                      {NID_authority_key_identifier, "keyid"},
                      {NID_subject_alt_name, (address ? "IP:" : "DNS:") + host}},
       .issuer = issuer.get(),
       .issuer_key = key.get()});
}

base::Result<std::string> make_password() {
  ERR_clear_error();
  std::array<unsigned char, kPasswordRandomBytes> bytes{};
  if (RAND_priv_bytes(bytes.data(), static_cast<int>(bytes.size())) != 1) {
    return openssl_failure("cannot make a password");
  }
  return base::to_hex(bytes);
}

std::string secret_digest(std::string_view content) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  const int done =
      EVP_Digest(content.data(), content.size(), digest.data(), nullptr, EVP_sha256(), nullptr);
  KVF_CHECK(done == 1);
  return base::to_hex(digest);
}

}  // namespace kvferry::cli
