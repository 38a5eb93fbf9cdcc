// MULTI, EXEC and what comes between them.
#include "front/redis/resp_transaction.h"

#include <array>
#include <chrono>
#include <string>
#include <utility>

#include "front/redis/client_registry.h"
#include "front/redis/resp_client.h"
#include "front/redis/resp_pins.h"
#include "front/redis/resp_words.h"
#include "front/redis/tracking/resp_tracking.h"
#include "front/session.h"
#include "protocol/redis_commands/block_requests.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/request_writer.h"

namespace kvferry::front {

using call::Call;
using redis::Command;
using redis::Request;
using resp::ReplyWriter;
using Queueing = RespPins::Queueing;

namespace {

constexpr std::string_view kRulesChanged =
    "EXECABORT Transaction discarded because of: NOPERM ACLs rules changed between the moment the "
    "transaction was accumulated and the EXEC call. This command is no longer allowed for the "
    "following reason: no permission to execute the command or subcommand";

const Command& multi_command() {
  static const Command* const kMulti = redis::find_command("multi");
  return *kMulti;
}
const Command& select_command() {
  static const Command* const kSelect = redis::find_command("select");
  return *kSelect;
}

}  // namespace

void RespClient::multi(Args /*args*/, ReplyWriter& reply) {
  if (options().transactions.mode == TransactionMode::Off) {
    reply.error(refused_text(multi_command()));
    return;
  }
  if (transaction_ != nullptr) {
    reply.error("ERR MULTI calls can not be nested");
    return;
  }
  transaction_ = std::make_unique<RespTransaction>(
      session_.service_.context_.loop, options().transactions,
      net::Timer::Callback::to<&RespClient::drop_transaction>(this));
  if (pins_ != nullptr && pins_->is_bound()) {
    // A lost pin binds the transaction to nothing. EXEC reports the loss.
    transaction_->place() = has_lost_pin() ? call::BlockPlace{} : pins_->place;
    pins_->idle_timer.cancel();  // The transaction has one of its own.
  }
  if (tracking_ != nullptr) {
    tracking_->on_multi();
  }
  rules_at_multi_ = access_.changes();
  note_queued();
  reply.simple("OK");
}

void RespClient::discard(Args /*args*/, ReplyWriter& reply) {
  if (transaction_ == nullptr) {
    reply.error("ERR DISCARD without MULTI");
    return;
  }
  forget_transaction();
  reply.simple("OK");
}

void RespClient::queue(const Request& request) {
  std::uint32_t database = 0;
  const bool is_select = &request.command == &select_command();
  std::string_view misfit =
      is_select ? read_database(request.args[1], database) : std::string_view();
  if (misfit.empty()) {
    misfit = target().join(request, transaction_->place());
  }
  if (!misfit.empty()) {
    reject(request.command, misfit);
    return;
  }
  const bool is_for_server = is_queued_by_server(request);
  if (is_for_server && !open_queue(request)) {
    return;
  }
  if (is_for_server && pins_->queueing == Queueing::Refused) {
    reject(request.command, pins_->refusal);
    return;
  }
  if (is_for_server ? !transaction_->count(request.bytes.size())
                    : !transaction_->add(request.command, request.arg_count, request.bytes)) {
    reject(request.command, kTransactionTooLarge);
    return;
  }
  if (is_select) {
    transaction_->select(database);
  }
  if (tracking_ != nullptr) {
    tracking_->on_queued(request);
  }
  note_queued();
  if (is_for_server) {
    if (is_monitored()) {
      report(request.command, request.args);  // Those that are kept are shown when they run.
    }
    session_.service_.stats_->resp.of(request.command.id).calls.add(1);
    pins_->held->send(make_call(request), request);
  } else {
    answer(request.command, "+QUEUED\r\n");
  }
}

/// The first key tells which server it is. What comes before is kept, as is all that follows a
/// mistake.
bool RespClient::is_queued_by_server(const Request& request) {
  if (options().transactions.mode != TransactionMode::Session ||
      transaction_->phase() != RespTransaction::Phase::Open) {
    return false;
  }
  const RespPins& pins = this->pins();
  if (has_lost_pin()) {
    return false;  // EXEC tells.
  }
  redis::KeyPlaces& keys = session_.service_.resp_keys_;
  redis::find_keys(request.command, request.args, keys);
  return pins.held != nullptr || !keys.is_empty();
}

/// Makes sure that the server has answered MULTI before it gets `request`, which it would run
/// otherwise. False: that takes time, and the request comes again.
bool RespClient::open_queue(const Request& request) {
  RespPins& pins = *pins_;
  if (pins.queueing == Queueing::No) {
    if (has_outstanding()) {
      put_off();
      return false;
    }
    pins.queueing = Queueing::Asked;
    pins.owes_kept = transaction_->size() != 0;
    Call& call = make_call(multi_command());
    call.quiet = call::Quiet::All;  // The client has its answer already.
    if (pins.held != nullptr || hold_pin(call, request)) {
      send_word(call, multi_command());
    }
  }
  if (pins.queueing == Queueing::Asked) {
    put_off();
    return false;
  }
  if (pins.queueing == Queueing::Yes && std::exchange(pins.owes_kept, false)) {
    redis::for_each_request(transaction_->block(version_, database_), [this](const Request& kept) {
      Call& call = make_call(kept);
      call.quiet = call::Quiet::All;
      pins_->held->send(call, kept);
      return true;
    });
  }
  return true;
}

/// Sends a command without arguments to where the pin is.
void RespClient::send_word(Call& call, const Command& command) {
  const std::array<std::string_view, 1> args = {command.name};
  std::string bytes;
  resp::append_request(args, bytes);
  pins_->held->send(call, Request{.command = command,
                                  .args = args,
                                  .arg_count = 1,
                                  .bytes = bytes,
                                  .version = version_,
                                  .database = database_});
}

void RespClient::exec(Args /*args*/, ReplyWriter& reply) {
  if (transaction_ == nullptr) {
    reply.error("ERR EXEC without MULTI");
    return;
  }
  const std::unique_ptr<RespTransaction> transaction = std::move(transaction_);
  note_queued();
  const bool is_bound = pins_ != nullptr && pins_->is_bound();
  if (transaction->phase() == RespTransaction::Phase::Dropped) {
    const auto idle = std::chrono::duration_cast<std::chrono::seconds>(
        options().transactions.idle_max.value_or(base::Millis(0)));
    reply.error("EXECABORT Transaction discarded because of: kvferry: idle for " +
                std::to_string(idle.count()) + " s");
  } else if (transaction->phase() == RespTransaction::Phase::Failed) {
    reply.error("EXECABORT Transaction discarded because of previous errors.");
  } else if (is_bound && has_lost_pin() && pins_->is_watching) {
    reply.null_array();  // It has not run; to try again is right.
  } else if (is_bound && has_lost_pin()) {
    reply.error(
        "EXECABORT Transaction discarded because of: UNAVAIL kvferry: connection lost before the "
        "command was sent");
  } else if (!is_bound && transaction->size() == 0) {
    reply.array(0);
  } else if (!may_still_run(*transaction)) {
    reply.error(kRulesChanged);
  } else {
    execute(*transaction);
    return;
  }
  forget_pin();
}

void RespClient::execute(const RespTransaction& transaction) {
  Call& call = make_call(exec_command());
  if (tracking_ != nullptr) {
    tracking_->on_exec(call);
  }
  if (transaction.selected()) {
    // Which database what follows is for is not known before it is answered.
    selected_ = transaction.selected();
    session_.hold(Session::kBarrier);
  }
  const bool is_bound = pins_ != nullptr && pins_->is_bound();
  if (is_bound && pins_->queueing == Queueing::Yes) {
    send_word(call, exec_command());
    begin_lane();
    return;
  }
  redis::Block block = transaction.block(version_, database_);
  block.client_id = card_ == nullptr ? 0 : card_->id();
  keep_brief(call, block.bytes);
  if (observe::Sampler* const sampler = session_.service_.sampler_.get()) [[unlikely]] {
    sampler->observe(call, block);
  }
  for (const redis::QueuedCommand& queued : block.commands) {
    session_.service_.stats_->resp.of(queued.command->id).calls.add(1);
  }
  if (is_bound) {
    pins_->held->execute(call, block);
    begin_lane();
  } else {
    target().execute(call, block);
  }
}

/// SELECT of a client that watches keys: the connection on which it does has to follow.
void RespClient::select_at_pin(Args args, std::uint32_t database) {
  selected_ = database;
  session_.hold(Session::kBarrier);
  std::string bytes;
  resp::append_request(args, bytes);
  pins_->held->send(make_call(select_command()), Request{.command = select_command(),
                                                         .args = args,
                                                         .arg_count = 2,
                                                         .bytes = bytes,
                                                         .version = version_,
                                                         .database = database_});
}

/// SELECT, or EXEC of a transaction with SELECT inside, was answered: when it has run, so has that.
void RespClient::take_selected(const Call& call, memcache::ReplyCode code) {
  const bool is_exec = call.redis_command == exec_command().id;
  if (!is_exec && call.redis_command != select_command().id) {
    return;
  }
  const std::optional<std::uint32_t> database = std::exchange(selected_, std::nullopt);
  if (database && code == (is_exec ? memcache::ReplyCode::Value : memcache::ReplyCode::Ok)) {
    set_database(*database);
  }
}

/// The client has been silent for too long within its transaction.
void RespClient::drop_transaction() {
  transaction_->drop();
  note_queued();
  if (pins_ != nullptr && pins_->is_bound()) {
    forgo_pin();
  }
}

void RespClient::forget_transaction() {
  transaction_.reset();
  note_queued();
  forget_pin();
}

void RespClient::note_queued() {
  if (card_ != nullptr) {
    card_->note_queued(transaction_ == nullptr ? -1
                                               : static_cast<std::int32_t>(transaction_->size()));
  }
}

}  // namespace kvferry::front
