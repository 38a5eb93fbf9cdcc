// PasswordFiles: keeps the passwords for servers, and those that `redis_auth` asks of clients,
// equal to the content of their files, so that neither a token nor a rotation needs a reload.
//
// Clients may send either password of a file. If a change leaves them none that they know, the
// replaced one also works until the next change or reload, and the log says how to keep it.
//
// It polls instead of using inotify, which misses changes on network file systems. While a file is
// missing, empty or unreadable, its last content stays in use.
//
// Threads: control.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "config/syntax/secret.h"
#include "core/base/log.h"
#include "proxy/backend/password.h"
#include "proxy/front/resp_options.h"

namespace kvferry::runtime {

/// A file is briefly unusable while it is replaced, so only this many failed polls in a row are
/// logged.
inline constexpr std::uint32_t kQuietPasswordPollsMax = 10;

class PasswordFiles {
 public:
  /// `log` must outlive this object.
  explicit PasswordFiles(base::Log& log) : log_(log) {}

  /// Returns a password that follows the file at `path`, from which `text` was just read. The
  /// passwords of one path are equal.
  backend::Password follow(const std::string& path, const std::string& text);
  /// Gives clients exactly the passwords that `model`, an accepted configuration, has read.
  void follow_for_clients(const config::Model& model);
  /// Sets the passwords that clients may send now, if they follow the file at `path`.
  void describe(const std::string& path, front::RespOptions& options) const;
  /// Reads the files that have changed, and forgets those that no password uses any longer. Returns
  /// whether the passwords of clients have changed.
  bool poll();

 private:
  /// The device, inode, size and change time of a file.
  using Stamp = std::array<std::int64_t, 5>;

  struct ClientPasswords {
    config::Passwords written{};
    std::string replaced{};  // The file has it no longer. It is empty beside `written.previous`.
  };

  struct File {
    std::weak_ptr<backend::PasswordCell> cell;  // Expired if no server gets the password.
    std::optional<ClientPasswords> clients;
    Stamp stamp{};  // When poll() last read it.
    std::uint32_t failures = 0;
  };

  /// Returns the file's content, unless it is unusable or has not been written since the last call.
  std::optional<config::Passwords> read_if_changed(const std::string& path, File& file);
  void change_for_clients(const std::string& path, ClientPasswords& clients,
                          const config::Passwords& written);

  base::Log& log_;
  std::map<std::string, File> files_;
};

}  // namespace kvferry::runtime
