#include "proxy/front/redis/resp_transaction.h"

#include <array>
#include <chrono>
#include <utility>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/front/redis/refusals.h"

namespace kvferry::front {

using call::Call;
using redis::Id;
using redis::Request;
using resp::ReplyWriter;

namespace {

constexpr std::string_view kRulesChanged =
    "EXECABORT Transaction discarded because of: NOPERM ACLs rules changed between the moment the "
    "transaction was accumulated and the EXEC call. This command is no longer allowed for the "
    "following reason: no permission to execute the command or subcommand";

constexpr std::string_view kNoRoomForTransaction =
    "OVERLOAD kvferry: the transaction does not fit in memory_limit now; send smaller ones, or "
    "raise the limit";
/// A larger queue gets its own mapping, of which only the used pages count. Growing it step by step
/// would leave as much again behind on the heap.
constexpr std::size_t kSmallQueueBytesMax = std::size_t{512} << 10;
constexpr std::size_t kLargeQueueBytes = std::size_t{64} << 20;
/// A store keeps this much for each watched key, and up to two copies of its name.
constexpr std::size_t kWatchBytes = 256;

/// Returns an error reply without its type byte and its line end.
std::string_view text_of(std::string_view line) {
  constexpr std::size_t kFrameBytes = 3;
  return line.size() < kFrameBytes ? std::string_view() : line.substr(1, line.size() - kFrameBytes);
}

}  // namespace

RespTransaction::RespTransaction(RespConnection& connection, redis::KeyPlaces& keys)
    : connection_(connection),
      keys_(keys),
      queue_charge_(connection.worker().budget),
      watch_charge_(connection.worker().budget),
      idle_timer_(net::Timer::Callback::to<&RespTransaction::on_idle>(this)) {}

redis::Block RespTransaction::block() const {
  return block_of(queue_);
}

redis::Block RespTransaction::block_of(const Queue& queue) const {
  return {.commands = queue.commands,
          .bytes = queue.bytes,
          .version = connection_.version(),
          .database = connection_.database()};
}

bool RespTransaction::multi(ReplyWriter& reply) {
  if (connection_.options().transactions.mode == TransactionMode::Off) {
    reply.error(command_refusal(redis::command(Id::Multi), connection_.options()));
    return false;
  }
  if (is_open()) {
    reply.error("ERR MULTI calls can not be nested");
    return false;
  }
  queue_.phase = Phase::Open;
  queue_.options = connection_.options().transactions;
  if (is_bound() && !is_pin_lost()) {  // EXEC reports a lost pin.
    queue_.place = pin_.place;
  }
  idle_timer_.cancel();
  restart_timer();
  connection_.client_info().note_queued(0);
  reply.simple("OK");
  return true;
}

bool RespTransaction::queue(const Request& request) {
  std::uint32_t database = 0;
  const bool is_select = request.command.id == Id::Select;
  std::string_view error =
      is_select ? connection_.read_database(request.args[1], database) : std::string_view();
  if (error.empty()) {
    error = connection_.target().join(request, queue_.place);
  }
  if (!error.empty()) {
    connection_.reject(request.command, error);
    return false;
  }
  // The first key selects the backend. Commands before it, or after a failure, are buffered.
  const bool is_for_backend = connection_.options().transactions.mode == TransactionMode::Session &&
                              queue_.phase == Phase::Open && !is_pin_lost() &&
                              (pin_.held != nullptr || has_keys(request));
  if (is_for_backend && !begin_on_backend(request)) {
    return false;
  }
  if (const std::string refusal = add(request, is_for_backend); !refusal.empty()) {
    connection_.reject(request.command, refusal);
    return false;
  }
  queue_.names_key = queue_.names_key || request.command.key_rule != redis::KeyRule::None;
  if (is_select) {
    queue_.selected = database;
  }
  if (!is_for_backend) {
    connection_.answer("+QUEUED\r\n");
    return true;
  }
  if (connection_.is_monitored()) {  // Buffered commands are shown at EXEC.
    connection_.request_log().monitor(request.command, request.args);
  }
  connection_.stats().resp.of(request.command.id).calls.add(1);
  pin_.held->send(connection_.make_call_for(request), request);
  return true;
}

/// Returns the error if `request` would exceed a limit.
std::string RespTransaction::add(const Request& request, bool is_for_backend) {
  if (queue_.phase == Phase::Dropped) {
    return {};
  }
  const std::uint64_t size_bytes = queue_.size_bytes + request.bytes.size();
  if (queue_.size >= queue_.options.commands_max || size_bytes > queue_.options.bytes_max) {
    return transaction_size_refusal(std::uint64_t{queue_.size} + 1, size_bytes, queue_.options);
  }
  // A failed transaction never runs, so its commands are only counted.
  if (!is_for_backend && queue_.phase == Phase::Open) {
    const std::size_t bytes = sizeof(redis::QueuedCommand) + request.bytes.size();
    if (!queue_charge_.may_add(bytes)) {
      connection_.stats().memory_refusals.add(1);
      return std::string(kNoRoomForTransaction);
    }
    queue_charge_.add(bytes);
    if (size_bytes > kSmallQueueBytesMax && queue_.bytes.capacity() < kLargeQueueBytes) {
      queue_.bytes.reserve(kLargeQueueBytes);
    }
    queue_.commands.push_back({.command = &request.command,
                               .arg_count = request.arg_count,
                               .begin = queue_.bytes.size(),
                               .size_bytes = request.bytes.size()});
    queue_.bytes.append(request.bytes);
  }
  restart_timer();
  queue_.size_bytes = size_bytes;
  connection_.client_info().note_queued(static_cast<std::int32_t>(++queue_.size));
  return {};
}

void RespTransaction::drop_commands() {
  std::vector<redis::QueuedCommand>().swap(queue_.commands);
  std::string().swap(queue_.bytes);
  queue_charge_.set(0);
}

/// The backend must accept MULTI before it receives `request`, which it would otherwise run at
/// once. Returns false if the request was put off or rejected.
bool RespTransaction::begin_on_backend(const Request& request) {
  if (pin_.multi == BackendMulti::NotSent && !connection_.has_outstanding()) {
    pin_.multi = BackendMulti::Sent;
    pin_.has_backlog = queue_.size != 0;
    Call& call = connection_.make_call(Id::Multi);
    call.quiet = call::Quiet::All;  // The client already has its reply to MULTI.
    if (acquire_pin(call, request)) {
      send_on_pin(call, std::array{redis::command(Id::Multi).name});
    }
  }
  if (pin_.multi == BackendMulti::Refused) {
    connection_.reject(request.command, pin_.refusal);
    return false;
  }
  if (pin_.multi != BackendMulti::Accepted) {
    connection_.put_off();
    return false;
  }
  if (std::exchange(pin_.has_backlog, false)) {
    redis::for_each_request(block(), [this](const Request& buffered) {
      Call& call = connection_.make_call_for(buffered);
      call.quiet = call::Quiet::All;
      pin_.held->send(call, buffered);
      return true;
    });
  }
  return true;
}

bool RespTransaction::check_exec(bool is_permitted, ReplyWriter& reply) {
  if (!is_open()) {
    reply.error("ERR EXEC without MULTI");
    return false;
  }
  if (queue_.phase == Phase::Dropped) {
    const auto idle = std::chrono::duration_cast<std::chrono::seconds>(
        connection_.options().transactions.idle_max.value_or(base::Millis(0)));
    reply.error("EXECABORT Transaction discarded because of: kvferry: idle for " +
                std::to_string(idle.count()) + " s");
  } else if (queue_.phase == Phase::Failed) {
    reply.error("EXECABORT Transaction discarded because of previous errors.");
  } else if (is_pin_lost() && pin_.is_watching) {
    reply.null_array();  // Nothing has run, so the client may retry.
  } else if (is_pin_lost()) {
    reply.error(
        "EXECABORT Transaction discarded because of: UNAVAIL kvferry: connection lost before the "
        "command was sent");
  } else if (!is_bound() && queue_.size == 0) {
    reply.array(0);
  } else if (!is_permitted) {
    reply.error(kRulesChanged);
  } else {
    return true;
  }
  reset();
  return false;
}

void RespTransaction::execute(Call& call, std::string_view name) {
  const Queue queue = close_queue();
  if (connection_.is_monitored()) [[unlikely]] {
    monitored_ = std::make_unique<Monitored>(
        Monitored{.call = &call, .queue = queue, .exec_name = std::string(name)});
  }
  if (queue.selected) {
    selecting_ = queue.selected;  // The database of later requests depends on the reply.
    connection_.hold_later_requests();
  }
  const bool is_pinned = is_bound();
  if (is_pinned && is_queued_by_backend()) {
    send_on_pin(call, std::array{redis::command(Id::Exec).name});
  } else {
    redis::Block block = block_of(queue);
    block.client_id = connection_.client_info().id();
    connection_.observe(call, block);
    if (is_pinned) {
      pin_.held->execute(call, block);
    } else {
      connection_.target().execute(call, block);
    }
  }
  if (is_pinned || monitored_ != nullptr) {  // MONITOR must show later requests after these.
    connection_.hold_later_requests();
  }
}

void RespTransaction::discard(ReplyWriter& reply) {
  if (!is_open()) {
    reply.error("ERR DISCARD without MULTI");
    return;
  }
  reset();
  reply.simple("OK");
}

void RespTransaction::watch(const Request& request) {
  const redis::Command& command = request.command;
  const TransactionOptions& options = connection_.options().transactions;
  call::BlockPlace place = pin_.place;
  const std::size_t bytes = 2 * request.bytes.size() + request.args.size() * kWatchBytes;
  if (options.mode == TransactionMode::Off) {
    connection_.reject(command, command_refusal(command, connection_.options()));
  } else if (is_open()) {
    connection_.answer("-ERR WATCH inside MULTI is not allowed\r\n");  // EXEC will still run.
  } else if (is_pin_lost()) {
    connection_.answer("+OK\r\n");  // The next transaction will not run anyway.
  } else if (const auto error = connection_.target().join(request, place); !error.empty()) {
    connection_.reject(command, error);
  } else if (pin_.watched_bytes + request.bytes.size() > options.bytes_max) {
    connection_.reject(
        command, transaction_size_refusal(0, pin_.watched_bytes + request.bytes.size(), options));
  } else if (!watch_charge_.may_add(bytes)) {
    connection_.stats().memory_refusals.add(1);
    connection_.reject(command, kNoRoomForTransaction);
  } else if (pin_.held == nullptr && connection_.has_outstanding()) {
    connection_.put_off();  // The client's earlier writes must not count as changes.
  } else {
    connection_.stats().resp.of(command.id).calls.add(1);
    Call& call = connection_.make_call_for(request);
    if (acquire_pin(call, request)) {
      pin_.place = place;
      pin_.watched_bytes += request.bytes.size();
      watch_charge_.add(bytes);
      restart_timer();
      pin_.held->send(call, request);
    }
  }
}

void RespTransaction::send(const Request& request) {
  // A pin leads to one backend, but a route may send a write to others as well.
  const bool needs_route =
      connection_.options().is_routed && !redis::is_always_read(request.command);
  const bool may_use_pin = has_keys(request) && !is_pin_lost() && !needs_route;
  call::BlockPlace place = pin_.place;
  const bool uses_pin = may_use_pin && connection_.target().join(request, place).empty();
  // Apart from a single key on another backend, a request may touch keys that are written through
  // the pin, so it must run alone.
  const bool runs_alone =
      !uses_pin && !(may_use_pin && request.command.routing == redis::Routing::SingleKey);
  if (runs_alone && connection_.has_outstanding()) {
    connection_.put_off();
    return;
  }
  if (!connection_.can_afford(request.command)) {
    return;
  }
  Call& call = connection_.make_call_for(request);
  if (uses_pin) {
    restart_timer();
    pin_.held->send(call, request);
    return;
  }
  call.origin.needs_primary = true;  // A transaction must not be based on a replica's older data.
  connection_.target().send(call, request);
  if (runs_alone) {
    connection_.hold_later_requests();
  }
}

bool RespTransaction::select(RespConnection::Args args, std::uint32_t database) {
  if (!is_bound() || is_pin_lost()) {
    return false;
  }
  selecting_ = database;
  send_on_pin(connection_.make_call(Id::Select), args);
  connection_.hold_later_requests();
  return true;
}

void RespTransaction::fail() {
  if (queue_.phase == Phase::Open) {
    queue_.phase = Phase::Failed;
    drop_commands();
  }
}

void RespTransaction::unwatch() {
  if (is_bound()) {
    forget_pin();
    connection_.hold_later_requests();
  }
}

void RespTransaction::reset() {
  close_queue();
  unwatch();
  forget_pin();  // A refused pin leaves its error behind, although the client is not bound.
}

void RespTransaction::abandon_pin() {
  if (pin_.held != nullptr) {
    pin_.held.reset();
    pin_.is_abandoned = true;
    watch_charge_.set(0);
  }
}

void RespTransaction::show_monitored(const Monitored& monitored,
                                     const call::ReplyPart& part) const {
  const RequestLog log = connection_.request_log();
  if (part.code == memcache::ReplyCode::Value || (part.failure && part.failure.may_have_run)) {
    log.monitor_transaction(block_of(monitored.queue));
  }
  log.monitor(redis::command(Id::Exec), std::array{std::string_view(monitored.exec_name)});
}

void RespTransaction::on_reply(const Call& call, const call::ReplyPart& part) {
  if (monitored_ != nullptr && monitored_->call == &call) [[unlikely]] {
    show_monitored(*std::exchange(monitored_, nullptr), part);
  }
  const redis::CommandId id = call.redis_command;
  const bool is_error = memcache::is_error(part.code);
  if (id == Id::Watch && !is_error) {
    pin_.is_watching = true;
  } else if (id == Id::Exec || (id == Id::Watch && !pin_.is_watching)) {
    forget_pin();  // After a failed first WATCH the client knows that nothing is watched.
  } else if (id == Id::Multi) {
    pin_.multi = is_error ? BackendMulti::Refused : BackendMulti::Accepted;
    pin_.refusal = is_error ? text_of(part.bytes) : std::string_view();
  }
  if (id == Id::Exec || id == Id::Select) {
    const auto success = id == Id::Exec ? memcache::ReplyCode::Value : memcache::ReplyCode::Ok;
    const std::optional<std::uint32_t> database = std::exchange(selecting_, std::nullopt);
    if (database && part.code == success) {
      connection_.set_database(*database);
    }
  }
}

bool RespTransaction::is_pin_lost() const {
  return pin_.is_abandoned ||
         (pin_.held != nullptr && (pin_.held->is_lost() || pin_.target != &connection_.target()));
}

/// Returns false if no pin is available. The target has then answered `call`.
bool RespTransaction::acquire_pin(Call& call, const Request& request) {
  if (pin_.held == nullptr) {
    pin_.held = connection_.target().pin(call, request, call::PinUse::Transaction);
    pin_.target = &connection_.target();
  }
  return pin_.held != nullptr;
}

void RespTransaction::forget_pin() {
  pin_ = {};
  watch_charge_.set(0);
  if (!is_open()) {
    idle_timer_.cancel();
  }
}

/// Sends the command of `call` with `args`.
void RespTransaction::send_on_pin(Call& call, RespConnection::Args args) {
  std::string bytes;
  resp::append_request(args, bytes);
  pin_.held->send(call, Request{.command = redis::command(call.redis_command),
                                .args = args,
                                .arg_count = static_cast<std::uint32_t>(args.size()),
                                .bytes = bytes,
                                .version = connection_.version(),
                                .database = connection_.database()});
}

bool RespTransaction::has_keys(const Request& request) {
  redis::find_keys(request.command, request.args, keys_);
  return !keys_.is_empty();
}

RespTransaction::Queue RespTransaction::close_queue() {
  idle_timer_.cancel();
  connection_.client_info().note_queued(-1);
  queue_charge_.set(0);
  return std::exchange(queue_, {});
}

void RespTransaction::restart_timer() {
  const auto idle_max = (is_open() ? queue_.options : connection_.options().transactions).idle_max;
  if (idle_max) {
    connection_.loop().timers().arm(idle_timer_, connection_.loop().now() + *idle_max);
  }
}

/// An idle client must not keep memory, or a backend connection that other clients need.
void RespTransaction::on_idle() {
  if (is_open()) {
    drop_commands();
    const Queue dropped = std::exchange(queue_, {});
    queue_.phase = Phase::Dropped;
    queue_.place = dropped.place;
    queue_.selected = dropped.selected;
    connection_.client_info().note_queued(0);
  } else if (connection_.has_outstanding()) {
    restart_timer();
    return;
  }
  abandon_pin();
}

}  // namespace kvferry::front
