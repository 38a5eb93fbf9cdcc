#include "ring/stores/redis_identity.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "core/base/number_text.h"
#include "ring/stores/redis_info.h"
#include "ring/stores/redis_log/redis_recorder.h"
#include "ring/stores/redis_scripts.h"
#include "ring/stores/redis_writes.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {
namespace {

constexpr std::string_view kStateKey = "kvf:state";
constexpr std::uint64_t kRedisMajorMin = 7;
/// The extra time for a script that removes all records.
constexpr base::Seconds kRemoveAllTime{10};

constexpr std::string_view kNeededCommands =
    "MULTI,EXEC,SCAN 0,HGET kvf:0 f,HSET kvf:0 f v,HDEL kvf:0 f,HGETALL kvf:0,SET kvf:state v,"
    "DEL kvf:state,UNLINK kvf:0,EXISTS kvf:0,TYPE kvf:0,MGET kvf:0,MEMORY USAGE kvf:0,DUMP kvf:0,"
    "RESTORE kvf:0 0 v,MOVE kvf:0 0,RENAME kvf:0 kvf:1,PERSIST kvf:0,PEXPIRE kvf:0 1,"
    "PEXPIREAT kvf:0 1,PEXPIRETIME kvf:0,LRANGE kvf:0 0 1,RPUSH kvf:0 v,SMEMBERS kvf:0,"
    "SADD kvf:0 v,ZRANGE kvf:0 0 1,ZADD kvf:0 0 v,XRANGE kvf:0 - +";

/// Without these, values are copied whole.
constexpr std::string_view kPieceCommands =
    "GETRANGE kvf:0 0 1,STRLEN kvf:0,APPEND kvf:0 v,COPY kvf:0 kvf:1,SSCAN kvf:0 0,HSCAN kvf:0 0";

DatabaseLimits database_limits_of(const RedisLink& link) {
  DatabaseLimits limits{.count = link.database_count};
  const std::uint32_t version_db = link.context.options.version_db;
  if (version_db > link.data_db) {
    limits.reserved.push_back(version_db - link.data_db);
  }
  return limits;
}

/// Returns how many databases to try. If `config` holds the reply to CONFIG GET, only existing ones
/// are tried, so that no attempt adds to the server's error count.
std::uint64_t databases_to_try(const RedisLink& link, Replies config) {
  std::vector<std::string_view> words;
  if (config.all.empty() || !resp::split_words(config.next(), words) || words.size() != 2) {
    return link.databases_max;
  }
  return std::min<std::uint64_t>(link.databases_max, base::leading_number(words[1]) - link.data_db);
}

void append_identity_reads(std::string& out) {
  append_command(out, {"INFO", "server", "replication", "memory", "stats", "commandstats",
                       "keyspace", "persistence"});
  append_command(out, {"GET", kStateKey});
}

void append_neighbour_reads(std::string& out, const std::vector<std::string>& databases) {
  const std::initializer_list<std::string_view> words = {"EVAL", kOtherStatesScript, "0"};
  append_array_header(out, words.size() + databases.size());
  for (const std::string_view word : words) {
    append_bulk(out, word);
  }
  for (const std::string& database : databases) {
    append_bulk(out, database);
  }
}

/// The key never exists, so the command changes nothing. A full or read-only server refuses it.
void append_write_probe(std::string& out) {
  append_command(out, {"SET", "kvf:staging", "", "XX"});
}

std::string forbidden_flush_error(std::string_view command) {
  return "-ERR kvferry: nothing was flushed, because a store of the ring forbids " +
         std::string(command) + "\r\n";
}

/// Nodes that share a server have different version databases, and so different names.
std::string connection_name(const RedisLink& link) {
  return std::string(kConnectionNamePrefix) + link.version_db_text;
}

void add_unsettled_keys(std::string_view reply, std::vector<std::string>& keys) {
  if (std::vector<Record> unsettled; decode(resp::bulk_of(reply).value_or(""), unsettled)) {
    for (Record& record : unsettled) {
      keys.push_back(std::move(record.key));
    }
  }
}

}  // namespace

RedisIdentity::RedisIdentity(RedisLink& link, OnOpened on_opened, OnMeasured on_measured)
    : link_(link),
      on_opened_(on_opened),
      on_measured_(on_measured),
      tenancy_(connection_name(link), link.context.options.state_owner) {}

