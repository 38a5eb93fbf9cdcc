#include "core/net/tls_context.h"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <fcntl.h>
#include <netinet/in.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

namespace kvferry::net {
namespace {

/// Marks our servers' TLS sessions, so that they never resume a session of another kind of server.
constexpr std::string_view kSessionIdContext = "kvferry";

/// Returns the reason for OpenSSL's last failure. The first queued error is closest to the cause.
std::string reason_text() {
  const unsigned long code = ERR_peek_error();
  const char* const text = ERR_reason_error_string(code);
  ERR_clear_error();
  return text == nullptr ? "unknown error" : text;
}

std::optional<TlsProblem> check_readable(TlsField field, const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) {
    return TlsProblem{field, "cannot read '" + path + "': " + std::strerror(errno), true};
  }
  ::close(fd);
  return std::nullopt;
}

/// Replaces OpenSSL's password callback, which would prompt on the terminal.
int refuse_password(char* /*buffer*/, int /*size*/, int /*for_writing*/, void* /*user*/) {
  return 0;
}

int version_number(TlsVersion version) {
  switch (version) {
    case TlsVersion::V10:
      return TLS1_VERSION;
    case TlsVersion::V11:
      return TLS1_1_VERSION;
    case TlsVersion::V12:
      return TLS1_2_VERSION;
    case TlsVersion::V13:
      break;
  }
  return TLS1_3_VERSION;
}

base::WallTime wall_time(const ASN1_TIME* time) {
  std::tm parts{};
  if (time == nullptr || ASN1_TIME_to_tm(time, &parts) != 1) {
    return {};
  }
  return std::chrono::system_clock::from_time_t(::timegm(&parts));
}

/// Formats `time` like "2026-01-02".
std::string date_text(base::WallTime time) {
  const std::time_t seconds = std::chrono::system_clock::to_time_t(time);
  std::tm parts{};
  if (::gmtime_r(&seconds, &parts) == nullptr) {
    return {};  // The year does not fit into an int.
  }
  std::array<char, 32> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%d", &parts)};
}

bool is_address(const std::string& host) {
  std::array<unsigned char, sizeof(in6_addr)> bytes{};
  return inet_pton(AF_INET, host.c_str(), bytes.data()) == 1 ||
         inet_pton(AF_INET6, host.c_str(), bytes.data()) == 1;
}

/// Makes OpenSSL parse each certificate's extensions now. It would otherwise do so at first use,
/// when several workers may share the certificate.
void cache_extensions(X509_STORE* store) {
  auto* const objects = X509_STORE_get0_objects(store);
  for (int at = 0; at < sk_X509_OBJECT_num(objects); ++at) {
    if (X509* const certificate = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(objects, at))) {
      X509_check_purpose(certificate, -1, 0);
    }
  }
}

TlsValidity validity_of(const X509* certificate, TlsField field, const std::string& path) {
  return {.field = field,
          .path = path,
          .not_before = wall_time(X509_get0_notBefore(certificate)),
          .not_after = wall_time(X509_get0_notAfter(certificate))};
}

TlsValidity validity_of_chain(SSL_CTX* context, const std::string& path) {
  std::vector<TlsValidity> all{
      validity_of(SSL_CTX_get0_certificate(context), TlsField::Cert, path)};
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, &chain);
  for (int at = 0; at < sk_X509_num(chain); ++at) {
    all.push_back(validity_of(sk_X509_value(chain, at), TlsField::Cert, path));
  }
  return std::ranges::min(all, {}, &TlsValidity::not_after);
}

/// Returns the validity of the CA that expires next. Bundles keep CAs that expired long ago, so
/// those count only if the file has no other. The result is empty if the file has only revocation
/// lists.
std::optional<TlsValidity> validity_of_authorities(X509_STORE* store, const std::string& path) {
  std::vector<TlsValidity> all;
  auto* const objects = X509_STORE_get0_objects(store);
  for (int at = 0; at < sk_X509_OBJECT_num(objects); ++at) {
    if (const X509* const certificate = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(objects, at))) {
      all.push_back(validity_of(certificate, TlsField::Ca, path));
    }
  }
  if (all.empty()) {
    return std::nullopt;
  }
  std::ranges::sort(all, {}, &TlsValidity::not_after);
  const auto next =
      std::ranges::upper_bound(all, base::WallTime::clock::now(), {}, &TlsValidity::not_after);
  return next == all.end() ? all.back() : *next;
}

