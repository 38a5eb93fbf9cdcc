#include "ring/stores/redis_log/redis_execute.h"

#include <algorithm>
#include <array>
#include <utility>

#include "core/protocol/redis_commands/command_ids.h"
#include "ring/model/key_weight.h"
#include "ring/stores/redis/redis_info.h"
#include "ring/stores/redis/redis_scripts.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {
namespace {

constexpr std::string_view kWriteAmongReadsError =
    "-ERR kvferry: the ring has received a write in a batch of reads\r\n";

/// An aborted transaction is retried this many times. The first retry merges no SETs into MSET, so
/// its errors show which requests the second retry must leave out.
constexpr int kTransactionRetriesMax = 2;
/// One batch has the server check the syntax of at most this many scripts in advance.
constexpr std::size_t kCompileChecksMax = 64;
/// Once the replicated writes of one log entry exceed this size, the writes of further scripts are
/// left out, and followers copy those keys instead.
constexpr std::size_t kEntryEffectBytesMax = 4 * kScriptEffectBytesMax;

/// A Redis error contains this text if it arose while a script was running.
constexpr std::string_view kScriptLocation = " on @";
/// A placeholder for the old version of a key that a script has written without declaring it, until
/// that version has been read from the server.
constexpr Version kUnreadVersion{.count = 1};

/// Whether `reply` is an error with which a server declines to start a script.
bool is_script_refusal(std::string_view reply) noexcept {
  constexpr std::array<std::string_view, 6> kPrefixes = {"-NOSCRIPT ",
                                                         "-NOPERM ",
                                                         "-OOM ",
                                                         "-ERR Function not found",
                                                         "-ERR Error compiling",
                                                         "-ERR Invalid script shebang"};
  return std::ranges::any_of(kPrefixes,
                             [reply](auto prefix) { return reply.starts_with(prefix); }) &&
         (is_out_of_memory(reply) || reply.find(kScriptLocation) == std::string_view::npos);
}

}  // namespace

RedisExecute::RedisExecute(RedisLink& link, RedisIdentity& identity, RedisRecorder& recorder,
                           const ClockShift& shift)
    : RedisWork(link),
      identity_(identity),
      recorder_(recorder),
      shift_(shift),
      effects_(RedisEffects::OnEffect::to<&RedisExecute::on_effect>(this)) {}

template <void (RedisExecute::*Next)(RedisWork::ReplyList)>
void RedisExecute::then() {
  await([this](Replies replies) {
    if (replies.is_lost) {
      finish(StoreOutcome::Failed);
    } else {
      (this->*Next)(replies.all);
    }
  });
}

void RedisExecute::start(const LogWork& work, Store::Done<LogExecuted> done) {
  begin_work(work);
  done_ = std::move(done);
  executed_.outcome = StoreOutcome::Done;
  wipes_ = link_.wipes;
  aborts_ = 0;
  has_unlisted_keys_ = false;
  refuses_wide_writes_ = false;
  add_requests();
  reserve(weight_of_keys(keys_.size()), [this] { begin(); });
}

void RedisExecute::add_requests() {
  for (std::size_t step = 0; step < work_.steps.size(); ++step) {
    for_each_in(work_.steps[step].bytes, decoded_, [this, step] { add_request(step); });
  }
  declared_count_ = keys_.size();
}

void RedisExecute::clear_requests() {
  reuse(requests_);
  reuse(words_);
  reuse(uses_);
  texts_.clear();
  checked_.clear();
}

Expiry RedisExecute::restates_before() const {
  if (work_.restated_life.count() == 0) {
    return 0;
  }
  return link_.context.ring_unix_ms() + (shift_.seconds() * kMillisPerSecond) +
         work_.restated_life.count();
}

void RedisExecute::begin() {
  if (needs_libraries()) {
    listing_number_ = recorder_.catalog().begin_listing();
    send(kListLibraries, 1);
    then<&RedisExecute::on_libraries>();
  } else {
    check_scripts();
  }
}

void RedisExecute::on_libraries(ReplyList replies) {
  recorder_.on_listed(listing_number_, replies.front());
  check_scripts();
}

// Has the server check that each new client script compiles on its own. The node embeds such
// scripts in a Lua wrapper, and code with an extra `end` could escape from that wrapper, so the
// server may cache the wrapped script only after this check. The check is worth its round trip: an
// uncached wrapper is compiled again for each call, and a batch can have thousands of calls.
void RedisExecute::check_scripts() {
  wrap_scripts();
  std::string checks;
  for (const Request& request : requests_) {
    if (request.is_wrapped && recorder_.awaits_compile_check(*request.script) &&
        checked_.size() < kCompileChecksMax && std::ranges::count(checked_, request.script) == 0) {
      checked_.emplace_back(request.script)->append_compile_check(checks);
    }
  }
  if (checked_.empty()) {
    run();
  } else {
    send(checks, checked_.size());
    then<&RedisExecute::on_scripts_checked>();
  }
}

