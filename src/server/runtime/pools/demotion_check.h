// DemotionCheck: replaces a pool's connections to a server whose address now leads to another one.
//
// A load balancer, such as a Kubernetes Service, leaves open connections with a primary that has
// become a replica. After a READONLY, a new connection therefore asks for the role. Only if that is
// a primary's, or cannot be learned, does the server get a new generation, which makes every worker
// connect again. A pool that really has a replica thus keeps its subscribers and blocked clients.
// A managed cluster says the same with a MOVED that names the server's own address.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "proxy/backend/command_connection.h"
#include "proxy/pool/snapshot.h"
#include "proxy/topology/role_replies.h"
#include "server/runtime/pools/keeper_context.h"

namespace kvferry::runtime {

/// The shortest time from one check of a server to the next.
inline constexpr base::Millis kDemotionCheckInterval{1000};
/// The same for a server that does not tell its role, whose connections every check replaces.
inline constexpr base::Millis kBlindDemotionCheckInterval{10000};

class DemotionCheck {
 public:
  /// The references must outlive this object.
  DemotionCheck(const KeeperContext& context, const backend::PoolOptions& options)
      : context_(context), options_(options) {}
  DemotionCheck(const DemotionCheck&) = delete;
  DemotionCheck& operator=(const DemotionCheck&) = delete;

  /// Keeps the generations of the same pool from before a reload.
  void take_over(const DemotionCheck& before);
  /// The server called `label` has replied with `error`. Only those two errors have an effect.
  void on_error(const pool::PoolSnapshot& snapshot, const std::string& label,
                std::string_view error);
  std::uint32_t generation(const std::string& label) const;

 private:
  struct Server {
    DemotionCheck* owner = nullptr;
    std::string label{};
    std::uint32_t generation = 0;
    base::SteadyTime next_check_at{};
    std::unique_ptr<backend::CommandConnection> connection{};  // Null between checks.

    void on_failure(const base::Error& error);
  };

  Server& server_of(const std::string& label);
  void ask(Server& server, const backend::Endpoint& endpoint);
  /// `role` is empty if the server does not tell it.
  void on_role(Server& server, std::optional<topology::Role> role);
  void renew(Server& server, std::string_view notice);
  void advise(const std::string& label);

  const KeeperContext& context_;
  const backend::PoolOptions& options_;
  std::map<std::string, Server> servers_;  // By label; only those that have sent such an error.
  bool has_advised_ = false;
};

}  // namespace kvferry::runtime
