#include "server/cli/resize/resize_command.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fmt/format.h>
#include <memory>
#include <string_view>
#include <thread>
#include <tuple>
#include <unistd.h>
#include <utility>

#include "config/syntax/address_text.h"
#include "core/base/file.h"
#include "core/net/connect_tally.h"
#include "server/cli/process/daemon.h"
#include "server/cli/process/resource_limits.h"
#include "server/cli/process/signals.h"
#include "server/cli/process/standard_error.h"
#include "server/cli/resize/resize_job.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {
namespace {

constexpr std::string_view kResizeUsage =
    "usage: kvferry pool resize [OPTIONS] --listen ADDRESS OLD.yml NEW.yml\n"
    "\n"
    "Gives a pool the servers of NEW.yml, and moves its keys while clients use them.\n"
    "The proxies, which run with OLD.yml, send their requests to ADDRESS meanwhile.\n"
    "The command says when to change their files. After an interruption, run it\n"
    "again to continue, or with the files exchanged to go back.\n"
    "\n"
    "  --listen ADDRESS   where the proxies reach this command\n"
    "  --pool NAME        the pool, if the files change several\n"
    "  --check            look for obstacles, print the share of the keys that would\n"
    "                     move, and stop\n"
    "  --admin ADDRESS    serve metrics there, as a proxy does\n"
    "  --ignore ADDRESS   excuse the servers' clients at this IP address or in this\n"
    "                     network, such as an exporter; may be repeated\n"
    "  --ignore short-lived\n"
    "                     excuse connections that close within two seconds\n"
    "  --confirm          say yes to the question of the resize that is running\n"
    "  --state FILE       record the progress there, and not beside the files\n"
    "  --tls-cert FILE    the certificate for ADDRESS, if the servers use TLS\n"
    "  --tls-key FILE     its key, unless the certificate's file has it\n"
    "\n"
    "The exit status is 0 if all keys were moved and the last client had left.\n";

/// With KVFERRY_TEST_HOOKS=1, these replace the defaults.
constexpr ResizeTimes kTestResizeTimes{.survey_interval = base::Millis(50),
                                       .quiet = base::Millis(400),
                                       .progress_interval = base::Millis(100)};
/// `--confirm` waits this long for the running resize to take its answer.
constexpr base::Millis kConfirmWaitMax{5000};
constexpr base::Millis kConfirmPollInterval{50};

struct ResizeArguments {
  ResizeFiles files;
  std::string listen;
  std::string admin;
  std::string state;
  std::vector<std::string> ignored;
  net::TlsOptions tls;
  bool only_checks = false;
  bool confirms = false;
};

int fail_resize(const std::string& reason) {
  print_lines("kvferry pool resize: " + reason, stderr);
  return 1;
}

/// The result depends neither on the working directory nor on the order of the files.
std::string default_state_path(const ResizeFiles& files) {
  const auto folder_of = [](const std::string& path) {
    std::error_code ignored;
    std::filesystem::path whole = std::filesystem::absolute(path, ignored).lexically_normal();
    whole = whole.has_filename() ? whole : whole.parent_path();
    return std::filesystem::weakly_canonical(whole.parent_path(), ignored);
  };
  std::string pool = files.pool;
  std::ranges::replace(pool, '/', '_');
  return std::min(folder_of(files.old_path), folder_of(files.new_path)) /
         fmt::format("kvferry-resize-{}.state", pool);
}

int confirm_resize(const std::string& state_path) {
  const std::string path = confirmation_path(state_path);
  if (const auto written = base::replace_file(path, ""); !written) {
    return fail_resize(written.error().text());
  }
  for (base::Millis waited{0}; waited < kConfirmWaitMax && access(path.c_str(), F_OK) == 0;
       waited += kConfirmPollInterval) {
    std::this_thread::sleep_for(kConfirmPollInterval);
  }
  return unlink(path.c_str()) != 0
             ? 0
             : fail_resize("no resize with the state file " + state_path + " has asked a question");
}

base::Result<IgnoredClients> parse_ignored(const std::vector<std::string>& words) {
  IgnoredClients ignored;
  for (const std::string& word : words) {
    if (word == "short-lived") {
      ignored.has_short_lived = true;
      continue;
    }
    // Servers list their clients by IP address, so a name would match none.
    const auto pattern = placement::AddressPattern::parse(word);
    if (!pattern || pattern->prefix_bits() == 0) {
      return base::Error(base::ErrorCode::InvalidInput,
                         "--ignore takes an IP address, a network or short-lived, not " + word);
    }
    ignored.addresses.push_back(*pattern);
  }
  return ignored;
}

/// Runs a server for `job` until the job or a signal stops it.
base::Result<void> serve_resize(ResizeJob& job) {
  Signals::disarm();
  net::ConnectTally::start();
  StandardError errors;
  std::unique_ptr<runtime::Server> server;
  runtime::ServerOptions options;
  options.config.read = [&job]() -> base::Result<runtime::Configuration> {
    return runtime::Configuration{.model = job.model()};
  };
  options.clients_max = descriptors_for_clients(raise_descriptor_limit());
  options.diagnostics = [&errors](std::string_view text) { return errors.write(text); };
  options.on_tick = [&] { job.on_tick(*server); };
  options.on_stopping = [&] { job.on_stopping(*server); };
  auto opened = runtime::Server::open(std::move(options));
  if (!opened) {
    return opened.error();
  }
  server = std::move(opened).value();
  const auto signals = Signals::watch(*server);
  if (!signals) {
    return signals.error();
  }
  const auto started = server->start();
  return started ? server->run() : started;
}

int resize_pool(const ResizeArguments& arguments, const ResizePlan& plan, IgnoredClients ignored) {
  auto state = ResizeState::open(arguments.state, !arguments.only_checks);
  if (!state) {
    return fail_resize(state.error().text());
  }
  const auto record = resume_after(state->last(), plan.old_digest(), plan.new_digest());
  if (!record) {
    return fail_resize(fmt::format(
        "{} records a resize with other servers or another hash; finish that one with its own "
        "files, or delete the state file if it is obsolete",
        arguments.state));
  }
  // A reversal must be on record before it serves a request.
  if (!arguments.only_checks && record->step != ResizeStep::Checking) {
    if (const auto written = state->write(*record); !written) {
      return fail_resize(written.error().text());
    }
  }
  const char* const hooks =
      std::getenv("KVFERRY_TEST_HOOKS");  // NOLINT(concurrency-mt-unsafe): never changed
  ResizeJob job(
      {.plan = plan,
       .state = *state,
       .record = *record,
       .ignored = std::move(ignored),
       .times =
           hooks != nullptr && std::string_view(hooks) == "1" ? kTestResizeTimes : ResizeTimes(),
       .only_checks = arguments.only_checks,
       .confirm_command = "kvferry pool resize --confirm --state " + shell_word(arguments.state)});
  const auto served = serve_resize(job);
  if (!arguments.only_checks && state->last().step == ResizeStep::Checking) {
    state->remove();
  }
  const std::string failure = served ? job.failure() : served.error().text();
  return failure.empty() ? 0 : fail_resize(failure);
}

int run_resize(const Subcommand& command, ResizeArguments& arguments) {
  auto ignored = parse_ignored(arguments.ignored);
  if (!ignored) {
    return command.refuse(ignored.error().text());
  }
  const bool listens = !arguments.only_checks && !arguments.confirms;
  if (listens && arguments.listen.empty()) {
    return command.refuse("name the address for the proxies with --listen");
  }
  config::Endpoint endpoint;
  config::Endpoint admin;
  for (const auto& [flag, text, parsed] : {std::tuple("--listen", &arguments.listen, &endpoint),
                                           std::tuple("--admin", &arguments.admin, &admin)}) {
    if (const auto error = config::parse_endpoint(*text, {}, *parsed);
        !text->empty() && error.is_set()) {
      return command.refuse(
          fmt::format("{}{} {}", flag, error.names_key ? "" : ":", error.message));
    }
  }
  auto plan = ResizePlan::load(arguments.files);
  if (!plan) {
    return fail_resize(plan.error().text());
  }
  if (arguments.state.empty()) {
    arguments.state = default_state_path(plan->files());
  }
  if (arguments.confirms) {
    return confirm_resize(arguments.state);
  }
  if (listens && !arguments.admin.empty()) {
    plan->serve_metrics_at(admin);
  }
  if (!arguments.listen.empty()) {
    // A check only tries the options on a copy, so that its server does not listen.
    ResizePlan copy = *plan;
    if (const auto ready = (listens ? *plan : copy).listen_at(endpoint, arguments.tls); !ready) {
      return fail_resize(ready.error().text());
    }
  }
  return resize_pool(arguments, *plan, std::move(ignored).value());
}

}  // namespace

