// Reads the access rules for Redis clients: command lists and ACL users.
// The read functions append to `out`, and report invalid entries to `reader`.
//
// Users come from `users` or from a Redis ACL file (`acl_file`), as lines of "user NAME RULE...".
// In `users`, a password may be a reference: ">file:/path" or ">env:NAME".
//
// Threads: one reader, one thread. load_users() and check_users() read files and the environment.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "config/keys/key_table.h"
#include "config/model.h"
#include "config/problem.h"
#include "core/acl/command_rules.h"
#include "core/acl/user_list.h"
#include "core/base/result.h"

namespace kvferry::config {

class Reader;
struct LoadState;

/// The maximum size of an ACL file.
inline constexpr std::size_t kUserFileBytesMax = std::size_t{4} << 20;

/// Reads `deny`, a list of commands and categories.
void read_denied_commands(const Value& value, Reader& reader, std::vector<std::string>& out);
/// Reads `allow`, which may name only administrative commands.
void read_open_commands(const Value& value, Reader& reader, std::vector<std::string>& out);
/// Reads `users`. An entry with an invalid rule is reported, but still appended.
void read_users(const Value& value, Reader& reader, std::vector<UserLine>& out);

/// Returns the ACL rules for `names`, a list that one of the functions above has read.
acl::CommandRules command_rules(const std::vector<std::string>& names);

/// Loads all users of a configuration.
base::Result<acl::UserList> load_users(const ProcessOptions& process);
/// Loads the users of an ACL file. The error names each invalid line.
base::Result<acl::UserList> load_user_file(const std::string& path);

/// Reports errors in the ACL file, unknown pools in users' rules, and bypassed logins. Call it
/// after all files are read, with `reads_files` false for texts in memory.
void check_users(const Model& model, bool reads_files, LoadState& state);

}  // namespace kvferry::config