void RedisExecute::on_scripts_checked(ReplyList replies) {
  for (std::size_t i = 0; i < checked_.size(); ++i) {
    checked_[i]->on_reply(replies[i]);
  }
  run();
}

void RedisExecute::run() {
  if (work_.hard_state.empty()) {
    run_reads(kWriteAmongReadsError);
  } else if (!link_.write_ban.empty()) {
    reject();
  } else {
    run_transaction();
  }
}

void RedisExecute::run_transaction() {
  owed_.has_odd_fields = !link_.settlements.of(work_.slot).has_odd_fields;
  compose(Mode::Transaction);
  compose_records();
  send_transaction();
  then<&RedisExecute::on_transaction>();
}

bool RedisExecute::take_records(ReplyList replies) {
  if (!accept_records(replies)) {
    return false;
  }
  link_.settlements.of(work_.slot).clear();
  replies = replies.subspan(settled_count_);
  for (Key& key : keys_) {
    if (!key.is_known) {
      key.current = link_.decode_reply(key.hash, replies.front());
    }
    replies = replies.subspan((key.is_known ? 0U : 1U) + (key.stored.is_zero() ? 0U : 1U));
  }
  return link_.session.is_open();
}

void RedisExecute::on_transaction(ReplyList replies) {
  if (is_redis_error(replies.back())) {
    on_aborted(replies);
    return;
  }
  if (!take_results(replies.back(), 2 + commands_.count + records_.count) ||
      !take_records(ReplyList(results_).last(records_.count))) {
    finish(StoreOutcome::Failed);
    return;
  }
  if (has_one_script_) {
    const auto call = std::ranges::find_if(requests_, [](const Request& request) {
      return request.is_wrapped && request.refusal.empty();
    });
    // All writes of this batch call one script. If the calls used EVALSHA and the first got
    // NOSCRIPT, then all of them did, so the batch can safely run again. That does not hold if an
    // ACL forbids EVALSHA: the calls have then sent the script's text, and have already run.
    if (link_.allows_evalsha && results_[1 + call->command_index].starts_with("-NOSCRIPT ")) {
      call->script->is_loaded = false;
      recorder_.forget_scripts();
      run_plainly(Mode::OneByOne);
      return;
    }
  }
  on_results(ReplyList(results_).first(2 + commands_.count));
}

void RedisExecute::on_aborted(ReplyList replies) {
  const bool was_full = link_.is_full;
  const bool is_full = note_abort(replies);
  if (!link_.session.is_open()) {
    finish(StoreOutcome::Failed);
    return;
  }
  // If the server queued the first command and ran out of memory later, this transaction alone has
  // filled it. A leader whose store rejects a batch hands over its leadership, but the next
  // leader's server would fill up too. The batch is therefore retried without the writes that have
  // very many keys.
  if (is_full && !is_redis_error(replies[1]) && weight_of_keys(keys_.size()) >= kHeavyWeightBytes &&
      !std::exchange(refuses_wide_writes_, true)) {
    link_.is_full = was_full;
    clear_requests();
    clear_work();
    add_requests();
    check_scripts();
    return;
  }
  if (!link_.write_ban.empty() ||
      (is_full && !work_.is_forced && std::ranges::any_of(requests_, &Request::is_write))) {
    reject();
    return;
  }
  ++aborts_;
  if (is_full || aborts_ > 1) {
    note_refusals(replies.subspan(2), is_full);
  }
  if (!is_full && aborts_ <= kTransactionRetriesMax &&
      std::ranges::any_of(requests_, &Request::is_joined)) {
    run_transaction();
  } else {
    send_forced(records_.bytes);
    then<&RedisExecute::on_records_forced>();
  }
}

void RedisExecute::on_records_forced(ReplyList replies) {
  if (note_write_ban(replies.front())) {
    reject();
  } else if (take_results(replies.front(), records_.count) && take_records(results_)) {
    run_plainly(Mode::OneByOne);
  } else {
    finish(StoreOutcome::Failed);
  }
}

