#include "server/cli/resize/server_probe.h"

#include <array>
#include <chrono>
#include <fmt/format.h>
#include <sys/socket.h>
#include <utility>

#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::cli {
namespace {

constexpr std::size_t kProbeReadBytes = std::size_t{16} << 10;
constexpr std::size_t kProbeShownBytes = 200;

base::Error unexpected_probe_reply(std::string_view request, std::string_view reply) {
  return {base::ErrorCode::Refused,
          fmt::format("it answered '{}' for {}",
                      reply.substr(0, std::min(reply.find('\r'), kProbeShownBytes)),
                      base::trim(request))};
}

}  // namespace

net::Address address_of_socket(int fd, bool is_peer) {
  sockaddr_storage storage{};
  socklen_t size = sizeof(storage);
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  const int failed = is_peer ? getpeername(fd, address, &size) : getsockname(fd, address, &size);
  return failed != 0 ? net::Address() : net::Address(address, size);
}

base::Result<void> ServerProbe::open(const ProbedServer& server) {
  is_redis_ = server.is_redis;
  address_ = server.address.to_string();
  if (auto opened = socket_.open(server.address, server.socket); !opened) {
    return opened;
  }
  // A server may quote the password in these replies. If the login fails, so does the next command.
  for (std::size_t step = 0; step < server.login.step_count; ++step) {
    if (const auto reply = step == 0 ? ask(server.login.bytes()) : receive(); !reply) {
      return reply.error();
    }
  }
  return {};
}

base::Result<std::string> ServerProbe::identify(const std::string& marker) {
  if (is_redis_) {
    const auto id = ask_for_field("*2\r\n$4\r\nINFO\r\n$6\r\nserver\r\n", "run_id");
    return id && id->empty() ? address_ : id;
  }
  auto reply = ask(fmt::format("add {} 0 3600 {}\r\n{}\r\n", marker, address_.size(), address_));
  if (reply && !reply->ends_with("STORED\r\n")) {
    return unexpected_probe_reply("add", *reply);
  }
  reply = reply ? ask(fmt::format("mg {} v\r\n", marker)) : reply;
  if (reply && !reply->starts_with("VA ")) {
    return unexpected_probe_reply("mg, which needs memcached 1.6", *reply);
  }
  return reply ? receive() : reply;
}

base::Result<void> ServerProbe::forget(const std::string& marker) {
  if (is_redis_) {
    return {};
  }
  const auto reply = ask(fmt::format("delete {}\r\n", marker));
  return reply ? base::Result<void>() : reply.error();
}

base::Result<std::optional<ClientReport>> ServerProbe::report() {
  const auto accepted =
      is_redis_ ? ask_for_field("*2\r\n$4\r\nINFO\r\n$5\r\nstats\r\n", "total_connections_received")
                : ask_for_field("stats\r\n", "STAT total_connections");
  const auto list = !accepted   ? accepted
                    : is_redis_ ? ask("*2\r\n$6\r\nCLIENT\r\n$4\r\nLIST\r\n")
                                : ask("stats conns\r\n");
  if (!list) {
    return list.error();
  }
  const auto count = base::to_number(*accepted);
  ClientReport report{.at = std::chrono::steady_clock::now(),
                      .accepted = count.value_or(0),
                      .clients = is_redis_ ? parse_client_list(*list) : parse_stats_conns(*list),
                      .asker = address_of_socket(socket_.fd(), false).to_string()};
  // A true list has at least this probe.
  return !count || report.clients.empty() ? std::nullopt : std::optional(std::move(report));
}

/// Returns an empty text if the server has no such field. No resize works without Redis's INFO.
base::Result<std::string> ServerProbe::ask_for_field(std::string_view request,
                                                     std::string_view name) {
  const auto reply = ask(request);
  if (!reply || reply->starts_with('-')) {
    return reply ? unexpected_probe_reply("INFO", *reply) : reply;
  }
  return std::string(resp::info_field(*reply, name, is_redis_ ? ':' : ' '));
}

base::Result<std::string> ServerProbe::ask(std::string_view request) {
  while (!request.empty()) {
    const auto sent = socket_.write(request);
    if (!sent) {
      return sent.error();
    }
    request.remove_prefix(*sent);
    if (const auto waited = *sent == 0 ? socket_.wait(true) : base::Result<void>(); !waited) {
      return waited.error();
    }
  }
  return receive();
}

base::Result<std::string> ServerProbe::receive() {
  std::array<char, kProbeReadBytes> buffer{};
  while (reply_bytes() == 0) {
    const auto got = socket_.read(buffer);
    if (!got || input_.size() > kProbeReplyBytesMax) {
      return got ? base::Error(base::ErrorCode::Exhausted, "its reply is too long") : got.error();
    }
    input_.append(buffer.data(), *got);
    if (const auto waited = *got == 0 ? socket_.wait(false) : base::Result<void>(); !waited) {
      return waited.error();
    }
  }
  const std::string reply = input_.substr(0, reply_bytes());
  input_.erase(0, reply.size());
  return std::string(is_redis_ ? resp::bulk_of(reply).value_or(reply) : reply);
}

std::size_t ServerProbe::reply_bytes() const {
  constexpr std::string_view kLineEnd = "\r\n";
  const std::size_t line = input_.find(kLineEnd);
  if (line == std::string::npos) {
    return 0;
  }
  if (input_.starts_with("STAT ")) {
    return input_.ends_with("\nEND\r\n") ? input_.size() : 0;
  }
  const auto bulk = input_.starts_with('$')
                        ? base::to_number(std::string_view(input_).substr(1, line - 1))
                        : std::nullopt;
  const std::size_t bytes = line + kLineEnd.size() + (bulk ? *bulk + kLineEnd.size() : 0);
  return bytes <= input_.size() ? bytes : 0;
}

}  // namespace kvferry::cli
