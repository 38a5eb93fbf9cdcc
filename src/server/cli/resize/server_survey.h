// ServerSurveyor asks all servers of a resize who else is connected to them, and which keys they
// can take.
//
// Threads: one at a time. It blocks, so that is not the control thread.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/base/result.h"
#include "proxy/route/tiers/move_control.h"
#include "server/cli/resize/client_ledger.h"
#include "server/cli/resize/server_probe.h"

namespace kvferry::cli {

struct ResizedServer {
  std::string label{};
  bool is_old = false;  // These say which lists have it.
  bool is_new = false;
  ServerFacts facts{};
  std::optional<std::uint64_t> item_bytes_max{};  // Only memcached has it.
  /// The servers whose DUMP it cannot restore, by their identities, with its answer.
  std::map<std::string, std::string> unreadable{};
};

struct ServerSurvey {
  std::map<std::string, ResizedServer> servers{};  // By identity.
  route::ServerIdentities identities{};
  std::vector<std::string> others{};  // One description for each host with other clients.
  std::vector<std::string> blind{};   // The servers that refuse to list their clients.
  bool has_short_lived = false;       // These three sum up the OtherClients of all servers.
  bool is_certain = false;
  bool is_clear = true;
};

class ServerSurveyor {
 public:
  /// net::ConnectTally must have been started before the first connection of this process.
  explicit ServerSurveyor(IgnoredClients ignored) : ignored_(std::move(ignored)) {}

  /// `servers` may name a server several times. The error names the server that has caused it.
  base::Result<ServerSurvey> survey(const std::vector<ProbedServer>& servers);

 private:
  struct Watched {
    ProbedServer server;
    std::vector<net::Address> addresses{};  // All at which this process reaches the server.
    std::optional<ServerProbe> probe{};
    ClientLedger ledger{};
    ResizedServer found{};
  };

  base::Result<void> identify(const std::vector<ProbedServer>& servers);
  /// Finds the limit of each memcached server, and tries each format of DUMP on each Redis server.
  static base::Result<void> try_keys(std::map<std::string, Watched>& watched,
                                     const std::string& marker);
  /// Returns nothing if the server refuses to list its clients.
  base::Result<std::optional<OtherClients>> review(Watched& watched);

  IgnoredClients ignored_;
  route::ServerIdentities identities_;
  std::map<std::string, Watched> watched_;  // By identity.
};

}  // namespace kvferry::cli
