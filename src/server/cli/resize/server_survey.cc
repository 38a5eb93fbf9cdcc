#include "server/cli/resize/server_survey.h"

#include <algorithm>
#include <filesystem>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <random>
#include <set>
#include <span>

#include "core/base/check.h"
#include "core/base/number_text.h"
#include "core/net/connect_tally.h"
#include "proxy/route/keys/server_aliases.h"

namespace kvferry::cli {
namespace {

/// The description of a host names this many of its connections.
constexpr std::size_t kNamedConnectionsMax = 4;
/// The payload of DUMP ends with two bytes for its version, and eight for a checksum.
constexpr std::size_t kPayloadFooterBytes = 10;

base::Error error_of_server(const ProbedServer& server, const base::Error& cause) {
  return {cause.code(), fmt::format("server {}: {}", server.label, cause.text())};
}

/// Returns the local addresses of this process's connections to any of `peers`.
std::multiset<std::string> own_sockets_to(const std::vector<net::Address>& peers) {
  std::multiset<std::string> sockets;
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc/self/fd", error), end;
       !error && entry != end; entry.increment(error)) {
    const auto fd = base::to_number<int>(entry->path().filename().native()).value_or(-1);
    const std::string peer = address_of_socket(fd, true).to_string();
    if (std::ranges::count(peers, peer, &net::Address::to_string) != 0) {
      sockets.insert(address_of_socket(fd, false).to_string());
    }
  }
  return sockets;
}

std::string describe_connections(std::span<const std::string> connections) {
  const std::size_t named = std::min(connections.size(), kNamedConnectionsMax);
  const std::size_t more = connections.size() - named;
  return fmt::format("{}{}", fmt::join(connections.first(named), ", "),
                     more == 0 ? "" : fmt::format(", and {} more from that host", more));
}

}  // namespace

base::Result<ServerSurvey> ServerSurveyor::survey(const std::vector<ProbedServer>& servers) {
  std::set<std::string> addresses;
  for (const ProbedServer& server : servers) {
    addresses.insert(server.address.to_string());
  }
  if (!std::ranges::equal(addresses, identities_, {}, {},
                          &route::ServerIdentities::value_type::first)) {
    if (auto identified = identify(servers); !identified) {
      return identified.error();
    }
  }
  ServerSurvey survey{.identities = identities_};
  std::map<std::string, std::vector<std::string>> by_host;
  std::vector<std::string> visited;
  std::optional<base::Error> failure;
  for (auto& [identity, watched] : watched_) {
    const auto review_result = review(watched);
    if (!review_result) {
      watched.probe.reset();
      failure = error_of_server(watched.server, review_result.error());
      break;
    }
    survey.servers[identity] = watched.found;
    const std::optional<OtherClients>& found = *review_result;
    if (!found) {
      survey.blind.push_back(watched.server.label);
      continue;
    }
    const OtherClients& others = *found;
    for (const std::string& address : others.addresses) {
      by_host[host_of_client(address)].push_back(address + " on " + watched.server.label);
    }
    if (others.has_short_lived) {
      visited.push_back(watched.server.label);
    }
    survey.is_certain = survey.is_certain || others.is_certain;
    survey.is_clear = survey.is_clear && others.is_clear;
  }
  // The ledgers report a short-lived connection only once, so a failure must not hide it.
  if (failure && !survey.is_certain) {
    return *failure;
  }
  for (const auto& [host, connections] : by_host) {
    survey.others.push_back(describe_connections(connections));
  }
  survey.has_short_lived = !visited.empty();
  if (survey.has_short_lived) {
    survey.others.push_back(fmt::format("short-lived connections on {}", fmt::join(visited, ", ")));
  }
  return survey;
}

