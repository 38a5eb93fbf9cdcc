// Plan: what control tells workers to be. Immutable; a worker takes it over whole, between two
// turns.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "front/service.h"
#include "net/address.h"
#include "pool/snapshot.h"
#include "runtime/reload/route_plan.h"

namespace kvferry::durable {
class Database;
}

namespace kvferry::runtime {

class ClientRotation;

struct ListenerPlan {
  net::Address address;      // The bound one; identifies the listener over reloads.
  std::string pool;          // Name of its pool; empty for the embedded store.
  std::string routes;        // Not empty: the entry of `routes` that it belongs to, and no pool.
  bool has_scripts = false;  // They decide on its requests, whatever it belongs to.
  std::string tag;           // Which hooks of scripts are for it; empty: those without a tag.
  front::ServiceOptions service;
  net::ListenOptions listen;
  std::shared_ptr<front::ClientLimit> clients;  // Of this listener, over all workers.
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
