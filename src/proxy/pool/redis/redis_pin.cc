#include "proxy/pool/redis/redis_pin.h"

#include <array>
#include <string>
#include <utility>

#include "core/base/check.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/backend/redirect.h"
#include "proxy/pool/redis/database_numbers.h"
#include "proxy/pool/redis/fleet/displacement.h"
#include "proxy/pool/redis/redis_block.h"
#include "proxy/pool/redis/redis_pins.h"
#include "proxy/pool/redis/redis_scripts.h"
#include "proxy/pool/redis/resp3_upgrader.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::PinUse;
using call::ReplyPart;
using memcache::ReplyCode;
using redis::Request;

namespace {

constexpr std::string_view kAskId = "*2\r\n$6\r\nCLIENT\r\n$2\r\nID\r\n";
constexpr std::string_view kUnwatch = "*1\r\n$7\r\nUNWATCH\r\n";
constexpr std::string_view kDiscard = "*1\r\n$7\r\nDISCARD\r\n";
/// The shortest time between two reports of one pin to the control thread.
constexpr base::Millis kPinReportInterval{1000};

}  // namespace

RedisPin::RedisPin(RedisPins& home, const PoolContext& context, backend::Backend& lane)
    : home_(home),
      context_(context),
      lane_(lane),
      link_(*this, context.loop, backend::Link::Use::Pinned) {}

std::optional<call::FailureKind> RedisPin::take(PinUse use) {
  KVF_CHECK(phase_ == Phase::Idle);
  if (const auto refusal = link_.admit()) {
    go();
    return refusal;
  }
  phase_ = Phase::Held;
  use_ = use;
  wait_max_.reset();
  link_.follow_options();
  link_.set_reply_time(lane_.options().timeout.value_or(base::Millis(0)));
  return std::nullopt;
}

/// Returns false if it has answered `call` with a failure.
bool RedisPin::can_write(Call& call) {
  call.answerer = lane_.answerer();
  if (phase_ == Phase::Held && lane_.is_withheld()) {
    // Drop the pin, because a transaction must not continue after its WATCH was refused.
    drop(backend::kWithheld.detail);
    lane_.refuse(call, backend::kWithheld);
    return false;
  }
  // A lost connection is not reopened, because the client relies on its state.
  std::optional<call::FailureKind> refusal = call::FailureKind::Closed;
  if (phase_ == Phase::Held && link_.stage() != backend::Link::Stage::Down) {
    refusal = link_.admit();
  }
  if (refusal) {
    lane_.refuse(call, backend::Failure{.kind = *refusal, .error = 0, .may_have_run = false});
  }
  return !refusal;
}

void RedisPin::write(Call& call, std::string_view bytes) {
  lane_.stats().bytes_sent.add(bytes.size());
  link_.write(bytes);
  link_.commit(call);
}

void RedisPin::say(InternalCommand internal_command, std::string_view bytes) {
  Call& call = context_.calls.acquire();
  call.sink = this;
  call.origin.started = context_.loop.now();
  call.owner_index = static_cast<std::uint32_t>(internal_command);
  write(call, bytes);
}

void RedisPin::send(Call& call, const Request& request) {
  if (!can_write(call)) {
    return;
  }
  if (use_ == PinUse::Waiting) {
    begin_to_wait(redis::waiting_of(request.command, request.args));
  }
  note_effect(request);
  const std::string rewritten = reaches_other_databases(request.command)
                                    ? translate_databases(request, lane_.options().redis)
                                    : spell_out(request);
  write(Resp3Upgrader::over(context_, lane_, call, request),
        rewritten.empty() ? request.bytes : std::string_view(rewritten));
  if (use_ == PinUse::Waiting) {
    link_.set_reply_time(wait_max_.value_or(base::Millis(0)));
  }
}

/// Returns an EVALSHA rewritten as EVAL, or an empty string if `request` can be sent unchanged.
std::string RedisPin::spell_out(const Request& request) {
  if (scripts_ == nullptr || script_use(request.command) == ScriptUse::None) [[likely]] {
    return {};
  }
  scripts_->note(request);
  return scripts_->spell_out(request);
}