/// Trusts the system's CAs. It also tries the usual bundles, because a statically linked OpenSSL
/// knows only the paths of the system that built it.
void trust_system_authorities(SSL_CTX* context) {
  SSL_CTX_set_default_verify_paths(context);
  if (secure_getenv(X509_get_default_cert_file_env()) != nullptr ||
      secure_getenv(X509_get_default_cert_dir_env()) != nullptr ||
      access(X509_get_default_cert_file(), F_OK) == 0 ||
      access(X509_get_default_cert_dir(), F_OK) == 0) {
    return;
  }
  for (const char* bundle :
       {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
        "/etc/ssl/ca-bundle.pem"}) {
    if (access(bundle, R_OK) == 0 && SSL_CTX_load_verify_file(context, bundle) == 1) {
      return;
    }
  }
}

}  // namespace

std::string_view tls_failure_name(TlsFailureKind kind) noexcept {
  switch (kind) {
    case TlsFailureKind::Verify:
      return "verify";
    case TlsFailureKind::Alert:
      return "alert";
    case TlsFailureKind::Version:
      return "version";
    case TlsFailureKind::NotTls:
      return "not_tls";
    case TlsFailureKind::Timeout:
      return "timeout";
    case TlsFailureKind::Closed:
      return "closed";
    case TlsFailureKind::Protocol:
      break;
  }
  return "protocol";
}

std::string TlsValidity::warning(base::WallTime now) const {
  const std::string subject =
      (field == TlsField::Ca ? "a CA certificate in '" : "the certificate in '") + path + "' ";
  if (now < not_before) {
    return subject + "is not valid before " + date_text(not_before);
  }
  if (!expires_soon(now)) {
    return {};
  }
  return subject + (now < not_after ? "expires on " : "has expired on ") + date_text(not_after) +
         "; renew it";
}

std::variant<TlsContextPtr, TlsProblem> TlsContext::open(const TlsOptions& options,
                                                         std::string label, TlsMonitor* monitor) {
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): the constructor is private
  std::shared_ptr<TlsContext> made(new TlsContext(options, std::move(label), monitor));
  if (auto problem = made->fill()) {
    ERR_clear_error();
    return *std::move(problem);
  }
  if (monitor != nullptr) {
    monitor->on_tls_context(made);
  }
  return TlsContextPtr(std::move(made));
}

TlsContextPtr TlsContext::for_place(std::string label, TlsMonitor* monitor) const {
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): the constructor is private
  std::shared_ptr<TlsContext> made(new TlsContext(options_, std::move(label), monitor));
  SSL_CTX_up_ref(context_);
  made->context_ = context_;
  made->validities_ = validities_;
  if (monitor != nullptr) {
    monitor->on_tls_context(made);
  }
  return made;
}

TlsContext::~TlsContext() {
  SSL_CTX_free(context_);
}

