#include "backend/probe.h"

#include <algorithm>
#include <array>
#include <utility>

#include "protocol/resp/reply_scanner.h"
#include "protocol/resp/request_writer.h"

namespace kvferry::backend {
namespace {

/// A greeting is answered with less; a server that sends more is no Redis server.
constexpr std::size_t kReplyBytesMax = std::size_t{64} * 1024;

std::string first_line(const std::string& reply) {
  return reply.substr(0, std::min(reply.find_first_of("\r\n"), kRefusalBytesMax));
}

}  // namespace

ProbeQuestion probe_question(const PoolOptions& options) {
  if (options.protocol != Protocol::Redis) {
    return {};
  }
  // A server that forbids PING to our user, or has disabled it, still serves other commands.
  ProbeQuestion question{.bytes = std::string(resp::kPingRequest),
                         .answer = "+PONG\r\n",
                         .other_answers = {"-NOPERM", "-ERR unknown command"}};
  if (options.redis.auth_mode == AuthMode::Passthrough && options.redis.password.empty()) {
    // We may have no login of our own there; a server that says so is up.
    question.other_answers.emplace_back("-NOAUTH");
  } else {
    question.greeting = redis_greeting(options.redis, resp::Version::Two, options.redis.db_base);
  }
  return question;
}

ProbeQuestion connection_question() {
  return {.bytes = "", .answer = "", .answers = 0};
}

ProbeQuestion flush_question(const PoolOptions& options) {
  if (options.protocol != Protocol::Redis) {
    return {.bytes = "flush_all\r\n", .answer = "OK\r\n"};
  }
  ProbeQuestion question = probe_question(options);
  question.bytes.clear();
  question.other_answers.clear();  // A refused flush has emptied nothing.
  question.answer = "+OK\r\n";
  question.answers = 2 * options.redis.databases;
  for (std::uint32_t i = 0; i < options.redis.databases; ++i) {
    const std::string database = std::to_string(options.redis.db_base + i);
    const std::array<std::string_view, 2> select = {"SELECT", database};
    const std::array<std::string_view, 1> flush = {"FLUSHDB"};
    resp::append_request(select, question.bytes);
    resp::append_request(flush, question.bytes);
  }
  return question;
}

Probe::Probe(net::Loop& loop, base::Millis timeout, Verdict verdict, ProbeQuestion question)
    : loop_(loop),
      timer_(net::Timer::Callback::to<&Probe::on_timeout>(this)),
      timeout_(timeout),
      verdict_(std::move(verdict)),
      question_(std::move(question)) {}

void Probe::start(const net::Address& address, const net::TlsContextPtr& tls,
                  const std::string& host) {
  is_asking_ = true;
  refusal_.clear();
  loop_.timers().arm(timer_, loop_.now() + timeout_);
  if (stream_ != nullptr && address_ == address) {
    ask();
    return;
  }
  address_ = address;
  step_ = 0;
  has_connected_ = false;
  auto opened = loop_.connect(address, net::ConnectOptions{}, *this);
  lacked_descriptor_ = !opened && opened.error().code() == base::ErrorCode::Exhausted;
  if (opened && (tls == nullptr || (*opened)->start_tls(tls, host))) {
    stream_ = std::move(opened).value();
  }
  // Without a socket the timer says no.
}

void Probe::on_connected() {
  has_connected_ = true;
  if (question_.answers == 0) {
    stream_.reset();  // Only a new connection can answer the next question.
    decide(true);
    return;
  }
  stream_->write(question_.greeting.bytes);
  ask();
}

void Probe::ask() {
  reply_.clear();
  answers_left_ = question_.answers;
  stream_->write(question_.bytes);
}

void Probe::on_data(std::string_view bytes) {
  if (!is_asking_) {
    stream_.reset();  // Nobody asked.
    return;
  }
  reply_.append(bytes.substr(0, kReplyBytesMax));
  if (!take_greeting_replies()) {
    return;  // More is to come, or this object is gone.
  }
  std::size_t end = 0;
  while ((end = reply_.find('\n')) != std::string::npos || reply_.size() >= kReplyBytesMax) {
    const bool is_other = std::ranges::any_of(
        question_.other_answers,
        [this](const std::string& prefix) { return reply_.starts_with(prefix); });
    if (!is_other && !reply_.starts_with(question_.answer)) {
      refusal_ = first_line(reply_);
      decide(false);
      return;
    }
    reply_.erase(0, end + 1);
    if (--answers_left_ == 0) {
      decide(true);
      return;
    }
  }
}

/// Takes the replies to the greeting away from the front of reply_, and judges them. True when all
/// were good.
bool Probe::take_greeting_replies() {
  while (step_ < question_.greeting.step_count && !reply_.empty()) {
    resp::ReplyScanner scanner;
    const resp::ReplyScanner::Scan scan = scanner.scan(reply_);
    if (scan.state == resp::ReplyScanner::State::More && reply_.size() < kReplyBytesMax) {
      return false;
    }
    const bool is_reply = scan.state == resp::ReplyScanner::State::End;
    if (!is_reply ||
        greeting_refusal(question_.greeting.steps.at(step_), reply_) != GreetingRefusal::None) {
      refusal_ = first_line(reply_);
      decide(false);
      return false;
    }
    reply_.erase(0, scan.taken_bytes);
    ++step_;
  }
  return step_ == question_.greeting.step_count;
}

void Probe::on_closed(int /*error*/) {
  if (is_asking_) {
    decide(false);
  } else {
    stream_.reset();  // The next question finds another connection.
  }
}

void Probe::decide(bool is_well) {
  timer_.cancel();
  is_asking_ = false;
  if (!is_well) {
    stream_.reset();
  }
  // The verdict may destroy this probe, and itself with it.
  const Verdict verdict = verdict_;
  verdict(is_well);
}

}  // namespace kvferry::backend
