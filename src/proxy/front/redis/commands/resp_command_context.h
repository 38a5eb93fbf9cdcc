// The interface between a Redis connection and the commands that kvferry answers itself, such as
// CLIENT, ACL, CONFIG, INFO and KVFERRY. A handler reads the connection through a CommandContext
// and changes it only through a ConnectionControl.
//
// Lifetime:  A context is valid during one call of a handler. A handler that replies later copies
//            what it needs; `service`, `worker` and `options` outlive the deferred reply.
// Threads:   A handler runs on the worker that owns the connection.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/command.h"
#include "core/protocol/resp/reply_writer.h"
#include "proxy/front/redis/later_reply.h"
#include "proxy/front/redis/resp_access.h"
#include "proxy/front/session_host.h"

namespace kvferry::front {

class ClientInfo;

/// The words of a request, beginning with the command name.
using CommandArgs = std::span<const std::string_view>;

/// The argument of CLIENT REPLY.
enum class ReplyMode : std::uint8_t { On, Off, Skip };

/// The operations that a handler may perform on the connection that sent its command.
class ConnectionControl {
 public:
  /// Reserves the command's place in the order of replies. The handler writes no reply, and sees
  /// to it that the returned call is answered.
  virtual call::Call& defer_reply() = 0;
  /// Stops parsing until all outstanding requests are answered. Call it after defer_reply().
  virtual void hold_later_requests() = 0;
  /// Closes the connection after the reply to this command has been sent.
  virtual void close_after_reply() = 0;
  virtual void set_reply_mode(ReplyMode mode) = 0;
  /// Copies the current sizes of the input and output buffers to the client's ClientInfo.
  virtual void publish_buffer_sizes() = 0;
  /// Reloads the rules of the connection's user. Returns false if the user was deleted or has lost
  /// access to a subscribed channel.
  virtual bool revalidate_user() = 0;

  /// Returns "host:port" of the local end, or an empty string if it is unknown. This is a system
  /// call.
  virtual std::string local_address() const = 0;
  /// Returns the target to which the connection forwards requests.
  virtual call::Target& target() const = 0;
  /// Returns a function that looks up the target anew, for work that may outlast a reload or the
  /// connection. That function returns null if the pool has been removed.
  virtual std::function<call::Target*()> target_finder() const = 0;

 protected:
  ~ConnectionControl() = default;
};

/// The state of the connection that sent a command, and the services of its worker.
struct CommandContext {
  const SessionHost& service;
  const ServiceContext& worker;
  const RespOptions& options;
  const RespAccess& access;
  ClientInfo& client_info;
  resp::Version version;
  std::uint32_t database;
  bool is_subscribed;
  bool is_auth_passthrough;  // The backends authenticate the client; kvferry has no users for it.
  ConnectionControl& connection;

  Reach reach() const { return service.reach_of(is_auth_passthrough ? nullptr : &access.user()); }

  /// Like ConnectionControl::defer_reply(), for a reply that another thread may complete.
  std::shared_ptr<LaterReply> defer_to_any_thread() const {
    return std::make_shared<LaterReply>(connection.defer_reply(), worker.loop.mailbox());
  }
};

/// Whether a Lua hook that has intercepted a command may ask for kvferry's own reply to it. A
/// handler that defers its reply or changes the connection must not allow that.
enum class HookAccess : std::uint8_t { Denied, Allowed };

/// Binds a command to the function that answers it.
struct CommandHandler {
  redis::CommandId command{};
  /// Writes one reply or defers it. The caller has checked the arity and the permissions.
  void (*run)(const CommandContext& context, CommandArgs args, resp::ReplyWriter& reply) = nullptr;
  HookAccess hook_access = HookAccess::Denied;
};

}  // namespace kvferry::front
