// The ACL subcommands. The acl module parses the rules and formats the replies; these handlers
// apply the changes to open connections.
#include <memory>
#include <string>

#include "core/acl/acl_replies.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/words.h"
#include "proxy/front/redis/client_registry.h"
#include "proxy/front/redis/commands/resp_handlers.h"
#include "proxy/front/redis/resp_access.h"
#include "proxy/front/redis/resp_connection.h"

namespace kvferry::front {

using resp::is_word;
using resp::ReplyWriter;

namespace {

constexpr std::string_view kPoolRule = "pool=";

/// In passthrough mode the users are defined on the backends, which may differ from each other.
void acl_in_passthrough(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  if (is_word(args[1], "whoami")) {
    reply.bulk(context.client_info.texts().user);
  } else {
    reply.error(
        "ERR kvferry: the backends manage this pool's users; send ACL commands to them directly");
  }
}

/// Makes every connection of `user` check its rules again, and close if it has lost its access.
void revalidate_connections(const CommandContext& context, std::string_view user) {
  const auto follow_rules = [](RespConnection& client) { client.follow_rules(); };
  for (const auto& client_info : context.worker.clients->list()) {
    if (client_info.get() != &context.client_info && client_info->texts().user == user) {
      ClientInfo::post(client_info, follow_rules);
    }
  }
  if (context.access.user().name() == user && !context.connection.revalidate_user()) {
    context.connection.close_after_reply();
  }
}

/// Answers any subcommand that works on the user registry alone.
void acl_command(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  if (context.is_auth_passthrough) {
    acl_in_passthrough(context, args, reply);
    return;
  }
  acl::answer_acl(args,
                  {.registry = *context.worker.users,
                   .asker = context.access.user().name(),
                   .now = context.worker.loop.now()},
                  reply);
}

/// Returns false, and writes the error, if the users cannot be changed through this connection.
bool may_change_users(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  if (context.is_auth_passthrough) {
    acl_in_passthrough(context, args, reply);
    return false;
  }
  if (context.options.is_on_ring_node) {
    reply.error(
        "ERR kvferry: this would change the users of only one node; edit 'users' in the ring's "
        "shared.yml, or in each node's file, and deploy the change to all nodes");
    return false;
  }
  return true;
}

void acl_set_user(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  if (!may_change_users(context, args, reply)) {
    return;
  }
  for (const std::string_view rule : args.subspan(3)) {
    const bool is_pool = is_word(rule.substr(0, kPoolRule.size()), kPoolRule);
    const std::string pool(is_pool ? rule.substr(kPoolRule.size()) : std::string_view());
    if (!pool.empty() && context.worker.commands.redis_pool(pool) == nullptr) {
      reply.error("ERR kvferry: there is no pool '" + pool + "' of Redis servers");
      return;
    }
  }
  acl_command(context, args, reply);
  revalidate_connections(context, args[2]);
}

void acl_delete_users(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  if (!may_change_users(context, args, reply)) {
    return;
  }
  acl_command(context, args, reply);
  for (const std::string_view user : args.subspan(2)) {
    revalidate_connections(context, user);
  }
}

/// ACL LOAD and ACL SAVE run on the control thread, because a worker must not block on a file.
void acl_load_or_save(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  if (!may_change_users(context, args, reply)) {
    return;
  }
  const std::shared_ptr<LaterReply> later = context.defer_to_any_thread();
  context.connection.hold_later_requests();  // They must see the users that the file defines.
  const UserFileTask task = is_word(args[1], "load") ? UserFileTask::Load : UserFileTask::Save;
  context.worker.commands.run_user_file_task(task, later);
}

constexpr CommandHandler kAclHandlers[] = {
    {redis::Id::AclCat, acl_command, HookAccess::Allowed},
    {redis::Id::AclDeluser, acl_delete_users},
    {redis::Id::AclDryrun, acl_command},
    {redis::Id::AclGenpass, acl_command},
    {redis::Id::AclGetuser, acl_command},
    {redis::Id::AclHelp, acl_command},
    {redis::Id::AclList, acl_command},
    {redis::Id::AclLoad, acl_load_or_save},
    {redis::Id::AclLog, acl_command},
    {redis::Id::AclSave, acl_load_or_save},
    {redis::Id::AclSetuser, acl_set_user},
    {redis::Id::AclUsers, acl_command, HookAccess::Allowed},
    {redis::Id::AclWhoami, acl_command, HookAccess::Allowed},
};

}  // namespace

std::span<const CommandHandler> acl_handlers() {
  return kAclHandlers;
}

}  // namespace kvferry::front
