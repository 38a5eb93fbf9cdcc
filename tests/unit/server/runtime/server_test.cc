#include "server/runtime/server.h"

#include <csignal>
#include <filesystem>
#include <mutex>
#include <string>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/temp_folder.h"

namespace kvferry::runtime::server_test {
namespace {

using testing::HasSubstr;
using testing::Not;

class EmbeddedServer : public testing::Test {
 protected:
  EmbeddedServer() {
    model_ = make_store_model({listener_at(folder_.file("a.sock"))});
    model_.process.workers = 2;
    model_.process.io = config::IoEngine::Epoll;
  }

  static config::ListenerOptions listener_at(const std::string& path) {
    config::ListenerOptions listener;
    listener.endpoint.path = path;
    return listener;
  }

  /// Every load of the returned server yields model_ as it is then.
  std::unique_ptr<Server> open() {
    ServerOptions options;
    options.config.apply_overrides = [this](config::Model& model) { model = model_; };
    options.diagnostics = [this](std::string_view text) {
      const std::scoped_lock lock(mutex_);
      diagnostics_ += text;
      return true;
    };
    return Server::open(std::move(options)).value();
  }

  const test::TempFolder folder_;
  config::Model model_;
  std::mutex mutex_;
  std::string diagnostics_;
};

TEST_F(EmbeddedServer, DrainsAtTheRequestOfAnotherThread) {
  const auto server = open();
  ASSERT_TRUE(server->start());
  const std::jthread requester([&] { server->request_drain(); });
  EXPECT_TRUE(server->run());
  EXPECT_THAT(diagnostics_, HasSubstr("app: draining"));
  EXPECT_THAT(diagnostics_, HasSubstr("app: ended"));
}

TEST_F(EmbeddedServer, LeavesSignalsAndStandardErrorAlone) {
  testing::internal::CaptureStderr();
  const auto server = open();
  EXPECT_TRUE(server->start());
  server->request_log_reopen();
  server->request_drain();
  EXPECT_TRUE(server->run());
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "");
  sigset_t blocked;
  ASSERT_EQ(pthread_sigmask(SIG_BLOCK, nullptr, &blocked), 0);
  EXPECT_EQ(sigismember(&blocked, SIGHUP), 0);
  EXPECT_EQ(sigismember(&blocked, SIGTERM), 0);
}

TEST_F(EmbeddedServer, AppliesAReload) {
  const auto server = open();
  ASSERT_TRUE(server->start());
  model_.process.drain_timeout = base::Millis(1234);
  server->request_reload();
  server->request_drain();
  EXPECT_TRUE(server->run());
  EXPECT_THAT(diagnostics_, HasSubstr("draining timeout_ms=1234"));
}

TEST_F(EmbeddedServer, AFailedReloadChangesNothing) {
  const auto server = open();
  ASSERT_TRUE(server->start());
  const config::Model before = model_;
  model_.process.drain_timeout = base::Millis(1234);
  model_.pools.front().listeners.push_back(listener_at(folder_.file("missing/b.sock")));
  server->request_reload();
  server->request_drain();
  EXPECT_TRUE(server->run());
  EXPECT_EQ(server->config(), before);
  EXPECT_THAT(diagnostics_, HasSubstr("reload failed"));
}

TEST_F(EmbeddedServer, IgnoresAReloadWhileDraining) {
  const auto server = open();
  ASSERT_TRUE(server->start());
  const config::Model before = model_;
  model_.process.drain_timeout = base::Millis(1234);
  server->request_drain();
  server->request_reload();
  EXPECT_TRUE(server->run());
  EXPECT_EQ(server->config(), before);
}

TEST_F(EmbeddedServer, ReturnsTheErrorOfAFailedStartAndStopsItsWorkers) {
  model_.pools.front().listeners = {listener_at(folder_.file("missing/a.sock"))};
  const base::Result<void> started = open()->start();
  ASSERT_FALSE(started);
  EXPECT_THAT(started.error().text(), HasSubstr("missing/a.sock"));
  EXPECT_THAT(diagnostics_, Not(HasSubstr("missing/a.sock")));
}

TEST_F(EmbeddedServer, WritesItsSnapshotAfterDraining) {
  model_.process.store.snapshot = folder_.file("snapshot");
  const auto server = open();
  ASSERT_TRUE(server->start());
  server->request_drain();
  EXPECT_TRUE(server->run());
  EXPECT_TRUE(std::filesystem::exists(folder_.file("snapshot")));
}

}  // namespace
}  // namespace kvferry::runtime::server_test
