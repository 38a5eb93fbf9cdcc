#include "server/cli/redis_connection.h"

#include <algorithm>
#include <cerrno>
#include <fmt/format.h>
#include <netdb.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <utility>

#include "core/base/number_text.h"
#include "core/protocol/http/query.h"
#include "core/protocol/resp/reply_scanner.h"
#include "ring/stores/resp_text.h"

namespace kvferry::cli {
namespace {

constexpr std::size_t kRedisReplyBytesMax = std::size_t{2} << 30;

constexpr std::size_t kRedisSourceReadBytes = std::size_t{64} << 10;
constexpr std::size_t kRedisSourceShownBytes = 200;

}  // namespace

/// A login without a colon is a password, as for redis-cli.
bool read_url_login(std::string_view login, RedisUrl& url) {
  const std::size_t colon = login.find(':');
  const auto user =
      http::percent_decoded(login.substr(0, colon == std::string_view::npos ? 0 : colon));
  const auto password = http::percent_decoded(login.substr(colon + 1));
  url.user = user.value_or("");
  url.password = password.value_or("");
  return user && password;
}

base::Result<RedisUrl> parse_redis_url(std::string_view text) {
  if (!text.starts_with("redis://") && !text.starts_with("valkey://")) {
    return base::Error(base::ErrorCode::Unsupported,
                       "the source must be a file or a redis:// address; for a server that needs "
                       "TLS, use a tunnel");
  }
  text.remove_prefix(text.find("//") + 2);
  RedisUrl url;
  bool is_sound = true;
  if (const std::size_t at = text.rfind('@'); at != std::string_view::npos) {
    is_sound = read_url_login(text.substr(0, at), url);
    text.remove_prefix(at + 1);
  }
  if (const std::size_t slash = text.find('/'); slash != std::string_view::npos) {
    url.database = base::to_number<std::uint16_t>(text.substr(slash + 1));
    is_sound = is_sound && (url.database || slash + 1 == text.size());
    text = text.substr(0, slash);
  }
  if (const std::size_t colon = text.rfind(':');
      colon != std::string_view::npos && !text.ends_with(']')) {
    is_sound = is_sound && base::read_number(text.substr(colon + 1), url.port);
    text = text.substr(0, colon);
  }
  url.host = text.starts_with('[') && text.ends_with(']') ? text.substr(1, text.size() - 2) : text;
  if (!is_sound || url.host.empty() || url.port == 0) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "write the source as redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE], with "
                       "%25 for a percent sign");
  }
  return url;
}

RedisConnection::RedisConnection(const RedisUrl& url, base::Seconds timeout) {
  connect(url, timeout);
  log_in(url);
}

void RedisConnection::log_in(const RedisUrl& url) {
  if (url.user.empty() && url.password.empty()) {
    return;
  }
  const std::string reply =
      url.user.empty() ? call({"AUTH", url.password}) : call({"AUTH", url.user, url.password});
  if (reply != "+OK\r\n") {
    fail("the login was refused; check the user and the password, also in REDISCLI_AUTH");
  }
}

void RedisConnection::connect(const RedisUrl& url, base::Seconds silence_max) {
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error =
          getaddrinfo(url.host.c_str(), std::to_string(url.port).c_str(), &wanted, &found);
      error != 0) {
    fail(gai_strerror(error));
    return;
  }
  const timeval timeout{.tv_sec = silence_max.count(), .tv_usec = 0};
  int error = 0;
  for (const addrinfo* one = found; one != nullptr && !socket_.is_set(); one = one->ai_next) {
    base::Fd fd(socket(one->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (fd.is_set() &&
        setsockopt(fd.get(), SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0 &&
        setsockopt(fd.get(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) == 0 &&
        ::connect(fd.get(), one->ai_addr, one->ai_addrlen) == 0) {
      socket_ = std::move(fd);
    } else {
      error = errno;
    }
  }
  freeaddrinfo(found);
  if (!socket_.is_set()) {
    fail_for(error);
  }
}

void RedisConnection::fail(std::string cause) {
  if (is_sound()) {
    error_ = std::move(cause);
  }
}

void RedisConnection::fail_for(int error_number) {
  const bool is_timeout = error_number == EAGAIN || error_number == EINPROGRESS;
  fail(base::Error::from_errno("the connection failed", is_timeout ? ETIMEDOUT : error_number)
           .text());
}

void RedisConnection::reject(std::string_view subject, std::string_view reply) {
  fail(reply.starts_with("-NOAUTH")
           ? "it needs a password; put that in REDISCLI_AUTH"
           : fmt::format("it answered '{}' for {}",
                         reply.substr(0, std::min(reply.find('\r'), kRedisSourceShownBytes)),
                         subject));
}

void RedisConnection::flush() {
  for (std::string_view rest = output_; is_sound() && !rest.empty();) {
    const ssize_t sent = send(socket_.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
    if (sent >= 0) {
      rest.remove_prefix(static_cast<std::size_t>(sent));
    } else if (errno != EINTR) {
      fail_for(errno);
    }
  }
  output_.clear();
}

void RedisConnection::fill() {
  input_.resize(kRedisSourceReadBytes);
  const ssize_t got = recv(socket_.get(), input_.data(), input_.size(), 0);
  if (got == 0) {
    fail("it closed the connection");
  } else if (got < 0 && errno != EINTR) {
    fail_for(errno);
  }
  input_.resize(static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
  taken_bytes_ = 0;
}

std::string RedisConnection::receive() {
  using State = resp::ReplyScanner::State;
  flush();
  std::string reply;
  for (resp::ReplyScanner scanner; is_sound();) {
    if (taken_bytes_ == input_.size()) {
      fill();
      continue;
    }
    const auto scan = scanner.scan(std::string_view(input_).substr(taken_bytes_));
    reply.append(input_, taken_bytes_, scan.taken_bytes);
    taken_bytes_ += scan.taken_bytes;
    if (scan.state == State::Bad) {
      fail("it does not speak Redis's protocol");
    } else if (reply.size() > kRedisReplyBytesMax) {
      fail(
          "it has a value above 2 GiB, which this command cannot read; `redis-cli --memkeys` finds "
          "it");
    } else if (scan.state == State::End) {
      return reply;
    }
  }
  return {};
}

std::string RedisConnection::call(std::initializer_list<std::string_view> words) {
  convergence::append_command(output_, words);
  return receive();
}

}  // namespace kvferry::cli