void RedisIdentity::open() {
  link_.has_expiring_keys = false;
  std::string commands = link_.select_data + link_.select_versions;
  append_command(commands, {"INFO", "server", "persistence"});
  append_command(commands, {"CLIENT", "ID"});
  append_command(commands, {"CLIENT", "LIST", "TYPE", "normal"});
  append_command(commands, {"GET", kStateKey});  // The next step reports an error of this one.
  const bool may_lack_databases =
      link_.server_database(link_.databases_max - 1) > link_.context.options.version_db;
  if (may_lack_databases) {
    append_command(commands, {"CONFIG", "GET", "databases"});
  }
  link_.session.send(commands);
  link_.session.expect(may_lack_databases ? 7 : 6, {}, [this](Replies replies) {
    if (!replies.is_lost && link_.accept({.all = replies.all.first(5)})) {
      on_greeted({.all = replies.all.subspan(2)});
    }
  });
}

void RedisIdentity::on_greeted(Replies replies) {
  const std::string_view info = replies.next();
  const std::string_view version = resp::info_field(info, "redis_version");
  if (base::leading_number(version) < kRedisMajorMin) {
    link_.session.close("the server has version " + quote_reply(version) +
                        "; convergence needs Redis 7.0 or later, or Valkey");
    return;
  }
  // A server reports no append-only file while it reads one, so its fsync settings are unknown.
  if (info_number(info, "loading") != 0) {
    link_.session.close("the server is starting; wait until it has loaded its data");
    return;
  }
  const Decimal own_id(resp::integer_of(replies.next()).value_or(0));
  const std::string_view clients = resp::bulk_of(replies.next()).value_or("");
  const auto earlier =
      tenancy_.claim(own_id.text(), clients, resp::bulk_of(replies.next()).value_or(""));
  if (!earlier) {
    link_.session.close(earlier.error().text());
    return;
  }
  forbids_config_ = false;
  ask_for_fsync(info);
  std::string commands;
  append_command(commands, {"CLIENT", "SETNAME", tenancy_.name()});
  for (const std::string& id : *earlier) {
    append_command(commands, {"CLIENT", "KILL", "ID", id});
  }
  const std::size_t skipped = 1 + earlier->size();
  append_command(commands, {"EVAL", kPermissionScript, "0", kPieceCommands});
  append_command(commands, {"EVAL", kPermissionScript, "0", kNeededCommands});
  append_neighbour_reads(commands, tenancy_.neighbours());
  append_identity_reads(commands);
  append_command(commands, {"HGETALL", kSavesKey});
  append_command(commands, {"GET", kUnsettledKey});
  append_command(commands, {"HGETALL", kHardStatesKey});
  append_command(commands, {"HGETALL", kPendingKey});
  append_command(commands, {"EVAL", kDatabaseCountScript, "0", link_.data_db_text,
                            Decimal(databases_to_try(link_, replies)).text()});
  append_command(commands, {"HGETALL", kDatabasesKey});
  append_write_probe(commands);
  asked_at_ = std::chrono::steady_clock::now();
  link_.session.send(commands);
  link_.session.expect(skipped + 12, {}, [this, skipped](Replies identity) {
    if (!identity.is_lost && link_.accept({.all = identity.all.first(skipped + 11)})) {
      on_identified({.all = identity.all.subspan(skipped)});
    }
  });
}

void RedisIdentity::ask_for_fsync(std::string_view info) {
  // A server that has just turned its append-only file on has none until a rewrite has ended.
  const bool is_first_rewrite =
      !syncs_writes_ &&
      info_number(info, "aof_rewrite_in_progress") + info_number(info, "aof_rewrite_scheduled") !=
          0;
  if (forbids_config_ || info_number(info, "aof_enabled") == 0 || is_first_rewrite) {
    syncs_writes_ = false;
    return;
  }
  std::string command;
  append_command(command, {"CONFIG", "GET", "*appendfsync*"});
  link_.session.send(command);
  link_.session.expect(1, {}, [this](Replies replies) {
    const std::string_view reply = replies.is_lost ? "" : replies.next();
    forbids_config_ = is_redis_error(reply);
    syncs_writes_ = syncs_writes_by(reply);
  });
}

