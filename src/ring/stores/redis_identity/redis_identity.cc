#include "ring/stores/redis_identity/redis_identity.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/base/number_text.h"
#include "core/protocol/resp/request_writer.h"
#include "ring/stores/redis/redis_info.h"
#include "ring/stores/redis/redis_scripts.h"
#include "ring/stores/redis/redis_writes.h"
#include "ring/stores/redis_log/redis_recorder.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {
namespace {

constexpr std::uint64_t kRedisMajorMin = 7;
/// The addition to the timeout for the script that removes the versions of all keys.
constexpr base::Seconds kRemoveAllTime{10};

constexpr std::string_view kNeededCommands =
    "MULTI,EXEC,SCAN 0,HGET kvf:0 f,HSET kvf:0 f v,HDEL kvf:0 f,HGETALL kvf:0,SET kvf:state v,"
    "DEL kvf:state,UNLINK kvf:0,EXISTS kvf:0,TYPE kvf:0,MGET kvf:0,MEMORY USAGE kvf:0,DUMP kvf:0,"
    "RESTORE kvf:0 0 v,MOVE kvf:0 0,RENAME kvf:0 kvf:1,PERSIST kvf:0,PEXPIRE kvf:0 1,"
    "PEXPIREAT kvf:0 1,PEXPIRETIME kvf:0,LRANGE kvf:0 0 1,RPUSH kvf:0 v,SMEMBERS kvf:0,"
    "SADD kvf:0 v,ZRANGE kvf:0 0 1,ZADD kvf:0 0 v,XRANGE kvf:0 - +";

/// If the Redis user may not run all of these commands, large values are copied whole instead of in
/// pieces.
constexpr std::string_view kPieceCommands =
    "GETRANGE kvf:0 0 1,STRLEN kvf:0,APPEND kvf:0 v,COPY kvf:0 kvf:1,SSCAN kvf:0 0,HSCAN kvf:0 0";
/// If the Redis user may not run all of these commands, a stream is copied as a DUMP.
constexpr std::string_view kStreamCommands =
    "XINFO STREAM kvf:0,XPENDING kvf:0 g,XADD kvf:0 1 f v,XCLAIM kvf:0 g c 0 1,XSETID kvf:0 1,"
    "XTRIM kvf:0 MAXLEN 0,XGROUP CREATE kvf:0 g 0,XGROUP CREATECONSUMER kvf:0 g c,"
    "XGROUP SETID kvf:0 g 0,XGROUP DESTROY kvf:0 g";

DatabaseLimits database_limits_of(const RedisLink& link) {
  DatabaseLimits limits{.count = link.database_count};
  const std::uint32_t version_db = link.context.options.version_db;
  if (version_db > link.data_db) {
    limits.reserved.push_back(version_db - link.data_db);
  }
  return limits;
}

/// Returns how many databases the handshake should test with SELECT. If `config` is a reply to
/// CONFIG GET databases, only existing databases are tested, so that no failed SELECT adds to the
/// server's error count.
std::uint64_t databases_to_try(const RedisLink& link, std::string_view config) {
  std::vector<std::string_view> words;
  if (config.empty() || !resp::split_words(config, words) || words.size() != 2) {
    return link.databases_max;
  }
  return std::min<std::uint64_t>(link.databases_max, base::leading_number(words[1]) - link.data_db);
}

Pipeline::Slot add_identity_info(Pipeline& ask) {
  return ask.add({"INFO", "server", "replication", "memory", "stats", "commandstats", "keyspace",
                  "persistence", "cpu"});
}

std::string neighbour_read(const std::vector<std::string>& databases) {
  std::vector<std::string_view> words = {"EVAL", kOtherStatesScript, "0"};
  words.insert(words.end(), databases.begin(), databases.end());
  std::string command;
  resp::append_request(words, command);
  return command;
}

/// Returns the name for CLIENT SETNAME. Nodes that share a server keep their versions in different
/// databases, and so get different names.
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
      ownership_(connection_name(link), link.context.options.state_owner),
      gauge_(link, on_measured),
      state_key_(link) {}

void RedisIdentity::open() {
  link_.has_expiring_keys = false;
  Pipeline ask;
  ask.add_encoded(link_.select_data);
  ask.add_encoded(link_.select_versions);
  const auto info = ask.add({"INFO", "server", "persistence"});
  const auto own_id = ask.add({"CLIENT", "ID"});
  const auto clients = ask.add({"CLIENT", "LIST", "TYPE", "normal"});
  // An error is ignored here, because identify() reads this key again.
  const auto state = ask.add({"GET", kStateKey}, Pipeline::OnError::PassOn);
  std::optional<Pipeline::Slot> config;
  if (link_.server_database(link_.databases_max - 1) > link_.context.options.version_db) {
    config = ask.add({"CONFIG", "GET", "databases"}, Pipeline::OnError::PassOn);
  }
  ask.run(link_, [=, this](const Pipeline::Answers& answers) {
    if (answers && accept_greeting(answers[info], answers[own_id], answers.text(clients),
                                   answers.text(state))) {
      identify(databases_to_try(link_, config ? answers[*config] : ""));
    }
  });
}

bool RedisIdentity::accept_greeting(std::string_view info, std::string_view own_id,
                                    std::string_view clients, std::string_view state) {
  const std::string_view version = resp::info_field(info, "redis_version");
  if (base::leading_number(version) < kRedisMajorMin) {
    link_.session.close("the server has version " + quote_reply(version) +
                        "; convergence needs Redis 7.0 or later, or Valkey");
    return false;
  }
  // While a server is loading its data, INFO shows no append-only file even if one is configured.
  // The node could not tell whether the server syncs its writes, and so tries again later.
  if (info_number(info, "loading") != 0) {
    link_.session.close("the server is starting; wait until it has loaded its data");
    return false;
  }
  auto earlier =
      ownership_.claim(Decimal(resp::integer_of(own_id).value_or(0)).text(), clients, state);
  if (!earlier) {
    link_.session.close(earlier.error().text());
    return false;
  }
  earlier_connections_ = std::move(*earlier);
  gauge_.on_connected(info);
  gauge_.ask_for_fsync(info);
  return true;
}

void RedisIdentity::identify(std::uint64_t databases) {
  Pipeline ask;
  ask.add({"CLIENT", "SETNAME", ownership_.name()});
  for (const std::string& id : earlier_connections_) {
    ask.add({"CLIENT", "KILL", "ID", id});
  }
  const auto denied_pieces = ask.add({"EVAL", kPermissionScript, "0", kPieceCommands});
  const auto denied_streams = ask.add({"EVAL", kPermissionScript, "0", kStreamCommands});
  const auto denied = ask.add({"EVAL", kPermissionScript, "0", kNeededCommands});
  const auto neighbours = ask.add_encoded(neighbour_read(ownership_.neighbours()));
  const auto limit =
      ask.add({"EVAL", kCleanScript, "0", link_.version_db_text}, Pipeline::OnError::PassOn);
  const auto info = add_identity_info(ask);
  const auto state = ask.add({"GET", kStateKey});
  const auto saves = ask.add({"HGETALL", kSavesKey});
  const auto unsettled = ask.add({"GET", kUnsettledKey});
  const auto hard_states = ask.add({"HGETALL", kHardStatesKey});
  const auto pending = ask.add({"HGETALL", kPendingKey});
  const auto count =
      ask.add({"EVAL", kDatabaseCountScript, "0", link_.data_db_text, Decimal(databases).text()});
  const auto used = ask.add({"HGETALL", kDatabasesKey});
  const auto probe = add_write_probe(ask);
  gauge_.on_asked();
  ask.run(link_, [=, this](const Pipeline::Answers& answers) {
    if (!answers || !accept_access(answers.text(denied), answers[neighbours]) ||
        !accept_role(answers[info]) || !accept_format(answers.text(state))) {
      return;
    }
    link_.copies_pieces = resp::bulk_of(answers[denied_pieces]) == "";
    link_.copies_streams = link_.copies_pieces && resp::bulk_of(answers[denied_streams]) == "";
    const std::size_t save_count = read_saves(answers[saves]);
    add_unsettled_keys(answers[unsettled], link_.spoiled_keys);
    if (!read_log_keys(answers[hard_states], answers[pending])) {
      return;
    }
    read_databases(answers[count], answers[used]);
    link_.has_seen_loss = link_.has_seen_loss || gauge_.may_hide_flush(answers[info]);
    link_.temporary_keys.on_cleaned(count_in(answers[limit]),
                                    info_number(answers[info], "maxmemory"));
    if (gauge_.measure(answers[info], answers[probe])) {
      on_identified(answers[info], answers.text(state), save_count);
    }
  });
}

bool RedisIdentity::accept_access(std::string_view denied, std::string_view neighbours) {
  if (!denied.empty()) {
    link_.session.close("the pool's user cannot run " + std::string(denied) +
                        "; allow these commands and the keys kvf:* with ACL SETUSER");
    return false;
  }
  std::vector<std::string_view> states;
  resp::split_words(neighbours, states);
  const base::Result<void> alone = ownership_.check_neighbours(states, link_.data_db);
  if (!alone) {
    link_.session.close(alone.error().text());
  }
  return static_cast<bool>(alone);
}

bool RedisIdentity::accept_format(std::string_view state) {
  if (state.empty() || static_cast<std::uint8_t>(state.front()) == kSavedStateFormat) {
    return true;
  }
  link_.session.close("the key kvf:state in database " + link_.version_db_text +
                      " has an unknown format; upgrade kvferry, or empty that database");
  return false;
}

OpeningFacts RedisIdentity::facts_of(const RedisState& saved, const RedisState& found) const {
  // Determine how many FLUSHALL and FLUSHDB calls the server should report, so that any further
  // call reveals a flush that bypassed the ring. The server counts from 0 after each restart (a new
  // run_id). This process may know a later count than the one saved in the key `kvf:state`.
  const std::uint64_t saved_flushes = saved.run_id == found.run_id ? saved.flushes : 0;
  const std::uint64_t known_flushes =
      state_key_.run_id() == found.run_id ? state_key_.flushes() : saved_flushes;
  return {.has_intact_state = saved.is_intact,
          .has_same_run_id = saved.run_id == found.run_id,
          .shows_flush = shows_flush(known_flushes, found.flushes),
          .has_foreign_records = saved.data_db != found.data_db || must_drop_records_,
          .knows_of_loss = link_.has_seen_loss || !link_.spoiled_keys.empty()};
}

/// Whether a ring has used this server. The node's state alone may be gone, because a server can
/// evict the key `kvf:state`, and a client can flush its database.
bool RedisIdentity::is_claimed(const RedisState& found) const {
  const std::optional<RedisState> last = unwrap_state<RedisState>(state_key_.confirmed_value());
  return !found.state.empty() || !link_.slots.empty() ||
         (last && !last->state.empty() && last->run_id == found.run_id);
}

/// Whether the server has keys in a database that the ring's clients can select. On a server that
/// several nodes share, only this node's first database counts.
bool RedisIdentity::has_keys_in_reach(std::string_view info) const {
  const std::uint32_t count = ownership_.neighbours().empty() ? link_.database_count : 1;
  for (std::uint32_t database = 0; database < count; ++database) {
    if (link_.can_hold(database) &&
        keys_in(info, std::to_string(link_.server_database(database))) != 0) {
      return true;
    }
  }
  return false;
}

void RedisIdentity::on_identified(std::string_view info, std::string_view value,
                                  std::size_t saves) {
  const RedisState saved =
      unwrap_state<RedisState>(value).value_or(RedisState{.data_db = link_.data_db});
  RedisState found{.run_id = std::string(resp::info_field(info, "run_id")),
                   .flushes = flushes_in(info),
                   .data_db = link_.data_db,
                   .state = saved.state};
  const OpeningVerdict verdict = judge_opening(facts_of(saved, found));
  const bool is_flushed = verdict == OpeningVerdict::Flushed;
  const bool has_reloaded = verdict == OpeningVerdict::Reloaded;
  found.is_intact = verdict == OpeningVerdict::Intact;

  const bool has_records =
      shows_records(info, link_, (value.empty() ? 0U : 1U) + (saves == 0 ? 0U : 1U));
  const bool has_unclaimed_keys = !is_claimed(found) && (has_records || has_keys_in_reach(info));
  const bool drops_records = is_flushed && (has_records || !link_.slots.empty() || saves > 1);
  if (drops_records) {
    opening_.hard_states.clear();
    link_.slots.clear();
    pending_.clear();
  }
  opening_ = {.state = saved.state,
              .is_intact = found.is_intact,
              .has_records = has_records && !is_flushed,
              .has_data = gauge_.has_keys(),
              .format = format_in(info),
              .hard_states = std::move(opening_.hard_states),
              .databases = database_limits_of(link_),
              .syncs_writes = gauge_.syncs_writes(),
              .has_reloaded = has_reloaded,
              .has_only_records = has_reloaded && has_records && !gauge_.has_keys(),
              .has_unclaimed_keys = has_unclaimed_keys};
  note_abilities(info);
  if (link_.write_ban.empty()) {
    settle(std::move(found), drops_records);
  } else if (drops_records || !link_.spoiled_keys.empty() || !pending_.empty() || value.empty()) {
    link_.close_for(link_.write_ban);
  } else {
    finish_opening(found, std::string(value), found.is_intact);
  }
}

/// Returns the number of fields in the hash kSavesKey. Each save of the node's state adds a field
/// and deletes the previous one. A second field thus shows that the server has loaded a base file
/// and an append-only file with writes missing between them. The stored versions may then not match
/// the values, so all versions are dropped.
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

bool RedisIdentity::read_log_keys(std::string_view hard_states, std::string_view pending) {
  opening_.hard_states.clear();
  link_.slots.clear();
  pending_.clear();
  std::vector<std::string_view> words;
  bool is_sound = resp::split_words(hard_states, words);
  for (std::size_t i = 0; is_sound && i + 1 < words.size(); i += 2) {
    StoredHardState& hard_state = opening_.hard_states.emplace_back();
    is_sound = base::read_number(words[i], hard_state.slot);
    hard_state.bytes = words[i + 1];
    link_.slots.insert(hard_state.slot);
  }
  is_sound = is_sound && resp::split_words(pending, words);
  for (std::size_t i = 1; is_sound && i < words.size(); i += 2) {
    is_sound = read_pending(words[i], pending_);
  }
  if (!is_sound) {
    link_.session.close("the key kvf:marks or kvf:pending in database " + link_.version_db_text +
                        " has an unknown format; upgrade kvferry, or empty that database");
  }
  return is_sound;
}

void RedisIdentity::read_databases(std::string_view count, std::string_view used) {
  link_.database_count = static_cast<std::uint32_t>(resp::integer_of(count).value_or(1));
  link_.databases = {0};
  std::vector<std::string_view> words;
  resp::split_words(used, words);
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
  std::vector<Record> spoiled;
  spoiled.reserve(link_.spoiled_keys.size());
  for (const std::string& key : link_.spoiled_keys) {
    spoiled.push_back({.key = key});
  }
  std::string records;
  append_forced_change(records, link_, pending_, false);
  std::string removal;
  append_forced_change(removal, link_, spoiled, true);
  Pipeline ask;
  ask.add_encoded(state_key_.command(drops_records ? "drop" : "open", value));
  ask.add_encoded(records);
  ask.add_encoded(removal);
  ask.add({"DEL", kUnsettledKey, kPendingKey});
  const auto finish = [this, identity = std::move(found),
                       written = std::move(value)](const Pipeline::Answers& answers) {
    if (answers) {
      finish_opening(identity, written, true);
    }
  };
  ask.run(link_, finish, drops_records ? kRemoveAllTime : base::Seconds(0));
}

/// Marks the store as open. `value` is the content of the key `kvf:state`, and `is_settled` says
/// whether that content already records every known loss of data.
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
  // The server is a Redis replica, so its primary may have replaced the data.
  link_.has_seen_loss = true;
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
  Pipeline ask;
  const auto info = add_identity_info(ask);
  const auto state = ask.add({"GET", kStateKey});
  const auto probe = add_write_probe(ask);
  gauge_.on_asked();
  ask.run(link_, [=, this](const Pipeline::Answers& answers) {
    is_checking_ = false;
    if (answers) {
      on_checked(answers[info], answers[state], answers[probe]);
    }
  });
}

