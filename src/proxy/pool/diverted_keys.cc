#include "proxy/pool/diverted_keys.h"

#include <algorithm>
#include <charconv>
#include <string>

#include "core/base/line_end.h"
#include "core/protocol/memcache/meta_flags.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/resp/request_writer.h"
#include "core/request/redis_answers.h"
#include "proxy/backend/deletes/failed_writes.h"
#include "proxy/backend/failure_text.h"

namespace kvferry::pool {

using backend::KeyUse;
using backend::KeyUses;
using call::Call;
using placement::kNoServer;

namespace {

using KeyAction = KeyTreatment::Action;

constexpr std::string_view kSettlingReason =
    "the key's server has just returned, and the old value is not known to be current; retry in a "
    "few seconds";
constexpr std::string_view kLogFullReason =
    "no room to remember another key for the absent server; see delete_log_size";
constexpr std::string_view kHiddenKeysReason =
    "a large argument comes before a key, which cannot be handled while a server is absent or has "
    "just returned";

std::size_t count_misses(std::span<const KeyTreatment> treatments) {
  return static_cast<std::size_t>(
      std::ranges::count(treatments, KeyAction::Miss, &KeyTreatment::action));
}

bool is_absent_place(const PoolSnapshot& pool, std::uint32_t place) {
  return place != kNoServer && pool.diversion->is_absent[place];
}

/// Returns false if there is no room.
bool log_copy(const PoolSnapshot& pool, std::uint32_t place, std::uint32_t home,
              const backend::DeleteRecord& record) {
  return place == kNoServer
             ? home == kNoServer || log_key(pool, *pool.leftovers[home].in_stand_ins, record)
             : log_missed_delete(pool, place, record);
}

void answer_memcached_miss(Call& call, const memcache::Request& request) {
  if (memcache::is_retrieval(request.command)) {
    call::answer(call, "END\r\n", memcache::ReplyCode::End);
    return;
  }
  std::string line = "EN";
  const memcache::MetaFlags flags = memcache::parse_meta_flags(request);
  for (const char letter : flags.letters()) {
    if (letter == 'O') {
      line.append(" ").append(flags.opaque);
    } else if (letter == 'k') {
      line.append(" k").append(request.key).append(request.base64_key ? " b" : "");
    }
  }
  call::answer(call, line.append(base::kLineEnd), memcache::ReplyCode::MetaEn);
}

void answer_redis_miss(Call& call, const request::RedisCommandOrBlock& ask) {
  std::string reply;
  request::append_empty_answer(ask, reply);
  call::answer(call, reply, call::redis_reply_code(reply[0], reply[1]));
}

/// Returns the reply to MGET, given `reply` for those keys that are not misses.
std::string with_null_elements(std::string_view reply, const std::vector<bool>& is_miss,
                               resp::Version version) {
  std::string whole;
  resp::ReplyWriter writer(version, whole);
  writer.array(is_miss.size());
  reply.remove_prefix(reply.find('\n') + 1);
  for (const bool is_null : is_miss) {
    if (is_null || reply.empty()) {
      writer.null();
      continue;
    }
    std::size_t size = reply.find('\n') + 1;
    if (std::size_t length = 0;
        reply.starts_with('$') &&
        std::from_chars(reply.data() + 1, reply.data() + size, length).ec == std::errc()) {
      size = std::min(reply.size(), size + length + base::kLineEndBytes);
    }
    whole += reply.substr(0, size);
    reply.remove_prefix(size);
  }
  return whole;
}

}  // namespace

/// Keeps the reply to a write until the deletes of its other copies are answered. An error passes
/// at once, because it acknowledges nothing, and the sender of a streamed value must learn of it.
class DivertedKeys::HeldReply final : public call::ReplySink {
 public:
  static std::shared_ptr<HeldReply> over(Call& call, std::shared_ptr<const PoolSnapshot> pool) {
    auto held = std::make_shared<HeldReply>();
    held->self_ = held;
    held->pool_ = std::move(pool);
    held->call_ = &call;
    held->sink_ = std::exchange(call.sink, held.get());
    return held;
  }

  void expect(std::size_t replies) { open_ += replies; }
  /// `is_safe`: the copy is deleted, or is in a log.
  void on_deleted(bool is_safe) {
    is_safe_ = is_safe_ && is_safe;
    --open_;
    pass_on();
  }
  const PoolSnapshot& pool() const { return *pool_; }

