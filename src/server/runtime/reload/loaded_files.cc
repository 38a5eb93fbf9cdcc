#include "server/runtime/reload/loaded_files.h"

#include <filesystem>
#include <functional>
#include <system_error>

#include "config/syntax/secret.h"
#include "config/syntax/source.h"
#include "config/syntax/yaml_tree.h"
#include "core/base/whole_file.h"

namespace kvferry::runtime {
namespace {

/// Reading a pipe would take its content away from the next reload, so only regular files count.
std::optional<std::size_t> content_hash(const std::string& path) {
  if (std::error_code error; !std::filesystem::is_regular_file(path, error)) {
    return std::nullopt;
  }
  const base::Result<std::string> content = base::read_whole_file(path, config::kFileBytesMax);
  return content ? std::optional(std::hash<std::string>()(*content)) : std::nullopt;
}

}  // namespace

LoadedFiles::LoadedFiles(const Configuration& configuration, const TlsWatch& tls) {
  for (const std::string& path : configuration.files) {
    add(path);
  }
  for (const config::SecretUse& use : config::secrets_of(configuration.model)) {
    if (use.secret.kind == config::Secret::Kind::File && use.pool.empty()) {
      add(use.secret.text);
    }
  }
  for (const TlsWatch::Certificate& certificate : tls.certificates()) {
    add(certificate.validity.path);
  }
}

void LoadedFiles::add(const std::string& path) {
  hashes_.emplace_back(path, content_hash(path));
}

std::string LoadedFiles::find_changed() const {
  for (const auto& [path, hash] : hashes_) {
    if (content_hash(path) != hash) {
      return path;
    }
  }
  return {};
}

}  // namespace kvferry::runtime
