// RedisLink: what the parts of a Redis store share, which is the connection, the database numbers,
// and the facts known about the server.
//
// A record holds the version of one key. The records are kept in a separate Redis database, the
// version database. The records of one segment, which is a range of key hashes, share a Redis hash
// there.
//
// Between groups of commands, the connection always has the version database selected. Reads rely
// on that, and close the store if a SELECT fails. Writes select their database inside their own
// transaction or script, so they never reach the wrong database.
//
// Threads: Only the thread that runs the node's replication engine uses this code.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ring/model/key_name.h"
#include "ring/stores/redis/redis_session.h"
#include "ring/stores/redis_log/recent_versions.h"
#include "ring/stores/redis_log/settlements.h"
#include "ring/stores/redis_transfer/temporary_keys.h"
#include "ring/stores/redis_transfer/transfer_memory.h"
#include "ring/stores/server_store.h"

namespace kvferry::convergence {

/// Returns the segment (the top kSegmentBits bits of the hash) of a key whose hash_bytes() is
/// `key_hash`.
constexpr std::uint32_t segment_of_hash(std::uint64_t key_hash) noexcept {
  return static_cast<std::uint32_t>(key_hash >> (64 - kSegmentBits));
}

/// Appends, as a bulk string, the name of the Redis hash that holds the versions of the keys in
/// `segment`, such as "kvf:17".
void append_segment_name(std::string& out, std::uint32_t segment);
bool are_in_one_database(std::span<const std::string> keys);
/// Appends the HGET that reads the version of `key`. `key_hash` must be hash_bytes(key).
void append_record_read(std::string& out, std::string_view key, std::uint64_t key_hash);
/// Appends the command `name`, HMGET or HDEL, for the versions of `keys`. Consecutive keys whose
/// versions are in the same Redis hash share one command. Returns the number of commands.
std::size_t append_record_runs(std::string& out, std::string_view name,
                               std::span<const std::string> keys);
/// Appends the HSET that stores the version of `key`, or HDEL for the zero version.
void append_record_change(std::string& out, std::string_view key, const Version& version);

/// Returns advice for the operator if `error` shows that the server cannot serve the ring at
/// present, whatever the command was, as with LOADING or NOAUTH. Otherwise returns "".
std::string_view outage_advice(std::string_view error) noexcept;

/// Returns the error that follows "EXECABORT Transaction discarded because of: ", or else `error`
/// itself. EXEC replies in that form if the cause arose after the commands were queued.
std::string cause_of_abort(std::string_view error);
/// Whether `error` shows that the server takes no writes at all, although it serves reads.
bool is_write_ban(std::string_view error) noexcept;
inline bool is_out_of_memory(std::string_view error) noexcept {
  return error.starts_with("-OOM ");
}

/// Describes a key whose write, such as a SET, has failed in a transaction that still stored the
/// key's new version. Until the old version is restored in the server, reads report the old version
/// (`right`) in place of the new one (`wrong`).
struct RecordCorrection {
  std::uint64_t key_hash = 0;
  Version wrong{};
  Version right{};
};

/// What a server's INFO says about its scripts.
struct ServerScriptStats {
  std::uint64_t cached_bytes = 0;  // The total size of the texts of the cached scripts.
  bool evicts = false;             // Whether the server evicts old EVAL scripts, as Redis 7.4 does.
  bool has_libraries = false;
};

struct RedisLink {
  /// Uses server number `index` of `pool`. `store_context` and `host` must outlive the link.
  RedisLink(const StoreContext& store_context, backend::SessionHost& host,
            const pool::PoolSnapshot& pool, std::size_t index);

  /// Returns the server's number for the database that clients know as `database`.
  std::uint32_t server_database(std::uint32_t database) const noexcept {
    return data_db + database;
  }
  /// Appends SELECT for the database that clients know as `database`.
  void append_select(std::string& out, std::uint32_t database) const;
  /// Whether the server has the database that clients know as `database`, and does not use it for
  /// versions.
  bool can_hold(std::uint32_t database) const noexcept {
    return database < database_count && server_database(database) != context.options.version_db;
  }
  /// Marks a client database as used by the ring, in `databases` and in the server's key
  /// `kvf:databases`. The server runs that write before any later command.
  void claim(std::uint32_t database);

