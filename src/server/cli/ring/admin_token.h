// AdminToken: a node's admin token in the hands of a command, and the rule for who may receive it.
//
// Any account can listen on the console's port while the node is down, and name any file as its
// token's. A token therefore goes to a port of this host only if the port's owner could have read
// it anyway. It goes to another host only if the operator has named its file.
//
// Threads: one.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <sys/stat.h>

#include "core/base/result.h"

namespace kvferry::cli {

class AdminToken {
 public:
  /// Reads the file that the operator has named.
  static base::Result<AdminToken> read(const std::string& path);
  /// Reads the first file of `list`, a console's answer at ring::kTokenFilesPath, that is on this
  /// host and open to this account.
  static std::optional<AdminToken> find(std::string_view list);

  bool is_named() const noexcept { return is_named_; }
  /// Returns the header line that carries the token.
  std::string field() const { return "Authorization: Bearer " + text_ + "\r\n"; }
  /// Fails unless the other end of the connected socket `fd` may receive the token.
  base::Result<void> check_receiver(int fd) const;

 private:
  bool is_open_to(uid_t account) const;

  std::string text_;
  struct stat file_{};
  bool is_named_ = false;
};

}  // namespace kvferry::cli
