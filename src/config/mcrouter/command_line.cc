#include "config/mcrouter/command_line.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fmt/format.h>
#include <getopt.h>
#include <variant>

#include "config/keys/key_table.h"
#include "config/mcrouter/translation.h"
#include "config/syntax/address_text.h"
#include "core/base/number_text.h"
#include "core/base/text.h"

namespace kvferry::mcrouter {
namespace {

constexpr std::string_view kUsage = R"(Usage: kvferry mcrouter -p PORT -f FILE [options]

Routes memcached requests by mcrouter's JSON, and reloads the file when it changes.

  -f, --config-file FILE          the configuration
      --config file:FILE|JSON     the same, or the configuration itself
      --config-str JSON           the configuration itself
      --validate-config           check it without contacting a server, then exit
      --disable-reload-configs    reload it only at SIGHUP
  -p, --port PORT,...             ports for clients, on all interfaces
      --listen-addresses HOST,... listen only on these addresses
      --unix-domain-sock PATH     listen on a Unix socket
      --max-conns N               clients per listener (no limit)
      --tcp-listen-backlog N      length of the accept queue (4096)
      --num-proxies N             worker threads (1)
      --proxy-threads N|auto      the same; auto starts one for each CPU
  -R, --route-prefix /A/B/        routing prefix of keys that have none (/././)
      --send-invalid-route-to-default
                                  use it for unknown routing prefixes too
  -a, --async-dir DIRECTORY       keep missed deletes there and replay them (/var/spool/mcrouter)
      --asynclog-disable          keep no missed deletes
      --big-value-split-threshold BYTES
                                  store larger values in chunks of this size
  -t, --server-timeout MS         time limit of a request (1000)
      --within-cluster-timeout-ms MS, --cross-cluster-timeout-ms MS, --cross-region-timeout-ms MS
                                  the same for pools with a region and a cluster
      --timeouts-until-tko N      consecutive failures that mark a server down (3)
      --disable-tko-tracking      never mark a server down
  -r, --probe-timeout-initial MS  time until it is checked again (10000)
      --miss-on-get-errors        answer a failed get as a miss, as mcrouter 0.41 does
      --enable-flush-cmd          send flush_all to all servers
      --ssl-port PORT,...         ports for TLS clients
      --server-pem-cert-path FILE, --server-pem-key-path FILE, --server-pem-ca-path FILE
      --ssl-require-peer-certs    require client certificates from that CA
      --pem-cert-path FILE, --pem-key-path FILE, --pem-ca-path FILE
                                  for TLS to servers, and the defaults for --ssl-port
      --ssl-verify-peers          require server certificates from that CA
  -L, --log-path FILE             write the log to FILE
  -P, --pid-file FILE             write the process id to FILE
  -b, --background                run in the background
  -h, --help, -V, --version

Options that mcrouter lacks:
      --print-config              print the configuration and these options as YAML, then exit
      --admin ADDRESS             serve the dashboard and metrics there, e.g. 127.0.0.1:9115
      --io ENGINE                 auto, uring or epoll (auto)

mcrouter's options for tuning and statistics have no effect, and the log names them.
)";

constexpr std::string_view kUnusedValueFlags =
    "big-value-batch-size client-timeout config-dump-root config-params connect-timeout-retries "
    "debug-fifo-root default-qos-class default-qos-path fibers-max-pool-size "
    "fibers-pool-resize-period-ms fibers-record-stack-size-every fibers-stack-size "
    "file-observer-poll-period-ms file-observer-sleep-before-update-ms "
    "logging-rtt-outlier-threshold-us max-client-outstanding-reqs max-dumped-config-age "
    "max-no-flush-event-loops max-shadow-token-map-size num-listening-sockets "
    "pool-stats-config-file post-reconfiguration-delay-ms probe-timeout-max "
    "proxy-max-inflight-requests proxy-max-inflight-shadow-requests "
    "proxy-max-throttled-requests reconfiguration-delay-ms reconfiguration-jitter-ms "
    "reset-inactive-connection-interval router-name runtime-vars-file server-load-interval-ms "
    "service-name stats-async-queue-length stats-logging-interval stats-root "
    "target-max-inflight-requests target-max-pending-requests target-max-shadow-requests "
    "tcp-rto-min tcp-zero-copy-threshold tfo-queue-size tls-ticket-key-seed-path "
    "waiting-request-timeout-ms";
constexpr std::string_view kUnusedSwitches =
    "big-value-hide-reply-flag constantly-reload-configs disable-failure-logging "
    "disable-fibers-use-guard-pages disable-miss-on-get-errors disable-request-deadline-check "
    "enable-compression enable-logging-route enable-qos "
    "enable-server-compression enable-ssl-tfo group-remote-errors jemalloc-nodump-buffers "
    "managed-mode remote-thread retain-source-ip ssl-connection-cache ssl-handshake-offload "
    "test-mode thread-affinity use-asynclog-version2";

/// Flags whose names begin like this restrict or move a listener, so they cannot be ignored.
constexpr std::string_view kRefusedFlags =
    "acl-checker additional-ssl-service allow-only-gets enable-pass-through key-client-binding "
    "listen-sock-fd prefix-acl-checker server-ssl-service ssl-service-identity thrift-listen "
    "thrift-port use-thrift";

/// getopt_long() returns this plus the index of a long flag.
constexpr int kFirstFlagCode = 256;

/// The command line, with the flags that only make sense together.
struct FlagDraft {
  CommandLine line;
  std::string ports;
  std::string tls_ports;
  std::string hosts;
  std::string unix_path;
  std::string config;
};

enum class Unused : std::uint8_t { Switch, Value };

struct Flag {
  using Target = std::variant<Unused, bool*, std::string*, std::uint32_t*>;

