#include "config/tls_reader.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <utility>
#include <variant>

#include "config/advice/idle_keys.h"
#include "config/choices.h"
#include "config/field.h"
#include "config/reader.h"
#include "config/syntax/secret.h"
#include "core/net/tls_context.h"

namespace kvferry::config {
namespace {

using net::TlsOptions;
using net::TlsVerify;
using net::TlsVersion;

constexpr std::array kListenerVerify = {TlsVerify::None, TlsVerify::Request, TlsVerify::Require};
constexpr std::array kServerVerify = {TlsVerify::None, TlsVerify::Require, TlsVerify::Full};
constexpr std::array kVersions = {TlsVersion::V12, TlsVersion::V13};
static_assert(kListenerVerify.size() == kListenerVerifyWords.size());
static_assert(kServerVerify.size() == kServerVerifyWords.size());
static_assert(kVersions.size() == kTlsVersionWords.size());

/// These keys are written ahead of their place in the tables.
constexpr std::string_view kTlsKeyOrder[] = {"cert", "key", "ca", "sni", "ciphers"};

constexpr Key<TlsOptions> kMinVersion = {
    {.name = "min_version",
     .type = ValueType::Enum,
     .default_text = "1.2",
     .doc = "Minimum TLS version.",
     .choices = kTlsVersionWords},
    {[](TlsOptions& tls, const Value& value, Reader&) {
       tls.min_version = kVersions[value.choice];
     },
     [](const TlsOptions& tls, const Writer& writer) {
       return writer.value(choice_of(kVersions, tls.min_version));
     }}};
constexpr Key<TlsOptions> kCiphers = {
    {.name = "ciphers",
     .type = ValueType::Text,
     .doc = "OpenSSL cipher list for TLS 1.2 only, such as `ECDHE+AESGCM`."},
    kField<TlsOptions, &TlsOptions::ciphers>};

constexpr Key<TlsOptions> kListenerTlsKeys[] = {
    {{.name = "cert", .type = ValueType::Text, .doc = "PEM certificate chain. Required."},
     kField<TlsOptions, &TlsOptions::cert>},
    {{.name = "key",
      .type = ValueType::Text,
      .doc = "Unencrypted PEM private key; may be the same file. Required."},
     kField<TlsOptions, &TlsOptions::key>},
    {{.name = "ca",
      .type = ValueType::Text,
      .doc = "PEM file of client CAs. Required unless `verify` is `none`."},
     kField<TlsOptions, &TlsOptions::ca>},
    {{.name = "verify",
      .type = ValueType::Enum,
      .default_text = "none",
      .doc = "Client certificate policy; `optional` verifies one if it is sent.",
      .choices = kListenerVerifyWords},
     {[](TlsOptions& tls, const Value& value, Reader&) {
        tls.verify = kListenerVerify[value.choice];
      },
      [](const TlsOptions& tls, const Writer& writer) {
        // A listener has no name to verify, so Full is written as `required`.
        return writer.value(
            choice_of(kListenerVerify, tls.verify).value_or(kListenerVerify.size() - 1));
      }}},
    kMinVersion,
    kCiphers,
};

constexpr Key<TlsOptions> kServerKeys[] = {
    {{.name = "ca",
      .type = ValueType::Text,
      .default_text = "the system's CAs",
      .doc = "PEM file of server CAs."},
     kField<TlsOptions, &TlsOptions::ca>},
    {{.name = "verify",
      .type = ValueType::Enum,
      .default_text = "full",
      .doc = "`full` checks the chain and the name, `ca` only the chain, and `none` trusts any "
             "server.",
      .choices = kServerVerifyWords},
     {[](TlsOptions& tls, const Value& value, Reader&) {
        tls.verify = kServerVerify[value.choice];
      },
      [](const TlsOptions& tls, const Writer& writer) {
        return writer.value(choice_of(kServerVerify, tls.verify));
      }}},
    {{.name = "sni",
      .type = ValueType::Text,
      .default_text = "the host of the server",
      .doc = "Server name to request and verify; needed for Unix sockets."},
     kField<TlsOptions, &TlsOptions::sni>},
    {{.name = "cert", .type = ValueType::Text, .doc = "PEM client certificate."},
     kField<TlsOptions, &TlsOptions::cert>},
    {{.name = "key",
      .type = ValueType::Text,
      .doc = "Unencrypted PEM private key, required with `cert`."},
     kField<TlsOptions, &TlsOptions::key>},
    kMinVersion,
    kCiphers,
};

void require(const Node& mapping, bool is_there, std::string_view key, std::string_view why,
             Reader& reader) {
  if (!is_there) {
    reader.fail(mapping, "E-missing", key, fmt::format("'{}' is missing in 'tls'{}", key, why));
  }
}

std::string_view key_of(net::TlsField field) {
  switch (field) {
    case net::TlsField::Cert:
      return "cert";
    case net::TlsField::Key:
      return "key";
    case net::TlsField::Ca:
      return "ca";
    case net::TlsField::Ciphers:
      return "ciphers";
    case net::TlsField::MinVersion:
      return "min_version";
    case net::TlsField::Other:
      break;
  }
  return "tls";
}

void add(const TlsUse& use, std::string_view key, Severity severity, std::string_view code,
         std::string message, ProblemList& problems) {
  const auto place = std::find_if(use.places.begin(), use.places.end(),
                                  [&](const Problem& problem) { return problem.key == key; });
  Problem problem = place == use.places.end() ? use.places.front() : *place;
  problem.severity = severity;
  problem.code = code;
  problem.message = std::move(message);
  problems.add(std::move(problem));
}

}  // namespace

std::span<const Key<TlsOptions>> listener_tls_keys() {
  return kListenerTlsKeys;
}

std::span<const Key<TlsOptions>> server_tls_keys() {
  return kServerKeys;
}

void read_tls(const Value& value, net::TlsRole role, Reader& reader,
              std::optional<TlsOptions>& out) {
  const bool is_server = role == net::TlsRole::Server;
  TlsOptions tls;
  tls.role = role;
  tls.verify = is_server ? TlsVerify::None : TlsVerify::Full;
  tls = out.value_or(tls);
  const Node& mapping = *value.node;
  const std::size_t errors_before = reader.error_count();
  reader.read_mapping(mapping, is_server ? listener_tls_keys() : server_tls_keys(),
                      {.noun = "'tls'"}, tls);
  if (reader.error_count() != errors_before) {
    return;
  }
  if (is_server || !tls.key.empty()) {
    require(*value.key_node, !tls.cert.empty(), "cert", "", reader);
  }
  if (!tls.cert.empty()) {
    require(*value.key_node, !tls.key.empty(), "key",
            "; if it is in the file of 'cert', name that file", reader);
  }
  if (is_server && tls.verify != TlsVerify::None) {
    require(*value.key_node, !tls.ca.empty(), "ca", ", without which no client could be verified",
            reader);
  }
  if (mapping.find("ca") != nullptr && tls.verify == TlsVerify::None) {
    // A listener verifies nothing by default, so its author may believe that `ca` is enough.
    reader.note(
        is_server ? Severity::Error : Severity::Warning, *value.key_node,
        is_server ? "E-missing" : kIdleCode, "ca",
        "'ca' has no effect while 'verify' is none, so no certificate is checked",
        is_server ? "add verify: required, or remove 'ca'" : "write verify: full, or remove 'ca'");
  }
  TlsUse use{.options = tls, .places = {reader.place_of(*value.key_node, "tls")}};
  for (const Node::Entry& entry : mapping.entries) {
    use.places.push_back(reader.place_of(*entry.value, entry.key->text));
  }
  if (reader.error_count() == errors_before) {
    reader.remember_tls(std::move(use));
  }
  out = std::move(tls);
}

YamlValue write_tls(const std::optional<TlsOptions>& tls, const Writer& writer) {
  if (!tls) {
    return {};
  }
  const auto keys = tls->role == net::TlsRole::Server ? listener_tls_keys() : server_tls_keys();
  return writer.flow_mapping<TlsOptions>(reorder(keys, kTlsKeyOrder), *tls);
}

void check_tls_files(const TlsUse& use, ProblemList& problems) {
  const auto opened = net::TlsContext::open(use.options, "tls", nullptr);
  if (const auto* problem = std::get_if<net::TlsProblem>(&opened)) {
    add(use, key_of(problem->field), Severity::Error, problem->is_unreadable ? "E-file" : "E-tls",
        problem->text, problems);
    return;
  }
  for (const net::TlsValidity& validity : std::get<net::TlsContextPtr>(opened)->validities()) {
    if (std::string warning = validity.warning(base::WallTime::clock::now()); !warning.empty()) {
      add(use, key_of(validity.field), Severity::Warning, "W41", std::move(warning), problems);
    }
  }
  if (!use.options.key.empty() && is_exposed(Secret{Secret::Kind::File, use.options.key})) {
    add(use, "key", Severity::Warning, "W40",
        fmt::format("others may read the private key in '{}'", use.options.key), problems);
  }
}

}  // namespace kvferry::config
