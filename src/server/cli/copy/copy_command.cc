#include "server/cli/copy/copy_command.h"

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <fmt/format.h>
#include <optional>
#include <string_view>
#include <unistd.h>
#include <utility>
#include <variant>

#include "core/base/clock.h"
#include "core/base/printable.h"
#include "server/cli/copy/copy_job.h"
#include "server/cli/exit_status.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {
namespace {

constexpr int kExitCopyFailed = 1;
constexpr int kExitCopyDifferent = 4;
/// With KVFERRY_TEST_HOOKS=1, this replaces the quiet seconds.
constexpr base::Millis kTestQuietTime{250};

constexpr std::string_view kCopyUsage =
    "usage: kvferry copy [--check] [--replace] [--follow] [TLS OPTIONS] SOURCE TARGET\n"
    "\n"
    "Copies all keys and function libraries between servers, Redis Clusters, pools,\n"
    "stores and rings. It never writes to SOURCE. Each side is a URL, with rediss://\n"
    "for TLS: redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]\n"
    "\n"
    "  --check               run the checks on both sides and on a sample of the\n"
    "                        keys, say what would be copied, and write nothing\n"
    "  --replace             accept a target with keys, and make it equal to the\n"
    "                        source: keys that only the target has are deleted\n"
    "  --follow              keep the target equal to the source; after the writers\n"
    "                        have stopped, Ctrl-C finishes and compares both sides\n"
    "  --source-cacert FILE  trust these CAs instead of the system's\n"
    "  --source-cert FILE    present this client certificate\n"
    "  --source-key FILE     its key, unless the certificate's file has it\n"
    "  --target-cacert FILE, --target-cert FILE, --target-key FILE\n"
    "                        the same for the target\n"
    "\n"
    "KVFERRY_SOURCE_PASSWORD and KVFERRY_TARGET_PASSWORD serve a URL without a password.\n"
    "Exit status: 0 the sides are equal, 1 the copy failed or was aborted, 2 wrong\n"
    "usage, 4 the sides differ because one of them kept changing.\n";

/// Programs such as timeout and sudo can deliver one Ctrl-C twice, so a repetition within this time
/// does not count.
constexpr base::Millis kRepeatedSignalTime{500};
constexpr base::SteadyTime kNotInterrupted = base::SteadyTime::max();

/// When the first SIGINT has asked a following copy to finish.
std::atomic<base::SteadyTime> copy_interrupted_at{kNotInterrupted};
static_assert(decltype(copy_interrupted_at)::is_always_lock_free);

/// Aborting needs no cleanup, so the handler ends the process even while a server does not answer.
void abort_copy(int /*signal*/) {
  constexpr std::string_view kText =
      "\nkvferry copy: aborted. The target is incomplete; to continue, run the command again with "
      "--replace.\n";
  [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, kText.data(), kText.size());
  _exit(kExitCopyFailed);
}

void finish_or_abort_copy(int signal) {
  const base::SteadyTime now = std::chrono::steady_clock::now();
  if (copy_interrupted_at.load() == kNotInterrupted) {
    copy_interrupted_at = now;
  } else if (now - copy_interrupted_at.load() > kRepeatedSignalTime) {
    abort_copy(signal);
  }
}

void handle_copy_signals(bool follows) {
  struct sigaction action{};
  action.sa_flags = SA_RESTART;
  action.sa_handler = follows ? finish_or_abort_copy : abort_copy;
  sigaction(SIGINT, &action, nullptr);
  action.sa_handler = abort_copy;
  sigaction(SIGTERM, &action, nullptr);
  // Ctrl-C also ends a program that reads this one's output, which must not end the copy.
  action.sa_handler = SIG_IGN;
  sigaction(SIGPIPE, &action, nullptr);
}

struct SideArguments {
  std::string role;  // "source" or "target".
  std::string password_variable;
  net::TlsOptions tls{.role = net::TlsRole::Client, .verify = net::TlsVerify::Full};
};

/// Returns the mistake, or an empty text. No text has a part of the URL.
std::string read_side(const std::string& operand, const SideArguments& given, SideOptions& side) {
  auto url = parse_redis_url(operand);
  if (!url) {
    return fmt::format("the {} {}", given.role, url.error().text());
  }
  side.url = std::move(url).value();
  side.connection.password_variable = given.password_variable;
  take_password_variable(side.url, given.password_variable.c_str());
  const net::TlsOptions& tls = given.tls;
  if (tls.cert.empty() && !tls.key.empty()) {
    return fmt::format("--{0}-key needs --{0}-cert", given.role);
  }
  if (!side.url.uses_tls) {
    return tls.ca.empty() && tls.cert.empty()
               ? ""
               : fmt::format("--{0}-{1} has no effect unless the {0} begins with rediss://",
                             given.role, tls.ca.empty() ? "cert" : "cacert");
  }
  auto context = net::TlsContext::open(tls, given.role, nullptr);
  if (const auto* const problem = std::get_if<net::TlsProblem>(&context)) {
    return fmt::format("cannot use the TLS files of the {}: {}", given.role, problem->text);
  }
  side.connection.socket.tls = std::get<net::TlsContextPtr>(std::move(context));
  return {};
}

std::string read_copy_operands(const std::vector<std::string>& operands,
                               const SideArguments& source, const SideArguments& target,
                               CopyOptions& options) {
  if (operands.size() != 2) {
    return "give the URL of the source, and then that of the target";
  }
  if (std::string mistake = read_side(operands[0], source, options.source); !mistake.empty()) {
    return mistake;
  }
  if (std::string mistake = read_side(operands[1], target, options.target); !mistake.empty()) {
    return mistake;
  }
  std::optional<std::uint16_t>& database = options.target.url.database;
  if (database && !options.source.url.database) {
    return "only the target names a database; remove it to copy all databases, or name one in the "
           "source too";
  }
  if (!database) {
    database = options.source.url.database;
  }
  return {};
}

}  // namespace

