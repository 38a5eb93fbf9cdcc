#include "store/local/redis_store_target.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "core/base/check.h"
#include "core/call/client_rules.h"
#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/redis_commands/selection.h"
#include "core/request/redis_answers.h"
#include "store/local/redis/script_storage.h"
#include "store/local/store_transfers.h"
#include "store/script/runner.h"

namespace kvferry::local {

namespace {

const StoreClock& default_store_clock() {
  static const StoreClock kClock;
  return kClock;
}

void write_unknown_command(std::span<const std::string_view> args, resp::ReplyWriter& reply) {
  std::string error;
  redis::append_unknown_command(args, error);
  reply.error(error);
}

/// Passes on each request of `block` with the database that the SELECTs before it have chosen.
template <typename Use>
void for_each_in_its_database(const redis::Block& block, Use use) {
  std::uint32_t database = block.database;
  redis::for_each_request(block, [&](redis::Request request) {
    request.database = database;
    use(request);
    const std::uint32_t next = redis::database_after(request.command, request.args, database);
    database = next < base::kStoreDatabases ? next : database;
    return true;
  });
}

/// The keys that a client watches.
class StorePin final : public call::RedisPin {
 public:
  explicit StorePin(RedisStoreTarget& target) : target_(target) {}

  bool is_lost() const override { return false; }
  void send(call::Call& call, const redis::Request& request) override {
    if (request.command.id == redis::Id::Watch) {
      target_.watch(request, watches_);
      call::answer(call, "+OK\r\n", memcache::ReplyCode::Ok);
    } else {
      target_.send(call, request);
    }
  }
  void execute(call::Call& call, const redis::Block& block) override {
    // The client may release this pin during the call.
    target_.execute_if_same(call, block, watches_);
  }
  void unblock(call::Call& asker, call::Unblocking /*how*/) override {
    call::answer(asker, ":0\r\n", memcache::ReplyCode::Number);
  }

 private:
  ~StorePin() override { target_.unwatch(watches_); }

  RedisStoreTarget& target_;
  RedisStoreTarget::Watches watches_;
};

}  // namespace

struct RedisStoreTarget::Scripts {
  Scripts(script::Shared* shared, std::size_t item_bytes_max)
      : runner(shared == nullptr ? own : *shared, item_bytes_max),
        limit_log(shared == nullptr ? nullptr : shared->log) {}