TlsContext::Outcome TlsContext::fill() {
  const bool is_server = options_.role == TlsRole::Server;
  ERR_clear_error();
  context_ = SSL_CTX_new(is_server ? TLS_server_method() : TLS_client_method());
  if (context_ == nullptr) {
    return TlsProblem{TlsField::Other, "cannot initialize OpenSSL: " + reason_text()};
  }
  SSL_CTX_set_default_passwd_cb(context_, &refuse_password);
  SSL_CTX_set_options(context_, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  // Idle connections release their record buffers. A retried write may use another address, because
  // the output lies in byte chains.
  SSL_CTX_set_mode(context_, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  if (SSL_CTX_set_min_proto_version(context_, version_number(options_.min_version)) != 1) {
    return TlsProblem{TlsField::MinVersion, "this version of TLS is not available"};
  }
  for (const auto step : {&TlsContext::load_certificate, &TlsContext::load_key,
                          &TlsContext::load_authorities, &TlsContext::set_ciphers}) {
    if (auto problem = (this->*step)()) {
      return problem;
    }
  }
  set_verify();
  if (is_server) {
    SSL_CTX_set_session_cache_mode(
        context_, options_.has_session_cache ? SSL_SESS_CACHE_SERVER : SSL_SESS_CACHE_OFF);
    SSL_CTX_set_session_id_context(context_,
                                   reinterpret_cast<const unsigned char*>(kSessionIdContext.data()),
                                   static_cast<unsigned>(kSessionIdContext.size()));
    if (!options_.has_session_cache) {
      SSL_CTX_set_options(context_, SSL_OP_NO_TICKET);
      SSL_CTX_set_num_tickets(context_, 0);
    }
  }
  return std::nullopt;
}

TlsContext::Outcome TlsContext::load_certificate() {
  if (options_.cert.empty()) {
    return options_.role == TlsRole::Server
               ? Outcome(TlsProblem{TlsField::Cert, "a server needs a certificate"})
               : std::nullopt;
  }
  if (auto problem = check_readable(TlsField::Cert, options_.cert)) {
    return problem;
  }
  if (SSL_CTX_use_certificate_chain_file(context_, options_.cert.c_str()) != 1) {
    return TlsProblem{TlsField::Cert, "cannot use the certificate in '" + options_.cert +
                                          "', which must be in PEM form: " + reason_text()};
  }
  validities_.push_back(validity_of_chain(context_, options_.cert));
  return std::nullopt;
}

TlsContext::Outcome TlsContext::load_key() {
  if (options_.cert.empty()) {
    return options_.key.empty()
               ? std::nullopt
               : Outcome(TlsProblem{TlsField::Key, "a private key needs a certificate"});
  }
  const std::string& path = options_.key.empty() ? options_.cert : options_.key;
  if (auto problem = check_readable(TlsField::Key, path)) {
    return problem;
  }
  const int format =
      options_.key_format == TlsKeyFormat::Der ? SSL_FILETYPE_ASN1 : SSL_FILETYPE_PEM;
  if (SSL_CTX_use_PrivateKey_file(context_, path.c_str(), format) == 1 &&
      SSL_CTX_check_private_key(context_) == 1) {
    return std::nullopt;
  }
  const int reason = ERR_GET_REASON(ERR_peek_last_error());
  if (reason == X509_R_KEY_VALUES_MISMATCH || reason == X509_R_KEY_TYPE_MISMATCH) {
    return TlsProblem{
        TlsField::Key,
        "the key in '" + path + "' does not belong to the certificate in '" + options_.cert + "'"};
  }
  return TlsProblem{TlsField::Key,
                    "cannot use the private key in '" + path +
                        "', which must be present and unencrypted: " + reason_text()};
}

TlsContext::Outcome TlsContext::load_authorities() {
  const bool is_server = options_.role == TlsRole::Server;
  if (options_.ca.empty()) {
    if (!is_server && options_.verify != TlsVerify::None) {
      trust_system_authorities(context_);
    }
    return std::nullopt;
  }
  if (auto problem = check_readable(TlsField::Ca, options_.ca)) {
    return problem;
  }
  if (SSL_CTX_load_verify_locations(context_, options_.ca.c_str(), nullptr) != 1) {
    return TlsProblem{TlsField::Ca, "cannot use the CA certificates in '" + options_.ca +
                                        "', which must be in PEM form: " + reason_text()};
  }
  X509_STORE* const store = SSL_CTX_get_cert_store(context_);
  cache_extensions(store);
  if (auto validity = validity_of_authorities(store, options_.ca)) {
    validities_.push_back(*std::move(validity));
  }
  if (is_server) {
    // The server sends clients the names of the CAs that it accepts.
    SSL_CTX_set_client_CA_list(context_, SSL_load_client_CA_file(options_.ca.c_str()));
  }
  return std::nullopt;
}

TlsContext::Outcome TlsContext::set_ciphers() {
  if (!options_.ciphers.empty() &&
      SSL_CTX_set_cipher_list(context_, options_.ciphers.c_str()) != 1) {
    return TlsProblem{TlsField::Ciphers,
                      "OpenSSL supports no cipher in the list '" + options_.ciphers + "'"};
  }
  return std::nullopt;
}

void TlsContext::set_verify() {
  int mode = SSL_VERIFY_NONE;
  switch (options_.verify) {
    case TlsVerify::None:
      break;
    case TlsVerify::Request:
      mode = SSL_VERIFY_PEER;
      break;
    case TlsVerify::Once:
      mode = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT | SSL_VERIFY_CLIENT_ONCE;
      break;
    case TlsVerify::Require:
    case TlsVerify::Full:
      mode = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
      break;
  }
  SSL_CTX_set_verify(context_, mode, nullptr);
}

ssl_st* TlsContext::make_session(std::string_view host) const noexcept {
  SSL* const session = SSL_new(context_);
  if (session == nullptr) {
    return nullptr;
  }
  if (options_.role == TlsRole::Server) {
    SSL_set_accept_state(session);
    return session;
  }
  SSL_set_connect_state(session);
  std::string name = options_.sni.empty() ? std::string(host) : options_.sni;
  if (name.ends_with('.')) {
    name.pop_back();  // Neither certificates nor SNI (RFC 6066) have the dot of an absolute name.
  }
  const bool is_ip = is_address(name);
  if (!is_ip && !name.empty() && (!options_.sni.empty() || options_.sends_host_as_sni)) {
    // SSL_set_tlsext_host_name(), without the cast in its macro; the name is only read.
    std::string writable = name;
    SSL_ctrl(session, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, writable.data());
  }
  if (options_.verify == TlsVerify::Full) {
    SSL_set_hostflags(session, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    // Refuse an empty name, which would match any certificate.
    const bool is_set =
        is_ip ? X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(session), name.c_str()) == 1
              : !name.empty() && SSL_set1_host(session, name.c_str()) == 1;
    if (!is_set) {
      SSL_free(session);
      return nullptr;
    }
  }
  return session;
}

}  // namespace kvferry::net
