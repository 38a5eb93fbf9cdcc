#include "ring/service/sessions/waiting_pin.h"

#include <memory>
#include <utility>

#include "core/protocol/redis_commands/reply_lifter.h"
#include "core/protocol/resp/words.h"
#include "ring/dynomite/failure.h"
#include "ring/engine/state/operation.h"
#include "ring/model/compound.h"
#include "ring/model/key_name.h"
#include "ring/service/hang_up.h"
#include "ring/service/sessions/blocking_form.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {
namespace {

/// A blocking command's timeout of this length or more counts as no timeout, because it could
/// overflow the clock.
constexpr std::chrono::years kBlockingTimeMax{100};

/// Returns the id of the first entry in a reply to XREVRANGE, or "0-0" if the reply has no entry.
std::string_view first_stream_id(std::string_view reply) {
  resp::ReplyCursor cursor(reply);
  std::int64_t entries = 0;
  std::int64_t fields = 0;
  std::string_view id;
  return cursor.array(entries) && cursor.array(fields) && cursor.text(id) ? id : "0-0";
}

/// For an XREADGROUP whose stream or group has vanished during the wait, replaces the store's error
/// with the error that Redis sends to a blocked client. The store's error would suggest that the
/// command was wrong from the start.
void explain_lost_group(std::string& reply) {
  if (reply.starts_with("-NOGROUP")) {
    reply = "-NOGROUP the consumer group this client was blocked on no longer exists\r\n";
  } else if (reply.starts_with("-WRONGTYPE")) {
    reply = "-UNBLOCKED the stream key no longer exists\r\n";
  }
}

}  // namespace

/// One blocking command in progress. Its WaitingPin and the callback of its batch in flight share
/// ownership of this object.
class BlockedCommand : public std::enable_shared_from_this<BlockedCommand> {
 public:
  BlockedCommand(const SessionContext& context, BlockedCommands& all, call::Call& call,
                 const redis::Request& request)
      : context_(context),
        all_(all),
        call_(&call),
        client_fd_(call.origin.client_fd),
        form_(request),
        database_(request.database),
        shape_(request.version == resp::Version::Two
                   ? nullptr
                   : &redis::shape_of(request.command, request.args)) {}

  void start(const Requester& requester) {
    for (std::string& key : form_.keys) {
      key = key_name(database_, key);
      names_.emplace_back(key);
    }
    const std::string_view error = context_.place(names_, requester, form_.queue.empty(), options_);
    if (!error.empty() || !form_.error.empty()) {
      finish({Outcome::Done,
              error.empty() ? std::string(form_.error) : '-' + std::string(error) + "\r\n"});
      return;
    }
    context_.hub.split_samples().note(SplitSample::Kind::Blocking,
                                      context_.host.coordinator().ring(), names_,
                                      context_.loop.now());
    if (form_.timeout && *form_.timeout < kBlockingTimeMax) {
      context_.loop.timers().arm(timer_, context_.loop.now() + *form_.timeout);
    }
    if (form_.last_ids.empty()) {
      wait();
    } else {
      find_last_ids();
    }
  }

  void unblock(call::Call& asker, call::Unblocking how) {
    if (is_ending_ || call_ == nullptr) {
      call::answer(asker, ":0\r\n", memcache::ReplyCode::Number);
      return;
    }
    asker_ = &asker;
    if (how == call::Unblocking::Error) {
      miss_ = "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n";
    }
    end();
  }

  void end() {
    is_ending_ = true;
    if (ticket_ != 0) {
      context_.port.end_wait(ticket_);
    }
  }

  void abandon() {
    if (call::Call* const call = std::exchange(call_, nullptr)) {
      waiter_->is_abandoned = true;
      end();
      ring::fail_call(*call, "kvferry: the blocking command was cancelled",
                      call::outcome_unknown(call::FailureKind::Down), true);
    }
  }

 private:
  using Next = void (BlockedCommand::*)(OperationResult&&);

  void submit(LogRequest::Kind kind, std::string_view command, Next next) {
    RequestBatch batch{.level = options_.level};
    add_request(batch, {.kind = kind, .keys = names_, .command = command});
    if (kind == LogRequest::Kind::Attempt) {
      waiter_->has_left = [fd = client_fd_] { return is_hung_up(fd); };
      waiter_->polls = form_.polls;
      batch.waiter = waiter_;
    }
    context_.port.submit(std::move(batch), [self = shared_from_this(), next](BatchResult&& result) {
      // The command cannot run, because a membership change has spread its keys over different key
      // ranges, which have separate leaders.
      if (result.stopped_at) {
        self->finish({Outcome::Done, '-' + std::string(ring::kApartRangesText) + "\r\n"});
        return;
      }
      (*self.*next)(std::move(unpack_results(result).front()));
    });
  }

  /// Looks up the last id of each stream for which XREAD has `$`. The command may be tried many
  /// times, and `$` must mean the same id in every attempt.
  void find_last_ids() {
    std::string parts;
    for (const auto& [key, id] : form_.last_ids) {
      std::string command;
      append_command(command, {"XREVRANGE", form_.words[key], "+", "-", "COUNT", "1"});
      const std::string name = key_name(database_, form_.words[key]);
      Encoder(parts).put(
          LogRequest{.keys = {name}, .command = command, .is_joined = !parts.empty()});
    }
    submit(LogRequest::Kind::Transaction, encode(Transaction{.parts = parts}),
           &BlockedCommand::on_last_ids);
  }

