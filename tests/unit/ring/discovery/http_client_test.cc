#include "ring/discovery/http_client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/fake_backend.h"
#include "tests/support/loop_rig.h"

namespace kvferry::ring::http_client_test {
namespace {

using testing::HasSubstr;

struct HttpClientTest : testing::TestWithParam<test::Engine> {
  /// The body or the error, when the server answers `response`; it says nothing when that is empty.
  std::string ask(std::string_view response, HttpClient::Line line = nullptr) {
    server.on_input = [response](test::Peer& peer) {
      if (!response.empty()) {
        peer.send(response);
        peer.finish();
      }
    };
    std::string told;
    client.subscribe(
        {.host = "127.0.0.1", .port = server.address().port()}, "?", std::move(line),
        [&](const base::Result<std::string>& body) { told = body ? *body : body.error().text(); });
    rig.run_until([&] { return !client.is_busy(); });
    return told;
  }

  test::LoopRig rig{GetParam()};
  test::FakeBackend server{*rig.loop};
  Transport transport{*rig.loop, net::Resolver::open(*rig.loop, {}).value(), nullptr,
                      test::kStepTimeMax};
  HttpClient client{transport, 4};
};

TEST_P(HttpClientTest, TakesOnlyAWholeGoodBodyWithinTheLimit) {
  EXPECT_EQ(ask("HTTP/1.0 200 OK\n\nabcd"), "abcd");
  EXPECT_THAT(ask("HTTP/1.0 200 OK\n\nabcde"), HasSubstr("more than 4 bytes"));
  EXPECT_THAT(ask("HTTP/1.0 200 OK\nContent-Length: 4\n\nabc"), HasSubstr("closed before"));
  EXPECT_THAT(ask("HTTP/1.0 503 No\n\nbusy"), HasSubstr("status 503: busy"));
  EXPECT_THAT(ask("+OK\n"), HasSubstr("bad HTTP response"));
}

TEST_P(HttpClientTest, GivesUpOnASilentServer) {
  transport.timeout = base::Millis(20);
  EXPECT_THAT(ask(""), HasSubstr("no response within 20 ms"));
}

TEST_P(HttpClientTest, HandsOverLinesUntilOneIsRefused) {
  std::string seen;
  const auto take = [&](std::string_view line) {
    seen += line;
    return line == "c" ? base::Error(base::ErrorCode::Refused, "enough") : base::Result<void>();
  };
  EXPECT_THAT(ask("HTTP/1.0 200 OK\n\naaa\nbbb\nc\nd\n", take), HasSubstr("enough"));
  EXPECT_EQ(seen, "aaabbbc");
}

INSTANTIATE_TEST_SUITE_P(Engines, HttpClientTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::ring::http_client_test