  script::Shared own;
  script::Runner runner;
  script::LimitLog limit_log;
  std::string messages;
  std::string value;
  script::TransactionBudget* transaction = nullptr;
};

RedisStoreTarget::RedisStoreTarget(store::Store& store, const base::MemoryBudget& budget,
                                   StoreHub* hub, const StoreClock* clock, StoreCommandStats* stats,
                                   script::Shared* scripts)
    : store_(store),
      budget_(budget),
      clock_(clock == nullptr ? default_store_clock() : *clock),
      commands_(store, stats),
      hub_(hub),
      scripts_(std::make_unique<Scripts>(scripts, store.config().item_bytes_max)) {}

RedisStoreTarget::~RedisStoreTarget() = default;

call::Failure RedisStoreTarget::run(const call::Origin& origin, const redis::Request& request,
                                    std::int64_t now_ms, resp::ReplyWriter& reply) {
  if (hub_ != nullptr && (request.command.flags & redis::kPubSub) != 0) [[unlikely]] {
    return hub_->run(request.command, request.args, reply);
  }
  const std::size_t reply_at = reply_.size();
  const StoreCommands::Outcome outcome =
      commands_.run(request.args, request.database, now_ms, reply);
  if (outcome == StoreCommands::Outcome::Answered) [[likely]] {
    return {};
  }
  if (outcome == StoreCommands::Outcome::Refused) {
    scripts_->limit_log.write(std::string_view(reply_).substr(reply_at));
    commands_.drop_overwritten(request.args, request.database, now_ms);
    return call::not_sent(call::FailureKind::Rejected);
  }
  if (outcome == StoreCommands::Outcome::Script) {
    run_script(origin, request.args, request.database, now_ms, reply, reply_);
  } else {
    write_unknown_command(request.args, reply);
  }
  return {};
}

void RedisStoreTarget::run_script(const call::Origin& origin,
                                  std::span<const std::string_view> args, std::uint32_t database,
                                  std::int64_t now_ms, resp::ReplyWriter& reply,
                                  std::string& text) {
  using Outcome = script::Runner::Outcome;
  Scripts& scripts = *scripts_;
  const script::Caller caller{
      .is_ring = origin.is_from_engine,
      .database = database,
      .version = reply.version(),
      .rules = call::script_rules_of(origin),
      .subscriptions = hub_ == nullptr ? nullptr : hub_->shared_counts().get(),
      .messages = &scripts.messages,
      .transaction = scripts.transaction};
  const std::size_t begin = text.size();
  {
    ScriptStorage storage(store_, commands_, now_ms, scripts.value);
    storage.hold(script::Runner::declared_keys(args), database);
    Outcome outcome = scripts.runner.run(args, caller, storage, text);
    if (outcome == Outcome::Interrupted) {
      storage.hold_all();
      outcome = scripts.runner.run(args, caller, storage, text);
    }
    KVF_CHECK(outcome != Outcome::Interrupted);
  }
  if (begin != 0 && begin > reply_bytes_max()) [[unlikely]] {
    text.resize(begin);
    reply.bulk({});  // This marks the transaction's reply as cut.
  }
  if (scripts.value.capacity() > kRedisReplyBytesKept) [[unlikely]] {
    std::string().swap(scripts.value);
  }
  if (!scripts.messages.empty()) [[unlikely]] {
    const std::string messages = std::exchange(scripts.messages, {});
    if (hub_ != nullptr) {
      hub_->publish_all(messages);
    }
  }
}

void RedisStoreTarget::send(call::Call& call, const redis::Request& request) {
  resp::ReplyWriter reply = begin_reply(request.version);
  call::Failure failure = call::not_sent(call::FailureKind::Rejected);
  if (request.database >= base::kStoreDatabases) [[unlikely]] {
    reply.error(base::kNoDatabaseError);
  } else if (request.is_complete()) {
    commands_.lend_pieces(request.command.id == redis::Id::Get);
    failure = run(call.origin, request, clock_.now_ms(), reply);
    commands_.lend_pieces(false);
    if (commands_.lent_pieces() && offer_lent_pieces(call)) [[unlikely]] {
      call::end_runs(call, memcache::ReplyCode::Value);
      return;
    }
  } else {
    reply.error("ERR kvferry: the store takes no value that is streamed");
  }
  answer(call, reply, failure);
}

bool RedisStoreTarget::offer_lent_pieces(call::Call& call) {
  store::ItemRef pieces = std::move(commands_.lent_pieces());
  const std::string_view head = std::string_view(reply_).substr(0, reply_.find('\n') + 1);
  const std::string_view tail = std::string_view(reply_).substr(head.size());
  if (offer_pieces(call, head, pieces, {tail})) {
    return true;
  }
  std::size_t bytes = reply_.size();
  for (const store::Piece* piece = pieces.peek(); piece != nullptr; piece = piece->next) {
    bytes += store::kPieceBytes;
  }
  std::string whole;
  whole.reserve(bytes);
  pieces.append_to(whole.append(head));
  reply_.swap(whole.append(tail));
  return false;
}

std::string_view RedisStoreTarget::run_now(std::span<const std::string_view> args,
                                           std::uint32_t database, std::int64_t now_ms,
                                           std::string& text) {
  text.clear();
  resp::ReplyWriter reply(resp::Version::Two, text);
  reply.set_limit(reply_bytes_max());
  const StoreCommands::Outcome outcome = commands_.run(args, database, now_ms, reply);
  if (outcome == StoreCommands::Outcome::Script) {
    run_script({.is_from_engine = true}, args, database, now_ms, reply, text);
  } else if (outcome == StoreCommands::Outcome::Unknown) {
    write_unknown_command(args, reply);
  } else if (outcome == StoreCommands::Outcome::Refused) {
    commands_.drop_overwritten(args, database, now_ms);
  }
  if (reply.is_cut()) [[unlikely]] {
    text.clear();
    reply.error(cut_reply_error());
  }
  return text;
}

void RedisStoreTarget::execute(call::Call& call, const redis::Block& block) {
  execute_if_same(call, block, {});
}

void RedisStoreTarget::execute_if_same(call::Call& call, const redis::Block& block,
                                       const Watches& watches) {
  if (block.database >= base::kStoreDatabases) [[unlikely]] {
    request::refuse_redis(call, base::kNoDatabaseError);
    return;
  }
  resp::ReplyWriter reply = begin_reply(block.version);
  store::ShardSet shards;
  for (const store::KeyWatch& watch : watches) {
    shards.add(watch.key());
  }
  for_each_in_its_database(block, [&](const redis::Request& request) {
    commands_.add_shards(request.args, request.database, shards);
    if (request.command.key_rule == redis::KeyRule::Script) [[unlikely]] {
      shards.add_all();  // The script may use keys that it has not declared.
    }
  });
  {
    const store::StoreHold hold(store_, shards);
    const std::int64_t now = clock_.now_ms();
    const bool has_changed = std::ranges::any_of(watches, [&](const store::KeyWatch& watch) {
      return store_.has_changed(watch, base::Instant::from_millis(now));
    });
    if (has_changed) {
      reply.null_array();
    } else {
      script::TransactionBudget script_budget;
      scripts_->transaction = &script_budget;
      reply.array(block.commands.size());
      for_each_in_its_database(
          block, [&](const redis::Request& request) { run(call.origin, request, now, reply); });
      scripts_->transaction = nullptr;
    }
  }
  answer(call, reply);
}

call::RedisPinPtr RedisStoreTarget::pin(call::Call& call, const redis::Request& request,
                                        call::PinUse use) {
  if (use == call::PinUse::Waiting) {
    send(call, request);
    return nullptr;
  }
  return call::RedisPinPtr(new StorePin(*this));  // NOLINT(cppcoreguidelines-owning-memory)
}

void RedisStoreTarget::watch(const redis::Request& request, Watches& watches) {
  const base::Instant now = base::Instant::from_millis(clock_.now_ms());
  for (const std::string_view key : request.args.subspan(1)) {
    // A refused key cannot exist in the store, so it needs no watch.
    if (base::store_key_refusal(key).empty()) {
      store_.watch(watches.emplace_back(base::key_name(request.database, key)), now);
    }
  }
}

void RedisStoreTarget::unwatch(Watches& watches) {
  for (store::KeyWatch& watch : watches) {
    store_.unwatch(watch);
  }
  watches.clear();
}

call::Explanation RedisStoreTarget::explain(const redis::Request& /*request*/) {
  return {.keys = {},
          .server = "the embedded store",
          .reason = "this listener has no backend servers",
          .error = {}};
}

std::size_t RedisStoreTarget::reply_bytes_max() const {
  const std::size_t limit = budget_.limit_bytes();
  return limit == 0 ? kStoreReplyBytesMax : std::min(kStoreReplyBytesMax, limit / 4);
}

std::string RedisStoreTarget::cut_reply_error() const {
  return "OVERLOAD kvferry: the command has run, but its reply is larger than " +
         std::to_string(reply_bytes_max()) +
         " bytes (a quarter of memory_limit, and 256 MiB at most); ask for fewer values at once";
}

resp::ReplyWriter RedisStoreTarget::begin_reply(resp::Version version) {
  reply_.clear();
  resp::ReplyWriter reply(version, reply_);
  reply.set_limit(reply_bytes_max());
  return reply;
}

void RedisStoreTarget::answer(call::Call& call, const resp::ReplyWriter& reply,
                              call::Failure failure) {
  if (reply.is_cut()) [[unlikely]] {
    failure = call::outcome_unknown(call::FailureKind::Overload);
    begin_reply(reply.version()).error(cut_reply_error());
  }
  if (failure) [[unlikely]] {
    call::fail(call, reply_, failure);
  } else {
    call::answer(call, reply_, call::redis_reply_code(reply_[0], reply_[1]));
  }
  if (reply_.capacity() > kRedisReplyBytesKept) [[unlikely]] {
    std::string().swap(reply_);
  }
}

}  // namespace kvferry::local