  void on_last_ids(OperationResult&& result) {
    if (result.outcome != Outcome::Done) {
      finish(std::move(result));
      return;
    }
    Decoder replies(result.reply);
    for (const auto& [key, id] : form_.last_ids) {
      std::string_view reply;
      if (!replies.get(reply) || is_redis_error(reply)) {
        finish({Outcome::Done, std::string(reply)});
        return;
      }
      form_.words[id] = first_stream_id(reply);
    }
    wait();
  }

  void wait() {
    const std::string command = form_.command();
    all_.waiting_.insert(this);
    ticket_ = context_.port.next_ticket();
    submit(LogRequest::Kind::Attempt,
           encode(Attempt{.ticket = ticket_,
                          .queue = form_.queue,
                          .awaited_keys = form_.awaited_keys,
                          .outlasts_wrong_type = form_.outlasts_wrong_type,
                          .command = command,
                          // After a lookup of `$`, XREAD already counts as blocked.
                          .is_repeated = !form_.last_ids.empty()}),
           &BlockedCommand::finish);
    if (is_ending_ || all_.is_interrupted_) {
      end();
    }
  }

  void finish(OperationResult&& result) {
    timer_.cancel();
    all_.waiting_.erase(this);
    const bool has_waited = waiter_->has_waited;
    const bool is_miss =
        Attempt{.outlasts_wrong_type = form_.outlasts_wrong_type, .is_repeated = has_waited}
            .is_miss(result.reply);
    if (asker_ != nullptr) {
      call::answer(*asker_, is_miss ? ":1\r\n" : ":0\r\n", memcache::ReplyCode::Number);
    }
    if (call_ == nullptr) {
      return;
    }
    if (is_miss && all_.is_interrupted_) {
      call::Call& call = *std::exchange(call_, nullptr);
      call.sink->on_reply(call, {.bytes = "-UNBLOCKED kvferry: this node is stopping\r\n",
                                 .code = memcache::ReplyCode::ServerError,
                                 .is_first = true,
                                 .is_last = true,
                                 .is_broken = true});
      return;
    }
    std::string reply = is_miss ? std::string(miss_) : std::move(result.reply);
    if (has_waited && resp::is_word(form_.words.front(), "xreadgroup")) {
      explain_lost_group(reply);
    }
    if (form_.needs_flat_reply) {
      reply = flat_pop_reply(reply);
    }
    if (shape_ != nullptr && result.outcome == Outcome::Done) {
      redis::ReplyLifter(*shape_).lift(std::exchange(reply, {}), reply);
    }
    answer_client(*std::exchange(call_, nullptr), Operation::Kind::Update, result.outcome, reply,
                  true);
  }

  const SessionContext& context_;
  BlockedCommands& all_;
  call::Call* call_;  // The client's call. Null once the call has been answered.
  int client_fd_;
  call::Call* asker_ = nullptr;
  BlockingForm form_;
  std::uint32_t database_;
  // The reply's type, for the conversion to RESP3. Null for a RESP2 client.
  const redis::ReplyShape* shape_;
  std::vector<std::string_view> names_;
  RequestBatcher::Options options_;
  std::string_view miss_ = "*-1\r\n";
  std::shared_ptr<RequestBatch::Waiter> waiter_ = std::make_shared<RequestBatch::Waiter>();
  std::uint64_t ticket_ = 0;
  net::Timer timer_{net::Timer::Callback::to<&BlockedCommand::end>(this)};
  bool is_ending_ = false;
};

void BlockedCommands::interrupt() {
  is_interrupted_ = true;
  while (!waiting_.empty()) {
    waiting_.extract(waiting_.begin()).value()->end();
  }
}

namespace {

/// The call::RedisPin that a client holds during one blocking command. Sending a reply may destroy
/// the pin, so each function keeps its own reference to the BlockedCommand.
class WaitingPin final : public call::RedisPin {
 public:
  WaitingPin(const SessionContext& context, BlockedCommands& all, const ring::LevelOverride& wanted)
      : context_(context), all_(all), wanted_(wanted) {}

  bool is_lost() const override { return false; }

  void send(call::Call& call, const redis::Request& request) override {
    const auto command = command_ = std::make_shared<BlockedCommand>(context_, all_, call, request);
    command->start({request.client_id, wanted_});
  }

  void execute(call::Call& call, const redis::Block& /*block*/) override {
    ring::reject_redis(call, "ERR kvferry: a blocked client cannot run a transaction");
  }

  void unblock(call::Call& asker, call::Unblocking how) override {
    if (const std::shared_ptr<BlockedCommand> command = command_) {
      command->unblock(asker, how);
    } else {
      call::answer(asker, ":0\r\n", memcache::ReplyCode::Number);
    }
  }

 private:
  ~WaitingPin() override {
    if (command_ != nullptr) {
      command_->abandon();
    }
  }

  const SessionContext& context_;
  BlockedCommands& all_;
  ring::LevelOverride wanted_;
  std::shared_ptr<BlockedCommand> command_;
};

}  // namespace

call::RedisPinPtr make_waiting_pin(const SessionContext& context, BlockedCommands& all,
                                   const ring::LevelOverride& wanted) {
  return call::RedisPinPtr(new WaitingPin(context, all, wanted));
}

}  // namespace kvferry::convergence
