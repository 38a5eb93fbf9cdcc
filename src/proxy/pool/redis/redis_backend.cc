#include "proxy/pool/redis/redis_backend.h"

#include <algorithm>
#include <utility>

#include "proxy/backend/backoff.h"
#include "proxy/backend/server_credentials.h"

namespace kvferry::pool {

RedisBackend::RedisBackend(backend::Backend::Setup setup, net::Loop& loop,
                           backend::PoolEvents& events, std::uint64_t random_seed)
    : setup_(std::move(setup)),
      loop_(loop),
      events_(events),
      pins_(loop),
      random_state_(random_seed | 1) {
  if (setup_.stats == nullptr) {
    setup_.stats = std::make_shared<backend::BackendStats>();
  }
  add_lane(resp::Version::Two, 0);
}

backend::Backend::Setup RedisBackend::setup_of(resp::Version version,
                                               std::uint32_t database) const {
  backend::Backend::Setup setup = setup_;
  const backend::RedisOptions redis = backend::login_of(*setup_.options, setup_.server);
  setup.database = database == kNoDatabase ? 0 : redis.db_base + (database & ~kReplicaReads);
  setup.greeting = backend::redis_greeting(redis, version, setup.database);
  if ((database & kReplicaReads) != 0) {
    if (setup_.options->topology.kind == backend::TopologyKind::Cluster) {
      backend::add_readonly(setup.greeting);
    }
    backend::add_replica_check(setup.greeting);
  }
  return setup;
}

backend::Backend& RedisBackend::add_lane(resp::Version version, std::uint32_t database) {
  lanes_.push_back(
      Lane{.version = version,
           .database = database,
           .backend = std::make_unique<backend::Backend>(
               setup_of(version, database), loop_, events_, backend::next_random(random_state_))});
  backend::Backend& backend = *lanes_.back().backend;
  if (is_retired_) {
    backend.retire();
  }
  return backend;
}

backend::Backend& RedisBackend::other_lane(resp::Version version, std::uint32_t database) {
  const auto found = std::find_if(lanes_.begin(), lanes_.end(), [&](const Lane& lane) {
    return lane.version == version && lane.database == database;
  });
  return found == lanes_.end() ? add_lane(version, database) : *found->backend;
}

void RedisBackend::configure(backend::Backend::Setup setup) {
  if (setup.stats == nullptr) {
    setup.stats = setup_.stats;
  }
  const backend::Backend::Setup before = setup_of(resp::Version::Two, 0);
  setup_ = std::move(setup);
  const bool has_moved = backend::Backend::has_moved(before, setup_of(resp::Version::Two, 0));
  for (Lane& lane : lanes_) {
    lane.backend->configure(setup_of(lane.version, lane.database));
  }
  if (has_moved) {
    pins_.drop_all();
  }
}

void RedisBackend::retire() {
  is_retired_ = true;
  for (Lane& lane : lanes_) {
    lane.backend->retire();
  }
  pins_.drop_all();
}

void RedisBackend::shut() {
  for (Lane& lane : lanes_) {
    lane.backend->shut();
  }
  pins_.shut();
}

void RedisBackend::note_failure(const backend::Failure& failure) {
  events_.on_backend_failure(*setup_.options, setup_.server, failure);
}

void RedisBackend::note_well() {
  if (backend::returns_by_itself(*setup_.options)) {
    // A pool that never ejects has no health checks, so this counts as one, as a lane's reply does.
    setup_.health->on_probed();
  } else {
    setup_.health->on_reply();
  }
}

bool RedisBackend::is_drained() const {
  return pins_.is_drained() &&
         std::ranges::all_of(lanes_, [](const Lane& lane) { return lane.backend->is_drained(); });
}

void RedisBackend::rest() {
  for (const Lane& lane : lanes_) {
    lane.backend->rest();
  }
  pins_.close_idle(loop_.now());
}

void RedisBackend::run_maintenance(Counting counting) {
  // The lanes share one set of counters, so the sum of their queues is published last.
  const bool has_others = counting == Counting::BesideOthers;
  backend::QueueSample sample = has_others ? setup_.stats->queues() : backend::QueueSample();
  for (const Lane& lane : lanes_) {
    lane.backend->run_maintenance();
    sample += lane.backend->queues();
  }
  setup_.stats->set_queues(sample);
}

}  // namespace kvferry::pool