void RedisPin::note_effect(const Request& request) {
  const redis::CommandId command = request.command.id;
  const bool is_watch = command == redis::Id::Watch;
  if (is_watch || use_ == PinUse::Waiting || keys_.empty()) {
    keep_keys(request);
  }
  if (is_watch || command == redis::Id::Multi) {
    is_counted_on_ = true;
  }
  if (command == redis::Id::Select) {
    pending_cleanup_ = PendingCleanup::Close;
  } else if (pending_cleanup_ == PendingCleanup::Close) {
    return;
  } else if (command == redis::Id::Multi) {
    pending_cleanup_ = PendingCleanup::Discard;
  } else if (command == redis::Id::Exec) {
    is_counted_on_ = false;
    pending_cleanup_ = PendingCleanup::Unwatch;  // A failed EXEC may leave keys watched.
  } else if (is_watch && pending_cleanup_ == PendingCleanup::Nothing) {
    pending_cleanup_ = PendingCleanup::Unwatch;
  }
}

void RedisPin::keep_keys(const Request& request) {
  redis::KeyPlaces& places = home_.places();
  redis::find_keys(request.command, request.args, places);
  base::BlockPool& blocks = context_.loop.blocks();
  for (const redis::KeyPlace& place : places.all()) {
    const std::string_view key = request.args[place.index];
    const auto size = static_cast<std::uint32_t>(key.size());
    keys_.append(blocks, {reinterpret_cast<const char*>(&size), sizeof(size)});
    keys_.append(blocks, key);
  }
}

void RedisPin::begin_to_wait(const redis::Waiting& waiting) {
  const std::optional<base::Millis> timeout = lane_.options().timeout;
  if (waiting.time_max && timeout) {
    wait_max_ = *waiting.time_max + *timeout + kWaitGrace;
  }
  if (client_id_ == 0 && !std::exchange(is_asking_id_, true)) {
    say(InternalCommand::AskId, kAskId);
  }
}

void RedisPin::execute(Call& call, const redis::Block& block) {
  if (can_write(call)) {
    is_counted_on_ = false;
    SpelledBlock spelled;
    redis::Block run = block;
    if (scripts_ != nullptr && scripts_->spell_out(block, spelled)) {
      run.commands = spelled.commands;
      run.bytes = spelled.bytes;
    }
    RedisBlock::start(context_, {.lane = lane_, .link = link_, .pin = this},
                      Resp3Upgrader::over(context_, lane_, call, block), run);
  }
}

void RedisPin::unblock(Call& asker, call::Unblocking how) {
  const bool is_waiting = phase_ == Phase::Held && use_ == PinUse::Waiting && !link_.is_empty();
  if (is_waiting && client_id_ == 0 && is_asking_id_ && asker_ == nullptr) {
    asker_ = &asker;
    unblocking_ = how;
  } else if (is_waiting && client_id_ != 0) {
    const std::string id = std::to_string(client_id_);
    const std::array<std::string_view, 4> words = {
        "CLIENT", "UNBLOCK", id, how == call::Unblocking::Timeout ? "TIMEOUT" : "ERROR"};
    std::string bytes;
    resp::append_request(words, bytes);
    // Never reuse this connection. The blocking command may end by itself first, and CLIENT UNBLOCK
    // must not hit the next client's command.
    pending_cleanup_ = PendingCleanup::Close;
    lane_.forward(asker, bytes);
  } else {
    call::answer(asker, ":0\r\n", ReplyCode::Number);
  }
}

Flow RedisPin::on_reply(Call& call, const ReplyPart& part) {
  if (!part.is_last) {
    return Flow::Continue;
  }
  const auto internal_command = static_cast<InternalCommand>(call.owner_index);
  context_.calls.release(call);
  if (internal_command == InternalCommand::AskId) {
    take_id(part);
  } else if (memcache::is_error(part.code)) {
    link_.retire();  // The cleanup has failed, so the client's state is still there.
  }
  return Flow::Continue;
}

void RedisPin::take_id(const ReplyPart& part) {
  is_asking_id_ = false;
  std::string_view text = part.bytes;
  if (text.starts_with(':')) {
    text.remove_prefix(1);
    text.remove_suffix(2);
    if (!resp::read_integer(text, client_id_)) {
      client_id_ = 0;
    }
  }
  if (Call* const asker = std::exchange(asker_, nullptr); asker != nullptr) {
    unblock(*asker, unblocking_);
  }
}