  call::Flow on_reply(Call& /*call*/, const call::ReplyPart& part) override {
    if (part.is_broken) {
      bytes_.clear();
    }
    bytes_ += part.bytes;
    last_ = part;
    pass_on();
    return call::Flow::Continue;
  }

 private:
  void pass_on() {
    const bool is_error = last_ && memcache::is_error(last_->code);
    if (call_ == nullptr || !last_ || !last_->is_last || (open_ != 0 && !is_error)) {
      return;
    }
    const std::shared_ptr<HeldReply> self = std::move(self_);
    Call& call = *std::exchange(call_, nullptr);
    call.sink = sink_;
    if (!is_safe_ && !is_error) {
      const backend::Failure failure{
          .kind = call::FailureKind::Draining, .may_have_run = true, .detail = kLogFullReason};
      call::fail(call, backend::failure_line(pool_->options, {}, failure), failure.summary());
      return;
    }
    call::ReplyPart whole = *last_;
    whole.bytes = bytes_;
    whole.is_first = true;
    sink_->on_reply(call, whole);
  }

  std::shared_ptr<HeldReply> self_;  // Until the client has its reply.
  std::shared_ptr<const PoolSnapshot> pool_;
  Call* call_ = nullptr;
  call::ReplySink* sink_ = nullptr;
  std::string bytes_;
  std::optional<call::ReplyPart> last_;  // Its bytes are no longer valid.
  std::size_t open_ = 0;
  bool is_safe_ = true;
};

/// A pin of which one request was refused is lost, so that no transaction runs without it.
class DivertedKeys::Pin final : public call::RedisPin {
 public:
  Pin(std::shared_ptr<DivertedKeys*> keys, call::RedisPinPtr pin)
      : keys_(std::move(keys)), pin_(std::move(pin)) {}

  bool is_lost() const override { return is_refused_ || pin_->is_lost(); }
  void send(Call& call, const redis::Request& request) override {
    if (admits(call, request)) {
      pin_->send(call, request);
    }
  }
  void execute(Call& call, const redis::Block& block) override {
    if (admits(call, block)) {
      pin_->execute(call, block);
    }
  }
  void unblock(Call& asker, call::Unblocking how) override { pin_->unblock(asker, how); }

 private:
  template <typename Request>
  bool admits(Call& call, const Request& request) {
    DivertedKeys* const keys = *keys_;
    if (keys == nullptr || pin_->is_lost()) {
      return true;  // The pin fails the request itself.
    }
    if (is_refused_) {
      keys->refuse(call, kSettlingReason);
      return false;
    }
    const PoolSnapshot& pool = *keys->deleter_.snapshot();
    KeyUses uses = KeyUses::of(request);
    is_refused_ = true;  // The refusal may destroy this object.
    if (keys->applies_to(call) && !keys->admit(call, uses, false)) {
      return false;
    }
    is_refused_ = false;
    // A pin's link does not keep its requests.
    std::uint64_t unused_random_state = 1;
    const std::uint32_t server =
        uses.keys.empty() || !backend::FailedWrites::are_wanted(pool.options)
            ? kNoServer
            : pool.placement->select(uses.keys.front().record.key, unused_random_state);
    if (server != kNoServer) {
      for (KeyUse& use : uses.keys) {
        use.record.database += pool.options.redis.db_base;
      }
      backend::FailedWrites(pool.options, pool.health[server],
                            pool.delete_logs.empty() ? nullptr : pool.delete_logs[server], uses)
          .watch(call);
    }
    return true;
  }

