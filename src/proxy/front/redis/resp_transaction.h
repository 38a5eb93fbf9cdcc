// RespTransaction implements MULTI, EXEC, DISCARD, WATCH and UNWATCH for one Redis client. It needs
// join(), execute() and pin() from the target.
//
// Commands after MULTI are buffered until EXEC. In TransactionMode::Session the backend queues them
// instead, from the first command with a key on.
//
//   queue:  Closed --MULTI--> Open --rejected command--> Failed    --EXEC, DISCARD--> Closed
//                               \----idle timeout------> Dropped  /
//
// WATCH, and queueing on the backend, bind the client to a pin: its own connection. The next
// transaction then runs on that pin or not at all.
//
//   pin:    none --WATCH, first key--> held --EXEC, DISCARD, UNWATCH--> none
//                                        \--idle timeout, HELLO--> abandoned --^
//
// Lifetime:  The connection outlives it.
// Threads:   It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/memory_budget.h"
#include "core/call/target.h"
#include "core/net/timer.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/front/redis/resp_connection.h"

namespace kvferry::front {

class RespTransaction {
 public:
  /// `keys` is scratch space, which the clients of a worker may share.
  /// It must outlive this object.
  RespTransaction(RespConnection& connection, redis::KeyPlaces& keys);

  /// Returns true between MULTI and EXEC or DISCARD.
  bool is_open() const { return queue_.phase != Phase::Closed; }
  /// Returns true if a queued command names a key.
  bool names_key() const { return queue_.names_key; }
  /// Returns true if the client holds a pin or has had to abandon it.
  bool is_bound() const { return pin_.held != nullptr || pin_.is_abandoned; }
  /// Returns true if the backend queues the commands, so that block() lacks some of them.
  bool is_queued_by_backend() const { return pin_.multi == BackendMulti::Accepted; }
  /// Returns the buffered commands, as views that are valid until the queue changes.
  redis::Block block() const;
  /// Returns the database of the last queued SELECT.
  std::optional<std::uint32_t> selected() const { return queue_.selected; }

  // These methods handle the current request. They answer it, send it or put it off.

  /// Returns true if a transaction has begun.
  bool multi(resp::ReplyWriter& reply);
  /// Returns true if `request` has joined the transaction, which must be open.
  bool queue(const redis::Request& request);
  /// Returns true if the caller must call execute(). Otherwise the transaction has ended and the
  /// reply is written. `is_permitted` is false if ACL rules no longer allow a queued command.
  bool check_exec(bool is_permitted, resp::ReplyWriter& reply);
  /// Sends the transaction with `call`, and ends it. Call it only if check_exec() has returned
  /// true. `name` is EXEC as the client has spelled it.
  void execute(call::Call& call, std::string_view name);
  void discard(resp::ReplyWriter& reply);
  void watch(const redis::Request& request);
  /// Forwards an ordinary command of a client for which is_bound() is true.
  void send(const redis::Request& request);
  /// Sends SELECT to the pin. Returns false, and does nothing, if there is no usable pin.
  bool select(RespConnection::Args args, std::uint32_t database);

  /// Makes EXEC refuse the open transaction, if there is one.
  void fail();
  /// Releases the pin, so that no key is watched.
  void unwatch();
  /// Ends the transaction and releases the pin.
  void reset();
  /// Releases a held pin, and keeps the next transaction from running.
  void abandon_pin();
  /// Call this with the last part of every reply.
  void on_reply(const call::Call& call, const call::ReplyPart& part);

 private:
  enum class Phase : std::uint8_t { Closed, Open, Failed, Dropped };
  /// The state of the MULTI that precedes the first command for the backend's queue.
  enum class BackendMulti : std::uint8_t { NotSent, Sent, Accepted, Refused };

  struct Queue {
    Phase phase = Phase::Closed;
    TransactionOptions options;  // As they were at MULTI.
    std::vector<redis::QueuedCommand> commands;
    std::string bytes;
    std::size_t size = 0;  // Both sizes include the commands that the backend queues.
    std::uint64_t size_bytes = 0;
    call::BlockPlace place;
    std::optional<std::uint32_t> selected;
    bool names_key = false;
  };
  struct Pin {
    call::RedisPinPtr held;
    const call::Target* target = nullptr;  // It is only compared, as a reload may replace it.
    call::BlockPlace place;                // Where the watched keys are.
    std::size_t watched_bytes = 0;         // The size of all WATCH requests.
    BackendMulti multi = BackendMulti::NotSent;
    std::string refusal;  // The error text of BackendMulti::Refused.
    bool is_abandoned = false;
    bool is_watching = false;  // A WATCH has succeeded.
    bool has_backlog = false;  // The backend has yet to receive the buffered commands.
  };
  /// A transaction that MONITOR shows with its reply, because only the reply says whether it ran.
  struct Monitored {
    const call::Call* call = nullptr;  // It is only compared.
    Queue queue;
    std::string exec_name;
  };

  redis::Block block_of(const Queue& queue) const;
  void show_monitored(const Monitored& monitored, const call::ReplyPart& part) const;
  bool is_pin_lost() const;
  bool acquire_pin(call::Call& call, const redis::Request& request);
  void forget_pin();
  void send_on_pin(call::Call& call, RespConnection::Args args);
  bool has_keys(const redis::Request& request);
  bool begin_on_backend(const redis::Request& request);
  std::string add(const redis::Request& request, bool is_for_backend);
  void drop_commands();
  Queue close_queue();
  void restart_timer();
  void on_idle();

  RespConnection& connection_;
  redis::KeyPlaces& keys_;
  Queue queue_;
  Pin pin_;
  base::SteppedCharge queue_charge_;
  base::SteppedCharge watch_charge_;
  std::unique_ptr<Monitored> monitored_;
  net::Timer idle_timer_;                   // For the open transaction, or else for WATCH.
  std::optional<std::uint32_t> selecting_;  // Takes effect if the outstanding call succeeds.
};

}  // namespace kvferry::front
