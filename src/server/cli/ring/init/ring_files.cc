#include "server/cli/ring/init/ring_files.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fmt/format.h>
#include <string_view>
#include <system_error>
#include <utility>

#include "config/server_loader.h"
#include "config/syntax/source.h"
#include "core/base/text_file.h"
#include "ring/gossip/seeds.h"
#include "server/cli/ring/change_preview.h"
#include "server/cli/ring/init/node_file.h"
#include "server/cli/ring/node_plan.h"

namespace kvferry::cli {
namespace {

/// A file with one of these endings follows its setting to each host that names it.
constexpr std::array<std::string_view, 6> kCarriedEndings = {".acl", ".crt", ".key",
                                                             ".lua", ".pem", ".pw"};

/// Has a line with the digest and the name of each file that the last run has copied to the hosts.
constexpr const char* kCopiesFileName = ".copies.applied";
/// kvferry-deploy lists its deployments there, and refuses a directory that lacks one of a host's.
constexpr const char* kDeploymentsFileName = ".deployments";

std::string copy_record(const std::string& name, std::string_view content) {
  return fmt::format("{}  {}\n", secret_digest(content), name);
}

base::Error files_error(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

std::string host_file_name(const ring::RingNode& node, std::string_view name) {
  return fmt::format("{}/{}", peer_address_of(node).host, name);
}

/// Loads `file` with the name of each user's secret as the password itself. The loader would
/// otherwise read a file or a variable that only the node's host will have.
config::Loaded load_away_from_host(NewFile file) {
  for (const std::string_view rule : {" >file:", " >env:"}) {
    for (std::size_t at = file.content.find(rule); at != std::string::npos;
         at = file.content.find(rule, at)) {
      file.content.replace(at, rule.size(), " >");
    }
  }
  return config::load_server_text({file.name, file.content}).loaded;
}

/// Returns the first mistake in a node's file, or an empty text.
std::string find_node_mistake(const NewFile& file, bool has_passwords) {
  for (const config::Problem& problem : load_away_from_host(file).problems) {
    const bool opens_ring = has_passwords && problem.code == "W42";
    if ((problem.severity == config::Severity::Error && problem.code != "E-file") || opens_ring) {
      return fmt::format("{} would be invalid: {}{}{}", file.name, problem.message,
                         problem.hint.empty() ? "" : "; ", problem.hint);
    }
  }
  return {};
}

}  // namespace

base::Result<void> RingFiles::write() {
  for (const auto step :
       {&RingFiles::inherit, &RingFiles::plan, &RingFiles::add_configurations,
        &RingFiles::add_certificates, &RingFiles::add_passwords, &RingFiles::add_named_files,
        &RingFiles::record_copies, &RingFiles::keep_deployments}) {
    if (base::Result<void> done = (this->*step)(); !done) {
      return done;
    }
  }
  // The record of what has been applied is last, so that an interrupted update is repeated.
  for (const std::string_view name : {kSharedFileName, kAppliedFileName}) {
    files_.push_back({std::string(name), shared_text_});
  }
  return request_.is_update ? write_in_place() : write_new_directory(request_.out, files_);
}

base::Result<std::string> RingFiles::read_earlier(const std::string& name) const {
  return base::read_text_file(request_.from + "/" + name, config::kFileBytesMax,
                              base::BareCr::IsText);
}

base::Result<void> RingFiles::inherit() {
  if (request_.from.empty()) {
    earlier_.directory = request_.out;
    return {};
  }
  if (auto read = read_earlier_files(); !read) {
    return read;
  }
  setup_ = earlier_.setup;
  const RingSetup& wanted = request_.setup;
  if (wanted.is_cluster) {
    return files_error(
        setup_.is_cluster
            ? "--from keeps --cluster; leave it out"
            : "--cluster changes the hash that places the keys, so an existing ring cannot get "
              "it; start a new ring, and move the keys with 'kvferry copy'");
  }
  if ((request_.replaces_authority || request_.renews_certificates) && !setup_.has_certificates()) {
    return files_error(fmt::format(
        "the ring of {} uses no TLS, so it has no {}", request_.from,
        request_.replaces_authority ? "authority to replace" : "certificates to renew"));
  }
  setup_.orders_remote_writes = setup_.orders_remote_writes || wanted.orders_remote_writes;
  if (!wanted.ordering_datacenter.empty()) {
    setup_.ordering_datacenter = wanted.ordering_datacenter;
  }
  return inherit_protection();
}

base::Result<void> RingFiles::inherit_protection() {
  const RingSetup& wanted = request_.setup;
  if (wanted.has_tls && !std::exchange(setup_.has_tls, true) && !setup_.home.empty()) {
    warnings_.push_back(fmt::format(
        "a running ring gets TLS in three rounds of reloads: with 'peer_tls_stage: accept' in "
        "{}/{}, then with 'connect', and then without that setting",
        request_.out, kSharedFileName));
  }
  if (wanted.has_passwords && !std::exchange(setup_.has_passwords, true)) {
    if (!setup_.has_tls && !setup_.is_trial() && !request_.is_open &&
        setup_.store != SetupStore::Memcached) {
      return files_error(
          "passwords do not protect the peer port, at which any host could still read and write "
          "all keys; add --tls, or --open to accept that");
    }
    warnings_.push_back(fmt::format(
        "once you deploy the new files, clients need the password in {}/app.pw", request_.out));
  }
  if (wanted.has_client_tls && !std::exchange(setup_.has_client_tls, true)) {
    warnings_.push_back(fmt::format(
        "once you deploy the new files, clients need TLS, and must trust {}/ca.crt", request_.out));
  }
  const bool had_token = earlier_.setup.has_passwords || earlier_.setup.has_admin_token;
  if (setup_.has_client_tls && (wanted.has_client_tls || !had_token) &&
      !std::exchange(setup_.has_admin_tls, true) && had_token) {
    warnings_.emplace_back(
        "once you deploy the new files, the admin server needs HTTPS, except for health checks");
  }
  return {};
}

/// Protects a new ring that other hosts can reach, as far as its clients allow.
base::Result<void> RingFiles::apply_defaults() {
  if (!request_.from.empty() || setup_.is_trial()) {
    return {};
  }
  const bool is_memcached = setup_.store == SetupStore::Memcached;
  if (is_memcached && !request_.is_open) {
    return files_error(
        "memcached clients cannot log in to a ring, so any host that reaches a node could read and "
        "write all keys; restrict the client port with a firewall, and add --open");
  }
  setup_.has_passwords = setup_.has_passwords || !request_.is_open;
  setup_.has_tls = setup_.has_tls || !request_.is_open || is_memcached;
  return {};
}

base::Result<void> RingFiles::read_earlier_files() {
  base::Result<RingSetup> setup = read_setup(request_.from);
  if (!setup) {
    return setup.error();
  }
  earlier_ = {.directory = request_.from, .setup = std::move(*setup)};
  const auto read_if_present = [this](std::string_view name, std::optional<std::string>& text) {
    const std::filesystem::path path = std::filesystem::path(request_.from) / name;
    if (std::error_code error; !std::filesystem::exists(path, error)) {
      return base::Result<void>();
    }
    const auto read = base::read_text_file(path, config::kFileBytesMax);
    text = read ? std::optional(*read) : std::nullopt;
    return read ? base::Result<void>() : read.error();
  };
  for (const ring::RingNode& node : earlier_.setup.nodes) {
    std::optional<std::string> text;
    if (auto read = read_if_present(host_file_name(node, kNodeFileName), text); !read) {
      return read;
    }
    if (text) {
      earlier_.node_files.emplace(peer_address_of(node).host, std::move(*text));
    }
  }
  const auto shared = read_if_present(kSharedFileName, earlier_.shared);
  // Without shared.yml, the settings that it has given the nodes count as edits, and so stay.
  return shared && earlier_.shared ? read_if_present(kAppliedFileName, earlier_.applied) : shared;
}

base::Result<void> RingFiles::plan() {
  auto nodes = plan_nodes(setup_.nodes, request_.removed, request_.added, setup_.hash());
  if (!nodes) {
    return nodes.error();
  }
  if (!setup_.nodes.empty() && !has_divided_rack(setup_.nodes) && has_divided_rack(*nodes) &&
      setup_.store != SetupStore::Memcached) {
    warnings_.emplace_back(kFirstSplitWarning);
  }
  setup_.nodes = std::move(*nodes);
  if (auto applied = apply_defaults(); !applied) {
    return applied;
  }
  if (setup_.ordering_datacenter.empty() && !setup_.nodes.empty()) {
    setup_.ordering_datacenter = setup_.nodes.front().datacenter;
  }
  if (setup_.orders_remote_writes && setup_.ordering_datacenter == ring::kLocalOrdering) {
    return files_error("--order-remote-writes needs an ordering datacenter other than 'local'");
  }
  if (std::error_code error; setup_.is_trial() && (setup_.home.empty() || !request_.from.empty())) {
    setup_.home = std::filesystem::absolute(request_.out, error);
  }
  if (setup_.has_passwords && setup_.home.find(' ') != std::string::npos) {
    return files_error(fmt::format(
        "a user's rule cannot name a password file in '{}'; choose a path without spaces",
        setup_.home));
  }
  const auto made = ring::Ring::make({.hash = setup_.hash()}, setup_.nodes);
  if (!made) {
    return made.error();
  }
  ring_ = *made;
  return check_setup(setup_);
}

base::Result<void> RingFiles::add_configurations() {
  const std::string seeds = seed_file_text(setup_);
  if (const auto parsed = ring::parse_seed_file(seeds); !parsed) {
    return parsed.error();
  }
  SharedSettings shared(earlier_, setup_);
  if (auto prepared = shared.prepare(); !prepared) {
    return prepared;
  }
  for (const ring::RingNode& node : setup_.nodes) {
    auto text = shared.node_text(node);
    if (!text) {
      return text.error();
    }
    NewFile file{host_file_name(node, kNodeFileName), std::move(*text)};
    if (std::string mistake = find_node_mistake(file, setup_.has_passwords); !mistake.empty()) {
      return files_error(std::move(mistake));
    }
    if (file.content.find(" order_remote_writes: false") != std::string::npos) {
      if (request_.setup.orders_remote_writes) {
        return files_error(fmt::format(
            "{} would have 'order_remote_writes: false'; remove that setting from {}, or from that "
            "file",
            file.name, kSharedFileName));
      }
      orders_remote_writes_ = false;
    }
    files_.push_back(std::move(file));
    files_.push_back({host_file_name(node, kSeedFileName), seeds});
  }
  shared_text_ = shared.shared_text();
  for (const auto* const texts : {&shared.replaced_edits(), &shared.kept_edits()}) {
    warnings_.insert(warnings_.end(), texts->begin(), texts->end());
  }
  return {};
}

base::Result<CertifiedKey> RingFiles::find_authority() const {
  if (!earlier_.setup.has_certificates() || request_.replaces_authority) {
    return make_ring_authority();
  }
  const base::Result<std::string> certificate = read_earlier("ca.crt");
  const base::Result<std::string> key = read_earlier("ca.key");
  if (!certificate || !key) {
    return certificate ? key.error() : certificate.error();
  }
  return CertifiedKey{.certificate = *certificate, .key = *key};
}

base::Result<void> RingFiles::add_certificates() {
  if (!setup_.has_certificates()) {
    return {};
  }
  const auto needs_certificate = [this](const ring::RingNode& node) {
    return !request_.is_update || request_.renews_certificates ||
           !earlier_.setup.has_certificates() ||
           !earlier_.node_files.contains(peer_address_of(node).host);
  };
  // The authority's key may be kept elsewhere while no certificate is due.
  if (std::ranges::none_of(setup_.nodes, needs_certificate)) {
    if (const auto certificate = read_earlier("ca.crt")) {
      add_everywhere({.name = "ca.crt", .content = *certificate});
    }
    return {};
  }
  const base::Result<CertifiedKey> authority = find_authority();
  if (!authority) {
    return authority.error();
  }
  files_.push_back({.name = "ca.key", .content = authority->key, .is_secret = true});
  add_everywhere({.name = "ca.crt", .content = authority->certificate});
  for (const ring::RingNode& node : setup_.nodes) {
    if (!needs_certificate(node)) {
      continue;
    }
    const base::Result<CertifiedKey> own = certify_node(*authority, peer_address_of(node).host);
    if (!own) {
      return own.error();
    }
    files_.push_back({.name = host_file_name(node, "node.crt"), .content = own->certificate});
    files_.push_back(
        {.name = host_file_name(node, "node.key"), .content = own->key, .is_secret = true});
  }
  return {};
}

base::Result<void> RingFiles::add_passwords() {
  const auto has = [](const RingSetup& setup, std::string_view name) {
    return setup.has_passwords || (setup.has_admin_token && name == "admin.pw");
  };
  for (const std::string name : {"app.pw", "admin.pw"}) {
    if (!has(setup_, name)) {
      continue;
    }
    const auto password = has(earlier_.setup, name) ? read_earlier(name) : make_password();
    if (!password) {
      return password.error();
    }
    add_everywhere({.name = name,
                    .content = password->ends_with('\n') ? *password : *password + "\n",
                    .is_secret = true});
  }
  return {};
}

base::Result<void> RingFiles::add_named_files() {
  for (const ring::RingNode& node : setup_.nodes) {
    const std::string directory = node_config_directory(setup_, node) + "/";
    const std::string text =
        std::ranges::find(files_, host_file_name(node, kNodeFileName), &NewFile::name)->content;
    for (std::size_t at = text.find(directory); at != std::string::npos;
         at = text.find(directory, at + 1)) {
      const std::size_t start = at + directory.size();
      const std::string name = text.substr(start, text.find_first_of(" \n\"',]}/", start) - start);
      const bool is_carried = std::ranges::any_of(
          kCarriedEndings, [&](std::string_view ending) { return name.ends_with(ending); });
      if (is_carried && name != "ca.key" && !name.starts_with("node.") &&
          !has_file(host_file_name(node, name))) {
        add_named_file(node, name);
      }
    }
  }
  return {};
}

/// The file comes from the top of the directory, from the node's own files, or from another host.
void RingFiles::add_named_file(const ring::RingNode& node, const std::string& name) {
  std::vector<std::string> sources = {name, host_file_name(node, name)};
  if (!earlier_.setup.nodes.empty() && shared_text_.find("/" + name) != std::string::npos) {
    sources.push_back(host_file_name(earlier_.setup.nodes.front(), name));
  }
  for (const std::string& source : sources) {
    if (const auto content = read_earlier(source)) {
      if (source == name && !has_file(name)) {
        files_.push_back({.name = name, .content = *content, .is_secret = true});
      }
      files_.push_back(
          {.name = host_file_name(node, name), .content = *content, .is_secret = true});
      return;
    }
  }
  const std::string warning = fmt::format(
      "the settings name the file {1}, which {0} lacks; put it there unless each host has it",
      request_.from, name);
  if (std::ranges::count(warnings_, warning) == 0) {
    warnings_.push_back(warning);
  }
}

/// The record follows the copies in `files_`, so an interrupted update leaves each copy with its
/// recorded content or with that of its original.
base::Result<void> RingFiles::record_copies() {
  std::string earlier;
  if (!request_.from.empty()) {
    const auto read = read_earlier(kCopiesFileName);
    earlier = read ? *read : "";
  }
  std::string record;
  for (const NewFile& file : files_) {
    if (file.name.contains('/') || file.name == "ca.key") {
      continue;
    }
    if (auto checked = check_copies_of(file, earlier); !checked) {
      return checked;
    }
    record += copy_record(file.name, file.content);
  }
  if (!record.empty()) {
    files_.push_back({.name = kCopiesFileName, .content = record, .is_secret = true});
  }
  return {};
}

/// The operator may have changed only the hosts' copies of a password, and the original would then
/// bring the revoked one back. A copy may differ from its original only if `record` shows that the
/// original is the one that has changed.
base::Result<void> RingFiles::check_copies_of(const NewFile& file,
                                              const std::string& record) const {
  for (const auto& [host, text] : earlier_.node_files) {
    const auto original = read_earlier(file.name);
    const auto copy = read_earlier(fmt::format("{}/{}", host, file.name));
    if (original && copy && text.contains("/" + file.name) && *copy != *original &&
        *copy != file.content && !record.contains(copy_record(file.name, *copy))) {
      return files_error(fmt::format(
          "{0}/{1} differs from {0}/{2}/{1}, which may be newer; copy the right one over the "
          "other, and do the same for each host",
          request_.from, file.name, host));
    }
  }
  return {};
}

base::Result<void> RingFiles::keep_deployments() {
  if (std::error_code error;
      request_.from.empty() || request_.is_update ||
      !std::filesystem::exists(request_.from + "/" + kDeploymentsFileName, error)) {
    return {};
  }
  auto list = read_earlier(kDeploymentsFileName);
  if (!list) {
    return list.error();
  }
  files_.push_back({.name = kDeploymentsFileName, .content = std::move(*list)});
  return {};
}

void RingFiles::add_everywhere(const NewFile& file) {
  files_.push_back(file);
  for (const ring::RingNode& node : setup_.nodes) {
    files_.emplace_back(file).name = host_file_name(node, file.name);
  }
}

bool RingFiles::has_file(const std::string& name) const {
  return std::ranges::find(files_, name, &NewFile::name) != files_.end();
}

/// The directory of a removed host stays, because in a trial it has that node's data.
base::Result<void> RingFiles::write_in_place() const {
  for (const auto& [host, text] : earlier_.node_files) {
    const std::string name = fmt::format("{}/{}", host, kNodeFileName);
    const std::string path = request_.out + "/" + name;
    std::error_code error;
    if (!has_file(name)) {
      std::filesystem::rename(path, path + ".removed", error);
    }
    if (error) {
      return base::Error::from_errno("cannot rename " + path, error.value());
    }
  }
  return update_directory(request_.out, files_);
}

}  // namespace kvferry::cli
