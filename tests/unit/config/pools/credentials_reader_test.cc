#include "config/pools/credentials_reader.h"

#include <string>
#include <string_view>
#include <utility>

#include <gtest/gtest.h>

#include "config/loader.h"
#include "config/show.h"

namespace kvferry::config::credentials_reader_test {
namespace {

Loaded load_entries(const std::string& entries, const std::string& keys = "protocol: redis") {
  return load_text("t.yml", "a: {listen: h:9, servers: [h:1 one, h:2], " + keys +
                                ", server_credentials: [" + entries + "]}\n");
}

TEST(CredentialsReader, AnEntryExtendsThePoolsTlsAndReadsBackEqual) {
  const Loaded loaded = load_entries(
      "{match: h:1, tls: {sni: n}}, {match: h, user: u, password: p}",
      "protocol: redis_cluster, databases: 16, tls: {ca: /ca}, server_auth: s, client_max_age: 1h");
  ASSERT_TRUE(loaded.model) << loaded.text();
  const auto& entries = loaded.model->pools.at(0).credentials;
  EXPECT_EQ(entries.at(0).tls.value_or(net::TlsOptions()).ca, "/ca");
  EXPECT_FALSE(entries.at(1).tls);
  const std::string converted = to_yaml(*loaded.model, YamlForm::Changes, Secrets::Kept);
  EXPECT_EQ(load_text("s.yml", converted).model, loaded.model) << converted;
}

TEST(CredentialsReader, EachMistakeIsNamed) {
  const std::pair<Loaded, std::string_view> cases[] = {
      {load_entries("{password: p}"), "needs 'match'"},
      {load_entries("{match: one}"), "'password' or 'tls'"},
      {load_entries("{match: one, user: u}"), "'user' needs 'password'"},
      {load_entries("{match: one, tls: {}}, {match: one, password: p}"), "the same 'match'"},
      {load_entries("{match: two, password: p}"), "has no effect"},
      {load_entries("{match: h, password: p}, {match: one, password: q}"), "has no effect"},
      {load_entries("{match: h, tls: {}}", "protocol: redis_cluster"), "needs 'tls' in the pool"},
      {load_entries("{match: h, password: p}", "protocol: memcache"), "needs 'user'"},
      {load_entries("{match: h, tls: {}}", "protocol: store"), "is for servers"},
  };
  for (const auto& [loaded, message] : cases) {
    EXPECT_NE(loaded.text().find(message), std::string::npos) << message << "\n" << loaded.text();
  }
}

}  // namespace
}  // namespace kvferry::config::credentials_reader_test
