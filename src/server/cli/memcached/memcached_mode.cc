#include "server/cli/memcached/memcached_mode.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <netdb.h>
#include <span>
#include <string_view>
#include <sys/socket.h>
#include <unistd.h>
#include <utility>
#include <variant>

#include "core/base/number_text.h"
#include "core/net/socket.h"
#include "core/net/tls_context.h"
#include "server/cli/memcached/memcached_command_line.h"
#include "server/cli/process/change_user.h"
#include "server/cli/serve.h"
#include "server/runtime/reload/config_source.h"
#include "server/runtime/reload/plan.h"

namespace kvferry::cli {
namespace {

/// Atomically writes the file that MEMCACHED_PORT_FILENAME names, with a line for each TCP
/// listener. Test harnesses start the server with `-p -1` and wait for this file to appear.
base::Result<void> write_port_file(const std::string& path,
                                   std::span<const runtime::ListenerPlan> listeners) {
  const std::string temporary = path + ".lck";
  std::ofstream file(temporary);
  for (const runtime::ListenerPlan& listener : listeners) {
    if (!listener.address.is_unix()) {
      file << (listener.address.family() == AF_INET6 ? "TCP INET6: " : "TCP INET: ")
           << listener.address.port() << '\n';
    }
  }
  file.close();
  if (!file || std::rename(temporary.c_str(), path.c_str()) != 0) {
    return base::Error::from_errno("cannot write the port file " + path, errno);
  }
  return {};
}

/// Whether this machine has the numeric address `host`.
bool can_bind(const std::string& host) {
  const auto address = net::Address::from_ip(host, 0);
  if (!address) {
    return false;
  }
  const net::Fd probe(socket(address->family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
  return probe.get() >= 0 && bind(probe.get(), address->get(), address->size()) == 0;
}

/// Returns the addresses of `host` as text. Those that this machine lacks, such as ::1 without
/// IPv6, are left out. If it lacks all of them, they are returned so that the error can name one.
std::vector<std::string> addresses_of(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  std::vector<std::string> found;
  if (getaddrinfo(host.c_str(), nullptr, &hints, &list) != 0) {
    return found;
  }
  for (const addrinfo* each = list; each != nullptr; each = each->ai_next) {
    char text[NI_MAXHOST];
    if (getnameinfo(each->ai_addr, each->ai_addrlen, text, sizeof(text), nullptr, 0,
                    NI_NUMERICHOST) == 0 &&
        std::ranges::find(found, std::string_view(text)) == found.end()) {
      found.emplace_back(text);
    }
  }
  freeaddrinfo(list);
  std::vector<std::string> usable;
  std::ranges::copy_if(found, std::back_inserter(usable), can_bind);
  return usable.empty() ? found : usable;
}

std::vector<std::string> hosts_of(const config::Endpoint& endpoint) {
  if (endpoint.is_unix() || net::Address::from_ip(endpoint.host, endpoint.port)) {
    return {endpoint.host};
  }
  if (!endpoint.host.empty()) {
    return addresses_of(endpoint.host);
  }
  std::vector<std::string> hosts{"0.0.0.0"};
  // With port 0, IPv4 and IPv6 would get different ports, so only IPv4 is used.
  if (endpoint.port != 0 && can_bind("::")) {
    hosts.emplace_back("::");
  }
  return hosts;
}

/// Appends `listener` unless its address is already there. A listener on port 0 is always appended.
base::Result<void> add_once(config::ListenerOptions listener,
                            std::vector<config::ListenerOptions>& listeners) {
  const auto same =
      std::ranges::find(listeners, listener.endpoint, &config::ListenerOptions::endpoint);
  if (same == listeners.end() || (!listener.endpoint.is_unix() && listener.endpoint.port == 0)) {
    listeners.push_back(std::move(listener));
  } else if (*same != listener) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "-l names " + listener.endpoint.to_string() +
                           " twice with different prefixes; give each its own port");
  }
  return {};
}

/// Reads the certificates before -u takes effect, because often only root may read the key. There
/// is one context for -Z, and one for each other way in which a listener verifies its clients.
base::Result<std::vector<net::TlsContextPtr>> preload_tls(const MemcachedOptions& options) {
  std::vector<net::TlsOptions> wanted;
  if (options.has_tls) {
    wanted.push_back(options.tls);
  }
  for (const config::ListenerOptions& listener : options.listeners) {
    if (listener.tls && std::ranges::find(wanted, *listener.tls) == wanted.end()) {
      wanted.push_back(*listener.tls);
    }
  }
  std::vector<net::TlsContextPtr> contexts;
  for (const net::TlsOptions& tls : wanted) {
    auto opened = net::TlsContext::open(tls, "-Z", nullptr);
    if (const auto* const problem = std::get_if<net::TlsProblem>(&opened)) {
      return base::Error(base::ErrorCode::InvalidInput, "-Z: " + problem->text);
    }
    contexts.push_back(std::get<net::TlsContextPtr>(std::move(opened)));
  }
  if (contexts.empty()) {
    return contexts;
  }
  for (const net::TlsValidity& file : contexts.front()->validities()) {
    if (const std::string warning = file.warning(base::WallTime::clock::now()); !warning.empty()) {
      static_cast<void>(std::fprintf(stderr, "kvferry: warning: %s\n", warning.c_str()));
    }
  }
  return contexts;
}

base::LogLevel log_level_of(std::uint32_t verbosity) {
  return verbosity == 0   ? base::LogLevel::Notice
         : verbosity == 1 ? base::LogLevel::Info
                          : base::LogLevel::Debug;
}

std::string_view environment(const char* name) {
  const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): never changed
  return value == nullptr ? std::string_view{} : std::string_view(value);
}

void take_test_hooks(runtime::ServerOptions& server) {
  server.has_test_hooks = environment("KVFERRY_TEST_HOOKS") == "1";
  if (server.has_test_hooks) {
    base::read_number(environment("KVFERRY_TEST_FAIL_ALLOCATION"), server.failing_allocation);
  }
}

void report_ports(const runtime::Server& server) {
  const std::string path(environment("MEMCACHED_PORT_FILENAME"));
  if (path.empty()) {
    return;
  }
  if (const auto written = write_port_file(path, server.listeners()); !written) {
    server.log().write(base::LogLevel::Error, "app", written.error().text());
  }
}

/// -S checks passwords against the file of -Y, or else against the file that memcached reads when
/// it is built with a password database. Returns false if there is neither.
bool find_sasl_passwords(MemcachedOptions& options) {
  if (options.auth_file.empty()) {
    options.auth_file = environment("MEMCACHED_SASL_PWDB");
  }
  return !options.auth_file.empty();
}

std::vector<std::string> warnings_of(const MemcachedOptions& options) {
  std::vector<std::string> warnings = options.warnings;
  for (const std::string& option : options.ignored) {
    warnings.push_back(option + " has no effect in kvferry, and can be removed");
  }
  return warnings;
}

config::StoreOptions store_options_of(const MemcachedOptions& options) {
  return {.memory_bytes = options.memory_bytes,
          .item_bytes_max = options.item_bytes_max,
          .snapshot = options.snapshot_file,
          // memcached starts empty if it cannot use the file that it finds.
          .on_bad_snapshot = config::OnBadSnapshot::StartEmpty,
          .flash = options.flash,
          .is_evicting = options.is_evicting,
          .has_cas = options.has_cas,
          .allows_flush = options.allows_flush,
          .allows_dump = options.allows_dump,
          .counts_prefixes = options.counts_prefixes,
          .prefix_delimiter = options.prefix_delimiter};
}

config::MemcachedCompat compat_options_of(const MemcachedOptions& options) {
  return {.protocol = options.protocol,
          .requests_per_event = options.requests_per_turn,
          .allows_watch = options.allows_watch,
          .auth_file = options.auth_file,
          .has_tls = options.has_tls,
          .tls = options.tls,
          .interfaces = options.interfaces,
          .has_sasl = options.wants_sasl,
          .verbosity = options.verbosity,
          .tls_buffer_kilobytes = options.tls_buffer_kilobytes,
          .wants_kernel_tls = options.wants_kernel_tls};
}

}  // namespace

