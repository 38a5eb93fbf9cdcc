// ListenerCommands: a worker's local commands as one listener offers them. On the listener of a
// durable store, `stats` concerns that store instead of the cache.
//
// Threads: one worker.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "proxy/front/service.h"
#include "store/durable/reports.h"

namespace kvferry::runtime {

// NOLINTNEXTLINE(cppcoreguidelines-virtual-class-destructor): the class is final
class ListenerCommands final : public front::LocalCommands {
 public:
  /// `worker` must outlive this object.
  explicit ListenerCommands(front::LocalCommands& worker) : worker_(worker) {}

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

  std::string_view version() const override { return worker_.version(); }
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
  std::weak_ptr<durable::Database> database_;
};

}  // namespace kvferry::runtime
