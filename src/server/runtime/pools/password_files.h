// PasswordFiles: keeps the passwords for servers equal to the content of their files, so that a
// token which is replaced often needs no reload.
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
#include <string>

#include "core/base/log.h"
#include "proxy/backend/password.h"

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
  /// Reads the files that have changed, and forgets those that no password uses any longer.
  void poll();

 private:
  /// The device, inode, size and change time of a file.
  using Stamp = std::array<std::int64_t, 5>;

  struct File {
    std::weak_ptr<backend::PasswordCell> cell;
    Stamp stamp{};  // When poll() last read it.
    std::uint32_t failures = 0;
  };

  void refresh(const std::string& path, File& file, backend::PasswordCell& cell);

  base::Log& log_;
  std::map<std::string, File> files_;
};

}  // namespace kvferry::runtime