base::Result<std::vector<config::ListenerOptions>> resolve_listeners(
    const std::vector<config::ListenerOptions>& listeners) {
  std::vector<config::ListenerOptions> resolved;
  for (const config::ListenerOptions& listener : listeners) {
    const std::vector<std::string> hosts = hosts_of(listener.endpoint);
    if (hosts.empty()) {
      return base::Error(base::ErrorCode::NotFound,
                         "cannot listen on '" + listener.endpoint.host + "': unknown host");
    }
    for (const std::string& host : hosts) {
      config::ListenerOptions one = listener;
      one.endpoint.host = host;
      if (auto added = add_once(std::move(one), resolved); !added) {
        return std::move(added).error();
      }
    }
  }
  return resolved;
}

config::Model memcached_model(const MemcachedOptions& options) {
  config::Model model = runtime::make_store_model(options.listeners);
  config::PoolConfig& pool = model.pools.front();
  pool.client_idle_timeout = base::Seconds(options.idle_timeout_seconds);
  for (config::ListenerOptions& listener : pool.listeners) {
    listener.protocol = config::ListenerProtocol::Memcache;
  }
  config::ProcessOptions& process = model.process;
  process.workers = options.workers;
  process.io = options.io;
  process.log.level = log_level_of(options.verbosity);
  process.store = store_options_of(options);
  process.clients_max = options.clients_max;
  process.allows_shutdown = options.allows_shutdown;
  process.memcached = compat_options_of(options);
  if (!options.lua_files.empty()) {
    process.lua = config::LuaOptions{.files = options.lua_files,
                                     .argument = options.proxy_arg,
                                     .profiles_memory = options.traces_lua_memory};
  }
  return model;
}

