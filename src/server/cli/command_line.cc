#include "server/cli/command_line.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fmt/format.h>
#include <getopt.h>
#include <netdb.h>
#include <string_view>
#include <system_error>

#include "config/syntax/address_text.h"
#include "config/syntax/scalar.h"
#include "core/admin/nutcracker_stats.h"
#include "core/base/number_text.h"
#include "core/base/result.h"
#include "server/cli/cli_check.h"
#include "server/cli/serve.h"
#include "server/cli/store_flags.h"
#include "server/stats/version.h"

namespace kvferry::cli {
namespace {

constexpr const char* kUsage =
    "Usage: kvferry [options]\n"
    "       kvferry COMMAND ...\n"
    "\n"
    "Commands, each with its own --help:\n"
    "  check FILE...                  check a configuration, or Lua routes\n"
    "  config show|convert -c FILE    print every setting, or the file in kvferry's own form\n"
    "  config keys                    print the reference of all keys\n"
    "  copy SOURCE TARGET             copy all keys between servers, stores and rings\n"
    "  explain -c FILE KEY...         show where a key goes, and why\n"
    "  mcrouter [options]             serve with mcrouter's command line and JSON\n"
    "  memcached [options]            serve with memcached's command line\n"
    "  pool resize OLD NEW            give a pool other servers, and move its keys\n"
    "  reload PID                     reload a running process, and wait for the outcome\n"
    "  ring init HOST:RACK:DC...      write the files of a new ring\n"
    "  ring FILE...                   show the ring that the files of its nodes describe\n"
    "  ring status [ADDRESS]          show whether a running ring is healthy\n"
    "  ring repair|scrub|leave|join|force|add|remove|failover ...\n"
    "                                 operate a running node of a ring\n"
    "  ring backup|restore [ADDRESS] FILE\n"
    "                                 save the data of a running ring, or bring data in\n"
    "  upgrade SOCKET                 replace a running process and keep its clients connected\n"
    "  help [COMMAND], version        the same as --help and --version\n"
    "\n"
    "Without a configuration an in-memory cache is served on 127.0.0.1:11211,\n"
    "or with --backend a proxy on 127.0.0.1:22121.\n"
    "\n"
    "  -c, --config FILE      configuration file or folder of *.yml; may be repeated\n"
    "      --listen ADDRESS   without a configuration: where to listen; :PORT is all interfaces\n"
    "      --backend ADDRESS...\n"
    "                         HOST:PORT or memcached://USER:PASSWORD@HOST[:PORT] of memcached,\n"
    "                         or redis://[[USER]:PASSWORD@]HOST[:PORT][/DB] of Redis servers,\n"
    "                         cluster nodes or Sentinels\n"
    "      --data-dir PATH    keep the store's keys on disk, in this directory\n"
    "      --password-file FILE\n"
    "                         serve only Redis clients with this password, by default on port "
    "6379\n"
    "      --admin ADDRESS     serve the dashboard and metrics there, e.g. 127.0.0.1:9115\n"
    "      --memory SIZE      memory of the cache (64mb) or the durable store (128mb)\n"
    "      --workers N        worker threads (one per CPU)\n"
    "      --io ENGINE        auto, uring or epoll (auto)\n"
    "  -t, --test-conf        check the configuration, then exit\n"
    "  -d, --daemonize        run in the background\n"
    "  -o, --output FILE      write the log to FILE\n"
    "  -v, --verbose N        log level: 0 to 4 errors and warnings, 5 notices, 6 information, "
    "7 or more debug\n"
    "  -p, --pid-file FILE    write the process id to FILE\n"
    "  -s, --stats-port PORT  serve nutcracker's statistics on PORT (22222)\n"
    "  -a, --stats-addr HOST  serve them on this address (127.0.0.1)\n"
    "  -D, --describe-stats   explain those statistics\n"
    "  -h, --help             print this\n"
    "  -V, --version          print the version; with --verbose also the optional features\n"
    "\n"
    "Accepted for twemproxy's and Dynomite's service files, without effect:\n"
    "-m, --mbuf-size, -i, --stats-interval, -g, --gossip, -M, --max-msgs, -x, --admin-operation,\n"
    "-y, --admin-param.\n"
    "Through a link named nutcracker, dynomite, mcrouter or memcached, that program's defaults "
    "apply.\n";

constexpr const char* kOptionalFeatures =
#include <optional_features.inc>
    ;

constexpr std::uint64_t kStoreBytesMin = std::uint64_t{1} << 20;
constexpr std::int64_t kStoreBytesMax = std::int64_t{1} << 50;

enum LongOnly : int {
  kListen = 256,
  kMemory,
  kWorkers,
  kIo,
  kBackend,
  kAdmin,
  kDataDir,
  kPasswordFile
};

constexpr auto kOptions = std::to_array<option>({
    {"config", required_argument, nullptr, 'c'},
    {"conf-file", required_argument, nullptr, 'c'},
    {"listen", required_argument, nullptr, kListen},
    {"backend", required_argument, nullptr, kBackend},
    {"admin", required_argument, nullptr, kAdmin},
    {"data-dir", required_argument, nullptr, kDataDir},
    {"password-file", required_argument, nullptr, kPasswordFile},
    // These two abbreviations are listed because service files may use them, and they would
    // otherwise be ambiguous.
    {"da", no_argument, nullptr, 'd'},
    {"p", required_argument, nullptr, 'p'},
    {"memory", required_argument, nullptr, kMemory},
    {"workers", required_argument, nullptr, kWorkers},
    {"io", required_argument, nullptr, kIo},
    {"test-conf", no_argument, nullptr, 't'},
    {"daemonize", no_argument, nullptr, 'd'},
    {"output", required_argument, nullptr, 'o'},
    {"verbose", required_argument, nullptr, 'v'},
    {"verbosity", required_argument, nullptr, 'v'},
    {"pid-file", required_argument, nullptr, 'p'},
    {"help", no_argument, nullptr, 'h'},
    {"version", no_argument, nullptr, 'V'},
    {"describe-stats", no_argument, nullptr, 'D'},
    {"stats-port", required_argument, nullptr, 's'},
    {"stats-addr", required_argument, nullptr, 'a'},
    {"stats-interval", required_argument, nullptr, 'i'},
    {"mbuf-size", required_argument, nullptr, 'm'},
    {"gossip", no_argument, nullptr, 'g'},
    {"max-msgs", required_argument, nullptr, 'M'},
    {"admin-operation", required_argument, nullptr, 'x'},
    {"admin-param", required_argument, nullptr, 'y'},
    {nullptr, 0, nullptr, 0},
});

std::optional<std::uint64_t> to_store_bytes(std::string_view text) {
  const config::WholeNumber size = config::parse_bytes(text);
  if (size.state != config::WholeNumber::State::Good || size.value < 0 ||
      size.value > kStoreBytesMax) {
    return std::nullopt;
  }
  return static_cast<std::uint64_t>(size.value);
}

base::LogLevel to_level(unsigned verbosity) {
  if (verbosity <= 4) {
    return base::LogLevel::Warning;
  }
  return verbosity == 5   ? base::LogLevel::Notice
         : verbosity == 6 ? base::LogLevel::Info
                          : base::LogLevel::Debug;
}

CommandLine exit_with(int status) {
  CommandLine line;
  line.action = CommandLine::Action::Exit;
  line.exit_status = status;
  return line;
}

CommandLine refuse_option(const char* what, const char* value, const char* allowed) {
  static_cast<void>(
      std::fprintf(stderr, "kvferry: %s must be %s, found '%s'\n", what, allowed, value));
  return exit_with(2);
}

/// Prints `text`. Like nutcracker itself, that mode writes to standard error, below a line that
/// scripts search for the version.
CommandLine print_and_exit(Program program, const std::string& text) {
  if (program == Program::Nutcracker) {
    const std::string head = "This is nutcracker-" + std::string(admin::kNutcrackerVersion) + "\n";
    static_cast<void>(std::fputs((head + text).c_str(), stderr));
  } else {
    static_cast<void>(std::fputs(text.c_str(), stdout));
  }
  return exit_with(0);
}

/// Reads -s. An invalid port is an error for nutcracker, and otherwise turns the stats port off.
std::optional<CommandLine> take_stats_port(CommandLine& line) {
  if (const auto port = base::to_number<std::uint16_t>(optarg); port.value_or(0) != 0) {
    line.server.stats_port = port;
    return std::nullopt;
  }
  if (line.program == Program::Nutcracker) {
    return refuse_option("-s", optarg, "a port from 1 to 65535");
  }
  line.server.stats_port = 0;
  return std::nullopt;
}

/// Like take(), but for the options that print something, and for those of other programs.
std::optional<CommandLine> take_other(CommandLine& line, int option) {
  switch (option) {
    case 's':
      return take_stats_port(line);
    case 'a':
      line.server.stats_host = optarg;
      return std::nullopt;
    case 'D':
      return print_and_exit(line.program, admin::describe_nutcracker_stats());
    case 'h':
      return print_and_exit(line.program, kUsage);
    case 'V':
      return print_and_exit(line.program, "kvferry " + std::string(stats::kVersion) + "\n");
    default: {
      // This flag of twemproxy or Dynomite has no effect here, which the log will report.
      std::string& flags = line.server.idle_flags;
      flags += flags.empty() ? "-" : " -";
      flags += static_cast<char>(option);
      return std::nullopt;
    }
  }
}

std::optional<CommandLine> take_endpoint(const char* flag, config::Endpoint& endpoint) {
  const std::optional<config::Endpoint> parsed = parse_listen_flag(optarg);
  if (!parsed) {
    return refuse_option(flag, optarg, "host:port, :port, [v6]:port or /path");
  }
  endpoint = *parsed;
  return std::nullopt;
}

/// Refuses an empty path, so that an unset shell variable cannot start a store without its disk or
/// its password.
std::optional<CommandLine> take_path(const char* flag, std::string& path) {
  path = optarg;
  return path.empty() ? std::optional(refuse_option(flag, optarg, "a path")) : std::nullopt;
}

/// Applies one option. If it returns a value, parsing ends with that result.
std::optional<CommandLine> take(CommandLine& line, int option) {
  switch (option) {
    case 'c':
      line.server.config_paths.emplace_back(optarg);
      return std::nullopt;
    case 't':
      line.action = CommandLine::Action::Check;
      return std::nullopt;
    case 'd':
      line.is_daemon = true;
      return std::nullopt;
    case 'o':
      line.server.log_file = optarg;
      return std::nullopt;
    case 'p':
      line.server.pid_file = optarg;
      return std::nullopt;
    case 'v': {
      const auto level = base::to_number<unsigned>(optarg);
      if (!level) {
        return refuse_option("-v", optarg, "a number from 0 to 11");
      }
      line.server.log_level = to_level(*level);
      return std::nullopt;
    }
    case kListen:
      ++line.server.listen_count;
      return take_endpoint("--listen", line.server.listen);
    case kAdmin:
      return take_endpoint("--admin", line.server.admin.emplace());
    case kDataDir:
      return take_path("--data-dir", line.server.data_directory);
    case kPasswordFile:
      return take_path("--password-file", line.server.password_file);
    case kBackend:
      line.server.backends.emplace_back(optarg);
      return std::nullopt;
    case kMemory:
      line.server.store_memory_bytes = to_store_bytes(optarg);
      return line.server.store_memory_bytes
                 ? std::nullopt
                 : std::optional(refuse_option("--memory", optarg, "a size such as 64mb or 2gb"));
    case kWorkers:
      line.server.workers = base::to_number<std::uint32_t>(optarg);
      return line.server.workers && *line.server.workers <= 256
                 ? std::nullopt
                 : std::optional(refuse_option("--workers", optarg, "a number from 0 to 256"));
    case kIo:
      line.server.io = config::parse_io_engine(optarg);
      return line.server.io ? std::nullopt
                            : std::optional(refuse_option("--io", optarg, "auto, uring or epoll"));
    default:
      return take_other(line, option);
  }
}

base::Result<net::Address> resolve_stats_address(const std::string& host, std::uint16_t port) {
  if (port == 0) {
    return base::Error(base::ErrorCode::InvalidInput, "-s must be a port from 1 to 65535");
  }
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  if (const int error = getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &list);
      error != 0) {
    return base::Error(base::ErrorCode::NotFound,
                       "-a: cannot resolve '" + host + "': " + gai_strerror(error));
  }
  const net::Address address(list->ai_addr, list->ai_addrlen);
  freeaddrinfo(list);
  return address;
}

/// Ends a message about `word`, which kvferry does not know, with what its user may have meant.
CommandLine refuse_word(std::string_view word) {
  struct Hint {
    std::string_view option;
    std::string_view text;
  };
  constexpr Hint kHints[] = {
      {"--port", "to choose the port, write --listen 127.0.0.1:PORT, or :PORT for all interfaces"},
      {"--bind", "to choose the address, write --listen HOST:PORT"},
      {"--requirepass", "put the password into a file, and write --password-file FILE"},
      {"--dir", "to keep the keys on disk, write --data-dir PATH"},
      {"--appendonly", "to keep the keys on disk, write --data-dir PATH"},
      {"--maxmemory", "to size the cache, write --memory SIZE"}};
  const auto* const hint = std::ranges::find(kHints, word.substr(0, word.find('=')), &Hint::option);
  std::error_code error;
  const bool is_file =
      word.find_first_of("./") != std::string_view::npos || std::filesystem::exists(word, error);
  if (hint != std::end(kHints)) {
    fmt::print(stderr, "hint: {}\n", hint->text);
  } else if (const auto advice = advise_on_scripts({std::string(word)})) {
    fmt::print(stderr, "hint: {}\n", *advice);
  } else if (!word.starts_with('-') && is_file) {
    fmt::print(stderr, "hint: to serve a configuration file, write kvferry -c {}\n", word);
  }
  fmt::print(stderr, "Try 'kvferry --help'.\n");
  return exit_with(2);
}

/// Returns an empty text if the flags fit together.
std::string_view find_conflict(const CommandLine& line) {
  const ServerFlags& flags = line.server;
  if (!flags.backends.empty() && !flags.config_paths.empty()) {
    return "give either --backend or -c; a file lists its backends in 'servers'";
  }
  if (flags.describes_store() && (!flags.backends.empty() || !flags.config_paths.empty())) {
    return "--data-dir and --password-file start a store, and go neither with --backend nor with "
           "-c; a file has the keys 'durable' and 'redis_auth'";
  }
  if (line.action == CommandLine::Action::Check && !flags.backends.empty()) {
    return "-t checks only files; leave it out to try --backend";
  }
  if (line.action == CommandLine::Action::Check && flags.describes_store()) {
    return "-t checks only files; leave it out to start the store";
  }
  return {};
}

}  // namespace

