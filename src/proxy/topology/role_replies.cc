#include "proxy/topology/role_replies.h"

#include <cstddef>

#include "core/base/number_text.h"
#include "core/protocol/resp/reply_cursor.h"
#include "proxy/backend/greeting.h"

namespace kvferry::topology {
namespace {

constexpr std::size_t kInfoFieldBytesMax = 256;

base::Result<Role> role_named(std::string_view name) {
  if (name == "master" || name == "primary") {
    return Role::Primary;
  }
  if (name == "slave" || name == "replica") {
    return Role::Replica;
  }
  return bad_answer("it reports the role " + excerpt(name));
}

}  // namespace

std::vector<std::vector<std::string_view>> role_commands() {
  return {{"ROLE"}, {"HELLO", "2"}};
}

base::Result<Role> parse_role(const ReplyValue& role, const ReplyValue& hello) {
  if (!role.is_error()) {
    return role_named(role.item(0).text);
  }
  if (!hello.is_array()) {
    return bad_answer("it answered ROLE with " + excerpt(role.text));
  }
  return role_named(hello.field("role").text);
}

base::Result<ReplicationState> parse_replication(const ReplyValue& reply) {
  if (!reply.is_text()) {
    return bad_answer("it answered INFO with " + excerpt(reply.text));
  }
  const auto field = [&](std::string_view name) { return resp::info_field(reply.text, name); };
  const auto role = role_named(field("role"));
  if (!role) {
    return role.error();
  }
  const bool is_primary = *role == Role::Primary;
  return ReplicationState{
      .role = *role,
      .is_link_up = field("master_link_status") == "up",
      .is_loading = field("master_sync_in_progress") == "1",
      .has_data = backend::has_primary_data(reply.text),
      .history = std::string(field("master_replid").substr(0, kInfoFieldBytesMax)),
      .offset = base::to_number(field(is_primary ? "master_repl_offset" : "slave_repl_offset"))
                    .value_or(0)};
}

std::string parse_zone(const ReplyValue& reply) {
  return std::string(
      resp::info_field(reply.text, "availability_zone").substr(0, kInfoFieldBytesMax));
}

}  // namespace kvferry::topology