bool RedisIdentity::accept_access(Replies& replies) {
  link_.copies_pieces = resp::bulk_of(replies.next()) == "";
  if (const std::string_view denied = resp::bulk_of(replies.next()).value_or(""); !denied.empty()) {
    link_.session.close("the pool's user cannot run " + std::string(denied) +
                        "; allow these commands and the keys kvf:* with ACL SETUSER");
    return false;
  }
  std::vector<std::string_view> states;
  resp::split_words(replies.next(), states);
  const base::Result<void> alone = tenancy_.check_neighbours(states, link_.data_db);
  if (!alone) {
    link_.session.close(alone.error().text());
  }
  return static_cast<bool>(alone);
}

void RedisIdentity::on_identified(Replies replies) {
  if (!accept_access(replies)) {
    return;
  }
  const std::string_view info = replies.next();
  const std::string_view value = resp::bulk_of(replies.next()).value_or("");
  if (!accept_role(info)) {
    return;
  }
  if (!value.empty() && static_cast<std::uint8_t>(value.front()) != kSavedStateFormat) {
    link_.session.close("the key kvf:state in database " + link_.version_db_text +
                        " has an unknown format; upgrade kvferry, or empty that database");
    return;
  }
  const std::size_t saves = read_saves(replies.next());
  add_unsettled_keys(replies.next(), link_.spoiled_keys);
  if (!read_log_keys(replies)) {
    return;
  }
  read_databases(replies);
  link_.has_seen_loss = link_.has_seen_loss || may_hide_flush(info);
  if (!measure(info, replies.next())) {
    return;
  }
  const RedisState saved =
      unwrap_state<RedisState>(value).value_or(RedisState{.data_db = link_.data_db});
  RedisState found{.run_id = std::string(resp::info_field(info, "run_id")),
                   .flushes = flushes_in(info),
                   .data_db = link_.data_db,
                   .state = saved.state};
  const std::uint64_t saved_flushes = saved.run_id == found.run_id ? saved.flushes : 0;
  const bool is_flushed =
      shows_flush(run_id_ == found.run_id ? flushes_ : saved_flushes, found.flushes) ||
      saved.data_db != found.data_db || must_drop_records_;
  const bool shows_no_loss =
      saved.is_intact && !is_flushed && !link_.has_seen_loss && link_.spoiled_keys.empty();
  found.is_intact = shows_no_loss && saved.run_id == found.run_id;

  const bool has_records =
      shows_records(info, link_, (value.empty() ? 0U : 1U) + (saves == 0 ? 0U : 1U));
  // After a flush the records are dropped too, because they would pass for tombstones.
  const bool drops_records = (has_records || !link_.slots.empty() || saves > 1) && is_flushed;
  if (drops_records) {
    opening_.hard_states.clear();
    link_.slots.clear();
    pending_.clear();
  }
  opening_ = {.state = saved.state,
              .is_intact = found.is_intact,
              .has_records = has_records && !is_flushed,
              .has_data = keys_ != 0,
              .format = format_in(info),
              .hard_states = std::move(opening_.hard_states),
              .databases = database_limits_of(link_),
              .syncs_writes = syncs_writes_,
              // A restart erases a flush from the statistics, and only the missing keys show it.
              .has_reloaded = shows_no_loss && !found.is_intact && (keys_ != 0 || !has_records)};
  note_abilities(info);
  if (link_.write_ban.empty()) {
    settle(std::move(found), drops_records);
  } else if (drops_records || !link_.spoiled_keys.empty() || !pending_.empty() || value.empty()) {
    link_.close_for(link_.write_ban);
  } else {
    finish_opening(found, std::string(value), found.is_intact);
  }
}

/// Returns the number of fields in kSavesKey. After a gap in the server's files, later updates have
/// been applied to old values, so no record can be trusted.
std::size_t RedisIdentity::read_saves(std::string_view reply) {
  std::vector<std::string_view> words;
  resp::split_words(reply, words);
  const std::size_t saves = words.size() / 2;
  if (saves > 1 && !std::exchange(must_drop_records_, true)) {
    link_.context.log.write(base::LogLevel::Warning, kStoreLogModule,
                            "the store has loaded files from different times, so the node "
                            "recovers its keys from the other replicas",
                            {{"server", link_.session.endpoint().address.to_string()}});
  }
  return saves;
}

