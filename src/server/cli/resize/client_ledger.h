// ClientLedger finds the other clients of one server in a series of its reports.
//
// A client that stays connected is in the server's list. One that has come and gone shows only in
// the count of accepted connections, as a surplus over those that are explained: the connections
// that this process has begun, and those of excused clients.
//
// Threads: one. It does no I/O.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "proxy/placement/address_pattern.h"

namespace kvferry::cli {

/// A server counts a connection at most this long after it was begun, and stops listing one at most
/// this long after it was closed.
inline constexpr base::Millis kServerLagMax{2000};

struct ListedClient {
  std::string id{};       // It differs from those of the server's earlier connections.
  std::string address{};  // As the server sees it.
  bool is_peer = false;   // It is a replica or a Sentinel.
  bool is_asker = false;  // It has asked for this list.
};

/// These read the replies to Redis's CLIENT LIST and to memcached's `stats conns`.
std::vector<ListedClient> parse_client_list(std::string_view text);
std::vector<ListedClient> parse_stats_conns(std::string_view text);

/// Returns the host of a client's address, or an empty text for a Unix socket.
std::string host_of_client(std::string_view address);

struct IgnoredClients {
  std::vector<placement::AddressPattern> addresses{};
  bool has_short_lived = false;
};

struct ClientReport {
  base::SteadyTime at{};
  std::uint64_t accepted = 0;
  std::vector<ListedClient> clients{};
  std::uint64_t own_connects = 0;            // It was read after `accepted`.
  std::multiset<std::string> own_sockets{};  // The local addresses of this process's connections.
  std::string asker{};                       // The one of them that has asked.
};

struct OtherClients {
  std::vector<std::string> addresses{};  // Those that are worth naming.
  bool has_short_lived = false;          // A connection has come and gone.
  bool is_certain = false;  // The finding cannot be a connection of ours that is already closed.
  bool is_clear = true;     // There is no sign of another client.
};

class ClientLedger {
 public:
  OtherClients review(const ClientReport& report, const IgnoredClients& ignored);

 private:
  struct Explained {
    base::SteadyTime at{};
    std::uint64_t count = 0;
  };

  bool has_new_surplus(const ClientReport& report);

  std::map<std::string, base::SteadyTime> strangers_;  // By id: when each was first listed.
  std::set<std::string> excused_;                      // The ids in the previous report.
  std::uint64_t excused_count_ = 0;
  std::deque<Explained> explained_;  // The first is the latest that the server has surely counted.
  std::optional<std::int64_t> surplus_;  // An upper bound, as of the previous report.
};

}  // namespace kvferry::cli
