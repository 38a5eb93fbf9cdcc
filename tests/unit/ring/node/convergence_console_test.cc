#include "ring/node/convergence_console.h"

#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ring/node/convergence_json.h"
#include "tests/unit/core/net/loop_fixture.h"
#include "tests/unit/ring/node/report_sample.h"

namespace kvferry::ring::convergence_console_test {
namespace {

using convergence::OperatorCommand;
using testing::AllOf;
using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;
using Kind = OperatorCommand::Kind;

struct FakeControl final : ConvergenceControl {
  convergence::Report report() const override { return make_report_sample(); }
  base::Result<void> command(const OperatorCommand& command) override {
    if (!refusal.empty()) {
      return base::Error(base::ErrorCode::Refused, refusal);
    }
    commands.push_back(command);
    return {};
  }

  std::string refusal;
  std::vector<OperatorCommand> commands;
};

class ConvergenceConsoleTest : public net::LoopTest {
 protected:
  void start(ConvergenceControl* control) {
    server_ = admin::AdminServer::open(*loop_, {.listen = loopback()}).value();
    add_convergence_routes(*server_, control);
  }
  std::string ask(const std::string& line, const std::string& fields = "") {
    net::Recorder client;
    connect(client, server_->address());
    client.stream->write(line + " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n" + fields +
                         "\r\n");
    EXPECT_TRUE(run_until([&] { return client.ends + client.closes > 0; }));
    return client.data;
  }

  FakeControl control_;
  std::unique_ptr<admin::AdminServer> server_;
};

INSTANTIATE_TEST_SUITE_P(Engines, ConvergenceConsoleTest, testing::ValuesIn(net::kEngines),
                         net::engine_name_of);

auto has_status(int status) {
  return StartsWith("HTTP/1.1 " + std::to_string(status) + " ");
}

TEST_P(ConvergenceConsoleTest, ServesTheReportAsJson) {
  start(&control_);
  EXPECT_THAT(ask("GET /convergence"), AllOf(has_status(200), HasSubstr("application/json"),
                                             EndsWith(compose_report_json(make_report_sample()))));
}

TEST_P(ConvergenceConsoleTest, PassesOnEveryCommandFromItsPath) {
  start(&control_);
  for (const Kind kind : {Kind::Repair, Kind::Scrub, Kind::Leave, Kind::Join, Kind::Remove,
                          Kind::Force, Kind::EnableReadRepair, Kind::DisableReadRepair}) {
    const OperatorCommand sent{.kind = kind, .node = kind == Kind::Remove ? "dc 1/r%?\xff/0" : ""};
    ASSERT_THAT(ask("POST " + path_of(sent)), has_status(200));
    EXPECT_EQ(control_.commands.back().kind, kind);
    EXPECT_EQ(control_.commands.back().node, sent.node);
  }
  EXPECT_EQ(path_of({.kind = Kind::Remove, .node = "dc1/a/0"}), "/convergence/remove/dc1/a/0");
}

TEST_P(ConvergenceConsoleTest, GivesTheReasonForARefusal) {
  start(&control_);
  control_.refusal = "another node is leaving";
  EXPECT_THAT(ask("POST /convergence/leave"),
              AllOf(has_status(409), EndsWith("\r\n\r\nanother node is leaving\n")));
}

TEST_P(ConvergenceConsoleTest, RunsNothingForABadRequest) {
  start(&control_);
  for (const char* node : {"", "%", "a%4", "%zz", "%-1", "%4g"}) {
    EXPECT_THAT(ask(std::string("POST /convergence/remove/") + node), has_status(400)) << node;
  }
  EXPECT_THAT(ask("POST /convergence/repairs"), has_status(404));
  EXPECT_THAT(ask("GET /convergence/leave"), AllOf(has_status(405), HasSubstr("Allow: POST")));
  EXPECT_THAT(ask("GET /convergence/remove/dc1/a/0"), has_status(405));
  EXPECT_THAT(ask("GET /read_repairs/maybe"), has_status(400));
  EXPECT_TRUE(control_.commands.empty());
}

TEST_P(ConvergenceConsoleTest, RefusesCommandsOfWebPages) {
  start(&control_);
  for (const char* field : {"Origin: http://other.test\r\n", "Origin: http://node.test\r\n",
                            "Sec-Fetch-Site: same-origin\r\n", "sec-fetch-site: cross-site\r\n"}) {
    EXPECT_THAT(ask("POST /convergence/force", field), has_status(403)) << field;
    EXPECT_THAT(ask("POST /convergence/remove/x", field), has_status(403)) << field;
  }
  EXPECT_TRUE(control_.commands.empty());
  EXPECT_THAT(ask("GET /convergence", "Sec-Fetch-Site: none\r\n"), has_status(200));
}

TEST_P(ConvergenceConsoleTest, SwitchesReadRepairInDynomitesWords) {
  start(&control_);
  EXPECT_THAT(ask("GET /read_repairs/enable"), EndsWith("Read Repairs: ENABLED\r\n"));
  EXPECT_THAT(ask("GET /read_repairs/disable"), EndsWith("Read Repairs: DISABLED\r\n"));
  EXPECT_EQ(control_.commands.size(), 2U);
}

TEST_P(ConvergenceConsoleTest, ExplainsThatConvergenceIsOff) {
  start(nullptr);
  EXPECT_THAT(ask("GET /convergence"), AllOf(has_status(200), HasSubstr(R"("convergence":"off")")));
  EXPECT_THAT(ask("POST /convergence/scrub"), AllOf(has_status(409), HasSubstr("convergence: on")));
  EXPECT_THAT(ask("GET /read_repairs/disable"), AllOf(has_status(200), HasSubstr("DISABLED")));
  EXPECT_THAT(ask("GET /read_repairs/enable"), AllOf(has_status(501), HasSubstr("DISABLED")));
}

}  // namespace
}  // namespace kvferry::ring::convergence_console_test