  std::string name;
  char letter = 0;
  Target target;
  std::int64_t least = 0;
  std::int64_t most = 0;

  bool needs_value() const {
    return !std::holds_alternative<bool*>(target) && target != Target(Unused::Switch);
  }
};

/// The flags point into `draft`.
std::vector<Flag> flags_for(FlagDraft& draft) {
  CommandLine& line = draft.line;
  Settings& settings = line.settings;
  std::vector<Flag> flags = {
      {"port", 'p', &draft.ports},
      {"ssl-port", 0, &draft.tls_ports},
      {"listen-addresses", 0, &draft.hosts},
      {"unix-domain-sock", 0, &draft.unix_path},
      {"config", 0, &draft.config},
      {"config-file", 'f', &line.config_path},
      {"config-str", 0, &line.config_text},
      {"route-prefix", 'R', &settings.route_prefix},
      {"async-dir", 'a', &settings.delete_log},
      {"log-path", 'L', &settings.log_file},
      {"pid-file", 'P', &line.pid_file},
      {"admin", 0, &settings.admin},
      {"io", 0, &settings.io},
      {"pem-cert-path", 0, &settings.backend_tls.cert},
      {"pem-key-path", 0, &settings.backend_tls.key},
      {"pem-ca-path", 0, &settings.backend_tls.ca},
      {"server-pem-cert-path", 0, &settings.listener_tls.cert},
      {"server-pem-key-path", 0, &settings.listener_tls.key},
      {"server-pem-ca-path", 0, &settings.listener_tls.ca},
      {"ssl-verify-peers", 0, &settings.backend_tls.verifies_peers},
      {"ssl-require-peer-certs", 0, &settings.listener_tls.verifies_peers},
      {"asynclog-disable", 0, &line.is_delete_log_off},
      {"disable-reload-configs", 0, &settings.is_reload_off},
      {"send-invalid-route-to-default", 0, &settings.sends_unknown_to_default},
      {"disable-tko-tracking", 0, &settings.keeps_failed_servers},
      {"enable-flush-cmd", 0, &line.allows_flush},
      {"miss-on-get-errors", 0, &line.misses_on_errors},
      {"background", 'b', &line.is_daemon},
      {"help", 'h', &line.wants_help},
      {"version", 'V', &line.wants_version},
      {"print-config", 0, &line.wants_yaml},
      {"validate-config", 0, &line.wants_validation},
      {"num-proxies", 0, &settings.workers, 1, 256},
      {"proxy-threads", 0, &settings.workers, 1, 256},
      {"big-value-split-threshold", 0, &settings.chunk_bytes, 0, config::kGigabyte},
      {"server-timeout", 't', &settings.timeout_ms, 0, config::kHourMillis},
      {"within-cluster-timeout-ms", 0, &settings.within_cluster_timeout_ms, 0, config::kHourMillis},
      {"cross-cluster-timeout-ms", 0, &settings.cross_cluster_timeout_ms, 0, config::kHourMillis},
      {"cross-region-timeout-ms", 0, &settings.cross_region_timeout_ms, 0, config::kHourMillis},
      {"probe-timeout-initial", 'r', &settings.probe_delay_ms, 1, config::kHourMillis},
      {"retry-timeout", 0, &settings.probe_delay_ms, 1, config::kHourMillis},
      {"timeouts-until-tko", 0, &settings.failure_limit, 1, config::kMillion},
      {"max-conns", 0, &settings.clients_max, 0, config::kMillion},
      {"tcp-listen-backlog", 0, &settings.backlog, 1, 65535},
      {"verbosity", 'v', Unused::Value},
      {"keepalive-count", 'K', Unused::Value},
      {"keepalive-interval", 'i', Unused::Value},
      {"keepalive-idle", 'I', Unused::Value},
  };
  for (const std::string_view name : base::split_words(kUnusedValueFlags)) {
    flags.push_back({std::string(name), 0, Unused::Value});
  }
  for (const std::string_view name : base::split_words(kUnusedSwitches)) {
    flags.push_back({std::string(name), 0, Unused::Switch});
  }
  return flags;
}

base::Error bad_flag(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

base::Result<void> apply_flag(const Flag& flag, std::string_view value, CommandLine& line) {
  if (std::string* const* const text = std::get_if<std::string*>(&flag.target)) {
    **text = value;
  } else if (std::uint32_t* const* const number = std::get_if<std::uint32_t*>(&flag.target)) {
    if (flag.name == "proxy-threads" && value == "auto") {
      **number = 0;
    } else if (!base::read_number(value, **number) || **number < flag.least ||
               **number > flag.most) {
      return bad_flag(fmt::format("--{} needs a number from {} to {}, found {}", flag.name,
                                  flag.least, flag.most, cite(value)));
    }
  } else if (bool* const* const is_on = std::get_if<bool*>(&flag.target)) {
    const bool is_mode = flag.name == "validate-config";
    if (!value.empty() && !is_among(value, is_mode ? "exit run" : "true false 1 0")) {
      return bad_flag(fmt::format("--{} takes {}, found {}", flag.name,
                                  is_mode ? "exit or run" : "true or false", cite(value)));
    }
    **is_on = !is_among(value, "run false 0");
  } else {
    line.warnings.push_back(fmt::format("--{} has no effect in kvferry", flag.name));
  }
  return {};
}

/// Handles an argument that getopt_long() has refused with `code`. mcrouter only logs an unknown
/// long flag, so this is an error only if it resembles a flag that kvferry supports or refuses.
base::Result<void> judge_unknown_flag(int code, std::string_view word,
                                      const std::vector<Flag>& flags, CommandLine& line) {
  if (code == ':') {
    return bad_flag(cite(word) + " needs a value");
  }
  const std::string name = optopt == 0 ? std::string(base::take_until(word, "="))
                                       : std::string{'-', static_cast<char>(optopt)};
  std::vector<std::string_view> names;
  names.reserve(flags.size());
  for (const Flag& flag : flags) {
    names.push_back(flag.name);
  }
  const std::string hint = spelling_hint(base::trim(name, "-"), names);
  const std::string_view bare = base::trim(name, "-");
  const bool matters =
      optopt != 0 || !hint.empty() ||
      std::ranges::any_of(names,
                          [bare](std::string_view known) { return known.starts_with(bare); }) ||
      std::ranges::any_of(base::split_words(kRefusedFlags),
                          [bare](std::string_view start) { return bare.starts_with(start); });
  if (!matters) {
    line.warnings.push_back(cite(name) + " has no effect in kvferry");
    return {};
  }
  return bad_flag(fmt::format("kvferry does not support the option {}{}{}", cite(name),
                              hint.empty() ? "" : "; ", hint));
}

base::Result<void> read_flags(std::vector<std::string>& words, FlagDraft& draft) {
  const std::vector<Flag> flags = flags_for(draft);
  std::string letters = ":";
  std::vector<option> options;
  for (const Flag& flag : flags) {
    const int code =
        flag.letter == 0 ? kFirstFlagCode + static_cast<int>(options.size()) : flag.letter;
    options.push_back({flag.name.c_str(),
                       flag.needs_value() ? required_argument : optional_argument, nullptr, code});
    if (flag.letter != 0) {
      letters.append(1, flag.letter).append(flag.needs_value() ? ":" : "");
    }
  }
  options.emplace_back();
  std::vector<char*> argv(words.size() + 1);
  std::ranges::transform(words, argv.begin(), [](std::string& word) { return word.data(); });
  optind = 0;
  for (;;) {
    const int code = getopt_long(static_cast<int>(words.size()), argv.data(), letters.c_str(),
                                 options.data(), nullptr);
    if (code == -1) {
      break;
    }
    const auto index =
        static_cast<std::size_t>(std::ranges::find(options, code, &option::val) - options.begin());
    auto applied = index < flags.size()
                       ? apply_flag(flags[index], optarg == nullptr ? "" : optarg, draft.line)
                       : judge_unknown_flag(code, argv[static_cast<std::size_t>(optind - 1)], flags,
                                            draft.line);
    if (!applied) {
      return applied;
    }
  }
  if (const char* const extra = argv[static_cast<std::size_t>(optind)]) {
    return bad_flag(fmt::format(
        "{} is not an option, and kvferry reads no flavors; name the configuration with -f",
        cite(extra)));
  }
  return {};
}

/// Adds each of the comma-separated `ports` on each of `hosts`.
base::Result<void> add_addresses(std::string_view hosts, std::string_view ports,
                                 std::vector<std::string>& out) {
  while (!ports.empty()) {
    const std::string_view word = base::trim(base::take_until(ports, ","));
    std::uint16_t port = 0;
    if (!base::read_number(word, port)) {
      return bad_flag("a port must be a number up to 65535, found " + cite(word));
    }
    for (std::string_view rest = hosts; !rest.empty();) {
      out.push_back(fmt::format("{}:{}", base::trim(base::take_until(rest, ",")), port));
    }
  }
  return {};
}

base::Result<void> settle_listeners(FlagDraft& draft, std::string_view any_host) {
  Settings& settings = draft.line.settings;
  const std::string_view hosts = draft.hosts.empty() ? any_host : draft.hosts;
  if (auto added = add_addresses(hosts, draft.ports, settings.listen); !added) {
    return added;
  }
  if (auto added = add_addresses(hosts, draft.tls_ports, settings.tls_listen); !added) {
    return added;
  }
  if (!draft.unix_path.empty()) {
    std::error_code error;
    settings.listen.push_back((std::filesystem::current_path(error) / draft.unix_path).string());
  }
  TlsFiles& tls = settings.listener_tls;
  for (const auto file : {&TlsFiles::cert, &TlsFiles::key, &TlsFiles::ca}) {
    if ((tls.*file).empty()) {
      tls.*file = settings.backend_tls.*file;
    }
  }
  if (!settings.tls_listen.empty() && (tls.cert.empty() || tls.key.empty())) {
    return bad_flag("--ssl-port needs --server-pem-cert-path and --server-pem-key-path");
  }
  if (settings.clients_max == 1) {
    settings.clients_max = 0;  // For mcrouter, 1 means as many as the descriptors allow.
  }
  const bool serves = !draft.line.wants_validation && !draft.line.wants_yaml;
  if (serves && settings.listen.empty() && settings.tls_listen.empty()) {
    return bad_flag("no port is given; add -p PORT");
  }
  return {};
}

base::Result<void> settle_configuration(FlagDraft& draft) {
  CommandLine& line = draft.line;
  const auto missing =
      std::ranges::count(std::array{draft.config, line.config_path, line.config_text}, "");
  if (missing == 3) {
    return bad_flag("give one of --config-file, --config and --config-str");
  }
  if (missing != 2) {
    line.warnings.push_back(
        fmt::format("{} takes precedence over the other configuration, which has no effect",
                    draft.config.empty() ? "--config-str" : "--config"));
    line.config_path.clear();
    line.config_text = draft.config.empty() ? line.config_text : "";
  }
  constexpr std::string_view kFileScheme = "file:";
  if (draft.config.starts_with(kFileScheme)) {
    line.config_path = draft.config.substr(kFileScheme.size());
  } else if (draft.config.find('{') != std::string::npos) {
    line.config_text = draft.config;
  } else if (!draft.config.empty()) {
    return bad_flag("--config needs file:PATH or JSON, found " + cite(draft.config));
  }
  const std::optional<std::string> prefix = parse_routing_prefix(line.settings.route_prefix);
  if (!prefix) {
    return bad_flag("--route-prefix needs the form /region/cluster/, found " +
                    cite(line.settings.route_prefix));
  }
  line.settings.route_prefix = *prefix;
  if (line.is_delete_log_off && !std::exchange(line.settings.delete_log, "").empty()) {
    line.warnings.emplace_back("--async-dir has no effect with --asynclog-disable");
  }
  return {};
}

/// Validates --io and --admin here, so that an error names the flag and not its configuration key.
base::Result<void> check_own_flags(const Settings& settings) {
  if (!settings.io.empty() && !config::parse_io_engine(settings.io)) {
    return bad_flag("--io needs auto, uring or epoll, found " + cite(settings.io));
  }
  config::Endpoint endpoint;
  if (!settings.admin.empty() &&
      config::parse_endpoint(settings.admin, {.port_zero_allowed = true}, endpoint).is_set()) {
    return bad_flag("--admin needs host:port, [v6]:port or /path, found " + cite(settings.admin));
  }
  return {};
}

}  // namespace

base::Result<CommandLine> parse_command_line(std::vector<std::string> arguments,
                                             std::string_view any_host) {
  FlagDraft draft;
  draft.line.settings.route_prefix = kDefaultRoutePrefix;
  arguments.insert(arguments.begin(), "mcrouter");
  if (auto read = read_flags(arguments, draft); !read) {
    return std::move(read).error();
  }
  if (draft.line.wants_help || draft.line.wants_version) {
    return std::move(draft.line);
  }
  if (auto checked = check_own_flags(draft.line.settings); !checked) {
    return std::move(checked).error();
  }
  if (auto settled = settle_configuration(draft); !settled) {
    return std::move(settled).error();
  }
  if (auto settled = settle_listeners(draft, any_host); !settled) {
    return std::move(settled).error();
  }
  return std::move(draft.line);
}

std::string_view usage() {
  return kUsage;
}

}  // namespace kvferry::mcrouter