void RedisPin::release() {
  if (phase_ == Phase::Lost) {
    phase_ = Phase::Leaving;
    if (link_.is_empty()) {
      go();
    }
    return;
  }
  end_use();
  phase_ = Phase::Leaving;
  if (use_ == PinUse::Waiting && !link_.is_empty()) {
    shut();  // The reply has no receiver, and the command must not consume other clients' data.
    return;
  }
  switch (std::exchange(pending_cleanup_, PendingCleanup::Nothing)) {
    case PendingCleanup::Nothing:
      break;
    case PendingCleanup::Unwatch:
      say(InternalCommand::Undo, kUnwatch);
      break;
    case PendingCleanup::Discard:
      say(InternalCommand::Undo, kDiscard);
      break;
    case PendingCleanup::Close:
      link_.retire();
      break;
  }
  if (link_.stage() == backend::Link::Stage::Down) {
    go();
  } else if (link_.is_empty()) {
    become_idle();
  }
}

/// Runs when the client has released the pin or lost it.
void RedisPin::end_use() {
  home_.on_let_go(*this, use_);
  keys_.clear();
  is_counted_on_ = false;
}

void RedisPin::become_idle() {
  phase_ = Phase::Idle;
  use_ = PinUse::Transaction;
  idle_since_ = context_.loop.now();
  home_.keep(*this);
}

void RedisPin::drop(std::string_view why) {
  why_dropped_ = why;
  if (use_ == PinUse::Waiting) {
    shut();
    return;
  }
  link_.retire();  // Outstanding calls still get their replies.
  on_closed_link();
}

void RedisPin::shut() {
  link_.retire();
  link_.shut(call::FailureKind::Draining);
  on_closed_link();
}

/// Runs when the connection is closed or can no longer be relied on.
void RedisPin::on_closed_link() {
  switch (phase_) {
    case Phase::Held:
      if (is_counted_on_) {
        stats().watch_lost.add(1);
      }
      end_use();
      phase_ = Phase::Lost;
      return;
    case Phase::Idle:
    case Phase::Leaving:
      go();
      return;
    case Phase::Lost:
    case Phase::Gone:
      return;
  }
}

void RedisPin::go() {
  unlink();
  phase_ = Phase::Gone;
  home_.reap_later();
}

std::string RedisPin::failure_line(const backend::Failure& failure) const {
  if (failure.kind == call::FailureKind::Timeout && failure.may_have_run &&
      use_ == PinUse::Waiting) {
    // Copying the options is acceptable here, because a server rarely overruns a blocking command's
    // timeout.
    backend::PoolOptions options = lane_.options();
    options.timeout = wait_max_;
    return backend::failure_line(options, lane_.server().label, failure);
  }
  if (failure.kind == call::FailureKind::Draining) {
    backend::Failure told = failure;
    told.detail = why_dropped_;
    return lane_.failure_line(told);
  }
  return lane_.failure_line(failure);
}

void RedisPin::on_link_proven() {
  home_.on_reached();
  lane_.on_link_proven();
}

void RedisPin::on_link_failed(const backend::Failure& failure) {
  const bool was_connecting = failure.kind == call::FailureKind::ConnectRefused ||
                              failure.kind == call::FailureKind::ConnectTimeout ||
                              failure.kind == call::FailureKind::Handshake;
  // The back-off covers all databases of the server, so a missing one must not start it.
  if (was_connecting && failure.refusal != backend::GreetingRefusal::Database) {
    home_.on_unreachable(lane_.options(), lane_.random());
  }
  lane_.on_link_failed(failure);
  on_closed_link();
}

/// A pool that follows failovers sees READONLY in the reply, and any other learns of it only here.
void RedisPin::on_error_reply(Call& /*call*/, std::string_view error) {
  const std::string_view refusal = backend::replica_refusal(error);
  if (!refusal.empty() && context_.loop.now() >= next_report_at_ &&
      displacement_of(options(), error) == Displacement::None) {
    next_report_at_ = context_.loop.now() + kPinReportInterval;
    report_displacement(context_, options(), lane_.server(), refusal);
  }
}

void RedisPin::on_link_empty(backend::Link& /*link*/) {
  if (link_.stage() == backend::Link::Stage::Down) {
    on_closed_link();
  } else if (phase_ == Phase::Leaving) {
    become_idle();
  }
}

}  // namespace kvferry::pool