bool RedisIdentity::read_log_keys(Replies& replies) {
  opening_.hard_states.clear();
  link_.slots.clear();
  pending_.clear();
  std::vector<std::string_view> words;
  bool is_sound = resp::split_words(replies.next(), words);
  for (std::size_t i = 0; is_sound && i + 1 < words.size(); i += 2) {
    StoredHardState& hard_state = opening_.hard_states.emplace_back();
    is_sound = base::read_number(words[i], hard_state.slot);
    hard_state.bytes = words[i + 1];
    link_.slots.insert(hard_state.slot);
  }
  is_sound = is_sound && resp::split_words(replies.next(), words);
  for (std::size_t i = 1; is_sound && i < words.size(); i += 2) {
    is_sound = read_pending(words[i], pending_);
  }
  if (!is_sound) {
    link_.session.close("the key kvf:marks or kvf:pending in database " + link_.version_db_text +
                        " has an unknown format; upgrade kvferry, or empty that database");
  }
  return is_sound;
}

void RedisIdentity::read_databases(Replies& replies) {
  link_.database_count = static_cast<std::uint32_t>(resp::integer_of(replies.next()).value_or(1));
  link_.databases = {0};
  std::vector<std::string_view> words;
  resp::split_words(replies.next(), words);
  for (std::size_t i = 0; i + 1 < words.size(); i += 2) {
    std::uint32_t database = 0;
    if (base::read_number(words[i], database) && words[i + 1] == link_.data_db_text &&
        link_.can_hold(database)) {
      link_.databases.insert(database);
    }
  }
}

void RedisIdentity::settle(RedisState found, bool drops_records) {
  std::string value = wrap_state(found);
  send_state(drops_records ? "drop" : "open", value);
  std::vector<Record> spoiled;
  spoiled.reserve(link_.spoiled_keys.size());
  for (const std::string& key : link_.spoiled_keys) {
    spoiled.push_back({.key = key});
  }
  std::string removal;
  append_forced_change(removal, link_, pending_, false);
  append_forced_change(removal, link_, spoiled, true);
  append_command(removal, {"DEL", kUnsettledKey, kPendingKey});
  link_.session.send(removal);
  link_.session.expect(
      4, drops_records ? kRemoveAllTime : base::Seconds(0),
      [this, identity = std::move(found), written = std::move(value)](Replies replies) {
        if (link_.accept(replies)) {
          finish_opening(identity, written, true);
        }
      });
}

/// `is_settled` means that the state key, whose content is `value`, shows every known loss.
void RedisIdentity::finish_opening(const RedisState& found, std::string value, bool is_settled) {
  run_id_ = found.run_id;
  flushes_ = found.flushes;
  confirmed_value_ = std::move(value);
  link_.has_seen_loss = !is_settled;
  refused_state_.reset();
  must_drop_records_ = false;
  link_.spoiled_keys.clear();
  link_.allows_evalsha = true;
  link_.allows_mset = link_.allows_hmget = true;
  link_.session.set_open();
  on_opened_(opening_);
}

bool RedisIdentity::measure(std::string_view info, std::string_view probe) {
  link_.is_full = is_out_of_memory(probe);
  link_.write_ban = is_write_ban(probe) ? probe : "";
  keys_ = client_keys_in(info, link_);
  for (const std::uint32_t database : link_.databases) {
    link_.note_keys(keys_in(info, std::to_string(link_.server_database(database))), database);
  }
  link_.note_expiring_keys(info);
  link_.evicts_persistent_keys =
      evicts_by(info) && resp::info_field(info, "maxmemory_policy").starts_with("allkeys-");
  commands_ = info_number(info, "total_commands_processed");
  link_.scripts = {.cached_bytes = info_number(info, "used_memory_scripts_eval"),
                   .evicts = !resp::info_field(info, "evicted_scripts").empty(),
                   .has_libraries = info_number(info, "number_of_libraries") != 0};
  StoreFigures figures{.items = keys_,
                       .bytes = info_number(info, "used_memory"),
                       .limit_bytes = info_number(info, "maxmemory"),
                       .evictions = info_number(info, "evicted_keys")};
  // A step of the clock may already have removed the last expiring key.
  figures.has_expiring_keys = link_.has_expiring_keys || info_number(info, "expired_keys") != 0;
  if (link_.is_full) {
    figures.write_refusal = "the server's memory is full; delete keys, or raise maxmemory";
  } else if (!link_.write_ban.empty()) {
    figures.write_refusal =
        "the server answers " + quote_reply(probe) + "; " + std::string(outage_advice(probe));
  } else if (is_redis_error(probe)) {
    link_.close_for(probe);
    return false;
  }
  constexpr std::uint64_t kMicrosPerMilli = 1'000;
  const auto unix_ms =
      static_cast<std::int64_t>(info_number(info, "server_time_usec") / kMicrosPerMilli);
  on_measured_(figures, unix_ms, time_since(asked_at_));
  return true;
}

