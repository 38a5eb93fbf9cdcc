#include "ring/stores/redis/redis_writes.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "core/protocol/redis_commands/command_table.h"
#include "ring/model/audit.h"
#include "ring/model/codec.h"
#include "ring/stores/redis/redis_scripts.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {
namespace {

/// A transaction is sent early once it has this many bytes, so that it blocks the server only
/// briefly.
constexpr std::size_t kTransactionBytesMax = std::size_t{128} * 1024;
/// A transaction has at most this many writes. The server keeps all queued commands in memory, and
/// is slower once they outgrow its CPU caches.
constexpr std::size_t kTransactionChangesMax = 32;
/// Installs (copies from other replicas) share their commands, so a transaction can take a whole
/// bulk transfer of keys. A server with `appendfsync always` then fsyncs once for all those keys,
/// and a client's request behind them waits for only that one fsync.
constexpr std::size_t kTransactionInstallsMax = kWaveKeysMax;

constexpr std::string_view kOvertakenError =
    "-TRYAGAIN kvferry: the store was flushed before the command ran\r\n";

Written rejected_write(std::string_view error, std::size_t command) {
  return {.outcome = StoreOutcome::Rejected,
          .replies = {std::string(error)},
          .rejected_command = command,
          .is_full = is_out_of_memory(error) || is_write_ban(error)};
}

}  // namespace

void append_forced_change(std::string& out, const RedisLink& link, std::span<const Record> records,
                          bool removes_data) {
  append_array_header(out, 5 + ((removes_data ? 5 : 3) * records.size()));
  append_bulk(out, "EVAL");
  append_bulk(out, kForcedChangeScript);
  append_bulk(out, "0");
  append_bulk(out, Decimal(records.size()).text());
  append_bulk(out, link.version_db_text);
  for (const Record& record : records) {
    const std::array<char, kVersionBytes> packed = pack_version(record.version);
    append_bulk(out, record.key);
    append_segment_name(out, segment_of(record.key));
    append_bulk(out, {packed.data(), record.version.is_zero() ? 0 : packed.size()});
  }
  for (const Record& record : records.first(removes_data ? records.size() : 0)) {
    append_bulk(out, Decimal(link.server_database(database_of(record.key))).text());
    append_bulk(out, plain_key_of(record.key));
  }
}

void RedisWrites::Change::finish(Written written) {
  if (kind == Kind::Install) {
    on_installed(StoreOutcome{written.outcome});
  } else {
    on_written(std::move(written));
  }
}

void RedisWrites::Batch::add_key(std::string_view name, const KeyState& before, bool is_probed) {
  // A key may have only one write or install in flight.
  KVF_AUDIT(
      std::ranges::none_of(keys, [&](const ChangedKey& key) { return name_of(key) == name; }));
  keys.push_back({.name = {names.size(), name.size()}, .before = before, .is_probed = is_probed});
  names += name;
}

std::vector<Record> RedisWrites::Batch::new_records() const {
  KVF_CHECK(changes.size() == 1);
  std::vector<Record> records;
  records.reserve(keys.size());
  for (const ChangedKey& key : keys) {
    records.push_back({std::string(name_of(key)), changes.front().version});
  }
  return records;
}

std::unique_ptr<RedisWrites::Batch> RedisWrites::Batch::extract(Change& change) const {
  auto single = std::make_unique<Batch>();
  for (const ChangedKey& key : keys_of(change)) {
    single->add_key(name_of(key), key.before, key.is_probed);
  }
  single->database = database;
  single->commands = commands.substr(change.commands.begin, change.commands.size);
  Change& moved = single->changes.emplace_back(std::move(change));
  moved.keys.begin = 0;
  moved.commands.begin = 0;
  return single;
}

