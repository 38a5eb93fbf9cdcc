#include "ring/node/console_guard.h"

#include <filesystem>
#include <fmt/format.h>
#include <sys/mman.h>
#include <system_error>
#include <unistd.h>
#include <utility>

namespace kvferry::ring {
namespace {

/// Returns no descriptor after a failure.
base::Fd private_memory_file(const std::string& content) {
  base::Fd file(memfd_create("admin-token", MFD_CLOEXEC));
  const bool is_written =
      file.is_set() && fchmod(file.get(), S_IRUSR) == 0 &&
      std::cmp_equal(write(file.get(), content.data(), content.size()), content.size());
  return is_written ? std::move(file) : base::Fd();
}

}  // namespace

std::string file_identity(const struct stat& file) {
  return fmt::format("{}:{}.{}", file.st_ino, file.st_ctim.tv_sec, file.st_ctim.tv_nsec);
}

ConsoleGuard::ConsoleGuard(admin::AdminServer& console) : console_(console) {
  console.add_route(
      "GET", kTokenFilesPath,
      [this](const http::Request&) { return http::Response{.body = list_files()}; },
      "where the `kvferry ring` commands on this host find the admin token");
}

void ConsoleGuard::apply(ConsoleProtection protection) {
  memory_file_ = protection.token.empty() ? base::Fd() : private_memory_file(protection.token);
  paths_.clear();
  std::error_code error;
  if (memory_file_.is_set()) {
    paths_.push_back(std::filesystem::canonical("/proc/self/fd", error) /
                     std::to_string(memory_file_.get()));
  }
  if (!protection.token_path.empty()) {
    paths_.push_back(std::filesystem::absolute(protection.token_path, error));
  }
  console_.set_token(std::move(protection.token));
  console_.set_tls(std::move(protection.tls));
  console_.set_data_has_passwords(protection.has_passwords);
}

std::string ConsoleGuard::list_files() const {
  std::string lines;
  for (const std::string& path : paths_) {
    if (struct stat file{}; stat(path.c_str(), &file) == 0) {
      lines += fmt::format("{} {}\n", file_identity(file), path);
    }
  }
  return lines;
}

}  // namespace kvferry::ring
