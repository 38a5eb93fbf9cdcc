#include "config/ring/seed_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::config::seed_reader_test {
namespace {

LoadedNodes load_with(std::string_view provider, std::string_view options,
                      std::string_view host = "10.0.0.1") {
  std::string text = "ring:\n  listen: 127.0.0.1:2\n  tokens: '7'\n  servers: ['a:1:1']\n";
  text.append("  dyn_listen: ").append(host).append(":1\n  dyn_seed_provider: ").append(provider);
  return load_node_text("n.yml", text.append("_provider\n  dyn_seed_options: ").append(options));
}

TEST(SeedReader, ReadsTheOptionsOfEtcd) {
  const LoadedNodes loaded =
      load_with("etcd", "{endpoints: ['a:1', 'https://[::1]:2'], lease_ttl: 2500ms}");
  ASSERT_EQ(loaded.nodes.size(), 1U) << loaded.errors_text();
  const ring::SeedOptions wanted{.endpoints = {{"a", 1, false}, {"::1", 2, true}},
                                 .prefix = "/kvferry/ring/",
                                 .lease_ttl = base::Seconds(3)};
  EXPECT_TRUE(loaded.nodes[0].node.seed_options == wanted);
}

TEST(SeedReader, HasTheDefaultsOfDynomite) {
  EXPECT_EQ(load_with("dns", "{}").nodes.at(0).node.seed_options.dns_name,
            "_dynomite.ec2-internal");
  const ring::SeedOptions wanted{.endpoints = {{"127.0.0.1", 8080, false}},
                                 .path = "/REST/v1/admin/get_seeds"};
  EXPECT_TRUE(load_with("florida", "{}").nodes.at(0).node.seed_options == wanted);
}

TEST(SeedReader, SaysWhatIsWrongAndWhere) {
  const std::array<const char*, 4> cases[] = {
      {"file", "{}", "n.yml:6:", "needs a file"},
      {"simple", "{file: a}", "n.yml:6:", "has no 'dyn_seed_options'"},
      {"file", "{fille: a}", "n.yml:7:", "fille"},
      {"florida", "{path: 'a b'}", "n.yml:7:", "must begin with /"},
      {"etcd", "{}", "n.yml:6:", "needs endpoints"},
      {"etcd", "{endpoints: ['ftp://a:1']}", "n.yml:7:", "is not a valid endpoint"},
      {"etcd", "{endpoints: [[]]}", "n.yml:7:", "is not a valid endpoint"},
      {"etcd", "{endpoints: ['a:1'], user: u}", "n.yml:6:", "go together"},
      {"etcd", "{endpoints: ['a:1']}\n  enable_gossip: true", "n.yml:6:", "enable_gossip: false"}};
  for (const auto& [provider, options, place, words] : cases) {
    EXPECT_THAT(load_with(provider, options).errors_text(),
                testing::AllOf(testing::HasSubstr(place), testing::HasSubstr(words)));
  }
  EXPECT_THAT(load_with("etcd", "{endpoints: ['a:1']}", "0.0.0.0").errors_text(),
              testing::HasSubstr("address of this machine"));
}

}  // namespace
}  // namespace kvferry::config::seed_reader_test
