#include "core/acl/denial.h"

namespace kvferry::acl {

std::string denial_error(Denial::Kind kind, std::string_view command) {
  switch (kind) {
    case Denial::Kind::None:
      return {};
    case Denial::Kind::Command:
      return std::string("NOPERM this user has no permissions to run the '")
          .append(command)
          .append("' command");
    case Denial::Kind::Database:
      return "NOPERM No permissions to access database";
    case Denial::Kind::Key:
      return "NOPERM this user has no permissions to access one of the keys used as arguments";
    case Denial::Kind::Channel:
      return "NOPERM this user has no permissions to access one of the channels used as arguments";
    case Denial::Kind::SortBy:
      return "ERR BY option of SORT denied due to insufficient ACL permissions.";
    case Denial::Kind::SortGet:
      return "ERR GET option of SORT denied due to insufficient ACL permissions.";
  }
  return {};
}

std::string dry_run_text(Denial::Kind kind, std::string_view object) {
  if (kind == Denial::Kind::Command) {
    return std::string("This user has no permissions to run the '")
        .append(object)
        .append("' command");
  }
  if (kind == Denial::Kind::Key || kind == Denial::Kind::Channel) {
    return std::string("This user has no permissions to access the '")
        .append(object)
        .append("' ")
        .append(denial_reason(kind));
  }
  if (kind == Denial::Kind::Database) {
    return "This user has no permissions to access the database";
  }
  return denial_error(kind, object);
}

std::string_view denial_reason(Denial::Kind kind) noexcept {
  switch (kind) {
    case Denial::Kind::Channel:
      return "channel";
    case Denial::Kind::Database:
      return "database";
    case Denial::Kind::None:
    case Denial::Kind::Command:
      return "command";
    case Denial::Kind::Key:
    case Denial::Kind::SortBy:
    case Denial::Kind::SortGet:
      break;
  }
  return "key";
}

}  // namespace kvferry::acl
