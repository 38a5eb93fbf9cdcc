#include "server/cli/resize/server_probe.h"

#include <array>
#include <chrono>
#include <fmt/format.h>
#include <span>
#include <sys/socket.h>
#include <utility>

#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "core/request/key_effect.h"

namespace kvferry::cli {
namespace {

constexpr std::size_t kProbeReadBytes = std::size_t{16} << 10;
constexpr std::size_t kProbeShownBytes = 200;
/// The key of an interrupted test expires after a minute.
constexpr std::string_view kProbeKeySeconds = "60";
constexpr std::string_view kProbeKeyMillis = "60000";

/// memcached evicts within each size class, so one that has evicted counts as full.
ServerFacts memcached_facts(std::string_view stats, const std::string& address) {
  const auto figure = [&](std::string_view name) {
    return base::leading_number(resp::info_field(stats, name, ' '));
  };
  ServerFacts facts{.run = address, .evictions = figure("STAT evictions")};
  if (const std::uint64_t limit = figure("STAT limit_maxbytes"); limit != 0) {
    facts.room_bytes = limit - std::min(limit, figure("STAT bytes"));
    facts.free_bytes = facts.evictions == 0 ? facts.room_bytes : 0;
  }
  return facts;
}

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
    const auto info = ask_for_figures();
    return info ? (facts_.run.empty() ? address_ : facts_.run) : info;
  }
  auto reply = ask(fmt::format("add {} 0 3600 {}\r\n{}\r\n", marker, address_.size(), address_));
  if (reply && !reply->ends_with("STORED\r\n")) {
    return unexpected_probe_reply("add", *reply);
  }
  request::KeyBuffer buffer;
  const std::string_view encoded = memcache::encode_base64_key(marker, buffer);
  reply = reply ? ask(fmt::format("mg {} b v\r\n", encoded)) : reply;
  if (reply && !reply->starts_with("VA ")) {
    return unexpected_probe_reply("mg with the flag b, which needs memcached 1.6.10", *reply);
  }
  return reply ? receive() : reply;
}

base::Result<void> ServerProbe::forget(const std::string& marker) {
  const auto reply = is_redis_ ? call({"DEL", marker}) : ask(fmt::format("delete {}\r\n", marker));
  return reply ? base::Result<void>() : reply.error();
}

base::Result<std::optional<ClientReport>> ServerProbe::report() {
  const auto figures = ask_for_figures();
  const auto list = !figures    ? figures
                    : is_redis_ ? call({"CLIENT", "LIST"})
                                : ask("stats conns\r\n");
  if (!list) {
    return list.error();
  }
  const auto count =
      base::to_number(is_redis_ ? resp::info_field(*figures, "total_connections_received")
                                : resp::info_field(*figures, "STAT total_connections", ' '));
  ClientReport report{.at = std::chrono::steady_clock::now(),
                      .accepted = count.value_or(0),
                      .clients = is_redis_ ? parse_client_list(*list) : parse_stats_conns(*list),
                      .asker = address_of_socket(socket_.fd(), false).to_string()};
  // A true list has at least this probe.
  return !count || report.clients.empty() ? std::nullopt : std::optional(std::move(report));
}

/// Updates facts(). No resize works without Redis's INFO.
base::Result<std::string> ServerProbe::ask_for_figures() {
  auto reply = is_redis_ ? call({"INFO"}) : ask("stats\r\n");
  if (!reply || reply->starts_with('-')) {
    return reply ? unexpected_probe_reply("INFO", *reply) : reply;
  }
  facts_ = is_redis_ ? read_server_facts(*reply) : memcached_facts(*reply, address_);
  return reply;
}

base::Result<std::optional<std::uint64_t>> ServerProbe::item_bytes_max() {
  const auto settings = ask("stats settings\r\n");
  if (!settings) {
    return settings.error();
  }
  return base::to_number(resp::info_field(*settings, "STAT item_size_max", ' '));
}

base::Result<std::string> ServerProbe::dump(const std::string& marker) {
  auto reply = call({"RPUSH", marker, "1"});
  if (!reply || is_unknown_command(*reply)) {
    return reply ? std::string() : reply;
  }
  if (reply->starts_with("-OOM")) {  // Any key of a full server shows its format.
    const auto key = call({"RANDOMKEY"});
    reply = key ? call({"DUMP", *key}) : key;
  } else if (reply->starts_with(':')) {
    reply = call({"EXPIRE", marker, kProbeKeySeconds});
    reply = reply ? call({"DUMP", marker}) : reply;
  }
  if (reply && reply->starts_with('-')) {
    return unexpected_probe_reply("a test of DUMP", *reply);
  }
  return reply && *reply == "$-1\r\n" ? std::string() : reply;
}

base::Result<std::string> ServerProbe::try_to_restore(const std::string& marker,
                                                      const std::string& payload) {
  auto reply = call({"RESTORE", marker, kProbeKeyMillis, payload, "REPLACE"});
  if (!reply) {
    return reply;
  }
  const bool is_refused = reply->starts_with('-') && !reply->starts_with("-OOM");
  // The error for an unknown command goes on to quote the payload.
  return is_refused ? unexpected_probe_reply("RESTORE", reply->substr(0, reply->find(','))).text()
                    : std::string();
}

base::Result<std::string> ServerProbe::call(std::initializer_list<std::string_view> words) {
  std::string request;
  resp::append_request(std::span(words.begin(), words.size()), request);
  return ask(request);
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
