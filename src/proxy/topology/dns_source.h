// DnsSource: the servers of a pool that has `dns+` or `dnssrv+` entries, in the order of the
// entries.
// A layout is the list of servers that the source reports through SourceContext::on_layout.
//
// Each name is looked up again when its TTL expires, within the limits of net::DnsIntervals. It
// keeps its last good answer after a failure or an empty answer, also across a reload. The first
// layout waits for an answer about every name, for at most kFirstLookupsMax lookups of each.
//
// Threads: control.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "core/net/timer.h"
#include "proxy/placement/server_options.h"
#include "proxy/topology/dns_servers.h"
#include "proxy/topology/layout.h"
#include "proxy/topology/source.h"

namespace kvferry::topology {

/// The interval between the lookups of a name that fails, or does not exist yet.
inline constexpr base::Millis kDnsRetryInterval{1000};
inline constexpr int kFirstLookupsMax = 3;

class DnsSource final : public Source {
 public:
  explicit DnsSource(SourceContext context);

  void start() override;
  /// Looks up each name ahead of its TTL, because a failing server may have been replaced.
  void refresh() override;

 private:
  /// One entry of `servers`.
  struct Entry {
    Entry(DnsSource& owner, const placement::ServerOptions& configured);
    void on_due() { source.look_up(*this); }

    DnsSource& source;
    const placement::ServerOptions& options;
    std::string origin;  // Empty for a fixed server.
    net::Timer timer;    // It is armed between lookups.
    base::SteadyTime earliest_refresh{};
    bool is_awaited = false;     // Its first lookup has not ended.
    int first_lookups_left = 0;  // The failed lookups for which the first layout still waits.
    std::vector<placement::ServerOptions> servers;
    std::string problem;
  };

  void look_up(Entry& entry);
  void on_answer(Entry& entry, DnsServers servers, std::optional<base::Seconds> ttl);
  Layout layout() const;

  SourceContext context_;
  std::vector<std::unique_ptr<Entry>> entries_;
  std::optional<Layout> reported_;
  // The resolver cannot cancel a lookup, so its callback holds a weak reference to this.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvferry::topology
