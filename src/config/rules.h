// These rules span several keys, servers or pools, so they run after the keys have been read.
// A draft holds a pool or a listener while its keys are being read. Problems go to `reader`.
//
// Threads: one reader, one thread.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "config/pools/pool_draft.h"
#include "config/pools/spread_check.h"
#include "config/reader.h"

namespace kvferry::config {

/// The names, addresses and directories that the files have used so far.
struct TakenNames {
  std::map<std::string, Position, std::less<>> pools;
  struct Address {
    std::string owner;  // "pool 'a'".
    Position where;
  };
  std::map<std::string, Address, std::less<>> addresses;
  /// The ports of listeners that are written ":::port". They serve IPv4 clients too.
  std::set<std::uint16_t> dual_stack_ports;
  std::map<std::string, std::string, std::less<>> durable_paths;  // With the pool of each.
  std::set<std::string, std::less<>> default_waits;               // See settle_diversions().
  SpreadCheck spread;

  /// Records that `owner` listens on `address`, or reports at `node` that it is taken.
  void add_address(const std::string& address, const std::string& owner, const Node& node,
                   Reader& reader);
};

/// Moves the listeners out of their drafts, and fills in `defaults`.
std::vector<ListenerOptions> settle_listeners(std::vector<ListenerDraft>& drafts,
                                              const ListenDefaults& defaults, const Reader& reader);
/// Reports each listener whose protocol the pool does not speak, or that has a `tag`, which only
/// scripts use.
void check_protocols(const std::vector<ListenerDraft>& listeners, PoolProtocol served,
                     Reader& reader);
/// Records the listeners' addresses, and reports those that are taken. `owner` is like "pool 'a'".
void check_addresses(const std::vector<ListenerDraft>& listeners, const std::string& owner,
                     Reader& reader, TakenNames& taken);

/// twemproxy's listener on ":::port" accepts IPv4 clients too. Our IPv6 sockets never do, so this
/// adds a listener on 0.0.0.0 beside it, unless the model already uses the port for IPv4.
void add_ipv4_listeners(const TakenNames& taken, Model& model);

/// Fills in the defaults that depend on other keys, and checks the pool. Its model is complete
/// afterwards, unless errors were reported.
void finish_pool(PoolDraft& pool, Reader& reader, TakenNames& taken);

}  // namespace kvferry::config