std::string RedisWrites::Batch::merged_sets() const {
  KVF_AUDIT(std::ranges::all_of(changes, &Change::is_plain_set));
  constexpr std::size_t kHeadBytes = std::string_view("*3\r\n$3\r\nSET\r\n").size();
  std::string command;
  append_array_header(command, 1 + (2 * changes.size()));
  append_bulk(command, "MSET");
  for (const Change& change : changes) {
    command.append(commands, change.commands.begin + kHeadBytes, change.commands.size - kHeadBytes);
  }
  return command;
}

std::size_t RedisWrites::Batch::append_records(std::string& out) const {
  // A batch of installs can set many versions with one HSET. Any other batch needs one command for
  // each key, because check_records() examines each key's reply.
  const auto sets_record = [](const Change& change) {
    return change.kind == Kind::Install && !change.version.is_zero();
  };
  if (!std::ranges::all_of(changes, sets_record)) {
    for (const Change& change : changes) {
      for (const ChangedKey& key : keys_of(change)) {
        append_record_change(out, name_of(key), change.version);
      }
    }
    return keys.size();
  }
  KVF_CHECK(keys.size() == changes.size());
  std::size_t count = 0;
  for (std::size_t at = 0; at < keys.size(); ++count) {
    const std::uint32_t segment = segment_of(name_of(keys[at]));
    std::size_t end = at + 1;
    while (end < keys.size() && segment_of(name_of(keys[end])) == segment) {
      ++end;
    }
    append_array_header(out, 2 + (2 * (end - at)));
    append_bulk(out, "HSET");
    append_segment_name(out, segment);
    for (; at < end; ++at) {
      append_bulk(out, name_of(keys[at]));
      append_bulk(out, {pack_version(changes[at].version).data(), kVersionBytes});
    }
  }
  return count;
}

RedisWrites::Change& RedisWrites::begin_change(Kind kind, const Version& version,
                                               std::span<const std::string> keys) {
  const std::uint32_t database = database_of(keys.front());
  KVF_AUDIT(are_in_one_database(keys));
  if (batch_->database != database || batch_->commands.size() >= kTransactionBytesMax ||
      batch_->changes.size() >=
          (kind == Kind::Install ? kTransactionInstallsMax : kTransactionChangesMax)) {
    flush();
  }
  batch_->database = database;
  link_.context.loop.defer(flush_);
  Change& change = batch_->changes.emplace_back();
  change.kind = kind;
  change.version = version;
  change.wipes = link_.wipes;
  change.keys = {batch_->keys.size(), keys.size()};
  change.commands.begin = batch_->commands.size();
  return change;
}

void RedisWrites::write(const Write& write, Store::Done<Written> done) {
  Change& change =
      begin_change(write.is_overwrite ? Kind::Overwrite : Kind::Update, write.version, write.keys);
  std::string& out = batch_->commands;
  for (std::size_t i = 0; i < write.keys.size(); ++i) {
    const bool is_known = i < write.before.size();
    const bool is_probed = !write.is_overwrite && (!is_known || write.before[i].expiry >= 0);
    batch_->add_key(write.keys[i], is_known ? write.before[i] : KeyState{}, is_probed);
    batch_->keys.back().awaits_record = write.is_overwrite && !is_known;
    if (is_probed) {
      append_command(out, {"EXISTS", plain_key_of(write.keys[i])});
      ++change.probe_count;
    }
  }
  for (const std::string& command : write.commands) {
    out += command;
  }
  change.command_count = write.commands.size();
  change.is_removal = write.is_overwrite && write.commands.size() == 1 &&
                      (has_command_name(write.commands.front(), "del") ||
                       has_command_name(write.commands.front(), "unlink"));
  change.reports_expiry = !write.is_overwrite && write.set_expiry.empty();
  for (std::size_t i = 0; i < write.keys.size(); ++i) {
    if (change.reports_expiry) {
      out += "*2\r\n$11\r\nPEXPIRETIME\r\n";
      append_bulk(out, plain_key_of(write.keys[i]));
      ++change.expiry_count;
    } else if (i < write.set_expiry.size() && write.set_expiry[i] != kAbsent) {
      append_expiry_change(out, plain_key_of(write.keys[i]), write.set_expiry[i]);
      ++change.expiry_count;
    }
  }
  change.commands.size = out.size() - change.commands.begin;
  change.on_written = std::move(done);
}

