// Survey: what the servers of a side report about themselves, and how many keys the side has.
//
// Errors:  The functions fail the side, and their result is then meaningless.
// Threads: one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "server/cli/copy/side.h"

namespace kvferry::cli {

/// The number of keys in each database that has some.
using KeyCounts = std::map<std::uint16_t, std::uint64_t>;

std::uint64_t total_of(const KeyCounts& counts);

struct ServerFacts {
  std::string run{};      // It changes with each restart.
  std::string history{};  // The replication id, which a primary shares with its replicas.
  std::string writes{};   // It changes with each write, but also with each snapshot.
  KeyCounts keys{};
  std::uint64_t evictions = 0;
  std::optional<std::uint64_t> room_bytes{};  // The memory below a primary's `maxmemory`.
  /// The same, if the server evicts keys at that limit.
  std::optional<std::uint64_t> free_bytes{};
  std::uint64_t blocked_clients = 0;
  bool is_replica = false;
  /// The server is a cluster's primary without slots. Just after a failover that is the former
  /// primary, whose keys its successor has too.
  bool is_spare = false;
  /// The server is behind a kvferry process, where it may belong to the pool of another listener.
  bool is_backend = false;
};

/// Reads the text of INFO. It accepts any bytes.
ServerFacts read_server_facts(std::string_view info);

/// The servers by their names.
using SurveyedServers = std::map<std::string, ServerFacts>;

struct Survey {
  SurveyedServers servers{};
  KeyCounts keys{};  // Only the URL's database, if it names one.
};

SurveyedServers survey_servers(Side& side);
/// Leaves the same database selected.
Survey survey_side(Side& side);

/// Whether the side itself is a replica. One behind a pool does not count.
bool has_own_replica(const Survey& survey);
/// Returns a warning about the databases with keys that the side's URL leaves out, or an empty
/// text.
std::string left_out_text(const Side& side, const Survey& survey);

/// Whether the survey has the history of every primary that may hold keys of the side.
bool knows_all_histories(Side& side, const Survey& survey);

/// Whether the side is the Redis server of a ring's node, which that node alone may write. The side
/// fails if it does not answer the question.
bool is_ring_store(Side& side, const Survey& survey);
/// Counts the side's own clients that wait in a blocking command.
std::uint64_t count_blocked_clients(const Survey& survey);

/// Whether a server of `before` has restarted, is gone, or now replicates another history.
bool has_restarted(const SurveyedServers& before, const SurveyedServers& now);
/// Whether the side has lost more than half of the keys that its restarted servers had.
bool has_lost_keys_in_restart(const Survey& before, const Survey& now);
/// Whether the servers' counters prove that nothing was written. kvferry has no such counter.
bool is_unwritten(const Side& side, const SurveyedServers& before, const SurveyedServers& now);
std::uint64_t evictions_between(const SurveyedServers& before, const SurveyedServers& now);

}  // namespace kvferry::cli
