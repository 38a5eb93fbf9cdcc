// UserAccounts: the users of Redis clients, and the ACL file that may store them.
//
// Threads: control. Workers read and edit the users through registry().
#pragma once

#include <string>

#include "core/acl/user_registry.h"
#include "core/base/log.h"
#include "proxy/front/redis/client_registry.h"

namespace kvferry::runtime {

class UserAccounts {
 public:
  /// Both arguments must outlive this object.
  UserAccounts(front::ClientRegistry& clients, base::Log& log) : clients_(clients), log_(log) {}

  /// Replaces all users with those of a new configuration. `acl_file` is empty if it names none.
  void configure(acl::UserList users, std::string acl_file);
  /// Runs ACL LOAD and returns the RESP reply. After an error the users are unchanged.
  std::string load_file();
  /// Runs ACL SAVE and returns the RESP reply.
  std::string save_file();

  acl::UserRegistry& registry() { return users_; }

 private:
  void replace(acl::UserList users);

  front::ClientRegistry& clients_;
  base::Log& log_;
  acl::UserRegistry users_;
  std::string acl_file_;
};

}  // namespace kvferry::runtime
