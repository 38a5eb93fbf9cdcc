#include "proxy/front/redis/shown_request.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::front::shown_request_test {
namespace {

using Words = std::vector<std::string_view>;

std::string shown(const Words& words) {
  const ShownRequest request(words);
  std::string text;
  for (std::size_t i = 0; i < request.size(); ++i) {
    text.append(text.empty() ? "" : " ").append(request[i] == kRedacted ? "***" : request[i]);
  }
  return text;
}

TEST(ShownRequest, HidesWhatAServerHides) {
  EXPECT_EQ(shown({"get", "auth"}), "get auth");
  EXPECT_EQ(shown({"AUTH", "secret"}), "AUTH ***");
  EXPECT_EQ(shown({"auth", "bob", "secret"}), "auth *** ***");
  EXPECT_EQ(shown({"hello", "3", "AUTH", "bob", "secret", "setname", "x"}),
            "hello 3 AUTH *** *** setname x");
  EXPECT_EQ(shown({"hello", "3"}), "hello 3");
  EXPECT_EQ(shown({"acl", "setuser", "bob", ">secret"}), "acl setuser *** ***");
  EXPECT_EQ(shown({"acl", "whoami"}), "acl whoami");
  EXPECT_EQ(shown({"config", "set", "maxclients", "5", "MasterAuth", "secret", "requirepass", "x"}),
            "config set maxclients 5 MasterAuth *** requirepass ***");
  EXPECT_EQ(shown({"migrate", "h", "1", "k", "0", "1", "AUTH2", "bob", "secret"}),
            "migrate h 1 k 0 1 AUTH2 *** ***");
  EXPECT_EQ(shown({"auth"}), "auth");
}

TEST(ShownRequest, HidesWhatIsPassedOnToAServer) {
  EXPECT_EQ(shown({"kvferry", "backend", "one", "config", "set", "requirepass", "x"}),
            "kvferry backend one config set requirepass ***");
  EXPECT_EQ(shown({"PROXY", "BACKEND", "one", "ACL", "SETUSER", "x"}),
            "PROXY BACKEND one ACL SETUSER ***");
}

TEST(ShownRequest, QuotesAsAServerDoes) {
  std::string text;
  append_quoted("a \"b\" \\ \n\r\t\a\b\x01\x7f\xc3\xbf", text);
  EXPECT_EQ(text, R"("a \"b\" \\ \n\r\t\a\b\x01\x7f\xc3\xbf")");
}

TEST(ShownRequest, MakesTheLineOfMonitor) {
  const Words words{"set", "k", "v"};
  const base::WallTime time{base::Micros(1'700'000'000'000'042)};
  EXPECT_EQ(monitor_line(time, 3, "127.0.0.1:5", ShownRequest(words)),
            "+1700000000.000042 [3 127.0.0.1:5] \"set\" \"k\" \"v\"\r\n");
}

TEST(ShownRequest, BoundsTheLineOfMonitor) {
  const std::string big(kMonitorWordBytesMax + 5, 'b');
  const Words words(10, big);
  const std::string line = monitor_line({}, 0, "x", ShownRequest(words));
  EXPECT_LT(line.size(), kMonitorLineBytesMax + 2 * kMonitorWordBytesMax);
  EXPECT_NE(line.find("b... (5 more bytes)\" \"b"), std::string::npos);
  EXPECT_TRUE(line.ends_with(" \"... (6 more arguments)\"\r\n")) << line.substr(line.size() - 60);
}

}  // namespace
}  // namespace kvferry::front::shown_request_test