void RedisWrites::install(const std::string& key, const Item& item,
                          Store::Done<StoreOutcome> done) {
  Change& change = begin_change(Kind::Install, item.version, std::span(&key, 1));
  batch_->add_key(key, {}, false);
  if (item.is_present()) {
    append_string_set(batch_->commands, plain_key_of(key), item);
  } else {
    append_command(batch_->commands, {"UNLINK", plain_key_of(key)});
  }
  change.is_removal = !item.is_present();
  change.is_plain_set = item.expiry == kPersistent;
  change.command_count = 1;
  change.commands.size = batch_->commands.size() - change.commands.begin;
  change.on_installed = std::move(done);
}

void RedisWrites::flush() {
  if (!batch_->changes.empty()) {
    send(std::exchange(batch_, spare_ ? std::move(spare_) : std::make_unique<Batch>()));
  }
}

std::size_t RedisWrites::ask_for_records(const Batch& batch) {
  std::size_t count = 0;
  for (const ChangedKey& key : batch.keys) {
    if (key.awaits_record) {
      append_record_read(scratch_, batch.name_of(key), hash_bytes(batch.name_of(key)));
      ++count;
    }
  }
  link_.session.send(scratch_);
  return count;
}

void RedisWrites::take_records(Batch& batch, Replies& replies) {
  for (ChangedKey& key : batch.keys) {
    if (std::exchange(key.awaits_record, false)) {
      const std::uint64_t hash = link_.corrections.empty() ? 0 : hash_bytes(batch.name_of(key));
      key.before.version = link_.decode_reply(hash, replies.next());
    }
  }
}

void RedisWrites::send(std::unique_ptr<Batch> batch) {
  KVF_CHECK(!batch->changes.empty());
  std::size_t count = ask_for_records(*batch) + 4;
  RedisSession& session = link_.session;
  scratch_ = "*1\r\n$5\r\nMULTI\r\n";
  link_.append_select(scratch_, batch->database);
  session.send(scratch_);
  scratch_ = link_.select_versions;
  batch->is_merged = link_.allows_mset && batch->changes.size() > 1 &&
                     std::ranges::all_of(batch->changes, &Change::is_plain_set);
  count += batch->is_merged ? 1 : 0;
  for (const Change& change : batch->changes) {
    count += batch->is_merged ? 0 : change.reply_count();
  }
  batch->record_commands = batch->append_records(scratch_);
  count += batch->record_commands;
  scratch_ += "*1\r\n$4\r\nEXEC\r\n";
  if (batch->is_merged) {
    session.send(batch->merged_sets());
  } else {
    session.send(batch->commands);
  }
  session.send(scratch_);
  recycle(scratch_);
  session.expect(count, {}, [this, sent = std::move(batch)](Replies replies) mutable {
    on_replies(*sent, replies);
    sent->changes.clear();
    sent->keys.clear();
    recycle(sent->names);
    recycle(sent->commands);
    spare_ = std::move(sent);
  });
}

void RedisWrites::on_replies(Batch& batch, Replies replies) {
  if (replies.is_lost) {
    for (Change& change : batch.changes) {
      change.finish({});
    }
    return;
  }
  take_records(batch, replies);
  if (is_redis_error(replies.all.back())) {
    on_aborted(batch, replies);
  } else {
    on_executed(batch, replies.all.back());
  }
}

