// TlsContext holds the certificate, key, CAs and settings of one listener or of one pool's
// backends. It is immutable: all workers share it, and a reload replaces it.
//
// Source: OpenSSL 3.0, whose headers stay out of this one.
// Errors: a TlsProblem names the faulty option, with OpenSSL's or the system's reason.
// Threads: any thread may use a context, concurrently with others. open() reads files and blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "core/base/clock.h"
#include "core/net/tls_options.h"

struct ssl_ctx_st;
struct ssl_st;

namespace kvferry::net {

/// The cause of a TLS failure.
enum class TlsFailureKind : std::uint8_t {
  Verify,    // The peer's certificate failed verification.
  Alert,     // The peer sent a fatal alert.
  Version,   // No version or cipher in common.
  NotTls,    // The peer does not speak TLS.
  Timeout,   // The handshake took too long.
  Closed,    // The peer disconnected during the handshake.
  Protocol,  // Any other failure, including corrupt records.
};
inline constexpr std::size_t kTlsFailureKinds =
    static_cast<std::size_t>(TlsFailureKind::Protocol) + 1;

/// Returns the name that metrics and logs use.
std::string_view tls_failure_name(TlsFailureKind kind) noexcept;

struct TlsFailure {
  TlsFailureKind kind = TlsFailureKind::Protocol;
  std::string reason{};  // For people.
  std::string peer{};    // Its address.
};

class TlsContext;
using TlsContextPtr = std::shared_ptr<const TlsContext>;

/// Receives each new context and the outcomes of its handshakes. Each connection calls it from its
/// own thread.
class TlsMonitor {
 public:
  virtual void on_tls_context(const TlsContextPtr& context) = 0;
  virtual void on_tls_handshake(TlsRole role, bool is_resumed) = 0;
  /// `label` is that of the context.
  virtual void on_tls_failure(TlsRole role, const std::string& label,
                              const TlsFailure& failure) = 0;

 protected:
  ~TlsMonitor() = default;
};

/// The option that a TlsProblem concerns.
enum class TlsField : std::uint8_t { Cert, Key, Ca, Ciphers, MinVersion, Other };

struct TlsProblem {
  TlsField field = TlsField::Other;
  std::string text{};
  bool is_unreadable = false;  // A file cannot be read at all.
};

/// A certificate that expires within this time causes a warning.
inline constexpr base::Seconds kTlsExpiryNotice{14 * 86400};

/// The validity period of a file of certificates, taken from the one that expires first.
struct TlsValidity {
  TlsField field = TlsField::Cert;  // Cert or Ca.
  std::string path{};
  base::WallTime not_before{};
  base::WallTime not_after{};

  /// Returns true if the period has ended or ends within kTlsExpiryNotice.
  bool expires_soon(base::WallTime now) const { return not_after <= now + kTlsExpiryNotice; }
  /// Returns a warning if the period has not begun or expires_soon(), and otherwise an empty text.
  std::string warning(base::WallTime now) const;
};

class TlsContext {
 public:
  /// Reads the files. `label` identifies the context in logs and metrics, for example "pool alpha",
  /// so contexts with different files need different labels. `monitor` must be null or outlive the
  /// context.
  static std::variant<TlsContextPtr, TlsProblem> open(const TlsOptions& options, std::string label,
                                                      TlsMonitor* monitor);
  /// Returns a context with the same certificates and settings, without reading any file.
  /// `monitor` must be null or outlive the new context.
  TlsContextPtr for_place(std::string label, TlsMonitor* monitor) const;
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;
  ~TlsContext();

  TlsRole role() const noexcept { return options_.role; }
  const TlsOptions& options() const noexcept { return options_; }
  const std::string& label() const noexcept { return label_; }
  TlsMonitor* monitor() const noexcept { return monitor_; }

  /// Returns one entry for the certificate with its chain and one for the CAs, if the options name
  /// those files. The system's CAs have no entry.
  const std::vector<TlsValidity>& validities() const noexcept { return validities_; }

  /// Returns a new session that the caller must pass to SSL_free(), or null without memory. In the
  /// Client role, `host` is the server's name or address.
  ssl_st* make_session(std::string_view host) const noexcept;

 private:
  TlsContext(TlsOptions options, std::string label, TlsMonitor* monitor)
      : options_(std::move(options)), label_(std::move(label)), monitor_(monitor) {}

  using Outcome = std::optional<TlsProblem>;  // Empty on success.
  Outcome fill();
  Outcome load_certificate();
  Outcome load_key();
  Outcome load_authorities();
  Outcome set_ciphers();
  void set_verify();

  TlsOptions options_;
  std::string label_;
  TlsMonitor* monitor_;
  ssl_ctx_st* context_ = nullptr;
  std::vector<TlsValidity> validities_;
};

}  // namespace kvferry::net
