#include "ring/node/peer_tls.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>

namespace kvferry::ring {
namespace {

/// Opens TLS contexts, and remembers the first error.
struct PeerTlsOpener {
  /// Returns a TLS context, or null if `files` has no certificate or an error has occurred.
  /// `datacenter` names the entry of `peer_tls_profiles` that `files` comes from, and is empty for
  /// the peer_tls_* keys.
  net::TlsContextPtr open(const PeerTls& files, net::TlsRole role, const std::string& datacenter) {
    if (files.cert.empty() || error) {
      return nullptr;
    }
    if (files.ca.empty()) {
      error.emplace(base::ErrorCode::InvalidInput, "TLS between nodes needs their CA");
      return nullptr;
    }
    // Nodes that run the rewrite of Netflix Dynomite choose their TLS server certificate by this
    // SNI name.
    const std::string name = datacenter.empty() ? "" : "dc-" + datacenter + ".dynomite.local";
    const net::TlsOptions options{.role = role,
                                  .cert = files.cert,
                                  .key = files.key,
                                  .ca = files.ca,
                                  .sni = name,
                                  .verify = net::TlsVerify::Require,
                                  .min_version = net::TlsVersion::V13};
    const std::string label = datacenter.empty() ? "peers" : "peers in " + datacenter;
    auto opened = net::TlsContext::open(options, label, monitor);
    if (const auto* const problem = std::get_if<net::TlsProblem>(&opened)) {
      const std::string key =
          datacenter.empty() ? "peer_tls_cert" : "peer_tls_profiles: " + datacenter;
      error.emplace(base::ErrorCode::InvalidInput, key + ": " + problem->text);
      return nullptr;
    }
    return std::get<net::TlsContextPtr>(std::move(opened));
  }

  net::TlsMonitor* monitor = nullptr;
  std::optional<base::Error> error{};
};

}  // namespace

base::Result<PeerTlsContexts> open_peer_tls(const NodeConfig& config, net::TlsMonitor* monitor) {
  PeerTlsOpener opener{.monitor = monitor};
  PeerTlsContexts made;
  made.others = opener.open(config.peer_tls, net::TlsRole::Client, {});
  made.listener = opener.open(config.peer_tls, net::TlsRole::Server, {});
  for (const auto& [datacenter, files] : config.peer_tls_profiles) {
    if (files.cert.empty()) {
      // Fall back to the peer_tls_* keys, because an empty profile must not switch TLS off.
      continue;
    }
    made.profiles[datacenter] = opener.open(files, net::TlsRole::Client, datacenter);
    if (datacenter == config.datacenter) {
      made.listener = opener.open(files, net::TlsRole::Server, datacenter);
    }
  }
  if (opener.error) {
    return *opener.error;
  }
  made.is_optional = config.peer_tls_stage != PeerTlsStage::Require;
  if (config.peer_tls_stage == PeerTlsStage::Accept) {
    made.others = nullptr;
    made.profiles.clear();
  }
  return made;
}

}  // namespace kvferry::ring
