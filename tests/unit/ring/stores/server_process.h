// A real redis-server or memcached on a Unix socket of its own, for one test.
#pragma once

#include <array>
#include <csignal>
#include <cstdlib>
#include <fcntl.h>
#include <string>
#include <string_view>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <thread>
#include <unistd.h>
#include <vector>

#include "core/base/check.h"
#include "core/net/address.h"
#include "core/protocol/resp/request_writer.h"
#include "tests/support/loop_rig.h"
#include "tests/support/temp_folder.h"

namespace kvferry::convergence::rig {

/// Composes a Redis command.
inline std::string words(const std::vector<std::string>& args) {
  const std::vector<std::string_view> views(args.begin(), args.end());
  std::string bytes;
  resp::append_request(views, bytes);
  return bytes;
}

inline bool is_installed(const std::string& program) {
  const char* const path = std::getenv("PATH");
  for (std::string_view rest = path == nullptr ? "" : path; !rest.empty();) {
    const std::string folder(rest.substr(0, rest.find(':')));
    if (access(std::filesystem::path(folder).append(program).c_str(), X_OK) == 0) {
      return true;
    }
    rest.remove_prefix(std::min(rest.size(), folder.size() + 1));
  }
  return false;
}

class ServerProcess {
 public:
  /// `program` is memcached, or any build of Redis.
  explicit ServerProcess(const std::string& program, const std::vector<std::string>& options = {})
      : is_redis_(program != "memcached") {
    if (is_redis_) {
      arguments_ = {program,  "--port", "0",     "--unixsocket", socket_path(),
                    "--save", "",       "--dir", folder_.path()};
    } else {
      arguments_ = {program, "-s", socket_path(), "-u", "root", "-t", "2"};
    }
    arguments_.insert(arguments_.end(), options.begin(), options.end());
    start();
  }
  ServerProcess(const ServerProcess&) = delete;
  ServerProcess& operator=(const ServerProcess&) = delete;
  ~ServerProcess() { stop(); }

  std::string socket_path() const { return folder_.file("socket"); }
  net::Address address() const { return net::Address::from_path(socket_path()).value(); }

  void start() {
    std::vector<char*> argv;
    argv.reserve(arguments_.size() + 1);
    for (std::string& argument : arguments_) {
      argv.push_back(argument.data());
    }
    argv.push_back(nullptr);
    pid_ = fork();
    KVF_CHECK(pid_ >= 0);
    if (pid_ == 0) {
      prctl(PR_SET_PDEATHSIG, SIGKILL);
      const int discard = ::open("/dev/null", O_WRONLY);
      KVF_CHECK(discard >= 0);
      dup2(discard, STDOUT_FILENO);
      execvp(argv[0], argv.data());
      _exit(1);
    }
    close(connect_socket());
  }
  void stop() {
    if (pid_ > 0) {
      kill(pid_, SIGKILL);
      waitpid(std::exchange(pid_, 0), nullptr, 0);
    }
  }
  void freeze() const {
    kill(pid_, SIGSTOP);
    waitpid(pid_, nullptr, WUNTRACED);
  }
  void thaw() const { kill(pid_, SIGCONT); }

  /// Waits until the server accepts a connection. The caller closes it.
  int connect_socket() const {
    const auto deadline = std::chrono::steady_clock::now() + test::kStepTimeMax;
    const net::Address target = address();
    while (true) {
      const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
      KVF_CHECK(fd >= 0);
      if (connect(fd, target.get(), target.size()) == 0) {
        return fd;
      }
      close(fd);
      KVF_CHECK(std::chrono::steady_clock::now() < deadline);
      std::this_thread::sleep_for(base::Millis(2));
    }
  }

  /// Sends commands past the store on a new connection, and returns all replies.
  std::string ask(std::string_view commands) const {
    const int fd = connect_socket();
    const std::string request = std::string(commands) + (is_redis_ ? "QUIT\r\n" : "quit\r\n");
    KVF_CHECK(send(fd, request.data(), request.size(), MSG_NOSIGNAL) ==
              static_cast<ssize_t>(request.size()));
    std::string replies;
    std::array<char, 4096> buffer{};
    for (ssize_t size = 0; (size = read(fd, buffer.data(), buffer.size())) > 0;) {
      replies.append(buffer.data(), static_cast<std::size_t>(size));
    }
    close(fd);
    return is_redis_ ? replies.substr(0, replies.rfind("+OK\r\n")) : replies;
  }

 private:
  const bool is_redis_;
  test::TempFolder folder_;
  std::vector<std::string> arguments_;
  pid_t pid_ = 0;
};

}  // namespace kvferry::convergence::rig
