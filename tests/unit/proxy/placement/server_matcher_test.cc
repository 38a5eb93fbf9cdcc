#include "proxy/placement/server_matcher.h"

#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "proxy/placement/server_match.h"

namespace kvferry::placement::server_matcher_test {
namespace {

ServerOptions server_at(const char* host, std::uint16_t port, const char* name = "") {
  ServerOptions server;
  server.host = host;
  server.port = port;
  server.name = name;
  return server;
}

TEST(ServerMatcher, FindsTheFirstTextThatMatchesTheServer) {
  const std::vector<std::string_view> texts = {
      "one",      "east",       "/run/a",        "DB.example",  "db.example:7",
      "10.0.1.2", "10.0.1.2:7", "10.0.1.3/23",   "10.0.0.0/24", "0.0.0.0/0",
      "::/0",     "fd00::/9",   "[fd00:0::1]:7", "no pattern",  "::ffff:10.0.1.2"};
  std::vector<ServerOptions> servers = {server_at("10.0.1.2", 7, "one"),
                                        server_at("10.0.1.2", 8),
                                        server_at("10.0.2.0", 7),
                                        server_at("db.EXAMPLE", 7),
                                        server_at("db.example", 8, "no pattern"),
                                        server_at("fd00::1", 7),
                                        server_at("fd80::1", 7),
                                        server_at("/run/a", 0),
                                        server_at("", 0),
                                        server_at("db.example", 7)};
  servers[1].group = "east";
  servers.back().discovery = Discovery::Addresses;
  servers.back().label = "10.0.1.2:7";
  for (const std::string_view first : texts) {
    for (const std::string_view second : texts) {
      ServerMatcher matcher;
      matcher.add(first);
      matcher.add(second);
      for (const ServerOptions& server : servers) {
        const std::uint32_t later = matches_server(second, server) ? 1 : 2;
        EXPECT_EQ(matcher.find(server).value_or(2), matches_server(first, server) ? 0 : later)
            << first << ", " << second << ": " << server.host << " " << server.port;
      }
    }
  }
}

}  // namespace
}  // namespace kvferry::placement::server_matcher_test