void RedisWrites::on_executed(Batch& batch, std::string_view reply) {
  std::size_t data_count = 0;
  for (const Change& change : batch.changes) {
    data_count += change.reply_count();
  }
  if (!resp::split_array(reply, results_) ||
      results_.size() != 2 + (batch.is_merged ? 1 : data_count) + batch.record_commands) {
    for (const Change& change : batch.changes) {
      spoil(batch, change);
    }
    link_.close_for(reply);
    on_replies(batch, {.is_lost = true});
    return;
  }
  const std::span<const std::string_view> records = std::span(results_).last(batch.record_commands);
  if (records.size() == batch.keys.size()) {
    for (const Change& change : batch.changes) {
      check_records(batch, change, records.subspan(change.keys.begin, change.keys.size));
    }
  } else {
    link_.accept({.all = records});
  }
  std::span<const std::string_view> rest = std::span(results_).subspan(1);
  for (Change& change : batch.changes) {
    const std::span<const std::string_view> own = rest.first(change.reply_count());
    rest = rest.subspan(batch.is_merged ? 0 : own.size());
    complete(batch, change, {.all = own});
  }
}

void RedisWrites::check_records(const Batch& batch, const Change& change,
                                std::span<const std::string_view> replies) {
  const std::span<const ChangedKey> keys = batch.keys_of(change);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (is_redis_error(replies[i])) {
      link_.close_for(replies[i]);
    } else if (replies[i] == ":1\r\n" && !change.version.is_zero() &&
               !keys[i].before.version.is_zero()) {
      // HSET has created a version that should have existed, so the server has lost data. The
      // commands may have run without the key's old value. The new version would make the wrong
      // result look valid, so the key must be deleted.
      spoil(batch, change);
      link_.session.close(
          "a version record vanished, so the server was flushed or evicts records; flush only "
          "through the ring, and avoid the allkeys-* eviction policies");
      return;
    }
  }
}

void RedisWrites::complete(const Batch& batch, Change& change, Replies replies) {
  if (change.kind != Kind::Update && change.command_count != 0 &&
      is_redis_error(replies.all.front())) {
    restore_records(batch.extract(change), replies.all.front());
    return;
  }
  if (!link_.session.is_open()) {
    change.finish({});
    return;
  }
  Written written{.outcome = StoreOutcome::Done};
  written.previous = batch.keys_of(change).front().before.version;
  if (change.kind == Kind::Update) {
    for (const ChangedKey& key : batch.keys_of(change)) {
      written.was_present.push_back(key.is_probed ? replies.next() != ":0\r\n"
                                                  : key.before.is_present());
    }
  }
  if (change.kind != Kind::Install) {
    const std::span<const std::string_view> own = replies.all.first(change.command_count);
    written.replies.assign(own.begin(), own.end());
  }
  if (change.reports_expiry) {
    for (const std::string_view reply : replies.all.last(change.expiry_count)) {
      written.expiry.push_back(resp::integer_of(reply).value_or(kAbsent));
    }
  }
  change.finish(std::move(written));
}

void RedisWrites::on_aborted(Batch& batch, Replies replies) {
  const auto is_outage = [](std::string_view reply) { return !outage_advice(reply).empty(); };
  const auto outage = std::ranges::find_if(replies.all, is_outage);
  const std::string cause = outage == replies.all.end() ? "" : cause_of_abort(*outage);
  if (is_write_ban(cause)) {
    link_.write_ban = cause;
    for (Change& change : batch.changes) {
      change.finish(link_.session.is_open() ? rejected_write(cause, 0) : Written{});
    }
    return;
  }
  if (!cause.empty()) {
    link_.close_for(cause);
  } else if (!replies.all.back().starts_with("-EXECABORT")) {
    // MULTI itself was refused, so the commands ran one by one, and the values may not match their
    // versions.
    for (const Change& change : batch.changes) {
      spoil(batch, change);
    }
    link_.close_for(replies.all.front());
  }
  if (!link_.session.is_open()) {
    on_replies(batch, {.is_lost = true});
  } else if (batch.changes.size() == 1) {
    on_refused(batch, replies);
  } else {
    // If a server that is not full refuses a batch that was merged into one MSET, its ACL may
    // forbid MSET. The store then stops merging.
    link_.allows_mset = link_.allows_mset &&
                        (!batch.is_merged || std::ranges::any_of(replies.all, is_out_of_memory));
    for (Change& change : batch.changes) {
      // A write must not be retried if the node has since deleted all data, as for FLUSHALL. The
      // exception is the removal of a key together with its version, which creates nothing.
      if (change.wipes == link_.wipes || (change.is_removal && change.version.is_zero())) {
        send(batch.extract(change));
      } else {
        change.finish(rejected_write(kOvertakenError, 0));
      }
    }
  }
}

