// ListenerCommands: a worker's local commands as one listener offers them. On the listener of a
// durable store or a ring, `stats` concerns that store or the node's servers instead of the cache.
//
// Threads: one worker.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "proxy/front/service.h"
#include "server/runtime/stores/server_stats.h"
#include "server/runtime/worker/worker_pools.h"
#include "store/durable/reports.h"

namespace kvferry::runtime {

// NOLINTNEXTLINE(cppcoreguidelines-virtual-class-destructor): the class is final
class ListenerCommands final : public front::LocalCommands {
 public:
  /// The arguments must outlive this object.
  ListenerCommands(front::LocalCommands& worker, const WorkerPools<pool::Pool>& pools,
                   call::CallPool& calls)
      : worker_(worker), pools_(pools), calls_(calls) {}

  /// Names the pool that holds the data of this listener's ring. It is empty for other listeners.
  void set_ring_store(std::string pool) { ring_store_ = std::move(pool); }

  /// `database` is null unless a durable store serves the listener.
  void set_database(const std::shared_ptr<durable::Database>& database) { database_ = database; }

  bool stats(std::string_view words, std::string& out) override {
    const std::shared_ptr<durable::Database> database = database_.lock();
    const auto of_server = [this](std::string_view list, std::string& text) {
      return worker_.stats(list, text);
    };
    return database == nullptr ? of_server(words, out)
                               : durable::compose_stats(*database, of_server, words, out);
  }

  bool needs_store_stats(std::string_view words) const override {
    const pool::Pool* const store = pools_.find(ring_store_);
    return store != nullptr && has_server_stats(*store, words);
  }
  void ask_store_for_stats(std::string_view words, const call::Origin& origin,
                           OnStats done) override {
    std::string own;
    worker_.stats(words, own);
    ask_for_server_stats(*pools_.find(ring_store_), calls_, origin, words, std::move(own),
                         std::move(done));
  }

  std::string_view version() const override { return worker_.version(); }
  void on_value_too_large(std::uint64_t value_bytes, std::uint64_t limit_bytes) override {
    worker_.on_value_too_large(value_bytes, limit_bytes);
  }
  void on_binary_client(int fd) override { worker_.on_binary_client(fd); }
  void set_verbosity(unsigned level) override { worker_.set_verbosity(level); }
  bool administer(const memcache::Request& request, std::string& out) override {
    return worker_.administer(request, out);
  }
  void on_admin_command(std::string_view via, std::string_view client,
                        std::string_view command) override {
    worker_.on_admin_command(via, client, command);
  }
  call::Target* redis_pool(const std::string& name) override { return worker_.redis_pool(name); }
  void run_user_file_task(front::UserFileTask task,
                          const std::shared_ptr<front::LaterReply>& reply) override {
    worker_.run_user_file_task(task, reply);
  }

 private:
  front::LocalCommands& worker_;
  const WorkerPools<pool::Pool>& pools_;
  call::CallPool& calls_;
  std::string ring_store_;
  std::weak_ptr<durable::Database> database_;
};

}  // namespace kvferry::runtime
