#include "proxy/backend/command_connection.h"

#include <algorithm>
#include <cerrno>
#include <sys/socket.h>
#include <system_error>

#include "core/base/arrivals.h"
#include "core/base/check.h"
#include "core/net/tls_context.h"
#include "core/protocol/resp/short_reply.h"

namespace kvferry::backend {
namespace {

/// A timer that fires this much too late shows that this process was paused.
constexpr base::Millis kOwnPauseMin{25};

bool is_push(std::string_view reply) noexcept {
  return reply.starts_with('>') || reply.starts_with("*3\r\n$7\r\nmessage\r\n");
}

}  // namespace

bool Endpoint::is_like(const Endpoint& other) const {
  const bool has_same_tls = tls == nullptr || other.tls == nullptr
                                ? tls == other.tls
                                : tls->options() == other.tls->options();
  return has_same_tls && address == other.address && greeting == other.greeting;
}

std::string_view first_line(std::string_view reply) noexcept {
  constexpr std::size_t kLineBytesMax = 200;
  return reply.substr(0, std::min(reply.find_first_of("\r\n"), kLineBytesMax));
}

std::string quote_reply(std::string_view reply) {
  return "\"" + std::string(first_line(reply)) + "\"";
}

CommandConnection::CommandConnection(net::Loop& loop, const Setup& setup)
    : loop_(loop),
      setup_(setup),
      dialer_(loop, *this),
      task_(net::Task::Callback::to<&CommandConnection::on_task>(this)) {
  memcached_parser_.start(true);
}

void CommandConnection::connect(const Endpoint& endpoint) {
  KVF_CHECK(!has_connected_);
  const base::Millis time_max = current_timeout().value_or(2 * net::kNameWaitMax);
  // The timeout starts with the first group.
  if (auto dialed = dialer_.dial({endpoint.address, endpoint.tls, endpoint.host},
                                 {.keepalive = true, .time_max = time_max}, {});
      !dialed) {
    fail_soon(std::move(dialed).error());
  } else {
    is_redis_ = endpoint.protocol == Protocol::Redis;
    login_steps_.assign(endpoint.greeting.steps.begin(),
                        endpoint.greeting.steps.begin() + endpoint.greeting.step_count);
    send(endpoint.greeting.bytes());
  }
}

void CommandConnection::fail_soon(base::Error error) {
  early_error_ = std::move(error);
  loop_.defer(task_);
}

void CommandConnection::send(std::string_view commands) {
  if (is_live_ && dialer_.has_socket() && !commands.empty()) {
    dialer_.stream().write(commands);
    sent_bytes_ += commands.size();
  }
}

void CommandConnection::expect(std::size_t count, base::Millis extra_time, OnReplies done) {
  extra_time += time_for_bytes(std::exchange(sent_bytes_, 0));
  extra_time_ += extra_time;
  const bool was_idle = groups_.empty();
  groups_.push_back({.count = count, .extra_time = extra_time, .done = std::move(done)});
  if (!is_live_ || (was_idle && count == 0)) {
    loop_.defer(task_);
  }
  if (was_idle) {
    waiting_since_ = loop_.now();
  }
  if (!dialer_.will_wake()) {
    arm_timer();
  }
}

void CommandConnection::set_timeout(std::optional<base::Millis> timeout) {
  setup_.timeout = timeout;
  dialer_.cancel_wake();
  arm_timer();
}

void CommandConnection::set_paused(bool is_paused) noexcept {
  if (dialer_.has_socket() && is_paused) {
    dialer_.stream().pause_reading();
  } else if (dialer_.has_socket()) {
    dialer_.stream().resume_reading();
  }
}

void CommandConnection::abandon(bool lingers) noexcept {
  is_live_ = false;
  dialer_.cancel_wake();
  if (lingers) {
    wind_down();
  } else {
    dialer_.close();
  }
}

void CommandConnection::fail_groups() {
  KVF_CHECK(!is_live_);
  while (!groups_.empty()) {
    OnReplies done = std::move(groups_.front().done);
    groups_.pop_front();
    done(Replies{.is_lost = true});
  }
}

bool CommandConnection::wind_down() noexcept {
  if (dialer_.has_socket() && !is_half_closed_ && dialer_.stream().output_bytes() == 0) {
    is_half_closed_ = true;
    ::shutdown(dialer_.stream().fd(), SHUT_WR);
  }
  return !dialer_.has_socket();
}

void CommandConnection::on_connected() {
  has_connected_ = true;
  dialer_.set_up();
  if (setup_.limits_silence || setup_.connect_timeout) {
    waiting_since_ = loop_.now();
  }
  arm_timer();
  deliver();
}

void CommandConnection::on_data(std::string_view bytes) {
  if (!is_live_) {
    return;
  }
  if (input_.size() + bytes.size() > setup_.input_bytes_max) {
    fail(
        base::ErrorCode::InvalidInput,
        "the server's replies are larger than " + std::to_string(setup_.input_bytes_max) + " bytes",
        input_.empty() ? bytes : input_);
    return;
  }
  if (setup_.limits_silence) {
    waiting_since_ = loop_.now();
    has_forgiven_pause_ = false;
  }
  input_ += bytes;
  if (input_.size() >= base::kLargeMessageBytes) [[unlikely]] {
    base::note_arrival(input_.size());
  }
  deliver();
}

void CommandConnection::on_end() {
  dialer_.close();
  fail(base::ErrorCode::System, "the server closed the connection");
}

void CommandConnection::on_closed(int error) {
  dialer_.close();
  fail(base::ErrorCode::System,
       (has_connected_ ? "the connection failed: " : "cannot connect: ") +
           (error == EPROTO ? "TLS error" : std::generic_category().message(error)));
}

void CommandConnection::on_task() {
  if (!is_live_) {
    fail_groups();
  } else if (early_error_) {
    fail(early_error_->code(), early_error_->text());
  } else {
    deliver();
  }
}

void CommandConnection::deliver() {
  const std::weak_ptr<bool> lifetime = lifetime_;
  // Groups that the callbacks add are left to the deferred task, so that empty ones cannot hold up
  // the loop.
  std::size_t groups_left = groups_.size();
  for (bool goes_on = is_live_; goes_on; goes_on = goes_on && is_live_) {
    if (!has_complete_group()) {
      goes_on = scanned_ < input_.size() && take_reply();
    } else if (groups_left > 0) {
      --groups_left;
      complete_group();
    } else {
      loop_.defer(task_);
      goes_on = false;
    }
    if (lifetime.expired()) {
      return;
    }
  }
  if (group_begin_ == input_.size()) {
    recycle(input_);
  } else {
    input_.erase(0, group_begin_);
  }
  reply_begin_ -= group_begin_;
  scanned_ -= std::exchange(group_begin_, 0);
}

bool CommandConnection::take_reply() {
  const std::string_view rest = std::string_view(input_).substr(reply_begin_);
  if (groups_.empty() && login_steps_.empty() && !setup_.on_push) {
    fail(base::ErrorCode::System, "the server sent " + quote_reply(rest) + " without a request");
    return false;
  }
  const Framing framing = is_redis_ ? frame_redis() : frame_memcached();
  if (framing != Framing::End) {
    if (framing == Framing::Bad) {
      fail(base::ErrorCode::InvalidInput,
           "the server sent " + quote_reply(rest) +
               ", which is not a reply; check the pool's protocol and TLS settings",
           rest);
    }
    return false;
  }
  const std::size_t begin = std::exchange(reply_begin_, scanned_);
  const std::string_view reply = rest.substr(0, scanned_ - begin);
  if (!std::exchange(has_replied_, true) &&
      connection_refusal(reply) == GreetingRefusal::Connection) {
    fail(base::ErrorCode::InvalidInput, "the server answered " + quote_reply(reply), reply);
    return false;
  }
  if (login_steps_.empty() && !(setup_.on_push && (groups_.empty() || is_push(reply)))) {
    spans_.emplace_back(begin - group_begin_, reply.size());
    return true;
  }
  if (spans_.empty()) {
    group_begin_ = reply_begin_;
  }
  if (login_steps_.empty()) {
    setup_.on_push(reply);
  } else {
    take_login_reply(reply);
  }
  return true;
}

void CommandConnection::take_login_reply(std::string_view reply) {
  const GreetingRefusal refusal = greeting_refusal(login_steps_.front(), reply);
  login_steps_.erase(login_steps_.begin());
  if (refusal == GreetingRefusal::Connection) {
    fail(base::ErrorCode::InvalidInput, "the server answered " + quote_reply(reply), reply);
  } else if (refusal != GreetingRefusal::None) {
    // Report only the error's first word, because the rest may repeat the password.
    const std::string_view word =
        first_line(reply.substr(0, reply.find(' ')).substr(is_redis_ ? 1 : 0));
    fail(base::ErrorCode::Refused, "the server refused the login with '" + std::string(word) + "'",
         reply);
  }
}

void CommandConnection::complete_group() {
  replies_.clear();
  for (const auto& [offset, size] : spans_) {
    replies_.emplace_back(input_.data() + group_begin_ + offset, size);
  }
  spans_.clear();
  group_begin_ = reply_begin_;
  OnReplies done = std::move(groups_.front().done);
  extra_time_ -= groups_.front().extra_time;
  groups_.pop_front();
  done(Replies{.all = replies_});
}

CommandConnection::Framing CommandConnection::frame_redis() {
  const std::string_view rest(input_.data() + scanned_, input_.size() - scanned_);
  if (const std::size_t size = scanned_ == reply_begin_ ? resp::short_reply_size(rest) : 0) {
    scanned_ += size;
    return Framing::End;
  }
  const resp::ReplyScanner::Scan scan = redis_scanner_.scan(rest);
  scanned_ += scan.taken_bytes;
  return scan.state;
}

CommandConnection::Framing CommandConnection::frame_memcached() {
  const std::string_view input = input_;
  const std::string_view reply = input.substr(reply_begin_);
  const auto frame_up_to = [&](std::string_view last, Framing otherwise) {
    const std::size_t end = reply.find(last);
    if (end == std::string_view::npos) {
      return otherwise;
    }
    scanned_ = reply_begin_ + end + last.size();
    memcached_parser_.start(true);
    return Framing::End;
  };
  if (reply.starts_with("STAT ")) {
    return frame_up_to("\r\nEND\r\n", Framing::More);
  }
  while (scanned_ < input.size()) {
    const auto parsed = memcached_parser_.next(input.substr(scanned_));
    if (parsed.is_failed()) {
      // The parser knows only the replies to clients, not those to `version` and `lru_crawler`.
      const bool is_line =
          reply.starts_with("VERSION ") || reply.starts_with("key=") || reply.starts_with("BUSY");
      return is_line ? frame_up_to("\n", Framing::Bad) : Framing::Bad;
    }
    if (!parsed.is_done()) {
      break;
    }
    scanned_ += parsed.value().size_bytes;
    if (parsed.value().is_last) {
      memcached_parser_.start(true);
      return Framing::End;
    }
  }
  return Framing::More;
}

void CommandConnection::arm_timer() {
  if (const auto timeout = current_timeout(); is_live_ && timeout && !groups_.empty()) {
    // The timer rechecks after each timeout, because the extra time shrinks as replies arrive.
    dialer_.wake_at(std::min(waiting_since_ + extra_time_, loop_.now()) + *timeout);
  }
}

void CommandConnection::on_wake() {
  const std::optional<base::Millis> timeout = current_timeout();
  if (groups_.empty() || !timeout) {
    return;
  }
  const base::SteadyTime now = loop_.now();
  if (now < waiting_since_ + *timeout + extra_time_) {
    arm_timer();
    return;
  }
  // Extend the timeout once if this process was paused, because the reply may be waiting unread, or
  // the request may only just have left.
  const bool was_paused = now - dialer_.wakes_at() >= kOwnPauseMin && !has_forgiven_pause_;
  if (setup_.limits_silence &&
      (was_paused || (has_connected_ && dialer_.stream().has_waiting_input()))) {
    has_forgiven_pause_ = true;
    waiting_since_ = now;
    arm_timer();
    return;
  }
  fail(base::ErrorCode::TimedOut,
       (has_connected_ ? "the server sent no reply for " : "cannot connect within ") +
           std::to_string(timeout->count()) + " ms");
}

void CommandConnection::fail(base::ErrorCode code, std::string reason, std::string_view reply) {
  if (is_live_) {
    refusal_ = first_line(reply);
    setup_.on_failure(base::Error(code, std::move(reason)));
  }
}

}  // namespace kvferry::backend