  std::shared_ptr<DivertedKeys*> keys_;
  call::RedisPinPtr pin_;
  bool is_refused_ = false;
};

DivertedKeys::DivertedKeys(const PoolContext& context,
                           const std::shared_ptr<const PoolSnapshot>& snapshot,
                           CopyDeleter::Servers servers, Onward onward)
    : deleter_(context, snapshot, servers),
      sweep_(deleter_),
      onward_(onward),
      self_(std::make_shared<DivertedKeys*>(this)) {
  sweep_.follow();
}

/// A failover route diverts nothing for the pool's own clients, or for other routes.
bool DivertedKeys::applies_to(const Call& call) const {
  const Diversion* const diversion = deleter_.snapshot()->diversion.get();
  return diversion != nullptr && (diversion->by_ejection || call.origin.may_be_diverted);
}

void DivertedKeys::refuse(Call& call, std::string_view reason) const {
  const backend::Failure failure{.kind = call::FailureKind::Down, .detail = reason};
  call::fail(call, backend::failure_line(deleter_.snapshot()->options, {}, failure),
             call::not_sent(call::FailureKind::Rejected));
}

std::optional<DivertedKeys::Treatments> DivertedKeys::admit(Call& call, const KeyUses& uses,
                                                            bool may_miss) {
  const PoolSnapshot& pool = *deleter_.snapshot();
  Treatments treatments;
  treatments.reserve(uses.keys.size());
  bool is_refused = false;
  bool fails_over = false;
  for (const KeyUse& use : uses.keys) {
    KeyTreatment& made = treatments.emplace_back(pool.diversion->treat(use.record.key, use.access));
    if (made.is_settling && !pool.diversion->by_ejection && pool.health[made.server]->is_down()) {
      made = {.action = KeyAction::FailOver};  // The next snapshot will have the server as absent.
    }
    is_refused = is_refused || made.action == KeyAction::Refuse ||
                 (made.action != KeyAction::Send && made.is_settling && !may_miss);
    fails_over = fails_over || made.action == KeyAction::FailOver;
  }
  if (is_refused || (!uses.is_complete && !fails_over)) {
    refuse(call, is_refused ? kSettlingReason : kHiddenKeysReason);
    return std::nullopt;
  }
  if (fails_over) {
    backend::answer_no_backend(call, pool.options);
    return std::nullopt;
  }
  for (std::size_t i = 0; i < treatments.size(); ++i) {
    if (!remember(uses.keys[i], treatments[i])) {
      refuse(call, kLogFullReason);
      return std::nullopt;
    }
  }
  delete_copies(call, uses, treatments);
  return treatments;
}

/// Logs what must be deleted later. Returns false if there is no room.
bool DivertedKeys::remember(const KeyUse& use, const KeyTreatment& treatment) const {
  const PoolSnapshot& pool = *deleter_.snapshot();
  const bool has_room = std::ranges::all_of(treatment.copies(), [&](std::uint32_t place) {
    return !is_absent_place(pool, place) || log_missed_delete(pool, place, use.record);
  });
  const bool has_no_place = treatment.server == kNoServer && deleter_.replies_from(kNoServer) == 0;
  if (!has_room || !treatment.is_leftover || has_no_place) {
    return has_room;
  }
  return treatment.server == kNoServer
             ? log_copy(pool, kNoServer, treatment.home, use.record)
             : log_key(pool, *pool.leftovers[treatment.server].of_others, use.record);
}

void DivertedKeys::delete_copies(Call& call, const KeyUses& uses, const Treatments& treatments) {
  std::shared_ptr<HeldReply> held;
  for (std::size_t i = 0; i < treatments.size(); ++i) {
    const KeyTreatment& treatment = treatments[i];
    const backend::DeleteRecord& record = uses.keys[i].record;
    // An overwrite of a settling key needs no old value, so it need not wait for a replay.
    call.origin.is_delete = treatment.is_settling && treatment.action == KeyAction::Send &&
                            (i == 0 || call.origin.is_delete);
    for (const std::uint32_t place : treatment.copies()) {
      if (is_absent_place(*deleter_.snapshot(), place)) {
        continue;
      }
      held = held != nullptr ? held : HeldReply::over(call, deleter_.snapshot());
      held->expect(deleter_.replies_from(place));
      deleter_.send(place, record, call.origin,
                    [held, place, home = treatment.home, copy = record,
                     key = std::string(record.key)](CopyDeleter::Outcome outcome) mutable {
                      copy.key = key;
                      held->on_deleted(outcome == CopyDeleter::Outcome::Deleted ||
                                       log_copy(held->pool(), place, home, copy));
                    });
    }
  }
}

bool DivertedKeys::takes(Call& call, const memcache::Request& request) {
  if (!applies_to(call) || request.key_count == 0 ||
      (request.key_count == 1 && deleter_.snapshot()->diversion->is_plain(request.key))) {
    return false;
  }
  const KeyUses uses = KeyUses::of(request);
  const std::optional<Treatments> treatments = admit(call, uses, true);
  if (!treatments || count_misses(*treatments) == 0) {
    return !treatments;
  }
  if (count_misses(*treatments) == treatments->size()) {
    answer_memcached_miss(call, request);
    return true;
  }
  std::string line(
      request.line.substr(0, static_cast<std::size_t>(request.keys.data() - request.line.data())));
  for (std::size_t i = 0; i < treatments->size(); ++i) {
    if ((*treatments)[i].action != KeyAction::Miss) {
      line.append(uses.keys[i].record.key).append(" ");
    }
  }
  line.pop_back();
  memcache::RequestParser parser(memcache::ParserLimits{});
  const auto parsed = parser.parse(line.append(base::kLineEnd));
  KVF_CHECK(parsed.is_done());
  onward_.memcached(call, parsed.value());
  return true;
}

bool DivertedKeys::takes(Call& call, const redis::Request& request) {
  const redis::Command& command = request.command;
  if (!applies_to(call) ||
      (command.sole_key != 0 && command.sole_key < request.args.size() &&
       deleter_.snapshot()->diversion->is_plain(request.args[command.sole_key]))) {
    return false;
  }
  const bool may_miss = !redis::changes_data(request) && command.key_rule != redis::KeyRule::Script;
  const std::optional<Treatments> treatments = admit(call, KeyUses::of(request), may_miss);
  if (!treatments || count_misses(*treatments) == 0) {
    return !treatments;
  }
  if (count_misses(*treatments) == treatments->size()) {
    answer_redis_miss(call, request::RedisCommandOrBlock(request));
  } else if (command.id == redis::Id::Mget || command.id == redis::Id::Exists ||
             command.id == redis::Id::Touch) {
    read_others(call, request, *treatments);
  } else {
    refuse(call, kSettlingReason);
  }
  return true;
}

/// Sends a command whose arguments are its keys, without the keys that are misses.
void DivertedKeys::read_others(Call& call, const redis::Request& request,
                               const Treatments& treatments) {
  std::vector<std::string_view> args = {request.args.front()};
  std::vector<bool> is_miss;
  for (std::size_t i = 0; i < treatments.size(); ++i) {
    is_miss.push_back(treatments[i].action == KeyAction::Miss);
    if (!is_miss.back()) {
      args.push_back(request.args[i + 1]);
    }
  }
  std::string bytes;
  resp::append_request(args, bytes);
  redis::Request others = request;
  others.args = args;
  others.arg_count = static_cast<std::uint32_t>(args.size());
  others.bytes = bytes;
  Call& child =
      call::collect_reply(deleter_.context().calls, call.origin,
                          [&call, is_miss, version = request.version](call::WholeReply&& reply) {
                            if (reply.bytes.starts_with('*') && !reply.is_broken) {
                              reply.bytes = with_null_elements(reply.bytes, is_miss, version);
                            }
                            call.sink->on_reply(call, {.bytes = reply.bytes,
                                                       .code = reply.code,
                                                       .is_first = true,
                                                       .is_last = true,
                                                       .is_broken = reply.is_broken,
                                                       .failure = reply.failure});
                          });
  child.command = call.command;
  child.reply_kind = call.reply_kind;
  child.redis_command = call.redis_command;
  onward_.redis(child, others);
}

bool DivertedKeys::takes(Call& call, const redis::Block& block) {
  if (!applies_to(call)) {
    return false;
  }
  const KeyUses uses = KeyUses::of(block);
  const bool may_miss = std::ranges::all_of(block.commands, [](const redis::QueuedCommand& queued) {
    return redis::is_always_read(*queued.command) && !queued.command->key_specs.empty() &&
           queued.command->key_rule != redis::KeyRule::Script;
  });
  const std::optional<Treatments> treatments = admit(call, uses, may_miss);
  if (!treatments || count_misses(*treatments) == 0) {
    return !treatments;
  }
  if (count_misses(*treatments) == treatments->size()) {
    answer_redis_miss(call, request::RedisCommandOrBlock(block));
  } else {
    refuse(call, kSettlingReason);
  }
  return true;
}

bool DivertedKeys::refuses_pin(Call& call, const redis::Request& request) {
  if (!applies_to(call)) {
    return false;
  }
  KeyUses uses = KeyUses::of(request);
  for (KeyUse& use : uses.keys) {
    use.access = backend::KeyAccess::Take;  // The request itself follows on the pin.
  }
  return !admit(call, uses, false);
}

call::RedisPinPtr DivertedKeys::guard(call::RedisPinPtr pin) {
  const backend::PoolOptions& options = deleter_.snapshot()->options;
  if (pin == nullptr ||
      (!options.diversion.is_on() && !backend::FailedWrites::are_wanted(options))) {
    return pin;
  }
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): RedisPinPtr owns it
  return call::RedisPinPtr(new Pin(self_, std::move(pin)));
}

}  // namespace kvferry::pool