void RedisWrites::on_refused(Batch& batch, Replies replies) {
  KVF_CHECK(batch.changes.size() == 1);
  Change& change = batch.changes.front();
  const auto first_error = std::ranges::find_if(replies.all, is_redis_error);
  const auto position = static_cast<std::size_t>(first_error - replies.all.begin());
  const std::size_t first_command = 2 + change.probe_count;
  const bool is_of_command =
      position >= first_command && position < first_command + change.command_count;
  const std::string error = cause_of_abort(*first_error);
  const bool is_full = is_out_of_memory(error);
  link_.is_full = link_.is_full || is_full;
  if (is_full && change.is_removal && (change.wipes == link_.wipes || change.version.is_zero())) {
    force_removal(batch.extract(change));
  } else if (is_full && change.kind == Kind::Update && change.wipes == link_.wipes) {
    if (const std::optional<std::size_t> growing = find_growing_command(batch)) {
      change.finish(rejected_write(error, *growing));
    } else {
      send_without_transaction(batch.extract(change));
    }
  } else if (is_full || (is_of_command && change.kind != Kind::Install)) {
    change.finish(rejected_write(error, is_of_command ? position - first_command : 0));
  } else {
    link_.close_for(error);
    change.finish({});
  }
}

void RedisWrites::force_removal(std::unique_ptr<Batch> batch) {
  KVF_CHECK(batch->changes.front().is_removal);
  std::string script;
  append_forced_change(script, link_, batch->new_records(), true);
  link_.session.send(script);
  link_.session.expect(1, {}, [this, sent = std::move(batch)](Replies replies) {
    Change& change = sent->changes.front();
    std::vector<std::string_view> results;
    if (replies.is_lost) {
      change.finish({});
    } else if (!resp::split_array(replies.all[0], results) ||
               results.size() != 1 + sent->keys.size()) {
      link_.close_for(replies.all[0]);
      change.finish({});
    } else {
      check_records(*sent, change, std::span(results).subspan(1));
      complete(*sent, change, {.all = std::span(results).first(1)});
    }
  });
}

std::optional<std::size_t> RedisWrites::find_growing_command(const Batch& batch) {
  KVF_CHECK(batch.changes.size() == 1);
  const Change& change = batch.changes.front();
  // A write without commands gives existing, unversioned keys their first version. That needs
  // memory for the versions.
  const auto is_unversioned = [](const ChangedKey& key) { return key.before.version.is_zero(); };
  if (change.command_count == 0 && std::ranges::any_of(batch.keys, is_unversioned)) {
    return 0;
  }
  resp::ReplyCursor commands(batch.commands);
  for (std::size_t i = 0; i < change.probe_count; ++i) {
    commands.skip();
  }
  for (std::size_t i = 0; i < change.command_count; ++i) {
    std::string_view bytes;
    if (!commands.value(bytes) || !resp::split_words(bytes, results_) || results_.empty()) {
      return i;
    }
    const redis::Resolution found = redis::resolve(results_);
    if (found.state != redis::Resolution::State::Known ||
        (found.command->flags & redis::kDenyOom) != 0) {
      return i;
    }
  }
  return std::nullopt;
}

