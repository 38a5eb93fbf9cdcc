// ConsoleGuard gives a node's console the admin token, and tells the `kvferry ring` commands on
// this host in which files they can read it.
//
// The first of those files exists only in the node's memory, and has the token that is in force,
// wherever it came from. The kernel lets only root and the node's own account open it. The second
// is the configured file, if there is one.
//
// Threads: Only the control thread uses it.
#pragma once

#include <string>
#include <sys/stat.h>
#include <vector>

#include "core/admin/admin_server.h"
#include "core/base/fd.h"

namespace kvferry::ring {

/// Answers with one line for each file: its file_identity(), a space, and its path.
inline constexpr const char* kTokenFilesPath = "/token_files";

/// Returns a word that a program on another host, behind a tunnel, cannot know about a file here.
std::string file_identity(const struct stat& file);

struct ConsoleProtection {
  std::string token{};       // Empty if the node has none.
  std::string token_path{};  // Empty unless the token comes from a file.
  net::TlsContextPtr tls{};
  bool has_passwords = true;  // Whether the node's clients must log in.
};

class ConsoleGuard {
 public:
  /// Adds kTokenFilesPath. `console` must not answer requests after this object's end.
  explicit ConsoleGuard(admin::AdminServer& console);
  ConsoleGuard(const ConsoleGuard&) = delete;
  ConsoleGuard& operator=(const ConsoleGuard&) = delete;
  ~ConsoleGuard() = default;

  void apply(ConsoleProtection protection);

 private:
  std::string list_files() const;

  admin::AdminServer& console_;
  base::Fd memory_file_;
  std::vector<std::string> paths_;
};

}  // namespace kvferry::ring
