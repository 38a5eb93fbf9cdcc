#include "server/cli/ring/admin_token.h"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <fcntl.h>
#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>
#include <ranges>
#include <unistd.h>
#include <utility>
#include <vector>

#include "config/syntax/secret.h"
#include "core/base/fd.h"
#include "core/net/locality.h"
#include "ring/node/console_guard.h"

namespace kvferry::cli {
namespace {

/// The package's service runs as this user.
constexpr std::string_view kServiceAccount = "kvferry";

base::Result<std::string> read_token_file(const std::string& path) {
  return config::read_secret({.kind = config::Secret::Kind::File, .text = path});
}

bool is_in_group(const passwd& account, gid_t group) {
  int count = NGROUPS_MAX;
  std::vector<gid_t> groups(NGROUPS_MAX);
  const bool is_listed = getgrouplist(account.pw_name, account.pw_gid, groups.data(), &count) >= 0;
  groups.resize(is_listed ? static_cast<std::size_t>(count) : 0);
  return std::ranges::find(groups, group) != groups.end();
}

base::Error token_kept_back(std::string_view reason) {
  return {base::ErrorCode::Refused,
          fmt::format("the admin token was not sent, because {}", reason)};
}

}  // namespace

base::Result<AdminToken> AdminToken::read(const std::string& path) {
  auto text = read_token_file(path);
  if (!text) {
    return std::move(text).error();
  }
  AdminToken token;
  if (stat(path.c_str(), &token.file_) != 0) {
    return base::Error::from_errno(path, errno);
  }
  token.text_ = std::move(text).value();
  token.is_named_ = true;
  return token;
}

std::optional<AdminToken> AdminToken::find(std::string_view list) {
  for (const auto part : std::views::split(list, '\n')) {
    const std::string line(part.begin(), part.end());
    const std::size_t space = line.find(' ');
    // O_PATH neither wakes a device nor waits for a pipe, and it pins the file that is checked.
    // The files of /proc, some of which block their reader, have the size 0.
    const base::Fd file(open(line.substr(space + 1).c_str(), O_PATH | O_CLOEXEC));
    AdminToken token;
    if (!file.is_set() || fstat(file.get(), &token.file_) != 0 || !S_ISREG(token.file_.st_mode) ||
        token.file_.st_size == 0 || ring::file_identity(token.file_) != line.substr(0, space)) {
      continue;
    }
    if (auto text = read_token_file(fmt::format("/proc/self/fd/{}", file.get()))) {
      token.text_ = std::move(text).value();
      return token;
    }
  }
  return std::nullopt;
}

base::Result<void> AdminToken::check_receiver(int fd) const {
  if (!net::has_local_peer(fd)) {
    if (is_named_) {
      return {};
    }
    return token_kept_back(
        "the node is on another host; run the command there, or add --token-file");
  }
  const std::vector<uid_t> owners = net::listener_owners(fd);
  if (owners.empty()) {
    return token_kept_back("no account of this host listens on the port; check that the node runs");
  }
  for (const uid_t owner : owners) {
    if (!is_open_to(owner)) {
      return token_kept_back(fmt::format(
          "the port belongs to user {}, who has no access to the token's file; if that is the "
          "node's user, run the command as that user",
          owner));
    }
  }
  return {};
}

/// The mode bits for others do not count, because a directory may keep those accounts out.
bool AdminToken::is_open_to(uid_t account) const {
  if (account == 0 || account == geteuid() || account == file_.st_uid) {
    return true;
  }
  const passwd* const entry = getpwuid(account);  // NOLINT(concurrency-mt-unsafe): only one caller
  if (entry == nullptr) {
    return false;
  }
  // An operator may keep a private copy of the service's token.
  return (is_named_ && entry->pw_name == kServiceAccount) ||
         ((file_.st_mode & S_IRGRP) != 0 && is_in_group(*entry, file_.st_gid));
}

}  // namespace kvferry::cli
