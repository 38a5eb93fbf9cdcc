#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>

#include "tests/unit/server/embed/support.h"

namespace kvferry::test::server_test {
namespace {

using testing::HasSubstr;

Options store_options() {
  return {.yaml = std::string(kProcess) + kStore};
}

/// A file that exists for the duration of a test.
struct ScratchFile {
  explicit ScratchFile(const std::string& text) { std::ofstream(path) << text; }
  ~ScratchFile() { static_cast<void>(std::remove(path.c_str())); }

  std::string path = testing::TempDir() + "kvf-embed-" + std::to_string(getpid());
};

std::vector<void (*)(int)> signal_handlers() {
  std::vector<void (*)(int)> handlers;
  handlers.reserve(SIGSYS);
  for (int number = 1; number <= SIGSYS; ++number) {
    struct sigaction action{};
    EXPECT_EQ(sigaction(number, nullptr, &action), 0);
    handlers.push_back(action.sa_handler);
  }
  return handlers;
}

std::ptrdiff_t open_descriptors() {
  return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
}

TEST(EmbeddedServer, TwoServersStartServeAndStopIndependently) {
  const auto first = started(store_options());
  const auto second = started(store_options());
  const auto to_first = first->connect("cache", Protocol::Redis).value();
  const auto to_second = second->connect("cache", Protocol::Redis).value();
  EXPECT_EQ(ask(*to_first, {"SET", "k", "1"}), "+OK\r\n");
  EXPECT_EQ(ask(*to_second, {"GET", "k"}), "$-1\r\n");

  EXPECT_TRUE(first->stop());
  EXPECT_EQ(code_of(to_first->call({{"GET", "k"}})), ErrorCode::ConnectionLost);
  EXPECT_EQ(ask(*to_second, {"SET", "k", "2"}), "+OK\r\n");
  const Listener listener = second->listeners().value().at(0);
  EXPECT_EQ(listener.name, "cache");
  EXPECT_EQ(Socket().exchange(listener.address, "get k\r\n", "END\r\n"),
            "VALUE k 0 1\r\n2\r\nEND\r\n");
  EXPECT_TRUE(second->stop());
}

TEST(EmbeddedServer, AStoppedServerLeavesNoDescriptorOpen) {
  const auto serve_once = [] {
    Options options = store_options();
    options.dispatchers["unused"] = std::make_shared<MapDispatcher>();
    const auto server = started(options);
    EXPECT_EQ(ask(*server->connect("cache", Protocol::Redis).value(), {"PING"}), "+PONG\r\n");
  };
  serve_once();  // Libraries may open descriptors of their own at first use.
  const std::ptrdiff_t before = open_descriptors();
  serve_once();
  EXPECT_EQ(open_descriptors(), before);
}

TEST(EmbeddedServer, RunsOnTheCallersThreadUntilItIsStopped) {
  const auto server = Server::create(store_options());
  const auto events = server->subscribe();
  std::thread runner([&] { EXPECT_TRUE(server->run()); });
  await_event(*events, EventKind::Started);
  EXPECT_EQ(ask(*server->connect("cache", Protocol::Redis).value(), {"PING"}), "+PONG\r\n");
  EXPECT_TRUE(server->stop());
  runner.join();
  EXPECT_EQ(await_event(*events, EventKind::Stopped).text, "");
}

TEST(EmbeddedServer, RefusesCallsUnlessItIsRunning) {
  const auto server = Server::create(store_options());
  EXPECT_EQ(code_of(server->listeners()), ErrorCode::WrongState);
  EXPECT_TRUE(server->start());
  EXPECT_EQ(code_of(server->start()), ErrorCode::WrongState);
  EXPECT_TRUE(server->stop());
  EXPECT_TRUE(server->stop());
  EXPECT_EQ(code_of(server->run()), ErrorCode::WrongState);
  EXPECT_EQ(code_of(server->reload()), ErrorCode::WrongState);
  EXPECT_EQ(code_of(server->statistics(StatisticsFormat::Json)), ErrorCode::WrongState);
  EXPECT_EQ(code_of(server->connect("cache", Protocol::Redis)), ErrorCode::WrongState);
}

TEST(EmbeddedServer, ReportsWhyItCannotStart) {
  const auto error_of = [](Options options) {
    return message_of(Server::create(std::move(options))->start());
  };
  const std::string store = kStore;
  EXPECT_THAT(error_of({}), HasSubstr("exactly one"));
  EXPECT_THAT(error_of({.yaml = "cache: {protocol: store, lisen: 1}"}), HasSubstr("lisen"));
  EXPECT_THAT(error_of({.yaml = store + "kvferry: {run_as: nobody}"}), HasSubstr("whole process"));
  EXPECT_THAT(error_of({.yaml = store + "kvferry: {takeover_socket: /nonexistent/s}"}),
              HasSubstr("whole process"));
  EXPECT_THAT(error_of({.yaml = store + "kvferry: {watch: true}"}), HasSubstr("'watch'"));

  const auto running = started(store_options());
  const std::string taken = running->listeners().value().at(0).address;
  EXPECT_THAT(error_of({.yaml = "cache: {protocol: store, listen: '" + taken + "'}"}),
              HasSubstr(taken));
}

TEST(EmbeddedServer, ReloadsANewTextCompletelyOrNotAtAll) {
  const auto server = started(store_options());
  const auto events = server->subscribe();
  const Socket port;
  const std::string more = "more: {protocol: store, listen: '" + port.reserve() + "'}\n";
  EXPECT_EQ(message_of(server->reload(store_options().yaml + more)), "");
  await_event(*events, EventKind::Reloaded);
  EXPECT_EQ(ask(*server->connect("more", Protocol::Redis).value(), {"PING"}), "+PONG\r\n");

  EXPECT_EQ(code_of(server->reload("cache: {lisen: 1}")), ErrorCode::InvalidInput);
  EXPECT_THAT(await_event(*events, EventKind::ReloadFailed).text, HasSubstr("lisen"));
  EXPECT_EQ(message_of(server->reload()), "") << "the last good text is still the source";
  EXPECT_EQ(server->listeners().value().size(), 2U);
}

TEST(EmbeddedServer, EachListenerOnPortZeroKeepsItsOwnPortOverAReload) {
  const auto pool = [](const std::string& name) {
    return name + ": {protocol: store, listen: '127.0.0.1:0'}\n";
  };
  const auto server = started({.yaml = kProcess + pool("a") + pool("b")});
  const auto before = server->listeners().value();
  EXPECT_EQ(message_of(server->reload(kProcess + pool("c") + pool("b") + pool("a"))), "");
  const auto after = server->listeners().value();
  ASSERT_EQ(after.size(), 3U);
  EXPECT_EQ(after[2].address, before.at(0).address);
  EXPECT_EQ(after[1].address, before.at(1).address);
  EXPECT_NE(after[0].address, after[1].address);
  EXPECT_NE(after[0].address, after[2].address);
}

TEST(EmbeddedServer, ReadsAFileAgainAtAReload) {
  const ScratchFile file(store_options().yaml);
  const auto server = started({.file = file.path});
  std::ofstream(file.path) << kProcess << "renamed: {protocol: store, listen: '127.0.0.1:0'}\n";
  EXPECT_EQ(message_of(server->reload()), "");
  EXPECT_EQ(server->listeners().value().at(0).name, "renamed");
  EXPECT_EQ(code_of(server->reload(store_options().yaml)), ErrorCode::Unsupported);
}

TEST(EmbeddedServer, ReportsStatisticsInBothFormats) {
  const auto server = started(store_options());
  EXPECT_EQ(ask(*server->connect("cache", Protocol::Redis).value(), {"PING"}), "+PONG\r\n");
  EXPECT_THAT(text_of(server->statistics(StatisticsFormat::Json)), HasSubstr("\"workers\":2"));
  EXPECT_THAT(text_of(server->statistics(StatisticsFormat::Prometheus)),
              HasSubstr("# TYPE kvferry_"));
}

TEST(EmbeddedServer, ReportsABackendThatGoesDownAndReturns) {
  const Socket port;
  const std::string backend = port.reserve();
  const auto proxy = started({.yaml = std::string(kProcess) +
                                      "app: {protocol: memcache, listen: '127.0.0.1:0', "
                                      "server_failure_limit: 1, servers: ['" +
                                      backend + " one']}"});
  const auto events = proxy->subscribe();
  const auto client = proxy->connect("app", Protocol::Memcached).value();
  EXPECT_THAT(ask(*client, {"delete", "k"}), HasSubstr("SERVER_ERROR"));
  const Event down = await_event(*events, EventKind::BackendDown);
  EXPECT_EQ(down.pool + "/" + down.name, "app/one");

  const auto store =
      started({.yaml = kProcess + ("cache: {protocol: store, listen: '" + backend + "'}")});
  EXPECT_TRUE(eventually([&] { return ask(*client, {"delete", "k"}) == "NOT_FOUND\r\n"; }));
  EXPECT_EQ(await_event(*events, EventKind::BackendUp).name, "one");
}

TEST(EmbeddedServer, CountsTheEventsThatASlowSubscriberLoses) {
  const auto server = Server::create(store_options());
  const auto all = server->subscribe();
  const auto slow = server->subscribe(1);
  EXPECT_TRUE(server->start());
  EXPECT_TRUE(server->reload());
  EXPECT_TRUE(server->stop());

  std::uint64_t count = 0;
  std::string log;
  while (const auto event = all->next({})) {
    ++count;
    log += event->kind == EventKind::Log ? event->text + "\n" : "";
  }
  EXPECT_THAT(log, HasSubstr("app: started"));
  EXPECT_EQ(await_event(*slow, EventKind::Lost).count, count - 2) << "all but the first and last";
  await_event(*slow, EventKind::Stopped);
  EXPECT_FALSE(slow->next({}));
}

TEST(EmbeddedServer, InstallsNoSignalHandlerAndPrintsNothingEvenWithAnEndlessScript) {
  const ScratchFile script(R"(
    function mcp_config_pools() return {} end
    function mcp_config_routes()
      mcp.attach(mcp.CMD_ANY_STORAGE, function() while true do end end)
    end)");
  const auto before = signal_handlers();
  testing::internal::CaptureStdout();
  testing::internal::CaptureStderr();
  const auto server = started(
      {.yaml = "kvferry: {workers: 1, lua: {listen: '127.0.0.1:0', file: " + script.path + "}}"});
  const Result<std::unique_ptr<Client>> client = server->connect("lua", Protocol::Memcached);
  const std::string reply = client ? ask(*client.value(), {"get", "k"}) : client.error().message;
  const auto during = signal_handlers();
  const Status stopped = server->stop();
  const std::string errors = testing::internal::GetCapturedStderr();
  EXPECT_EQ(testing::internal::GetCapturedStdout() + errors, "");
  EXPECT_THAT(reply, HasSubstr("SERVER_ERROR"));
  EXPECT_EQ(during, before);
  EXPECT_TRUE(stopped);
}

}  // namespace
}  // namespace kvferry::test::server_test
