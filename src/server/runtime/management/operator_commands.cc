#include "server/runtime/management/operator_commands.h"

#include <utility>
#include <variant>

#include "core/net/tls_context.h"

namespace kvferry::runtime {
namespace {

std::optional<net::TlsOptions> memcached_tls_of(const config::ProcessOptions& process) {
  if (!process.memcached || !process.memcached->has_tls) {
    return std::nullopt;
  }
  return process.memcached->tls;
}

}  // namespace

OperatorCommands::OperatorCommands(const Setup& setup)
    : loop_(*setup.control.loop),
      tls_(memcached_tls_of(setup.model.process)),
      reload_certificates_(setup.reload_certificates),
      memcache_({.store = &setup.store.items(),
                 .clock = &setup.store.clock(),
                 .allows_shutdown = setup.model.process.allows_shutdown,
                 .has_test_hooks = setup.has_test_hooks,
                 .end = [this, drain = setup.drain] { loop_.post(drain); },
                 .on_clock_moved =
                     [&workers = setup.workers] {
                       for (const auto& worker : workers.all()) {
                         worker->renew_clock();
                       }
                     },
                 .refresh_certificates = [this] { return refresh_certificates(); }}),
      operations_({.model = setup.model,
                   .keepers = setup.pools.configured(),
                   .registry = setup.registry,
                   .workers = setup.workers.all(),
                   .reload = setup.reload}),
      redis_({.registry = setup.registry,
              .store = setup.store.items(),
              .budget = *setup.control.budget,
              .clients = setup.clients,
              .log = *setup.control.log,
              .workers = setup.workers.count(),
              .io_engine = [&workers = setup.workers] { return workers.engine_name(); },
              .operate =
                  [this](RedisOperation operation) {
                    loop_.post(
                        [this, operation = std::move(operation)] { operations_.run(operation); });
                  }}) {
  if (setup.has_test_hooks) {
    setup.control.log->write(
        base::LogLevel::Warning, "app",
        "KVFERRY_TEST_HOOKS=1: clients can move the clock; never serve users like this");
  }
}

void OperatorCommands::configure(const config::ProcessOptions& process) {
  redis_.console().slow_log.set_threshold_us(process.slowlog_us);
  redis_.console().set_monitor_rate(process.monitor_rate);
}

/// Runs on a worker and returns the error text, if any. As in memcached, the worker reads the files
/// itself, because its reply must say what is wrong with them. They are small, and the command is
/// rare.
std::string OperatorCommands::refresh_certificates() const {
  if (!tls_) {
    return "TLS not enabled";
  }
  const auto opened = net::TlsContext::open(*tls_, "refresh_certs", nullptr);
  if (const auto* const problem = std::get_if<net::TlsProblem>(&opened)) {
    return problem->text;
  }
  loop_.post(reload_certificates_);
  return {};
}

}  // namespace kvferry::runtime