void RedisIdentity::on_checked(std::string_view info, std::string_view state,
                               std::string_view probe) {
  // The health check's replies are ignored if the node has emptied the server since it sent the
  // check. The node's expected count of FLUSHALL and FLUSHDB calls already includes that flush, but
  // this INFO reply does not.
  if (!accept_role(info) || wipes_at_check_ != link_.wipes) {
    return;
  }
  const std::uint64_t flushes = flushes_in(info);
  const bool was_read_only = !link_.write_ban.empty();
  const bool has_restarted = resp::info_field(info, "run_id") != state_key_.run_id();
  const bool may_be_flushed = shows_flush(state_key_.flushes(), flushes) ||
                              (gauge_.was_reset(info) && gauge_.may_hide_flush(info));
  if (has_restarted || may_be_flushed || resp::bulk_of(state) != state_key_.confirmed_value()) {
    close_for_loss();
  } else if (evicts_by(info) != opening_.evicts) {
    // If the server may have evicted the hashes that hold the versions, that counts as a loss of
    // data. The affected keys come back only if the node recovers them from the other replicas.
    link_.has_seen_loss |= link_.evicts_persistent_keys && info_number(info, "evicted_keys") != 0;
    link_.session.close("the server's eviction settings have changed");
  } else if (gauge_.syncs_writes() != opening_.syncs_writes) {
    link_.session.close("the server's fsync settings have changed");
  } else {
    gauge_.ask_for_fsync(info);
    state_key_.follow_flushes(flushes);
    if (gauge_.measure(info, probe) && was_read_only && link_.write_ban.empty()) {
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

/// Runs when a read-only server accepts writes again. The node could not save its state in the key
/// `kvf:state` meanwhile, and must do so before the server stores any other write.
void RedisIdentity::resume_writes() {
  if (link_.has_seen_loss) {
    link_.session.close("the server takes writes again, so the node opens it anew");
  } else {
    state_key_.save_refused_state();
  }
}

void RedisIdentity::clear(std::uint32_t database, std::string_view stamps,
                          Store::Done<StoreOutcome> done) {
  gauge_.on_wiped();
  state_key_.clear(database, stamps, std::move(done));
}

void RedisIdentity::wipe(std::string_view state, Store::Done<StoreOutcome> done) {
  gauge_.on_wiped();
  state_key_.wipe(state, std::move(done));
}

}  // namespace kvferry::convergence