void RedisWrites::send_without_transaction(std::unique_ptr<Batch> batch) {
  const std::vector<Record> records = batch->new_records();
  std::string commands;
  append_command(commands, {"EVAL", kUnsettledScript, "0", link_.version_db_text, encode(records)});
  link_.append_select(commands, batch->database);
  commands += batch->commands + link_.select_versions;
  append_forced_change(commands, link_, records, false);
  append_command(commands, {"DEL", kUnsettledKey});
  link_.session.send(commands);
  const std::size_t count = batch->changes.front().reply_count() + 5;
  link_.session.expect(count, {}, [this, sent = std::move(batch)](Replies replies) {
    on_ran_without_transaction(*sent, replies);
  });
}

void RedisWrites::on_ran_without_transaction(Batch& batch, Replies replies) {
  Change& change = batch.changes.front();
  if (replies.is_lost) {
    change.finish({});
    return;
  }
  const std::span<const std::string_view> own = replies.all.subspan(2, change.reply_count());
  const std::span<const std::string_view> tail = replies.all.last(3);
  std::vector<std::string_view> records;
  if (!link_.accept({.all = replies.all.first(2)}) || !link_.accept({.all = tail}) ||
      !resp::split_array(tail[1], records) || records.size() != 1 + batch.keys.size()) {
    // The keys may be half written, unless the server refused both the first and the last command.
    // In that case it has refused all commands.
    if (!is_redis_error(replies.all.front()) || !is_redis_error(tail.back())) {
      spoil(batch, change);
    }
    link_.close_for(tail[1]);
    change.finish({});
    return;
  }
  check_records(batch, change, std::span(records).subspan(1));
  // Only the server can tell whether a script needs memory, and it refuses such a script before the
  // script's first write. If all commands got OOM, nothing has changed, so the old versions are
  // restored.
  const auto results = own.subspan(change.probe_count, change.command_count);
  if (!results.empty() && std::ranges::all_of(results, is_out_of_memory)) {
    restore_records(batch.extract(change), results.front());
  } else {
    complete(batch, change, {.all = own});
  }
}

// Restores the old versions of a write whose command has failed. A Redis transaction does not roll
// back, so the server has stored the new versions anyway. Until the old versions are back,
// RedisLink::decode_record() reports them in place of the new ones.
void RedisWrites::restore_records(std::unique_ptr<Batch> batch, std::string_view error) {
  KVF_CHECK(batch->changes.size() == 1);
  Change& change = batch->changes.front();
  if (change.kind == Kind::Install || !link_.session.is_open()) {
    spoil(*batch, change);
    link_.close_for(error);
    change.finish({});
    return;
  }
  std::vector<Record> records;
  for (const ChangedKey& key : batch->keys) {
    const std::string_view name = batch->name_of(key);
    link_.corrections.push_back({hash_bytes(name), change.version, key.before.version});
    if (change.wipes == link_.wipes) {
      records.push_back({std::string(name), key.before.version});
    }
  }
  std::string script;
  append_forced_change(script, link_, records, false);
  link_.session.send(script);
  link_.session.expect(
      1, {}, [this, sent = std::move(batch), reply = std::string(error)](Replies replies) {
        const bool is_restored = link_.accept(replies);
        Change& failed = sent->changes.front();
        for (const ChangedKey& key : sent->keys) {
          const std::uint64_t hash = hash_bytes(sent->name_of(key));
          std::erase_if(link_.corrections,
                        [hash](const RecordCorrection& other) { return other.key_hash == hash; });
        }
        if (!is_restored) {
          spoil(*sent, failed);
        }
        failed.finish(is_restored ? rejected_write(reply, 0) : Written{});
      });
}

void RedisWrites::spoil(const Batch& batch, const Change& change) {
  for (const ChangedKey& key : batch.keys_of(change)) {
    link_.spoiled_keys.emplace_back(batch.name_of(key));
  }
}

}  // namespace kvferry::convergence