bool RedisIdentity::may_hide_flush(std::string_view info) const {
  return shows_records(info, link_, 2) &&
         !resp::info_field(info, "cmdstat_config|resetstat").empty() &&
         client_keys_in(info, link_) <= keys_ / 2;
}

bool RedisIdentity::accept_role(std::string_view info) {
  if (resp::info_field(info, "role") == "master") {
    return true;
  }
  link_.has_seen_loss = true;  // A primary replaces the data of its replicas.
  link_.session.close(
      "the server is a replica; point the pool at a primary, or run REPLICAOF NO ONE");
  return false;
}

void RedisIdentity::note_abilities(std::string_view info) {
  link_.expires_fields = expires_fields(info);
  opening_.evicts = evicts_by(info);
  const std::string_view policy = resp::info_field(info, "maxmemory_policy");
  if (link_.evicts_persistent_keys && !std::exchange(has_warned_of_policy_, true)) {
    link_.context.log.write(
        base::LogLevel::Warning, kStoreLogModule,
        "the store may evict version records, which lets keys revert to older values; set "
        "maxmemory-policy to noeviction or a volatile-* policy",
        {{"server", link_.session.endpoint().address.to_string()}, {"policy", policy}});
  }
}

void RedisIdentity::check() {
  if (std::exchange(is_checking_, true)) {
    return;
  }
  wipes_at_check_ = link_.wipes;
  std::string commands;
  append_identity_reads(commands);
  append_write_probe(commands);
  asked_at_ = std::chrono::steady_clock::now();
  link_.session.send(commands);
  link_.session.expect(3, {}, [this](Replies replies) {
    is_checking_ = false;
    if (!replies.is_lost && link_.accept({.all = replies.all.first(2)})) {
      on_checked(replies);
    }
  });
}

void RedisIdentity::on_checked(Replies replies) {
  const std::string_view info = replies.next();
  // A wipe that was sent after this check has already been counted in flushes_.
  if (!accept_role(info) || wipes_at_check_ != link_.wipes) {
    return;
  }
  const std::uint64_t flushes = flushes_in(info);
  const bool was_reset = info_number(info, "total_commands_processed") < commands_;
  const bool was_read_only = !link_.write_ban.empty();
  const bool has_restarted = resp::info_field(info, "run_id") != run_id_;
  const bool may_be_flushed = shows_flush(flushes_, flushes) || (was_reset && may_hide_flush(info));
  if (has_restarted || may_be_flushed || resp::bulk_of(replies.next()) != confirmed_value_) {
    close_for_loss();
  } else if (evicts_by(info) != opening_.evicts) {
    // Nothing else brings back the keys whose versions the server has evicted.
    link_.has_seen_loss |= link_.evicts_persistent_keys && info_number(info, "evicted_keys") != 0;
    link_.session.close("the server's eviction settings have changed");
  } else if (syncs_writes_ != opening_.syncs_writes) {
    link_.session.close("the server's fsync settings have changed");
  } else {
    ask_for_fsync(info);
    flushes_ = flushes;
    if (measure(info, replies.next()) && was_read_only && link_.write_ban.empty()) {
      resume_writes();
    }
  }
}

void RedisIdentity::check_flushes(std::string_view info) {
  if (shows_flush(flushes_, flushes_in(info))) {
    close_for_loss();
  }
}

void RedisIdentity::close_for_loss() {
  link_.has_seen_loss = true;
  link_.session.close(
      "the server was flushed or has lost the key kvf:state; flush only through the ring");
}

