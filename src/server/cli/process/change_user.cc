#include "server/cli/process/change_user.h"

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#include "server/cli/process/pid_file.h"

namespace kvferry::cli {

base::Result<void> change_user(const std::string& user, const std::string& pid_file) {
  if (user.empty() || geteuid() != 0) {
    return {};
  }
  const passwd* const entry = getpwnam(user.c_str());  // NOLINT(concurrency-mt-unsafe): no thread
  if (entry == nullptr) {
    return base::Error(base::ErrorCode::NotFound, "there is no user '" + user + "'");
  }
  if (entry->pw_uid == 0) {
    return {};
  }
  reserve_pid_file(pid_file, entry->pw_uid);
  if (setgroups(0, nullptr) != 0 || setgid(entry->pw_gid) != 0 || setuid(entry->pw_uid) != 0) {
    return base::Error(base::ErrorCode::System, "cannot switch to user '" + user + "'");
  }
  return {};
}

bool is_running_as(const std::string& user) {
  const passwd* const entry = getpwnam(user.c_str());  // NOLINT(concurrency-mt-unsafe): no thread
  return entry != nullptr && entry->pw_uid == geteuid();
}

}  // namespace kvferry::cli
