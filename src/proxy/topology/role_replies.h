// Parses what a server reports about its own role and its replication.
//
// Source:  redis.io, the commands ROLE, HELLO and INFO.
// Threads: values and pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "proxy/topology/reply_value.h"

namespace kvferry::topology {

enum class Role : std::uint8_t { Primary, Replica };

/// Returns the commands that ask for the role. HELLO serves users who may not run ROLE.
std::vector<std::vector<std::string_view>> role_commands();
/// Takes the two replies to role_commands(). `hello` counts only if `role` is an error.
base::Result<Role> parse_role(const ReplyValue& role, const ReplyValue& hello);

struct ReplicationState {
  Role role = Role::Primary;
  bool is_link_up = false;
  bool is_loading = false;  // A replica is receiving or loading a full copy.
  bool has_data = false;    // A replica has completed a sync since its start.
  std::string history;      // The replication id. Offsets of different histories do not compare.
  std::uint64_t offset = 0;
};

/// Parses the reply to INFO replication.
base::Result<ReplicationState> parse_replication(const ReplyValue& reply);

/// Returns the availability zone in a reply to INFO server, or an empty text.
std::string parse_zone(const ReplyValue& reply);

}  // namespace kvferry::topology
