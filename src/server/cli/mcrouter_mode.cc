#include "server/cli/mcrouter_mode.h"

#include <ctime>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utility>

#include "config/mcrouter/command_line.h"
#include "config/mcrouter/loader.h"
#include "config/show.h"
#include "core/base/fd.h"
#include "core/base/file.h"
#include "proxy/placement/hash_md5.h"
#include "server/cli/exit_status.h"
#include "server/cli/serve.h"
#include "server/stats/version.h"

namespace kvferry::cli {
namespace {

constexpr const char* kMcrouterSpool = "/var/spool/mcrouter";

std::string_view host_for_all_interfaces() {
  const int probe = ::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0) {
    return "0.0.0.0";
  }
  ::close(probe);
  return "::";
}

/// Uses mcrouter's default spool directory if it is writable. mcrouter also starts without it, so
/// only a directory that the user names must work.
void choose_mcrouter_spool(mcrouter::CommandLine& line) {
  if (line.is_delete_log_off || !line.settings.delete_log.empty()) {
    return;
  }
  if (::access(kMcrouterSpool, W_OK) == 0) {
    line.settings.delete_log = kMcrouterSpool;
  } else if (!line.wants_validation) {
    line.warnings.push_back(
        fmt::format("missed deletes are not kept, because {} is not a writable directory; add "
                    "--async-dir or --asynclog-disable",
                    kMcrouterSpool));
  }
}

/// Returns the MD5 digest of the file's unmodified bytes, as `md5sum` prints it.
std::string digest_of_configuration(const mcrouter::CommandLine& line) {
  std::string text = line.config_text;
  if (text.empty()) {
    const base::Fd file(::open(line.config_path.c_str(), O_RDONLY | O_CLOEXEC));
    static_cast<void>(base::read_at(file.get(), 0, config::kFileBytesMax, text));
  }
  std::string digest;
  for (const std::uint32_t word : placement::md5_words(text)) {
    digest += fmt::format("{:08x}", __builtin_bswap32(word));
  }
  return digest;
}

config::Loaded load_mcrouter(const mcrouter::CommandLine& line, const std::string& arguments = {}) {
  std::error_code error;
  // The file is hashed first, so that a probe never takes an older configuration for a newer one.
  const std::string digest =
      line.config_text.empty() && !std::filesystem::is_regular_file(line.config_path, error)
          ? ""
          : digest_of_configuration(line);
  config::Loaded loaded =
      line.config_text.empty()
          ? mcrouter::load_file(line.config_path, line.settings)
          : mcrouter::load_text({"configuration", line.config_text}, line.settings);
  if (loaded.model) {
    loaded.model->process.routes.front().mcrouter = {.arguments = arguments,
                                                     .config_path = line.config_path,
                                                     .config_digest = digest,
                                                     .loaded_at = std::time(nullptr),
                                                     .allows_flush = line.allows_flush,
                                                     .misses_on_errors = line.misses_on_errors};
  }
  return loaded;
}

int check_mcrouter(const mcrouter::CommandLine& line) {
  for (const std::string& warning : line.warnings) {
    fmt::print(stderr, "kvferry mcrouter: warning: {}\n", warning);
  }
  if (line.wants_yaml && (line.allows_flush || line.misses_on_errors)) {
    fmt::print(stderr,
               "kvferry mcrouter: warning: YAML has no key for --enable-flush-cmd or "
               "--miss-on-get-errors\n");
  }
  const config::Loaded loaded = load_mcrouter(line);
  fmt::print(stderr, "{}", loaded.text());
  if (loaded.model && line.wants_yaml) {
    fmt::print(stdout, "{}", config::to_yaml(*loaded.model, config::YamlForm::Changes));
  } else {
    fmt::print(stderr, "kvferry mcrouter: the configuration is {}\n",
               loaded.model ? "valid" : "invalid");
  }
  return loaded.model ? 0 : 1;
}

int serve_mcrouter(const mcrouter::CommandLine& line, const std::string& arguments) {
  ServeOptions options{.pid_file = line.pid_file,
                       .log_file = line.settings.log_file,
                       .is_daemon = line.is_daemon,
                       .warnings = line.warnings};
  if (!line.config_path.empty()) {
    options.server.config.paths = {line.config_path};
  }
  options.server.config.read = [line, arguments]() -> base::Result<runtime::Configuration> {
    config::Loaded loaded = load_mcrouter(line, arguments);
    if (!loaded.model) {
      return base::Error(base::ErrorCode::InvalidInput,
                         "the configuration cannot be used:\n" + loaded.text());
    }
    return runtime::Configuration{.model = *std::move(loaded.model),
                                  .warnings = std::move(loaded.problems)};
  };
  return serve(std::move(options));
}

}  // namespace

int run_mcrouter(const std::vector<std::string>& arguments) {
  auto parsed = mcrouter::parse_command_line(arguments, host_for_all_interfaces());
  if (!parsed) {
    fmt::print(stderr, "kvferry mcrouter: {}\nSee 'kvferry mcrouter --help'.\n",
               parsed.error().text());
    return kExitUsage;
  }
  mcrouter::CommandLine& line = *parsed;
  if (line.wants_help) {
    fmt::print(stdout, "{}", mcrouter::usage());
    return 0;
  }
  if (line.wants_version) {
    fmt::print(stdout, "kvferry {}\n", stats::kVersion);
    return 0;
  }
  choose_mcrouter_spool(line);
  return line.wants_validation || line.wants_yaml
             ? check_mcrouter(line)
             : serve_mcrouter(line, fmt::format("{}", fmt::join(arguments, " ")));
}

config::LoadedServerFiles load_any_format(const std::vector<std::string>& paths) {
  if (mcrouter::is_mcrouter_file(paths)) {
    return {.loaded = mcrouter::load_file(paths.front())};
  }
  return config::load_server_files(paths);
}

}  // namespace kvferry::cli