int run_copy(const std::vector<std::string>& arguments) {
  CopyOptions options{.source = {.is_source = true}, .should_finish = [] {
                        return copy_interrupted_at.load() != kNotInterrupted;
                      }};
  SideArguments source{"source", "KVFERRY_SOURCE_PASSWORD"};
  SideArguments target{"target", "KVFERRY_TARGET_PASSWORD"};
  const Subcommand command{"copy",
                           std::string(kCopyUsage),
                           {{"--check", &options.only_checks},
                            {"--replace", &options.may_replace},
                            {"--follow", &options.follows},
                            {"--source-cacert", &source.tls.ca},
                            {"--source-cert", &source.tls.cert},
                            {"--source-key", &source.tls.key},
                            {"--target-cacert", &target.tls.ca},
                            {"--target-cert", &target.tls.cert},
                            {"--target-key", &target.tls.key}}};
  std::vector<std::string> operands;
  const Subcommand::Reading reading = command.read(arguments, operands);
  if (reading.wants_help) {
    fmt::print("{}", kCopyUsage);
    return 0;
  }
  if (!reading.mistake.empty()) {
    // An unknown option is shown only up to its value, which may be a password or a URL with one.
    const std::size_t value = reading.mistake.find_first_of("=:");
    return command.refuse(reading.mistake.substr(0, value) +
                          (value == std::string::npos ? "" : "'"));
  }
  if (const std::string mistake = read_copy_operands(operands, source, target, options);
      !mistake.empty()) {
    return command.refuse(mistake);
  }
  // NOLINTNEXTLINE(concurrency-mt-unsafe): never changed
  if (const char* const hooks = std::getenv("KVFERRY_TEST_HOOKS");
      hooks != nullptr && std::string_view(hooks) == "1") {
    options.quiet_time = kTestQuietTime;
  }
  if (!options.only_checks) {
    handle_copy_signals(options.follows);
  } else {
    static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
  }
  ProgressLine line(stdout, terminal_columns(stdout));
  const CopyVerdict verdict = run_copy_job(options, line);
  if (verdict.kind == CopyVerdict::Kind::Equal) {
    line.print("copy: " + verdict.text);
    return 0;
  }
  line.clear();
  const std::string text = "kvferry copy: " + base::terminal_safe(verdict.text) + "\n";
  static_cast<void>(std::fputs(text.c_str(), stderr));
  return verdict.kind == CopyVerdict::Kind::Different ? kExitCopyDifferent : kExitCopyFailed;
}

}  // namespace kvferry::cli