std::optional<config::Endpoint> parse_listen_flag(const std::string& text) {
  const bool lacks_host = text.starts_with(':') && base::to_number<std::uint16_t>(text.substr(1));
  config::Endpoint endpoint;
  const auto error = config::parse_endpoint(lacks_host ? "0.0.0.0" + text : text,
                                            {.port_zero_allowed = true}, endpoint);
  return error.is_set() ? std::nullopt : std::optional(endpoint);
}

CommandLine parse_command_line(int argc, char** argv) {
  CommandLine line;
  line.program = program_called(argc > 0 ? argv[0] : "");
  for (;;) {
    const int option = getopt_long(argc, argv, "hVtdDgyc:o:v:p:m:s:i:a:M:x:", kOptions.data(),
                                   nullptr);  // NOLINT(concurrency-mt-unsafe): no thread yet
    if (option == -1) {
      break;
    }
    // Elsewhere --verbose takes a level.
    if (option == 'V' && optind < argc && std::string_view(argv[optind]) == "--verbose") {
      return print_and_exit(line.program,
                            "kvferry " + std::string(stats::kVersion) + "\n" + kOptionalFeatures);
    }
    // optopt is 0 only for an unknown long option, which is then the word before optind.
    const std::string_view unknown = option == '?' && optopt == 0 ? argv[optind - 1] : "";
    if (auto other = option == '?' ? refuse_word(unknown) : take(line, option)) {
      // nutcracker and Dynomite have no separate status for a wrong command line.
      const bool is_theirs = line.program != Program::Kvferry && other->exit_status != 0;
      return is_theirs ? exit_with(1) : *other;
    }
  }
  ServerFlags& flags = line.server;
  if (!flags.backends.empty()) {
    flags.backends.insert(flags.backends.end(), argv + optind, argv + argc);
    flags.listen.port = flags.listen_count == 0 ? kDefaultProxyPort : flags.listen.port;
  } else if (optind < argc) {
    fmt::print(stderr, "kvferry: unknown command '{}'\n", argv[optind]);
    return refuse_word(argv[optind]);
  }
  apply_defaults_of(line.program, flags);
  if (const std::string_view conflict = find_conflict(line); !conflict.empty()) {
    fmt::print(stderr, "kvferry: {}\n", conflict);
    return exit_with(2);
  }
  if (!flags.password_file.empty() && flags.listen_count == 0) {
    flags.listen.port = kDefaultRedisPort;
  }
  return line;
}

