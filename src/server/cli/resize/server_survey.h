// ServerSurveyor asks all servers of a resize who else is connected to them.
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

struct ServerSurvey {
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
  };

  base::Result<void> identify(const std::vector<ProbedServer>& servers);
  /// Returns nothing if the server refuses to list its clients.
  base::Result<std::optional<OtherClients>> review(Watched& watched);

  IgnoredClients ignored_;
  route::ServerIdentities identities_;
  std::map<std::string, Watched> watched_;  // By identity.
};

}  // namespace kvferry::cli
