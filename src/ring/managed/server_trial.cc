#include "ring/managed/server_trial.h"

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <thread>
#include <utility>

#include "core/base/child_process.h"
#include "core/base/clock.h"
#include "core/base/text.h"
#include "core/net/loop.h"
#include "core/net/socket.h"
#include "ring/managed/server_directory.h"
#include "ring/managed/server_settings.h"

namespace kvferry::ring {
namespace {

constexpr base::Seconds kTrialTimeMax{20};
constexpr base::Millis kTrialPollInterval{5};
constexpr std::size_t kTrialReplyBytesMax = 512;

base::Error trial_error(std::string_view what) {
  return {base::ErrorCode::InvalidInput, fmt::format("with these lines, the server {}", what)};
}

/// Sets `child` to 0 if the server has ended.
base::Result<void> await_write(const ServerDirectory& directory, pid_t& child,
                               std::uint32_t version_db) {
  const std::string request = fmt::format("SELECT {}\r\nSET trial 1\r\n", version_db);
  const base::SteadyTime deadline = std::chrono::steady_clock::now() + kTrialTimeMax;
  base::Fd connection;
  std::string replies;
  while (replies != "+OK\r\n+OK\r\n") {
    std::this_thread::sleep_for(kTrialPollInterval);
    if (base::reap_child(child)) {
      child = 0;
      return trial_error("does not start: " + directory.last_warnings());
    }
    if (std::chrono::steady_clock::now() > deadline) {
      return trial_error("does not answer");
    }
    std::array<char, kTrialReplyBytesMax> buffer{};
    if (connection.is_set()) {
      const ssize_t size = recv(connection.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
      replies.append(buffer.data(), size < 0 ? 0 : static_cast<std::size_t>(size));
    } else if (auto attempt =
                   net::start_connect(net::Address::from_path(directory.socket_path()).value(), {});
               attempt && attempt->error == 0) {
      connection = std::move(attempt->fd);
      static_cast<void>(send(connection.get(), request.data(), request.size(), MSG_NOSIGNAL));
    }
    if (const std::size_t at = replies.find('-'); at != std::string::npos) {
      std::string_view error = std::string_view(replies).substr(at + 1);
      return trial_error(
          fmt::format("refuses a write in database {}, where the node keeps its versions: {}",
                      version_db, base::take_until(error, "\r")));
    }
  }
  return {};
}

base::Result<void> try_in(const std::string& path, const ServerProgram& program,
                          const std::string& settings, std::uint32_t version_db) {
  ServerDirectory directory(path);
  const base::Result<void> opened = directory.open();
  base::Result<base::Fd> lock = opened ? directory.try_lock() : opened.error();
  const base::Result<pid_t> started =
      lock ? directory.launch(program, settings, std::move(*lock)) : lock.error();
  if (!started) {
    return started.error();
  }
  pid_t child = *started;
  base::Result<void> outcome = await_write(directory, child, version_db);
  if (child != 0 && kill(-child, SIGKILL) == 0) {
    static_cast<void>(waitpid(child, nullptr, 0));
  }
  return outcome;
}

}  // namespace

base::Result<void> try_server_settings(const ServerProgram& program,
                                       std::span<const std::string> lines,
                                       std::uint32_t version_db) {
  std::error_code error;
  std::string path = std::filesystem::temp_directory_path(error) / "kvferry-check-XXXXXX";
  if (error || mkdtemp(path.data()) == nullptr) {
    return base::Error::from_errno("cannot create a directory to try the lines; set TMPDIR",
                                   error ? error.value() : errno);
  }
  // The running server's pid file must stay as it is.
  base::Result<void> outcome =
      try_in(path, program, compose_server_settings(lines) + "pidfile \"\"\n", version_db);
  std::filesystem::remove_all(path, error);
  return outcome;
}

}  // namespace kvferry::ring