runtime::ConfigSource config_source_of(const ServerFlags& flags) {
  const auto apply_flags = [flags](config::Model& model) {
    config::ProcessOptions& process = model.process;
    process.workers = flags.workers.value_or(process.workers);
    process.io = flags.io.value_or(process.io);
    process.log.file = flags.log_file.value_or(process.log.file.empty() ? flags.default_log_file
                                                                        : process.log.file);
    process.log.level = flags.log_level.value_or(process.log.level);
    if (flags.data_directory.empty()) {
      process.store.memory_bytes = flags.store_memory_bytes.value_or(process.store.memory_bytes);
    }
    if (flags.admin) {
      (process.admin ? *process.admin : process.admin.emplace()).endpoint = *flags.admin;
    }
  };
  runtime::ConfigSource source{.paths = flags.config_paths,
                               .model = runtime::make_store_model({config::ListenerOptions{
                                   .endpoint = flags.listen, .where = {}}}),
                               .apply_overrides = apply_flags};
  if (flags.describes_store()) {
    describe_store(flags).install(source);
  }
  return source;
}

ServeOptions serve_options_of(const CommandLine& line) {
  const ServerFlags& flags = line.server;
  ServeOptions options{.server = {.config = config_source_of(flags)},
                       .pid_file = flags.pid_file,
                       .log_file = flags.log_file.value_or(flags.default_log_file),
                       .is_daemon = line.is_daemon};
  if (!flags.idle_flags.empty()) {
    options.warnings.push_back("these flags of other programs have no effect: " + flags.idle_flags);
  }
  if (base::to_number<std::uint16_t>(flags.pid_file)) {
    options.warnings.push_back(
        fmt::format("-p {0} writes the process id to a file named {0}, and sets no port; for that, "
                    "write {1}",
                    flags.pid_file,
                    flags.config_paths.empty() ? "--listen 127.0.0.1:" + flags.pid_file
                                               : "'listen' in the configuration"));
  }
  for (const std::string& path : flags.replaced_config_paths) {
    options.warnings.push_back("'" + path + "' is not read, because under the name " +
                               std::string(name_of(line.program)) + " only the last -c counts");
  }
  if (flags.listen_count > 0 && !flags.config_paths.empty()) {
    options.warnings.emplace_back(
        "--listen has no effect with a configuration; set 'listen' in its pools");
  } else if (flags.listen_count > 1) {
    options.warnings.emplace_back(
        "only the last --listen counts; for several addresses, list them under 'listen' in a "
        "configuration");
  }
  if (flags.store_memory_bytes.value_or(kStoreBytesMin) < kStoreBytesMin) {
    options.warnings.emplace_back(
        "--memory is below the minimum, so the store gets 1mb; a number without a unit counts "
        "bytes, so write a size such as 256mb");
  }
  const auto has_scheme = [](const std::string& backend) {
    return backend.find("://") != std::string::npos;
  };
  for (const std::string& backend : flags.backends) {
    if (backend.ends_with(":6379") && std::ranges::none_of(flags.backends, has_scheme)) {
      options.warnings.push_back(
          fmt::format("--backend {0} has the port of Redis, but is taken for a memcached server; "
                      "for Redis, write redis://{0}",
                      backend));
    }
  }
  if (flags.stats_port || flags.stats_host) {
    const auto address = resolve_stats_address(flags.stats_host.value_or("127.0.0.1"),
                                               flags.stats_port.value_or(kNutcrackerStatsPort));
    if (address) {
      options.server.nutcracker_stats = *address;
    } else {
      options.warnings.push_back("serving without the stats port: " + address.error().text());
    }
  }
  return options;
}

}  // namespace kvferry::cli