int run_memcached(const std::vector<std::string>& arguments) {
  MemcachedCommandLine line = parse_memcached_command_line(arguments);
  if (line.action == MemcachedCommandLine::Action::Print) {
    static_cast<void>(std::fputs(line.text.c_str(), stdout));
    return 0;
  }
  if (line.action == MemcachedCommandLine::Action::Refuse) {
    static_cast<void>(std::fputs(line.text.c_str(), stderr));
    return 1;
  }
  MemcachedOptions& options = line.options;
  if (options.wants_sasl && !find_sasl_passwords(options)) {
    return fail_start(
        "-S needs a file with lines of user:password, because kvferry does not read Cyrus SASL's "
        "databases; name it with -Y FILE or in the variable MEMCACHED_SASL_PWDB");
  }
  auto listeners = resolve_listeners(options.listeners);
  if (!listeners) {
    return fail_start(listeners.error().text());
  }
  options.listeners = std::move(listeners).value();
  auto tls = preload_tls(options);
  if (!tls) {
    return fail_start(tls.error().text());
  }
  if (auto changed = change_user(options.user, options.pid_file); !changed) {
    return fail_start(changed.error().text());
  }
  if (!options.user.empty() && !is_running_as(options.user)) {
    options.warnings.emplace_back("-u has no effect, because kvferry was not started as root");
  }
  ServeOptions process{.pid_file = options.pid_file, .is_daemon = options.is_daemon};
  process.server.config.model = memcached_model(options);
  process.server.preloaded_tls = std::move(tls).value();
  take_test_hooks(process.server);
  process.warnings = warnings_of(options);
  process.on_started = report_ports;
  return serve(std::move(process));
}

}  // namespace kvferry::cli