void RedisExecute::reject() {
  executed_.outcome = StoreOutcome::Rejected;
  executed_.is_full = true;
  if (work_.is_forced) {
    run_reads(texts_.emplace_back(link_.write_ban));
  } else {
    await([this](Replies replies) {
      finish(replies.is_lost ? StoreOutcome::Failed : StoreOutcome::Rejected);
    });
  }
}

void RedisExecute::run_reads(std::string_view refusal) {
  for (Request& request : requests_) {
    request.refusal = request.is_write && request.refusal.empty() ? refusal : request.refusal;
  }
  run_plainly(Mode::ReadsOnly);
}

void RedisExecute::run_plainly(Mode mode) {
  compose(mode);
  send_commands();
  then<&RedisExecute::on_results>();
}

std::size_t RedisExecute::weight_of_scripts(ReplyList replies) {
  std::size_t keys = 0;
  if (mode_ != Mode::ReadsOnly && std::ranges::any_of(requests_, &Request::is_wrapped)) {
    for (const std::string_view reply : replies) {
      keys += may_have_weight(reply) ? report_.estimate_keys(reply) : 0;
    }
  }
  return weight_of_keys(keys);
}

void RedisExecute::on_results(ReplyList replies) {
  const std::size_t weight = work_.on_wide_result ? weight_of_scripts(replies) : 0;
  if (weight == 0) [[likely]] {
    derive_results(replies);
    return;
  }
  work_.on_wide_result(weight);
  work_.extra_time = std::max(work_.extra_time, wide_work_time(weight));
  std::vector<std::string_view> copies;
  copies.reserve(replies.size());
  for (const std::string_view reply : replies) {
    copies.emplace_back(texts_.emplace_back(reply));
  }
  // The node's warning to its peers leaves during this round trip. A timer would not do, because a
  // batch that has reserved the connection must always wait for a reply.
  send("*1\r\n$6\r\nDBSIZE\r\n", 1);
  await([this, held = std::move(copies)](Replies size) {
    if (size.is_lost) {
      finish(StoreOutcome::Failed);
    } else {
      derive_results(held);
    }
  });
}

void RedisExecute::derive_results(ReplyList replies) {
  // Only the replies to the node's own SELECT and DBSIZE are checked for an outage such as LOADING,
  // because a client's script can return any error.
  const std::size_t own_count = outage_advice(replies[1]).empty() ? 1 : 2;
  if (!link_.accept({.all = replies.first(own_count)}) || !link_.accept({.all = replies.last(1)})) {
    finish(StoreOutcome::Failed);
    return;
  }
  count_keys(replies[1], asks_for_keyspace_ ? replies[2] : std::string_view());
  unix_ms_ = link_.context.ring_unix_ms() + (shift_.seconds() * kMillisPerSecond);
  executed_.steps.resize(work_.steps.size());
  Replies rest{.all = replies.subspan(asks_for_keyspace_ ? 3 : 2)};
  if (skips_counter_probes_) {
    link_.note_expiring_keys(replies[2]);
  }
  for (const Request& request : requests_) {
    request_ = &request;
    std::string_view reply = request.refusal;
    if (reply.empty()) {
      rest.all = rest.all.subspan(request.switches);
      reply = request.command == nullptr ? rest.next() : take_write(request, rest);
    }
    executed_.is_full = executed_.is_full || (mode_ == Mode::OneByOne && is_out_of_memory(reply));
    Encoder(executed_.steps[request.step].replies).put(reply);
  }
  if (mode_ == Mode::ReadsOnly) {
    check_for_flush();
  } else {
    settle();
  }
}

std::string_view RedisExecute::take_write(const Request& request, Replies& replies) {
  const std::span<EffectKey> uses = uses_of(request);
  for (EffectKey& use : request.probes_keys ? uses : std::span<EffectKey>()) {
    use.expiry = resp::integer_of(replies.next()).value_or(kUncertainExpiry);
    // Outside a transaction, a key that is about to expire may have expired between its PEXPIRETIME
    // and the command, so its old expiry time is uncertain.
    if (mode_ == Mode::OneByOne && use.expiry >= 0 &&
        use.expiry <= unix_ms_ + (2 * kClockTolerance.count())) {
      use.expiry = kUncertainExpiry;
    }
  }
  if (skips_counter_probes_ && link_.has_expiring_keys && is_counter(*request.command)) {
    uses.front().expiry = kUncertainExpiry;
  }
  const std::string_view restated = request.probes_renewal ? replies.next() : "";
  const std::string_view size_before = request.probes_destination ? replies.next() : "";
  const std::string_view reply = request.is_merged ? last_write_reply_ : replies.next();
  last_write_reply_ = reply;
  if (request.is_script) {
    return take_script(request, reply);
  }
  if (request.is_understood) {
    const std::string_view probe = request.probe == RedisProbe::None ? "" : replies.next();
    const std::string_view size_after = request.probes_destination ? replies.next() : "";
    effects_.derive({.command = request.command,
                     .words = words_of(request),
                     .bytes = request.bytes,
                     .keys = uses,
                     .reply = reply,
                     .probe = probe,
                     .restated = restated,
                     .unix_ms = unix_ms_,
                     .may_have_added = size_before != size_after || is_redis_error(size_before)});
  } else if (!is_redis_error(reply)) {
    effects_.report_opaque(uses);
  }
  return reply;
}