/// Writes resume only with a current state key, because none may be stored under an outdated one.
void RedisIdentity::resume_writes() {
  if (link_.has_seen_loss) {
    link_.session.close("the server takes writes again, so the node opens it anew");
  } else if (const std::optional<std::string> state = std::exchange(refused_state_, {})) {
    store("save", *state, [](StoreOutcome /*outcome*/) {});
  }
}

void RedisIdentity::save(std::string_view state, Store::Done<StoreOutcome> done) {
  if (link_.write_ban.empty()) {
    store("save", state, std::move(done));
    return;
  }
  refused_state_ = state;
  link_.session.expect(0, {}, [finish = std::move(done)](Replies replies) mutable {
    finish(replies.is_lost ? StoreOutcome::Failed : StoreOutcome::Rejected);
  });
}

void RedisIdentity::check_wipe(Store::Done<FlushRefusals> done) {
  std::string commands;
  append_command(commands, {"EVAL", kPermissionScript, "0", "FLUSHDB ASYNC,FLUSHALL"});
  append_write_probe(commands);
  link_.session.send(commands);
  link_.session.expect(2, {}, [this, finish = std::move(done)](Replies replies) mutable {
    if (replies.is_lost || !link_.accept({.all = replies.all.first(1)})) {
      finish({});
      return;
    }
    const std::string_view denied = resp::bulk_of(replies.next()).value_or("");
    const std::string_view probe = replies.next();
    FlushRefusals refusals{
        .outcome = StoreOutcome::Done,
        .any = std::string(is_write_ban(probe) ? probe : std::string_view(link_.write_ban))};
    if (denied.starts_with("FLUSHDB")) {
      refusals.any = forbidden_flush_error("FLUSHDB");
    }
    if (denied.ends_with("FLUSHALL")) {
      refusals.flushall = forbidden_flush_error("FLUSHALL");
    }
    finish(std::move(refusals));
  });
}

void RedisIdentity::wipe(std::string_view state, Store::Done<StoreOutcome> done) {
  ++link_.wipes;
  flushes_ += link_.databases.size() + 1;
  keys_ = 0;
  store("wipe", state, std::move(done));
  link_.databases = {0};
}

void RedisIdentity::store(std::string_view mode, std::string_view state,
                          Store::Done<StoreOutcome> done) {
  std::string value = wrap_state(RedisState{.run_id = run_id_,
                                            .flushes = flushes_,
                                            .data_db = link_.data_db,
                                            .is_intact = true,
                                            .state = std::string(state)});
  send_state(mode, value);
  link_.session.expect(
      1, {},
      [this, is_wipe = mode == "wipe", written = std::move(value), given = std::string(state),
       finish = std::move(done)](Replies replies) mutable {
        const std::string_view reply = replies.is_lost ? "" : replies.all.front();
        if (is_wipe && is_redis_error(reply)) {
          link_.session.close("the ring was flushed, but the server answered " +
                              quote_reply(reply) + "; to discard its keys too, allow FLUSHDB");
        } else if (is_write_ban(reply)) {
          link_.write_ban = reply;
          // The refused state is kept for later, unless a later save is waiting already.
          refused_state_ = refused_state_.value_or(std::move(given));
          finish(StoreOutcome::Rejected);
          return;
        }
        if (link_.accept(replies) && replies.next() != ":1\r\n") {
          link_.session.close(
              "the server has lost the key kvf:state; flush only through the ring, and avoid the "
              "allkeys-* eviction policies");
        }
        if (is_wipe && !link_.session.is_open()) {
          run_id_.clear();
        }
        if (is_wipe) {
          link_.slots.clear();
        }
        confirmed_value_ = std::move(written);
        finish(link_.session.is_open() ? StoreOutcome::Done : StoreOutcome::Failed);
      });
}

void RedisIdentity::send_state(std::string_view mode, std::string_view value) {
  const std::initializer_list<std::string_view> words = {
      "EVAL", kStateScript, "0", mode, link_.data_db_text, link_.version_db_text, value};
  std::string command;
  append_array_header(command, words.size() + link_.databases.size() - 1);
  for (const std::string_view word : words) {
    append_bulk(command, word);
  }
  for (const std::uint32_t database : link_.databases) {
    if (database != 0) {
      append_bulk(command, Decimal(link_.server_database(database)).text());
    }
  }
  link_.session.send(command);
}

}  // namespace kvferry::convergence