  /// Closes the store because of an unexpected reply to one of the node's own commands.
  void close_for(std::string_view reply);
  /// Returns whether `replies` have arrived and contain no error. An error closes the store.
  bool accept(const Replies& replies);
  /// Returns whether `replies` have arrived and show neither an outage of the server (see
  /// outage_advice()) nor NOPERM. Either closes the store. Other errors are left to the caller.
  bool accept_outages(const Replies& replies);
  /// Decodes the stored version of the key whose hash_bytes() is `key_hash`. A malformed `record`
  /// closes the store.
  Version decode_record(std::uint64_t key_hash, std::string_view record);
  /// Decodes a key's version from the reply to its HGET. A null reply gives the zero version, and
  /// an error closes the store.
  Version decode_reply(std::uint64_t key_hash, std::string_view reply);
  /// Sets `has_expiring_keys` from a reply to INFO keyspace.
  void note_expiring_keys(std::string_view info);
  /// Sends `commands` inside one Lua script, which even a server at `maxmemory` runs. The commands
  /// start in the database for versions. The script's reply is an array of their replies, as for
  /// EXEC.
  void send_forced(std::string_view commands);
  /// Raises `keys_seen` for a client database to at least `count`.
  void note_keys(std::uint64_t count, std::uint32_t database = 0) {
    std::uint64_t& seen = keys_seen[database];
    seen = std::max(seen, count);
  }

  const StoreContext& context;
  RedisSession session;
  const std::uint32_t data_db;
  const std::string data_db_text;
  const std::string version_db_text;
  /// `select_data` and `select_versions` are encoded SELECT commands for the two databases.
  std::string select_data;
  std::string select_versions;
  /// The client databases that belong to the ring: database 0, and every database that the ring has
  /// written to.
  std::set<std::uint32_t> databases{0};
  /// The pool's setting `databases`, which is how many numbered databases clients may use.
  std::uint32_t databases_max;
  /// How many of the `databases_max` client databases really exist on the server.
  std::uint32_t database_count = 1;

  /// Counts how often this node has deleted all data in the server, as for a client's FLUSHALL. A
  /// write that began before such a deletion is not retried after it.
  std::uint64_t wipes = 0;
  /// Counts the temporary copies that were made of large values, to give each copy a unique name.
  std::uint64_t snapshots = 0;
  /// The error with which a read-only server refuses writes, such as MISCONF. While this is not
  /// empty, the store sends no writes.
  std::string write_ban;
  /// Whether the server was out of memory at the last health check, or has refused a write with OOM
  /// since.
  bool is_full = false;
  /// Whether the node has noticed a loss of data that the key `kvf:state` does not record yet.
  bool has_seen_loss = false;
  bool evicts = false;
  bool evicts_persistent_keys = false;
  /// Whether this node has applied a replicated write that sets the expiry of hash fields.
  bool has_expiring_fields = false;
  /// Whether any INFO on this connection has shown a key with an expiry time.
  bool has_expiring_keys = false;
  bool expires_fields = false;  // The server can give the fields of a hash an expiry time.
  /// Whether the Redis user may run the commands that copy a large value in pieces.
  bool copies_pieces = false;
  /// Whether the Redis user may also run the commands that read and rebuild a stream in parts.
  bool copies_streams = false;
  /// The state of the server's script cache at the last health check.
  ServerScriptStats scripts;
  bool allows_evalsha = true;
  bool allows_mset = true;
  bool allows_hello = true;
  bool allows_hmget = true;
  /// For each client database, the highest key count since a leader last verified that the server
  /// has not been flushed. A count below half of this value triggers that verification.
  std::map<std::uint32_t, std::uint64_t> keys_seen;
  /// The slot numbers of the logs whose position and vote the server stores in `kvf:marks`.
  std::set<std::uint64_t> slots;
  std::vector<RecordCorrection> corrections;
  RecentVersions recent;
  Settlements settlements{*this};
  TemporaryKeys temporary_keys{*this};
  TransferMemory transfer_memory{*this};
  /// The last key whose copied value the server has refused to restore, and the server's error.
  std::pair<std::string, std::string> refused_dump;
  /// Keys whose value may not match their stored version. When the store next opens, it deletes
  /// these keys and their versions.
  std::vector<std::string> spoiled_keys;
};

}  // namespace kvferry::convergence
