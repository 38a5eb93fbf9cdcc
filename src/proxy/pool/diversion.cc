#include "proxy/pool/diversion.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"

namespace kvferry::pool {

using backend::KeyAccess;
using placement::kNoServer;

namespace {

std::uint32_t server_in(const Diversion::PlacementPtr& placement, std::string_view key) {
  std::uint64_t unused_random_state = 1;  // A pool that places keys at random has no diversion.
  return placement->select(key, unused_random_state);
}

void add_copy(KeyTreatment& treatment, std::uint32_t place) {
  if (place != treatment.server && std::ranges::count(treatment.copies(), place) == 0) {
    treatment.copy_list.at(treatment.copy_count++) = place;
  }
}

bool has_any(const std::vector<bool>& marks) {
  return std::ranges::count(marks, true) != 0;
}

/// Finds the places of `key`, as if it were overwritten.
KeyTreatment locate_copies(const Diversion& diversion, std::string_view key) {
  KeyTreatment found{.server = server_in(diversion.current, key)};
  found.home = diversion.home == diversion.current ? found.server : server_in(diversion.home, key);
  found.is_settling = found.server != kNoServer && diversion.is_unsettled[found.server];
  if (found.is_settling && diversion.by_failover) {
    add_copy(found, kNoServer);
  }
  if (diversion.by_ejection && found.home != kNoServer) {
    add_copy(found, found.home);
  }
  if (found.is_settling && diversion.former != nullptr) {
    add_copy(found, server_in(diversion.former, key));
    // Another proxy may use an unsettled server as the substitute, because it has not ejected it.
    for (std::uint32_t other = 0;
         other < diversion.is_unsettled.size() && found.copy_count < found.copy_list.size();
         ++other) {
      if (diversion.is_unsettled[other]) {
        add_copy(found, other);
      }
    }
  }
  return found;
}

}  // namespace

placement::Placement::Absent absent_rule(const backend::PoolOptions& pool) {
  using Absent = placement::Placement::Absent;
  using backend::OnDown;
  if (pool.on_down == OnDown::Pool || pool.on_down == OnDown::Refuse) {
    return Absent::Vacant;
  }
  return pool.on_down == OnDown::Next || pool.diversion.by_ejection ? Absent::Succeeded
                                                                    : Absent::LeftOut;
}

backend::ServerWatch::Rules diverting_watch_rules(const backend::PoolOptions& pool) {
  const bool has_interval = pool.check_interval.count() != 0;
  base::Millis interval = has_interval ? pool.check_interval : kDivertingCheckInterval;
  if (pool.restart_wait.count() != 0) {
    interval = std::min(interval,
                        std::max(pool.restart_wait / kChecksPerRestartWait, kAbsentCheckInterval));
  }
  return {.interval = interval,
          .out = base::Millis(0),
          .hold = pool.return_hold,
          .rise = has_interval ? pool.rise : 1,
          .fall = pool.fall,
          .out_interval = std::min(interval, kAbsentCheckInterval)};
}

bool may_be_diverted(const backend::PoolOptions& pool, base::Nanos outage) {
  // The check that is nearest to the end of `restart_wait` decides.
  return outage + diverting_watch_rules(pool).interval / 2 >= pool.restart_wait;
}

base::Millis settle_time(const backend::PoolOptions& pool, base::Nanos outage) {
  const backend::ServerWatch::Rules rules = diverting_watch_rules(pool);
  const base::Millis full_replay(pool.delete_log.bytes_max * 1000 / kReplayBytesPerSecondMin);
  const base::Millis diverted = std::chrono::ceil<base::Millis>(outage) - pool.restart_wait;
  // A check that began before the return may time out. The next ones get twice their time.
  return pool.check_timeout + 2 * rules.rise * rules.out_interval +
         std::clamp(diverted / kReplaySpeedupMin, base::Millis(0), full_replay);
}

KeyTreatment Diversion::treat(std::string_view key, KeyAccess access) const {
  using Action = KeyTreatment::Action;
  KeyTreatment treatment = locate_copies(*this, key);
  const bool is_blind = access == KeyAccess::Overwrite || access == KeyAccess::Delete;
  if (!by_ejection && treatment.home != kNoServer && is_absent[treatment.home]) {
    treatment.action = Action::FailOver;
  } else if (treatment.is_settling && access == KeyAccess::Read) {
    treatment.action = by_ejection ? Action::Miss : Action::FailOver;
  } else if (treatment.is_settling && !is_blind) {
    treatment.action = Action::Refuse;
  }
  if (treatment.action != Action::Send || !backend::replaces_value(access)) {
    treatment.copy_count = 0;
  } else {
    treatment.is_leftover = access != KeyAccess::Delete && treatment.server != treatment.home &&
                            treatment.home != kNoServer;
  }
  return treatment;
}

bool Diversion::is_plain(std::string_view key) const {
  const KeyTreatment found = locate_copies(*this, key);
  return !found.is_settling && found.server == found.home &&
         (found.home == kNoServer || !is_absent[found.home]);
}

std::shared_ptr<const Diversion> Settling::follow(const backend::PoolOptions& pool,
                                                  std::span<const Server> servers,
                                                  const Place& place, base::SteadyTime now) {
  KVF_CHECK(backend::holds_cache(pool));
  auto made = std::make_shared<Diversion>(Diversion{.by_ejection = pool.diversion.by_ejection,
                                                    .by_failover = pool.diversion.by_failover});
  std::vector<bool> was_absent;
  std::map<std::string, History> before = std::exchange(histories_, {});
  due_.reset();
  for (const Server& server : servers) {
    History history = before[server.id];
    if (std::exchange(history.is_absent, server.is_absent) && !server.is_absent) {
      history.settles_at =
          std::max(history.settles_at, now + settle_time(pool, now - server.well_at));
    }
    histories_[server.id] = history;
    const base::SteadyTime until = std::max(history.settles_at, server.doubted_until);
    const bool is_unsettled = !server.is_absent && now < until;
    if (is_unsettled && until != base::SteadyTime::max()) {
      due_ = std::min(due_.value_or(until), until);
    }
    made->is_absent.push_back(server.is_absent);
    made->is_unsettled.push_back(is_unsettled);
    was_absent.push_back(server.is_absent || is_unsettled);
  }
  if (!has_any(was_absent)) {
    return nullptr;
  }
  made->home = place(std::vector<bool>(servers.size()));
  made->current =
      made->by_ejection && has_any(made->is_absent) ? place(made->is_absent) : made->home;
  if (made->by_ejection && has_any(made->is_unsettled)) {
    made->former = place(was_absent);
  }
  return made;
}

}  // namespace kvferry::pool
