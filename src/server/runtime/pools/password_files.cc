#include "server/runtime/pools/password_files.h"

#include <sys/stat.h>

#include "config/syntax/secret.h"

namespace kvferry::runtime {

backend::Password PasswordFiles::follow(const std::string& path, const std::string& text) {
  File& file = files_[path];
  std::shared_ptr<backend::PasswordCell> cell = file.cell.lock();
  if (cell == nullptr) {
    cell = std::make_shared<backend::PasswordCell>(text);
  }
  cell->set(text);
  file = {.cell = cell};  // The file may have changed since `text` was read, so poll() reads it.
  return backend::Password(cell);
}

void PasswordFiles::poll() {
  std::erase_if(files_, [](const auto& entry) { return entry.second.cell.expired(); });
  for (auto& [path, file] : files_) {
    if (const std::shared_ptr<backend::PasswordCell> cell = file.cell.lock()) {
      refresh(path, file, *cell);
    }
  }
}

void PasswordFiles::refresh(const std::string& path, File& file, backend::PasswordCell& cell) {
  struct stat status{};
  const bool exists = ::stat(path.c_str(), &status) == 0;
  if (exists && !S_ISREG(status.st_mode)) {
    return;  // Reading a pipe would consume it, so only a load does that.
  }
  const Stamp stamp = {static_cast<std::int64_t>(status.st_dev),
                       static_cast<std::int64_t>(status.st_ino), status.st_size,
                       status.st_ctim.tv_sec, status.st_ctim.tv_nsec};
  if (exists && stamp == file.stamp && file.failures == 0) {
    return;
  }
  const base::Result<std::string> text = config::read_secret({config::Secret::Kind::File, path});
  if (!text) {
    if (++file.failures == kQuietPasswordPollsMax) {
      log_.write(base::LogLevel::Warning, "pool",
                 "cannot use a password file; new connections send its last content",
                 {{"error", text.error().text()}});
    }
    return;
  }
  file.stamp = stamp;
  file.failures = 0;
  if (cell.set(*text)) {
    log_.write(base::LogLevel::Notice, "pool",
               "a password file has changed; new connections send its content", {{"file", path}});
  }
}

}  // namespace kvferry::runtime