int run_pool(const std::vector<std::string>& words) {
  ResizeArguments arguments;
  const Subcommand command{.name = "pool resize",
                           .usage = std::string(kResizeUsage),
                           .options = {{"--listen", &arguments.listen},
                                       {"--pool", &arguments.files.pool},
                                       {"--admin", &arguments.admin},
                                       {"--check", &arguments.only_checks},
                                       {"--ignore", &arguments.ignored},
                                       {"--confirm", &arguments.confirms},
                                       {"--state", &arguments.state},
                                       {"--tls-cert", &arguments.tls.cert},
                                       {"--tls-key", &arguments.tls.key}}};
  std::vector<std::string> operands;
  if (const auto status = command.parse(words, operands)) {
    return *status;
  }
  if (operands.empty() || operands.front() != "resize") {
    return command.refuse("the only action is resize");
  }
  if (arguments.confirms && arguments.only_checks) {
    return command.refuse("--check and --confirm exclude each other");
  }
  if (arguments.confirms && !arguments.state.empty()) {
    return confirm_resize(arguments.state);
  }
  if (operands.size() != 3) {
    return command.refuse("name the old and the new file");
  }
  arguments.files.old_path = operands[1];
  arguments.files.new_path = operands[2];
  reserve_standard_streams();
  return run_resize(command, arguments);
}

}  // namespace kvferry::cli
