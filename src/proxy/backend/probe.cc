#include "proxy/backend/probe.h"

#include <algorithm>
#include <array>

#include "core/base/printable.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/backend/server_credentials.h"

namespace kvferry::backend {
namespace {

/// A server that sends more than this for each command is not the expected kind of server.
constexpr std::size_t kProbeReplyBytesMax = std::size_t{64} * 1024;

}  // namespace

ProbeQuestion probe_question(const PoolOptions& options, const placement::ServerOptions& server) {
  if (options.protocol != Protocol::Redis) {
    return {.greeting = greeting_of(options, server)};
  }
  // A server that forbids PING to our user, or has disabled it, still serves other commands.
  ProbeQuestion question{.bytes = std::string(resp::kPingRequest),
                         .answers = {"+PONG\r\n", "-NOPERM", "-ERR unknown command"},
                         .protocol = Protocol::Redis};
  const TopologyKind kind = options.topology.kind;
  if (options.check_interval.count() == 0 && kind != TopologyKind::Fixed &&
      kind != TopologyKind::Dns) {
    // Accept BUSY, because these checks only look for dead servers, and SCRIPT KILL would skip a
    // replica that counts as down.
    question.answers.emplace_back("-BUSY ");
  }
  const RedisOptions login = login_of(options, server);
  if (login.auth_mode == AuthMode::Passthrough && login.password.empty()) {
    // The proxy has no login of its own here, so NOAUTH proves that the server is up.
    question.answers.emplace_back("-NOAUTH");
  } else {
    question.greeting = redis_greeting(login, resp::Version::Two, options.redis.db_base);
  }
  return question;
}

ProbeQuestion connection_question() {
  return {.bytes = "", .reply_count = 0};
}

ProbeQuestion flush_question(const PoolOptions& options, const placement::ServerOptions& server) {
  if (options.protocol != Protocol::Redis) {
    return {
        .bytes = "flush_all\r\n", .answers = {"OK\r\n"}, .greeting = greeting_of(options, server)};
  }
  ProbeQuestion question = probe_question(options, server);
  question.bytes.clear();
  // If the server lacks a database, the previous one is flushed again, which is the pool's own too.
  question.answers = {"+OK\r\n", "-ERR DB index"};
  question.reply_count = 2 * options.redis.databases;
  for (std::uint32_t i = 0; i < options.redis.databases; ++i) {
    const std::string database = std::to_string(options.redis.db_base + i);
    const std::array<std::string_view, 2> select = {"SELECT", database};
    const std::array<std::string_view, 1> flush = {"FLUSHDB"};
    resp::append_request(select, question.bytes);
    resp::append_request(flush, question.bytes);
  }
  return question;
}

std::string reply_word(std::string_view reply) {
  constexpr std::size_t kWordBytesMax = 32;
  return base::printable(reply.substr(0, std::min(reply.find_first_of(" \r"), kWordBytesMax)));
}

void Probe::start(const net::Address& address, const net::TlsContextPtr& tls,
                  const std::string& host) {
  is_asking_ = true;
  error_.reset();
  refusal_.clear();
  if (connection_ == nullptr || address_ != address) {
    address_ = address;
    connection_ = std::make_unique<CommandConnection>(
        loop_, CommandConnection::Setup{
                   .on_failure = CommandConnection::OnFailure::to<&Probe::on_failure>(this),
                   .timeout = timeout_,
                   .input_bytes_max = kProbeReplyBytesMax * (question_.reply_count + 1)});
    connection_->connect({address, tls, host, question_.greeting, question_.protocol});
  }
  connection_->send(question_.bytes);
  connection_->expect(question_.reply_count, {}, [this](Replies replies) { on_replies(replies); });
}

void Probe::on_replies(Replies replies) {
  for (const std::string_view reply : replies.all) {
    const auto is_prefix = [reply](const std::string& answer) { return reply.starts_with(answer); };
    if (std::ranges::none_of(question_.answers, is_prefix)) {
      refusal_ = first_line(reply);
      decide(false);
      return;
    }
  }
  decide(true);
}

void Probe::on_failure(const base::Error& error) {
  if (!is_asking_) {
    connection_.reset();
    return;
  }
  error_ = error;
  refusal_ = connection_->refusal();
  decide(false);
}

void Probe::decide(bool is_healthy) {
  is_asking_ = false;
  has_connected_ = connection_->has_connected();
  // If the health check sends no command, only a new connection can test the server again.
  if (!is_healthy || question_.reply_count == 0) {
    connection_.reset();
  }
  const Verdict verdict = verdict_;  // Call a copy, because the callback may destroy this object.
  verdict(is_healthy);
}

}  // namespace kvferry::backend