std::string_view RedisExecute::take_script(const Request& request, std::string_view reply) {
  WrappedScript* const script = request.script.get();
  bool may_have_written = !is_script_refusal(reply) &&
                          (request.command->flags & redis::kReadonly) == 0 &&
                          (script == nullptr || !script->is_read_only);
  if (script != nullptr && request.is_wrapped) {
    script->on_reply(reply);
    if (script->wrapper == Wrapper::Guard) {
      // The server has run this script as read-only, so there is nothing to replicate.
      return reply;
    }
    if (report_.read(reply)) {
      script->is_loaded = script->is_loaded || request.is_cached;
      report_.derive(effects_, uses_of(request), unix_ms_);
      if (report_.has_pending_keys()) {
        owed_.pending_fields.push_back(pending_field(request));
      }
      return report_.client_reply();
    }
    if (reply.starts_with("-NOSCRIPT ")) {
      recorder_.forget_scripts();
    }
    // The node's Lua wrapper catches the errors of the client's script. An error that names a line
    // of Lua code therefore comes from the wrapper itself, and the script may have written keys
    // before that error.
    may_have_written =
        !is_redis_error(reply) || reply.find(kScriptLocation) != std::string_view::npos;
    if (may_have_written && request.may_list_keys) {
      has_unlisted_keys_ = true;
      owed_.pending_fields.push_back(pending_field(request));
    }
  }
  if (may_have_written) {
    effects_.report_opaque(uses_of(request));
  }
  return reply;
}

void RedisExecute::on_effect(Effect& effect) {
  if (effect.keys.empty()) {
    return;
  }
  const std::size_t step = request_->step;
  for (EffectKey& use : effect.keys) {
    const std::size_t known_count = keys_.size();
    Key& key = key_of(request_->database, plain_key_of(use.name));
    use.name = key.name;
    if (keys_.size() != known_count) {
      const Version* const recent = link_.recent.find(key.name, key.hash);
      key.is_known = recent != nullptr;
      key.is_busy = true;
      key.current = key.is_known ? *recent : kUnreadVersion;
    }
    use.version = key.current;
    if (use.is_written) {
      key.current = work_.steps[step].version;
      key.is_changed = true;
    }
  }
  std::string& out = executed_.steps[step].effects;
  if (out.empty()) {
    out.reserve(work_.steps[step].bytes.size() * 2);
  }
  if (request_->is_script && out.size() > kEntryEffectBytesMax) {
    effect.kind = Effect::Kind::Opaque;
    effect.command = {};
  }
  Encoder(out).put(effect);
}

void RedisExecute::owe_records() {
  for (const Key& key : keys_) {
    if ((key.is_changed || !key.stored.is_zero()) && key.current != key.stored) {
      owed_.records.push_back({std::string(key.name), key.current});
    }
    // A deletion of all data, as for FLUSHALL, clears the node's cache of key versions as soon as
    // it is queued. If one is queued behind this batch, the batch must not fill that cache again.
    if (key.is_busy && key.current != kUnreadVersion && wipes_ == link_.wipes) {
      link_.recent.put(key.name, key.hash, key.current);
    } else {
      link_.recent.forget(key.hash);
    }
  }
}

void RedisExecute::settle() {
  owe_records();
  for (const Key& key : std::span(keys_).subspan(declared_count_)) {
    if (!key.is_known) {
      append_record_read(lookups_.add(), key.name, key.hash);
    }
  }
  const bool owes_hard_state = is_provisional_ && link_.session.is_open();
  if (owes_hard_state) {
    owed_.hard_state = work_.hard_state;
  }
  // Corrections to the keys' stored versions normally travel with the next batch. Send a large
  // number of them now instead, because that batch's timeout does not allow for the extra work.
  const bool is_heavy = weight_of_keys(owed_.records.size()) >= kHeavyWeightBytes;
  if (owes_hard_state && !has_unlisted_keys_ && !is_heavy) {
    std::swap(owed_, link_.settlements.of(work_.slot));
    link_.settlements.send_later();
  } else {
    settlement_.count = owed_.append_commands(settlement_.bytes, work_.slot);
  }
  if (settlement_.count + lookups_.count == 0) {
    check_for_flush();
    return;
  }
  send(lookups_);
  if (settlement_.count != 0) {
    send_forced(settlement_.bytes);
  }
  then<&RedisExecute::on_settled>();
}

