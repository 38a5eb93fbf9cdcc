// Diversion decides how a request treats a key while servers are absent or have just returned, so
// that no proxy of a fleet reads a value which another one has replaced. The proxies exchange no
// messages. A key's home is the server that has it while none is absent.
//
//   the key          read               overwrite or delete                  any other write
//   is at home       is sent            is sent                              is sent
//   is diverted      is sent            is sent, and deleted at home         the same
//   is settling      is a miss          is sent, and deleted everywhere      fails
//                                       else where a proxy may look for it
//
// No proxy diverts the keys of a server that has failed for less than `restart_wait`. Each proxy
// checks the server several times in that span, and so knows whether another may have done so.
//
// A server's keys then settle for settle_time() after its return. By then every other proxy has
// noticed the return too, and has replayed its deletes.
//
// Settling follows the servers over time, on the control thread, and a Diversion is its immutable
// result for the workers. Neither does any I/O, and diversion_sim_test.cc drives both.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "proxy/backend/deletes/key_uses.h"
#include "proxy/backend/options.h"
#include "proxy/backend/server_watch.h"
#include "proxy/placement/placement.h"

namespace kvferry::pool {

/// The longest time between two checks of an absent server.
inline constexpr base::Millis kAbsentCheckInterval{250};
/// The time between two checks of a server in use, unless the pool has a `check_interval`.
inline constexpr base::Millis kDivertingCheckInterval{1000};
/// A server in use is checked at least this often within `restart_wait`, down to
/// kAbsentCheckInterval.
inline constexpr int kChecksPerRestartWait = 4;
/// A proxy replays keys at least this many times as fast as it logs them.
inline constexpr int kReplaySpeedupMin = 2;
/// The slowest replay that settle_time() allows for.
inline constexpr std::uint64_t kReplayBytesPerSecondMin = std::uint64_t{4} << 20;

/// Returns where the keys of an ejected server go. Under these rules `rehash` moves no key between
/// servers that are up, because a proxy that has not noticed the failure would go on writing it.
placement::Placement::Absent absent_rule(const backend::PoolOptions& pool);
/// Returns the health checks of a pool that diverts keys. They ignore `server_retry_timeout`, which
/// would let the proxies of a fleet take a server back minutes apart.
backend::ServerWatch::Rules diverting_watch_rules(const backend::PoolOptions& pool);
/// Returns whether another proxy may be diverting a server that has failed a check, and has passed
/// none for `outage`.
bool may_be_diverted(const backend::PoolOptions& pool, base::Nanos outage);
/// Returns the time in which a proxy notices a server's return and replays what it can have logged
/// during `outage`.
base::Millis settle_time(const backend::PoolOptions& pool, base::Nanos outage);

struct KeyTreatment {
  enum class Action : std::uint8_t {
    Send,
    Miss,
    Refuse,
    FailOver,  // The failover route above the pool must serve the request.
  };

  std::span<const std::uint32_t> copies() const { return {copy_list.data(), copy_count}; }

  Action action = Action::Send;
  bool is_settling = false;
  bool is_leftover = false;  // The value must be deleted on `server` once the key has left it.
  /// Indexes of servers. placement::kNoServer stands for the pool's stand-ins.
  std::uint32_t server = 0;
  std::uint32_t home = 0;
  /// The other places at which the key must be deleted: its home, its former one, and stand-ins.
  std::array<std::uint32_t, 3> copy_list{};
  std::size_t copy_count = 0;
};

struct Diversion {
  using PlacementPtr = std::shared_ptr<const placement::Placement>;

  KeyTreatment treat(std::string_view key, backend::KeyAccess access) const;
  /// Whether a request may use `key` as if no server had ever failed.
  bool is_plain(std::string_view key) const;

  bool by_ejection = false;  // As in backend::DiversionOptions.
  bool by_failover = false;
  PlacementPtr home{};
  PlacementPtr current{};
  /// Without the unsettled servers, as other proxies may still use it. It may be null.
  PlacementPtr former{};
  std::vector<bool> is_absent{};
  std::vector<bool> is_unsettled{};  // The server is in use, but may have been absent lately.
};

class Settling {
 public:
  struct Server {
    std::string id;  // It identifies the server, or its shard, across reloads.
    bool is_absent = false;
    /// Until then it counts as just returned, because other proxies may have ejected it.
    base::SteadyTime doubted_until{};
    base::SteadyTime well_at{};  // Before its latest outage, or the epoch if that is unknown.
  };
  /// Returns the placement without the marked servers.
  using Place = std::function<Diversion::PlacementPtr(const std::vector<bool>& is_absent)>;

  /// Takes the present state of all servers. Returns null if none is absent or unsettled.
  std::shared_ptr<const Diversion> follow(const backend::PoolOptions& pool,
                                          std::span<const Server> servers, const Place& place,
                                          base::SteadyTime now);
  /// Returns when follow() must be called again although no server has changed.
  std::optional<base::SteadyTime> due() const { return due_; }

 private:
  struct History {
    bool is_absent = false;
    base::SteadyTime settles_at{};  // After its last return.
  };

  std::map<std::string, History> histories_;
  std::optional<base::SteadyTime> due_;
};

}  // namespace kvferry::pool
