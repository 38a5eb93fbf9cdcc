// Reads who may do what: lists of commands, and users of Redis clients.
//
// Users stand in `users`, or in a file as servers have it (`acl_file`). Both hold lines of
// "user NAME RULE...". In `users` a password may stand elsewhere: ">file:/path", ">env:NAME".
//
// Threads: one reader, one thread. load_users() and check_users() read files and the environment.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "acl/command_rules.h"
#include "acl/user_list.h"
#include "base/result.h"
#include "config/keys/key_table.h"
#include "config/model.h"
#include "config/problem.h"

namespace kvferry::config {

class Reader;
struct LoadState;

/// Largest file of users that is read.
inline constexpr std::size_t kUserFileBytesMax = std::size_t{4} << 20;

/// Setter of `deny`: names of commands and categories.
void read_denied_commands(const Value& value, Reader& reader, std::vector<std::string>& out);
/// Setter of `allow`: as above, of commands that are for administrators otherwise.
void read_open_commands(const Value& value, Reader& reader, std::vector<std::string>& out);
/// Setter of `users`.
void read_users(const Value& value, Reader& reader, std::vector<UserLine>& out);

/// The rules that `names`, which were read above, make.
acl::CommandRules command_rules(const std::vector<std::string>& names);

/// All users of a configuration.
base::Result<acl::UserList> load_users(const ProcessOptions& process);
/// Those of a file alone. The error names each line that is wrong.
base::Result<acl::UserList> load_user_file(const std::string& path);

/// Looks at all users when everything is read: errors of their file and of pools that they name,
/// W42 to W44. `reads_files`: false for texts in memory.
void check_users(const Model& model, bool reads_files, LoadState& state);

}  // namespace kvferry::config
