#include "proxy/topology/dns_source.h"

#include <algorithm>
#include <set>
#include <utility>

#include "core/net/dns_tracker.h"
#include "proxy/topology/node_rules.h"
#include "proxy/topology/warnings.h"

namespace kvferry::topology {
namespace {

constexpr net::DnsIntervals kDnsIntervals{};

/// Returns true if the name server has answered, if only that the name has no usable record.
bool is_definite(const DnsServers& servers) {
  return servers || servers.error().code() == base::ErrorCode::NotFound ||
         servers.error().code() == base::ErrorCode::InvalidInput;
}

}  // namespace

DnsSource::Entry::Entry(DnsSource& owner, const placement::ServerOptions& configured)
    : source(owner), options(configured), timer(net::Timer::Callback::to<&Entry::on_due>(this)) {
  if (options.discovery == placement::Discovery::None) {
    servers = {options};
    return;
  }
  origin = origin_of(options);
  is_awaited = true;
  if (source.context_.before == nullptr) {
    first_lookups_left = kFirstLookupsMax;
    return;
  }
  for (const Shard& shard : source.context_.before->shards) {
    if (shard.origin == origin) {
      servers.push_back(shard.primary);
    }
  }
}

DnsSource::DnsSource(SourceContext context) : context_(std::move(context)) {
  entries_.reserve(context_.options.servers.size());
  for (const placement::ServerOptions& server : context_.options.servers) {
    entries_.push_back(std::make_unique<Entry>(*this, server));
  }
}

void DnsSource::start() {
  for (const auto& entry : entries_) {
    if (entry->is_awaited) {
      context_.loop.timers().arm(entry->timer, context_.loop.now());
    }
  }
}

void DnsSource::refresh() {
  for (const auto& entry : entries_) {
    if (entry->timer.is_armed()) {
      context_.loop.timers().arm(entry->timer,
                                 std::max(context_.loop.now(), entry->earliest_refresh));
    }
  }
}

void DnsSource::look_up(Entry& entry) {
  entry.earliest_refresh = context_.loop.now() + kDnsIntervals.min;
  const auto receiver = [this, &entry](auto to_servers) {
    return [this, &entry, to_servers, alive = std::weak_ptr<bool>(alive_)](const auto& answer) {
      if (alive.expired()) {
        return;
      }
      if (answer) {
        on_answer(entry, to_servers(*answer), answer->ttl);
      } else {
        on_answer(entry, answer.error(), std::nullopt);
      }
    };
  };
  if (entry.options.discovery == placement::Discovery::Services) {
    context_.resolver.resolve_srv(entry.options.host,
                                  receiver([&entry](const net::SrvAnswer& answer) {
                                    return servers_of_services(entry.options, answer);
                                  }));
  } else {
    context_.resolver.resolve_all(
        entry.options.host, entry.options.port, receiver([&entry](const net::Resolution& answer) {
          return servers_of_addresses(entry.options, answer, entry.servers);
        }));
  }
}

void DnsSource::on_answer(Entry& entry, DnsServers servers, std::optional<base::Seconds> ttl) {
  const base::Millis lifetime = std::clamp(ttl ? base::Millis(*ttl) : kDnsIntervals.max,
                                           kDnsIntervals.min, kDnsIntervals.max);
  context_.loop.timers().arm(entry.timer,
                             context_.loop.now() + (servers ? lifetime : kDnsRetryInterval));
  entry.is_awaited = false;
  entry.first_lookups_left = is_definite(servers) ? 0 : std::max(entry.first_lookups_left - 1, 0);
  entry.problem = servers ? "" : servers.error().text();
  if (servers) {
    entry.servers = std::move(*servers);
  }
  // Wait for all names, because a layout with only some of them would place keys on the wrong
  // servers.
  if (std::ranges::any_of(entries_, &Entry::is_awaited)) {
    return;
  }
  std::vector<std::string> problems;
  for (const auto& each : entries_) {
    if (!each->problem.empty()) {
      problems.push_back(each->problem);
    }
  }
  // Once the pool has a layout, one failing name must not hold back the changes of the others.
  const bool waits =
      std::ranges::any_of(entries_, [](const auto& each) { return each->first_lookups_left > 0; });
  if (Layout now = layout(); !waits && !now.shards.empty() && now != reported_) {
    context_.on_layout(reported_.emplace(std::move(now)));
  }
  if (!problems.empty()) {
    context_.on_failure("a DNS lookup failed" + list_reasons(problems));
  } else if (reported_) {
    context_.on_success();
  }
}

Layout DnsSource::layout() const {
  // A fixed entry wins over a record of the same server, because it may have a name and a weight.
  std::set<std::string> taken;
  for (const auto& entry : entries_) {
    if (entry->origin.empty()) {
      taken.insert(address_label(entry->options.host, entry->options.port));
    }
  }
  Layout layout;
  for (const auto& entry : entries_) {
    for (const placement::ServerOptions& server : entry->servers) {
      if (entry->origin.empty() || taken.insert(server.label).second) {
        Shard& shard = layout.shards.emplace_back();
        shard.primary = server;
        shard.origin = entry->origin;
      }
    }
  }
  return layout;
}

}  // namespace kvferry::topology