void RedisExecute::on_settled(ReplyList replies) {
  if (settlement_.count != 0 && take_results(replies.back(), settlement_.count) &&
      !link_.accept({.all = results_})) {
    spoil_keys();
  }
  // Read the old versions of the keys that scripts have written without declaring them. They may
  // overwrite the new versions in Key::current, because the writes for the followers have already
  // been encoded.
  for (Key& key : std::span(keys_).subspan(declared_count_)) {
    if (!key.is_known) {
      key.current = link_.decode_reply(key.hash, replies.front());
      replies = replies.subspan(1);
    }
  }
  const auto complete = [&](EffectKey& use) {
    if (use.version == kUnreadVersion) {
      use.version = keys_[key_index(use.name)].current;
    }
  };
  Effect effect;
  for (std::size_t step = 0; lookups_.count != 0 && step < executed_.steps.size(); ++step) {
    std::string& out = executed_.steps[step].effects;
    for_each_in(std::exchange(out, {}), effect, [&] {
      std::ranges::for_each(effect.keys, complete);
      Encoder(out).put(effect);
    });
  }
  if (link_.session.is_open()) {
    check_for_flush();
  } else {
    finish(StoreOutcome::Failed);
  }
}

// Sets `may_be_flushed_` if a database that the batch uses has lost more than half of its keys. If
// the Redis user may not count keys, the reply is an error, which is ignored.
void RedisExecute::count_keys(std::string_view size_reply, std::string_view keyspace) {
  may_be_flushed_ = false;
  key_counts_.clear();
  const auto note = [this](std::uint32_t database, std::uint64_t count) {
    may_be_flushed_ = may_be_flushed_ || 2 * count < link_.keys_seen[database];
    const auto is_here = [database](const Key& key) { return database_of(key.name) == database; };
    key_counts_.push_back(
        {database, std::max<std::uint64_t>(count, std::ranges::any_of(keys_, is_here) ? 1 : 0)});
    link_.note_keys(key_counts_.back().count, database);
  };
  if (const std::optional<std::int64_t> size = resp::integer_of(size_reply)) {
    note(0, static_cast<std::uint64_t>(*size));
  }
  if (!keyspace.starts_with('$')) {
    return;
  }
  for (const Request& request : requests_) {
    if (request.database != 0 &&
        std::ranges::count(key_counts_, request.database, &KeyCount::database) == 0) {
      note(request.database,
           keys_in(keyspace, std::to_string(link_.server_database(request.database))));
    }
  }
}

// Reads the server's flush counters if the key counts suggest a flush, and then finishes the batch.
// Otherwise a leader would serve from a flushed server until the next periodic health check.
void RedisExecute::check_for_flush() {
  if (may_be_flushed_) {
    send("*2\r\n$4\r\nINFO\r\n$12\r\ncommandstats\r\n", 1);
    then<&RedisExecute::on_statistics>();
  } else {
    finish(executed_.outcome);
  }
}

void RedisExecute::on_statistics(ReplyList replies) {
  // Compare the server's count of FLUSHALL and FLUSHDB calls with the expected count, to detect a
  // flush that bypassed this node. Skip that if the node has queued its own flush behind this
  // batch, because the expected count already includes that flush, but this INFO reply does not.
  if (link_.accept({.all = replies}) && wipes_ == link_.wipes) {
    identity_.check_flushes(replies.front());
    for (const auto& [database, count] : key_counts_) {
      link_.keys_seen[database] = count;
    }
    if (!link_.session.is_open()) {
      spoil_keys();
    }
  }
  finish(link_.session.is_open() ? executed_.outcome : StoreOutcome::Failed);
}

void RedisExecute::finish(StoreOutcome outcome) {
  LogExecuted executed = std::exchange(executed_, {});
  Store::Done<LogExecuted> done = std::move(done_);
  clear_requests();
  settlement_.clear();
  owed_.clear();
  lookups_.clear();
  pending_prefix_.clear();
  end_work();
  done(outcome == StoreOutcome::Failed ? LogExecuted{} : std::move(executed));
}

}  // namespace kvferry::convergence
