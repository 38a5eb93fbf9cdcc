#include "server/cli/memcached/memcached_command_line.h"

#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/cli/memcached/memcached_option_table.h"

namespace kvferry::cli::memcached_command_line_test {
namespace {

using Action = MemcachedCommandLine::Action;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

MemcachedCommandLine parse(const std::vector<std::string>& words) {
  return parse_memcached_command_line(words);
}

MemcachedOptions accepted(const std::vector<std::string>& words) {
  const MemcachedCommandLine line = parse(words);
  EXPECT_EQ(line.action, Action::Serve) << line.text;
  return line.options;
}

std::vector<std::string> places(const MemcachedOptions& options) {
  std::vector<std::string> texts;
  texts.reserve(options.listeners.size());
  for (const config::ListenerOptions& listener : options.listeners) {
    texts.push_back((listener.tag.empty() ? "" : listener.tag + "=") +
                    listener.endpoint.to_string());
  }
  return texts;
}

TEST(MemcachedCommandLine, DefaultsAreMemcacheds) {
  const MemcachedOptions options = accepted({});
  EXPECT_THAT(places(options), ElementsAre(":11211"));
  EXPECT_EQ(options.memory_bytes, std::uint64_t{64} << 20);
  EXPECT_EQ(options.item_bytes_max, std::uint64_t{1} << 20);
  EXPECT_EQ(options.workers, 4U);
  EXPECT_EQ(options.clients_max, 1024U);
  EXPECT_EQ(options.requests_per_turn, 20U);
  EXPECT_EQ(options.verbosity, 0U);
  EXPECT_TRUE(options.is_evicting && options.has_cas && options.allows_flush &&
              options.allows_dump && options.allows_watch);
  EXPECT_FALSE(options.allows_shutdown || options.is_daemon || options.traces_lua_memory ||
               options.counts_prefixes);
  EXPECT_THAT(options.ignored, IsEmpty());
  EXPECT_THAT(options.lua_files, IsEmpty());
  EXPECT_EQ(options.proxy_arg, std::nullopt);
}

TEST(MemcachedCommandLine, TakesShortOptionsInEveryForm) {
  const MemcachedOptions options =
      accepted({"-vv",   "-m128", "-I",   "2m",  "-t", "3",    "-c", "77",    "-R",
                "5",     "-MCF",  "-XWA", "-d",  "-u", "root", "-P", "/p",    "-Y",
                "users", "-e",    "kept", "-D|", "-U", "0",    "-B", "ascii", "word"});
  EXPECT_EQ(options.verbosity, 2U);
  EXPECT_EQ(options.memory_bytes, std::uint64_t{128} << 20);
  EXPECT_EQ(options.item_bytes_max, std::uint64_t{2} << 20);
  EXPECT_EQ(options.workers, 3U);
  EXPECT_EQ(options.clients_max, 77U);
  EXPECT_EQ(options.requests_per_turn, 5U);
  EXPECT_FALSE(options.is_evicting || options.has_cas || options.allows_flush ||
               options.allows_dump || options.allows_watch);
  EXPECT_TRUE(options.allows_shutdown && options.is_daemon && options.counts_prefixes);
  EXPECT_EQ(options.user, "root");
  EXPECT_EQ(options.pid_file, "/p");
  EXPECT_EQ(options.auth_file, "users");
  EXPECT_EQ(options.snapshot_file, "kept");
  EXPECT_EQ(options.prefix_delimiter, '|');
}

TEST(MemcachedCommandLine, TakesLongOptionsAndTheirBeginnings) {
  const MemcachedOptions options =
      accepted({"--port=7", "--memory-limit", "1g", "--max-item-size=512k", "--thr", "2",
                "--verbose", "--disable-ev"});
  EXPECT_THAT(places(options), ElementsAre(":7"));
  EXPECT_EQ(options.memory_bytes, std::uint64_t{1} << 30);
  EXPECT_EQ(options.item_bytes_max, std::uint64_t{512} << 10);
  EXPECT_EQ(options.workers, 2U);
  EXPECT_EQ(options.verbosity, 1U);
  EXPECT_FALSE(options.is_evicting);
}

TEST(MemcachedCommandLine, PlacesListeners) {
  struct Case {
    std::vector<std::string> words;
    std::vector<std::string> places;
  };
  const std::vector<Case> cases = {
      {{"-p", "5"}, {":5"}},
      {{"-p", "-1"}, {":0"}},
      {{"-U", "6"}, {":6"}},
      {{"-p", "5", "-U", "6"}, {":5"}},
      {{"-l", "127.0.0.1"}, {"127.0.0.1:11211"}},
      {{"-l", "127.0.0.1", "-p", "5"}, {"127.0.0.1:5"}},
      {{"-l", "127.0.0.1:6,host:7", "-l", "[::1]:8", "-p", "5"},
       {"127.0.0.1:6", "host:7", "[::1]:8"}},
      {{"-l", "::1,[::2],*:9"}, {"[::1]:11211", "[::2]:11211", ":9"}},
      {{"-l", "tag[red]:h:1,tag_blue_:h:2"}, {"red=h:1", "blue=h:2"}},
      {{"-l", "proxy:tag[abcdefgh]:h:1,negotiatingx:h:2,notls:h:3"},
       {"abcdefgh=h:1", "h:2", "h:3"}},
      {{"-l", "proxyhost:4"}, {"proxyhost:4"}},
      {{"-s", "/s"}, {"/s"}},
      {{"-s", "/s", "-p", "5"}, {"/s"}},
      {{"-s", "/s", "-p", "0"}, {"/s"}},
      {{"-s", "/s", "-l", "h:5,unix:/t"}, {"h:5", "/t", "/s"}},
      {{"-l", "h:1;g:-1,,f;"}, {"h:1", "g:0", "f:11211"}},
      {{"-l", "notls:proto[ascii]:tag_a_:h:1"}, {"a=h:1"}},
      {{"-l", "unix:/s,h"}, {"/s", "h:11211"}},
      {{"-l", "h,g:5", "-p", "0"}, {"g:5"}},
  };
  for (const Case& one : cases) {
    EXPECT_EQ(places(accepted(one.words)), one.places) << testing::PrintToString(one.words);
  }
}

TEST(MemcachedCommandLine, GivesListenersBacklogAndMode) {
  const MemcachedOptions options = accepted({"-l", "h:1,unix:/s", "-a", "0660", "-b", "9"});
  ASSERT_EQ(options.listeners.size(), 2U);
  EXPECT_EQ(options.listeners[0].backlog, 9U);
  EXPECT_EQ(options.listeners[0].endpoint.mode, std::nullopt);
  EXPECT_EQ(options.listeners[1].endpoint.mode, 0660U);
}

TEST(MemcachedCommandLine, AProtocolLeadsPastTheScripts) {
  using config::ClientProtocol;
  const auto protocols = [](const std::vector<std::string>& words) {
    std::vector<std::optional<ClientProtocol>> found;
    for (const config::ListenerOptions& listener : accepted(words).listeners) {
      found.push_back(listener.store_protocol);
    }
    return found;
  };
  EXPECT_THAT(protocols({"-l", "proto[ascii]:a,proto[binary]:b,proto[negotiating]:c,d"}),
              ElementsAre(ClientProtocol::Ascii, ClientProtocol::Binary, ClientProtocol::Auto,
                          std::nullopt));
  EXPECT_THAT(protocols({"-o", "proxy_config=a", "-B", "binary", "-l", "proto[proxy]:a,b"}),
              ElementsAre(std::nullopt, ClientProtocol::Binary));
  EXPECT_THAT(protocols({"-o", "proxy_config=a", "-B", "ascii"}), ElementsAre(std::nullopt));
}

TEST(MemcachedCommandLine, TakesExtendedOptions) {
  const MemcachedOptions options =
      accepted({"-o", "proxy_config=a.lua:routelib,proxy_arg=x=y:z,proxy_uring", "-o",
                "proxy_memprofile,,idle_timeout=30"});
  EXPECT_THAT(options.lua_files, ElementsAre("a.lua", "routelib"));
  EXPECT_EQ(options.proxy_arg, "x=y:z");
  EXPECT_TRUE(options.traces_lua_memory);
  EXPECT_EQ(options.io, config::IoEngine::Uring);
  EXPECT_EQ(options.idle_timeout_seconds, 30U);
}

TEST(MemcachedCommandLine, TakesTheLastEngine) {
  EXPECT_EQ(accepted({}).io, config::IoEngine::Auto);
  EXPECT_EQ(accepted({"-o", "io=epoll"}).io, config::IoEngine::Epoll);
  EXPECT_EQ(accepted({"-o", "io=uring", "-o", "io=auto"}).io, config::IoEngine::Auto);
  EXPECT_EQ(accepted({"-o", "proxy_uring,io=epoll"}).io, config::IoEngine::Epoll);
  EXPECT_EQ(accepted({"-o", "io=epoll,proxy_uring"}).io, config::IoEngine::Uring);
}

TEST(MemcachedCommandLine, NamesWhatHasNoEffect) {
  const MemcachedOptions options =
      accepted({"-kLr", "-f", "1.25", "-n48", "-o",
                "modern,no_lru_crawler,hashpower=20,slab_automove=2,slab_reassign,ssl_kernel_tls"});
  EXPECT_THAT(options.ignored, ElementsAre("-k", "-L", "-r", "-f", "-n", "-o modern",
                                           "-o no_lru_crawler", "-o hashpower", "-o slab_automove",
                                           "-o slab_reassign", "-o ssl_kernel_tls"));
}

TEST(MemcachedCommandLine, WarnsOfDifferencesThatClientsCouldNotice) {
  const auto warnings = [](const std::vector<std::string>& words) {
    return accepted(words).warnings;
  };
  EXPECT_THAT(warnings({"-U", "0"}), IsEmpty());
  EXPECT_THAT(warnings({"-U", "11211"}), ElementsAre(HasSubstr("UDP is not served")));
  EXPECT_THAT(warnings({"-o", "ext_path=/f:1g"}), IsEmpty());
  EXPECT_THAT(warnings({"-o", "ext_path=/f:1g:old"}), ElementsAre(HasSubstr("bucket 'old'")));
  EXPECT_THAT(warnings({"-o", "ext_threads=2"}), ElementsAre(HasSubstr("without -o ext_path")));
  EXPECT_THAT(warnings({"-o", "ssl_key=k"}), ElementsAre(HasSubstr("without -Z")));
  EXPECT_THAT(warnings({"-o", "proxy_arg="}), ElementsAre(HasSubstr("without -o proxy_config")));
  EXPECT_THAT(warnings({"-t", "256"}), IsEmpty());
  EXPECT_THAT(warnings({"-t", "257"}), ElementsAre("-t 257 is above the limit; using 256"));
  EXPECT_EQ(accepted({"-t", "257"}).workers, 256U);
}

TEST(MemcachedCommandLine, WarnsThatTcpIsOpenBesideASocket) {
  // Debian's start script passes each line of its file as one argument.
  EXPECT_THAT(accepted({"-p 11211", "-l 127.0.0.1", "-s /run/m.sock"}).warnings,
              ElementsAre(HasSubstr("TCP is open")));
  EXPECT_THAT(accepted({"-s", "/run/m.sock", "-a", "660"}).warnings, IsEmpty());
  EXPECT_THAT(accepted({"-p", "11211", "-l", "127.0.0.1,unix:/run/m.sock"}).warnings, IsEmpty());
}

TEST(MemcachedCommandLine, WarnsOfEachWordThatHasNoEffect) {
  const struct {
    std::vector<std::string> words;
    const char* warning;
  } table[] = {
      {{"-m", "2", "gb"}, "'gb' has no effect"},
      {{"--", "-M"}, "'-M' has no effect"},
      {{"-s", "/a", "-s", "/b"}, "only the last -s counts"},
      {{"-a", "660"}, "-a has no effect"},
      {{"-p", "1", "-l", "127.0.0.1:2"}, "-p has no effect"},
      {{"-p", "0", "-l", "127.0.0.1:2,127.0.0.2"}, "-p 0 turns off the addresses"},
      {{"-l", "binary:127.0.0.1"}, "write proto[ascii]:"},
      {{"-l", "tag_a_:127.0.0.1"}, "a tag of -l has no effect"},
      {{"-Z", "-o", "ssl_chain_cert=c", "-s", "/a"}, "-Z has no effect"},
  };
  for (const auto& row : table) {
    EXPECT_THAT(accepted(row.words).warnings, ElementsAre(HasSubstr(row.warning)));
  }
}

TEST(MemcachedCommandLine, ReadsSizesAsAConfigurationDoes) {
  EXPECT_EQ(accepted({"-m", "1Gi"}).memory_bytes, 1024U << 20);
  EXPECT_EQ(accepted({"-m", "1.5gb"}).memory_bytes, 1536U << 20);
  EXPECT_EQ(accepted({"-I", "512KiB"}).item_bytes_max, 512U << 10);
}

TEST(MemcachedCommandLine, ReadsValuesAsLenientlyAsMemcached) {
  const MemcachedOptions options =
      accepted({"-m 128MB", "-p 7 \r", "-u memcache", "--verbose=1", "-D", "ab"});
  EXPECT_EQ(options.memory_bytes, std::uint64_t{128} << 20);
  EXPECT_THAT(places(options), ElementsAre(":7"));
  EXPECT_EQ(options.user, "memcache");
  EXPECT_EQ(options.verbosity, 1U);
  EXPECT_EQ(options.prefix_delimiter, 'a');
  EXPECT_EQ(accepted({"-s", "/s", "-a", "2770"}).listeners.at(0).endpoint.mode, 0770U);
}

TEST(MemcachedCommandLine, RefusesAndSaysWhy) {
  struct Case {
    std::vector<std::string> words;
    std::string text;
  };
  const std::vector<Case> cases = {
      {{"-q"}, "unknown option '-q'. Allowed are -p/--port"},
      {{"-vq"}, "unknown option '-q'"},
      {{"--bogus"}, "unknown option '--bogus'. Allowed are"},
      {{"--dis"}, "'--dis' is ambiguous"},
      {{"--" + std::string("=x")}, "unknown option '--'"},
      {{"--daemon=1"}, "takes no value"},
      {{"--port"}, "'--port' needs a value"},
      {{"-p"}, "'-p' needs a value"},
      {{"-o", "bogus"}, "unknown suboption 'bogus' of -o. Allowed are io proxy_config"},
      {{"-o", "io=kqueue"}, "-o io must be auto, uring or epoll, found 'kqueue'"},
      {{"-o", "no_proxy_config=x"}, "unknown suboption 'no_proxy_config'"},
      {{"-o", "proxy_config"}, "proxy_config needs a value"},
      {{"-o", "proxy_config=:"}, "names no file"},
      {{"-o", "proxy_config=a,proxy_config=b"}, "twice"},
      {{"-o", "idle_timeout=x"}, "idle_timeout must be a number"},
      {{"-p", "65536"}, "-p must be a port"},
      {{"-p", "x"}, "-p must be a port"},
      {{"-p", "0", "-U", "11211"}, "UDP (-U) is not served"},
      {{"-a", "778"}, "-a must be an access mode"},
      {{"-a", "10000"}, "-a must be an access mode"},
      {{"-t", "0"}, "-t must be a number from 1 to 256"},
      {{"-c", "0"}, "-c must be a number"},
      {{"-m", "0"}, "-m must be megabytes"},
      {{"-m", "x"}, "-m must be megabytes"},
      {{"-m", "-1"}, "-m must be megabytes"},
      {{"-m", "99999999999999999999"}, "-m must be megabytes"},
      {{"-I", "1023"}, "-I must be a size from 1k to 1024m"},
      {{"-I", "1025m"}, "-I must be a size from 1k to 1024m"},
      {{"-m", "64", "-I", "33m"}, "at most half of -m"},
      {{"-D", ""}, "-D must be one character"},
      {{"-B", "binary", "-o", "proxy_config=a"}, "cannot be combined"},
      {{"-B", "x"}, "-B must be auto"},
      {{"-S", "-B", "ascii"}, "-S needs the binary protocol"},
      {{"-Z"}, "-o ssl_chain_cert=FILE"},
      {{"-Z", "-o", "ssl_chain_cert=x,ssl_verify_mode=4"}, "-o ssl_verify_mode must be 0 (none)"},
      {{"-l", ""}, "-l must be"},
      {{"-l", ";"}, "-l must be"},
      {{"-l", "proto[http]:h:1"}, "-l must be"},
      {{"-l", "proto[proxy]:h:1"}, "needs -o proxy_config"},
      {{"-l", "mtls:h:1"}, "need -Z"},
      {{"-l", "btls:h:1"}, "need -Z"},
      {{"-l", "h:"}, "-l must be"},
      {{"-l", "h:65536"}, "-l must be"},
      {{"-l", "[::1"}, "-l must be"},
      {{"-l", "[::1]x"}, "-l must be"},
      {{"-l", "tag[]:h:1"}, "-l must be"},
      {{"-l", "tag[abcdefghi]:h:1"}, "1 to 8 characters"},
      {{"-l", "tag_a:h:1"}, "-l must be"},
  };
  for (const Case& one : cases) {
    const MemcachedCommandLine line = parse(one.words);
    EXPECT_EQ(line.action, Action::Refuse) << testing::PrintToString(one.words);
    EXPECT_THAT(line.text, HasSubstr(one.text));
    EXPECT_TRUE(line.text.ends_with('\n'));
  }
}

TEST(MemcachedCommandLine, PrintsWhatIsAskedFor) {
  const MemcachedCommandLine help = parse({"-h"});
  EXPECT_EQ(help.action, Action::Print);
  for (const char* name : {"proxy_config", "ext_path", "unix-socket"}) {
    EXPECT_THAT(help.text, HasSubstr(name));
  }
  EXPECT_THAT(parse({"-V"}).text, testing::StartsWith("memcached 1.6.45"));
  EXPECT_EQ(parse({"--version"}).action, Action::Print);
  EXPECT_EQ(parse({"-i"}).action, Action::Print);
}

TEST(MemcachedCommandLine, HelpNamesEveryOptionThatHasAnEffect) {
  const std::string help = parse({"-h"}).text;
  for (const MemcachedOption& option : memcached_options()) {
    EXPECT_THAT(help, HasSubstr(std::string("-") + option.letter));
  }
}

}  // namespace
}  // namespace kvferry::cli::memcached_command_line_test
