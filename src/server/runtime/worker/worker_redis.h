// WorkerRedis: answers the commands of one worker's Redis clients that concern the server, such as
// INFO and CONFIG. It uses the shared RedisManagement and the worker's own pools.
//
// Threads: Only its worker may use it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/front/redis/redis_host.h"
#include "proxy/pool/redis/redis_pool.h"
#include "server/runtime/management/redis_management.h"
#include "server/runtime/stores/worker_durable.h"
#include "server/runtime/worker/worker_pools.h"

namespace kvferry::runtime {

class WorkerNode;

class WorkerRedis final : public front::RedisHost {
 public:
  /// The arguments must outlive this object.
  WorkerRedis(RedisManagement& management, const WorkerPools<pool::RedisPool>& pools,
              const WorkerDurable& durable, const WorkerNode& node) noexcept
      : management_(management), pools_(pools), durable_(durable), node_(node) {}

  void info(const front::RespOptions& asker, const front::Reach& reach, Args names,
            std::string& out) override;
  Settings settings(const front::RespOptions& asker) override {
    return management_.settings(asker);
  }
  std::string change_settings(const front::RespOptions& asker, const Settings& changes) override {
    return management_.change_settings(asker, changes);
  }
  void reset_statistics() override { management_.reset_statistics(); }
  std::vector<CommandLatency> latencies() override { return management_.latencies(); }
  void operate(Args args, resp::Version version,
               const std::shared_ptr<front::LaterReply>& reply) override {
    management_.operate(args, version, reply);
  }
  void ask_backend(const front::RespOptions& asker, const front::Reach& reach,
                   std::string_view label, call::Call& call,
                   const redis::Request& request) override;
  bool ask_pool(const front::RespOptions& asker, call::Call& call,
                const redis::Request& request) override;
  bool has_sole_store_server(const front::RespOptions& asker) override;
  void ask_store_server(const front::RespOptions& asker, call::Call& call,
                        std::string_view request) override;
  bool count_keys(const front::RespOptions& asker,
                  std::function<void(std::string_view lines)> done) override;
  call::Target* slow_lane(const front::RespOptions& asker) override;
  call::RedisLogins* logins(const front::RespOptions& asker) override;
  void on_output_limit(std::string_view client, std::size_t unread_bytes) override;
  void warn(std::string_view client, std::string_view message) override;
  bool owns_key(std::string_view key) override;
  bool has_been_steady_since(base::SteadyTime time) override;
  std::shared_ptr<const std::string> find_script(std::string_view digest) override;
  void keep_script(std::string_view body) override;
  std::uint16_t key_slot(std::string_view key) override;
  void lend(front::OwnAnswer* own) override { own_answer_ = own; }
  /// Returns the OwnAnswer of the session whose request is being passed to the scripts, or null.
  front::OwnAnswer* own_answer() const { return own_answer_; }

 private:
  RedisManagement& management_;
  const WorkerPools<pool::RedisPool>& pools_;
  const WorkerDurable& durable_;
  const WorkerNode& node_;
  base::LogThrottle output_limit_throttle_;
  front::OwnAnswer* own_answer_ = nullptr;
};

}  // namespace kvferry::runtime
