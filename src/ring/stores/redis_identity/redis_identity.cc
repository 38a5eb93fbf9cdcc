#include "ring/stores/redis_identity/redis_identity.h"

#include <algorithm>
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

RedisIdentity::RedisIdentity(RedisLink& link, OnOpened on_opened,
                             RedisGauge::OnMeasured on_measured)
    : link_(link),
      on_opened_(on_opened),
      tenancy_(connection_name(link), link.context.options.state_owner),
      gauge_(link, on_measured),
      state_key_(link) {}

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
  gauge_.on_connected();
  gauge_.ask_for_fsync(info);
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
  gauge_.on_asked();
  link_.session.send(commands);
  link_.session.expect(skipped + 12, {}, [this, skipped](Replies identity) {
    if (!identity.is_lost && link_.accept({.all = identity.all.first(skipped + 11)})) {
      on_identified({.all = identity.all.subspan(skipped)});
    }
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
  link_.has_seen_loss = link_.has_seen_loss || gauge_.may_hide_flush(info);
  if (!gauge_.measure(info, replies.next())) {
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
      shows_flush(state_key_.run_id() == found.run_id ? state_key_.flushes() : saved_flushes,
                  found.flushes) ||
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
  const bool has_reloaded = shows_no_loss && !found.is_intact;
  opening_ = {.state = saved.state,
              .is_intact = found.is_intact,
              .has_records = has_records && !is_flushed,
              .has_data = gauge_.has_keys(),
              .format = format_in(info),
              .hard_states = std::move(opening_.hard_states),
              .databases = database_limits_of(link_),
              .syncs_writes = gauge_.syncs_writes(),
              .has_reloaded = has_reloaded,
              .has_only_records = has_reloaded && has_records && !gauge_.has_keys()};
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
  state_key_.send(drops_records ? "drop" : "open", value);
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
  state_key_.on_opened(found, std::move(value));
  link_.has_seen_loss = !is_settled;
  must_drop_records_ = false;
  link_.spoiled_keys.clear();
  link_.allows_evalsha = true;
  link_.allows_mset = link_.allows_hmget = true;
  link_.session.set_open();
  on_opened_(opening_);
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
        "maxmemory-policy to noeviction",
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
  gauge_.on_asked();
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
  // A wipe that was sent after this check has already been counted as a flush.
  if (!accept_role(info) || wipes_at_check_ != link_.wipes) {
    return;
  }
  const std::uint64_t flushes = flushes_in(info);
  const bool was_read_only = !link_.write_ban.empty();
  const bool has_restarted = resp::info_field(info, "run_id") != state_key_.run_id();
  const bool may_be_flushed = shows_flush(state_key_.flushes(), flushes) ||
                              (gauge_.was_reset(info) && gauge_.may_hide_flush(info));
  if (has_restarted || may_be_flushed ||
      resp::bulk_of(replies.next()) != state_key_.confirmed_value()) {
    close_for_loss();
  } else if (evicts_by(info) != opening_.evicts) {
    // Nothing else brings back the keys whose versions the server has evicted.
    link_.has_seen_loss |= link_.evicts_persistent_keys && info_number(info, "evicted_keys") != 0;
    link_.session.close("the server's eviction settings have changed");
  } else if (gauge_.syncs_writes() != opening_.syncs_writes) {
    link_.session.close("the server's fsync settings have changed");
  } else {
    gauge_.ask_for_fsync(info);
    state_key_.follow_flushes(flushes);
    if (gauge_.measure(info, replies.next()) && was_read_only && link_.write_ban.empty()) {
      resume_writes();
    }
  }
}

void RedisIdentity::check_flushes(std::string_view info) {
  if (shows_flush(state_key_.flushes(), flushes_in(info))) {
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
  } else {
    state_key_.save_refused_state();
  }
}

void RedisIdentity::wipe(std::string_view state, Store::Done<StoreOutcome> done) {
  gauge_.on_wiped();
  state_key_.wipe(state, std::move(done));
}

}  // namespace kvferry::convergence