base::Result<void> ServerSurveyor::identify(const std::vector<ProbedServer>& servers) {
  std::random_device device;
  const std::string marker =
      fmt::format("{}{:08x}{:08x}", route::kAliasMarkerPrefix, device(), device());
  std::map<std::string, std::string> first_addresses;  // By what the probes have answered.
  route::ServerIdentities identities;
  std::map<std::string, Watched> watched;
  identities_.clear();
  watched_.clear();
  std::optional<base::Error> failure;
  for (const ProbedServer& server : servers) {
    const std::string address = server.address.to_string();
    if (identities.contains(address)) {
      continue;
    }
    ServerProbe probe;
    const auto opened = probe.open(server);
    const auto answer = opened ? probe.identify(marker) : opened.error();
    if (!answer) {
      failure = error_of_server(server, answer.error());
      break;
    }
    const std::string& identity = first_addresses.emplace(*answer, address).first->second;
    identities[address] = identity;
    Watched& one =
        watched.try_emplace(identity, Watched{.server = server, .probe = std::move(probe)})
            .first->second;
    one.addresses.push_back(server.address);
  }
  if (const auto tried = failure ? base::Result<void>() : try_keys(watched, marker); !tried) {
    failure = tried.error();
  }
  for (auto& [identity, one] : watched) {
    if (const auto forgotten = one.probe ? one.probe->forget(marker) : base::Result<void>();
        !forgotten) {
      failure = error_of_server(one.server, forgotten.error());
    }
  }
  if (failure) {
    return *failure;
  }
  for (const ProbedServer& server : servers) {
    Watched& one = watched.at(identities.at(server.address.to_string()));
    one.found.label = one.server.label;
    (server.is_old ? one.found.is_old : one.found.is_new) = true;
  }
  identities_ = std::move(identities);
  watched_ = std::move(watched);
  return {};
}

base::Result<void> ServerSurveyor::try_keys(std::map<std::string, Watched>& watched,
                                            const std::string& marker) {
  struct Format {
    std::string payload;
    std::vector<std::string> writers;
  };
  std::map<std::string, Format> formats;  // By the version in the payload's footer.
  for (auto& [identity, one] : watched) {
    KVF_CHECK(one.probe.has_value());
    if (!one.server.is_redis) {
      const auto limit = one.probe->item_bytes_max();
      if (!limit) {
        return error_of_server(one.server, limit.error());
      }
      one.found.item_bytes_max = *limit;
    } else if (const auto payload = one.probe->dump(marker); !payload) {
      return error_of_server(one.server, payload.error());
    } else if (payload->size() > kPayloadFooterBytes) {
      Format& format = formats[payload->substr(payload->size() - kPayloadFooterBytes, 2)];
      format.payload = *payload;
      format.writers.push_back(identity);
    }
  }
  for (auto& [identity, one] : watched) {
    KVF_CHECK(one.probe.has_value());
    for (const auto& [version, format] : formats) {
      const auto refusal = one.probe->try_to_restore(marker, format.payload);
      if (!refusal) {
        return error_of_server(one.server, refusal.error());
      }
      if (refusal->empty()) {
        continue;
      }
      for (const std::string& writer : format.writers) {
        one.found.unreadable[writer] = *refusal;
      }
    }
    one.found.unreadable.erase(identity);
  }
  return {};
}

base::Result<std::optional<OtherClients>> ServerSurveyor::review(Watched& watched) {
  if (!watched.probe) {
    watched.ledger = {};  // The tally lacks the probe's connection.
    if (auto opened = watched.probe.emplace().open(watched.server); !opened) {
      return opened.error();
    }
  }
  const std::multiset<std::string> before = own_sockets_to(watched.addresses);
  auto answer = watched.probe->report();
  if (!answer) {
    return answer.error();
  }
  watched.found.facts = watched.probe->facts();
  std::optional<ClientReport>& report = *answer;
  if (!report) {
    return std::optional<OtherClients>();
  }
  std::ranges::set_union(before, own_sockets_to(watched.addresses),
                         std::inserter(report->own_sockets, report->own_sockets.end()));
  for (const net::Address& address : watched.addresses) {
    report->own_connects += net::ConnectTally::count(address);
  }
  return std::optional(watched.ledger.review(*report, ignored_));
}

}  // namespace kvferry::cli
