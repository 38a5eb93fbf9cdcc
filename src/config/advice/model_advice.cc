#include "config/advice/model_advice.h"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "config/syntax/address_text.h"
#include "config/syntax/scalar.h"

namespace kvferry::config {
namespace {

/// Follows requests from pool to pool, through the listeners of this process.
class RequestPaths {
 public:
  RequestPaths(const Model& model, const LoadState& state) {
    for (const PoolConfig& pool : model.pools) {
      add_listeners(pool.name, pool.listeners);
    }
    for (const RouteConfig& entry : model.process.routes) {
      add_listeners(entry.name, entry.listeners);
      route::for_each_route(entry.spec, [&](const route::RouteSpec& spec) {
        if (spec.kind == route::RouteKind::Pool) {
          senders_[spec.pool_name].insert(entry.name);
        }
      });
    }
    for (const LoadState::PoolReference& reference : state.pool_references) {
      if (reference.use == PoolUse::Store) {
        senders_[reference.name].insert(model.pools.front().name);
      }
    }
    for (const PoolConfig& pool : model.pools) {
      for (const placement::ServerOptions* const server : servers_in(pool)) {
        senders_[owner_of(*server)].insert(pool.name);
      }
    }
  }

  static std::vector<const placement::ServerOptions*> servers_in(const PoolConfig& pool) {
    std::vector<const placement::ServerOptions*> servers;
    const auto add = [&servers](const std::vector<placement::ServerOptions>& list) {
      for (const placement::ServerOptions& server : list) {
        servers.push_back(&server);
      }
    };
    add(pool.options.servers);
    for (const backend::ServerGroup& group : pool.options.topology.groups) {
      add(group.servers);
    }
    return servers;
  }

  /// Returns the pool or the entry of `routes` that listens at `server`, or an empty text.
  std::string_view owner_of(const placement::ServerOptions& server) const {
    const std::string host = server.host == "localhost" ? "127.0.0.1" : server.host;
    auto found = owners_.find({host, server.port});
    if (found == owners_.end() && (host.starts_with("127.") || host == "::1")) {
      found = owners_.find({host == "::1" ? "::" : "0.0.0.0", server.port});
    }
    return found == owners_.end() ? std::string_view() : found->second;
  }

  /// Returns `pool`, and everything from which a request can reach it.
  std::set<std::string_view> sources_of(std::string_view pool) const {
    std::set<std::string_view> sources;
    for (std::vector<std::string_view> open{pool}; !open.empty();) {
      const std::string_view name = open.back();
      open.pop_back();
      const auto senders = senders_.find(name);
      if (sources.insert(name).second && senders != senders_.end()) {
        open.insert(open.end(), senders->second.begin(), senders->second.end());
      }
    }
    return sources;
  }

 private:
  void add_listeners(std::string_view owner, const std::vector<ListenerOptions>& listeners) {
    for (const ListenerOptions& listener : listeners) {
      const Endpoint bound = listener.endpoint.as_bound();
      owners_.emplace(std::pair(bound.is_unix() ? bound.path : bound.host, bound.port), owner);
    }
  }

  std::map<std::pair<std::string, std::uint16_t>, std::string_view> owners_;
  std::map<std::string_view, std::set<std::string_view>> senders_;  // The key is the receiver.
};

}  // namespace

void warn_of_loops(const Model& model, LoadState& state) {
  const RequestPaths paths(model, state);
  for (const PoolConfig& pool : model.pools) {
    const std::set<std::string_view> sources = paths.sources_of(pool.name);
    for (const placement::ServerOptions* const server : RequestPaths::servers_in(pool)) {
      const std::string_view owner = paths.owner_of(*server);
      if (!sources.contains(owner)) {
        continue;
      }
      state.problems.add(
          {.severity = Severity::Warning,
           .code = "W31",
           .where = server->line == 0 ? pool.where : Position{pool.where.file, server->line, 1},
           .pool = pool.name,
           .key = "servers",
           .message = fmt::format("server {} is {}, so requests would go round in a loop",
                                  server_text(*server, false),
                                  owner == pool.name ? "this pool's own 'listen' address"
                                                     : fmt::format("where '{}' listens", owner)),
           .hint = "'listen' is for clients, and 'servers' lists where memcached or Redis listens; "
                   "give them different addresses"});
    }
  }
}

std::optional<Problem> find_path_mistake(std::string_view path, const Problem& place) {
  constexpr std::string_view kStreams[] = {"-", "stdout", "stderr", "console", "syslog", "journal"};
  Problem problem = place;
  problem.severity = Severity::Error;
  problem.code = "E-type";
  if (is_switch_word(path) || std::ranges::count(kStreams, path) != 0) {
    problem.message = fmt::format(
        "'{}' takes a path, so kvferry would create '{}' in its working "
        "directory",
        place.key, path);
    problem.hint =
        place.key == "file"
            ? "write a path, or remove the key to log to standard error"
            : "write a path such as ./NAME to use this feature, or remove the key to do without it";
  } else if (path.starts_with("~/") || (path.starts_with('$') && !path.starts_with("${"))) {
    problem.message =
        fmt::format("'{}' begins with '{}', which only a shell expands", place.key, path.front());
    problem.hint = "write the whole path, or ${NAME} with expand_env: true";
  } else {
    return std::nullopt;
  }
  return problem;
}

void refuse_path_mistakes(const Model& model, LoadState& state) {
  const auto check = [&state](std::string_view path, const Problem& place) {
    if (std::optional<Problem> problem = find_path_mistake(path, place)) {
      state.problems.add(*std::move(problem));
    }
  };
  const ProcessOptions& process = model.process;
  const std::pair<std::string_view, std::string_view> paths[] = {
      {"log.file", process.log.file},
      {"store.snapshot", process.store.snapshot},
      {"store.flash.path", process.store.flash.path},
      {"takeover_socket", process.takeover_socket}};
  for (const auto& [key, path] : paths) {
    if (const auto seen = state.process_keys_seen.find(key);
        seen != state.process_keys_seen.end()) {
      check(path, seen->second);
    }
  }
  for (const PoolConfig& pool : model.pools) {
    if (!pool.is_ring()) {  // The server loader checks the paths of a node.
      check(pool.durable.path, {.where = pool.where, .pool = pool.name, .key = "durable"});
      check(pool.options.delete_log.directory,
            {.where = pool.where, .pool = pool.name, .key = "delete_log"});
    }
  }
}

}  // namespace kvferry::config
