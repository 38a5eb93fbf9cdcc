#include "server/runtime/pools/password_files.h"

#include <sys/stat.h>
#include <utility>
#include <vector>

#include "core/acl/password.h"

namespace kvferry::runtime {
namespace {

/// Returns each `redis_auth` that a listener asks of its clients.
std::vector<const config::Secret*> client_secrets_of(const config::Model& model) {
  std::vector<const config::Secret*> secrets;
  for (const config::PoolConfig& pool : model.pools) {
    if (!pool.listeners.empty() && !pool.is_ring() &&
        pool.options.redis.auth_mode != backend::AuthMode::Passthrough) {
      secrets.push_back(&pool.redis_auth);
    }
  }
  for (const config::RouteConfig& routes : model.process.routes) {
    secrets.push_back(&routes.redis_auth);
  }
  return secrets;
}

bool has_password(const config::Passwords& passwords, const std::string& password) {
  return passwords.current == password || passwords.previous == password;
}

}  // namespace

backend::Password PasswordFiles::follow(const std::string& path, const std::string& text) {
  File& file = files_[path];
  std::shared_ptr<backend::PasswordCell> cell = file.cell.lock();
  if (cell == nullptr) {
    cell = std::make_shared<backend::PasswordCell>(text);
  }
  cell->set(text);
  file.cell = cell;
  file.stamp = {};  // The file may have changed since `text` was read, so poll() reads it.
  file.failures = 0;
  return backend::Password(cell);
}

void PasswordFiles::follow_for_clients(const config::Model& model) {
  std::map<std::string, ClientPasswords> before;
  for (auto& [path, file] : files_) {
    before[path] = std::exchange(file.clients, std::nullopt).value_or(ClientPasswords());
  }
  for (const config::Secret* const secret : client_secrets_of(model)) {
    const auto written = config::read_passwords(*secret, model.process.secret_files);
    if (secret->kind != config::Secret::Kind::File || !written) {
      continue;
    }
    File& file = files_[secret->text];
    file.clients = ClientPasswords{.written = *written};
    file.stamp = {};
    const std::string replaced = std::exchange(before[secret->text].replaced, {});
    if (!replaced.empty() && !has_password(*written, replaced)) {
      log_.write(base::LogLevel::Notice, "pool",
                 "clients can no longer log in with the password that the file has replaced",
                 {{"file", secret->text}});
    }
  }
}

void PasswordFiles::describe(const std::string& path, front::RespOptions& options) const {
  const auto found = files_.find(path);
  if (found == files_.end()) {
    return;
  }
  const std::optional<ClientPasswords>& clients = found->second.clients;
  if (!clients) {
    return;
  }
  options.password = acl::PasswordHash::of(clients->written.current);
  const std::string& previous =
      clients->replaced.empty() ? clients->written.previous : clients->replaced;
  options.previous_password =
      previous.empty() ? std::nullopt : std::optional(acl::PasswordHash::of(previous));
}

bool PasswordFiles::poll() {
  std::erase_if(files_, [](const auto& entry) {
    return entry.second.cell.expired() && !entry.second.clients;
  });
  bool concerns_clients = false;
  for (auto& [path, file] : files_) {
    const std::optional<config::Passwords> written = read_if_changed(path, file);
    if (!written) {
      continue;
    }
    const std::shared_ptr<backend::PasswordCell> cell = file.cell.lock();
    bool has_changed = cell != nullptr && cell->set(written->current);
    if (std::optional<ClientPasswords>& clients = file.clients;
        clients && clients->written != *written) {
      change_for_clients(path, *clients, *written);
      has_changed = concerns_clients = true;
    }
    if (has_changed) {
      log_.write(base::LogLevel::Notice, "pool",
                 "a password file has changed; new connections use its content", {{"file", path}});
    }
  }
  return concerns_clients;
}

void PasswordFiles::change_for_clients(const std::string& path, ClientPasswords& clients,
                                       const config::Passwords& written) {
  const bool locks_out =
      written.previous.empty() && !has_password(clients.written, written.current);
  clients = {.written = written, .replaced = locks_out ? clients.written.current : std::string()};
  if (locks_out) {
    log_.write(base::LogLevel::Warning, "pool",
               "the file of redis_auth has lost the clients' password, which works only until the "
               "next reload or restart; to keep it for longer, add the line 'previous: PASSWORD'",
               {{"file", path}});
  }
}

std::optional<config::Passwords> PasswordFiles::read_if_changed(const std::string& path,
                                                                File& file) {
  struct stat status{};
  const bool exists = ::stat(path.c_str(), &status) == 0;
  if (exists && !S_ISREG(status.st_mode)) {
    return std::nullopt;  // Reading a pipe would consume it, so only a load does that.
  }
  const Stamp stamp = {static_cast<std::int64_t>(status.st_dev),
                       static_cast<std::int64_t>(status.st_ino), status.st_size,
                       status.st_ctim.tv_sec, status.st_ctim.tv_nsec};
  if (exists && stamp == file.stamp && file.failures == 0) {
    return std::nullopt;
  }
  base::Result<config::Passwords> written =
      config::read_passwords({config::Secret::Kind::File, path});
  if (!written) {
    if (++file.failures == kQuietPasswordPollsMax) {
      log_.write(base::LogLevel::Warning, "pool",
                 "cannot use a password file; new connections use its last content",
                 {{"error", written.error().text()}});
    }
    return std::nullopt;
  }
  file.stamp = stamp;
  file.failures = 0;
  return std::move(written).value();
}

}  // namespace kvferry::runtime
