// Plan: the immutable configuration that the control thread sends to the workers. A worker adopts
// all of it between two event-loop iterations.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/net/address.h"
#include "proxy/front/service.h"
#include "proxy/pool/snapshot.h"
#include "server/runtime/reload/route_plan.h"

namespace kvferry::durable {
class Database;
}

namespace kvferry::runtime {

class ClientRotation;

struct ListenerPlan {
  net::Address address;       // The bound address, which identifies it across reloads.
  std::string pool;           // Name of its pool; empty for the embedded store.
  std::string routes;         // Its entry of `routes`, if it has one instead of a pool.
  bool has_scripts = false;   // Lua scripts route its requests, even if it has a pool.
  std::string tag;            // Selects the scripts' hooks; empty for untagged hooks.
  std::string password_file;  // Has its clients' passwords, which follow it; empty without one.
  front::ServiceOptions service;
  net::ListenOptions listen;
  std::shared_ptr<front::ClientLimit> clients;  // Its limit, shared by all workers.
  std::shared_ptr<ClientRotation> rotation;     // Set if workers share a socket.
};

/// The database of each pool that has a durable store.
using DurablePlans = std::map<std::string, std::shared_ptr<durable::Database>>;

struct Plan {
  std::vector<std::shared_ptr<const pool::PoolSnapshot>> pools;
  DurablePlans databases;
  RoutePlans routes;
  std::vector<ListenerPlan> listeners;
  std::optional<base::Micros> batching;  // See net::Batcher::configure().
};

}  // namespace kvferry::runtime
