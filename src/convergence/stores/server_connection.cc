#include "convergence/stores/server_connection.h"

#include <algorithm>
#include <sys/socket.h>
#include <system_error>
#include <utility>

#include "base/check.h"

namespace kvferry::convergence {
namespace {

/// The replies of one group are held in memory together.
constexpr std::size_t kGroupBytesMax = std::size_t{2} << 30;
/// A timer that fires this much too late shows that the node itself was paused.
constexpr base::Millis kOwnPauseMin{25};

}  // namespace

net::StreamPtr connect_to(net::Loop& loop, const Endpoint& endpoint, net::StreamHandler& handler,
                          std::string& problem) {
  if (!endpoint.address.is_set()) {
    problem = "the host name has no address; check the name and the DNS resolver";
    return nullptr;
  }
  auto opened = loop.connect(endpoint.address, net::ConnectOptions{.keepalive = true}, handler);
  if (!opened) {
    problem = "cannot create a socket; check the limit on open files";
    return nullptr;
  }
  if (endpoint.tls != nullptr && !(*opened)->start_tls(endpoint.tls, endpoint.host)) {
    problem = "cannot start TLS; check the server name in the pool's TLS settings";
    return nullptr;
  }
  return std::move(opened).value();
}

ServerConnection::ServerConnection(net::Loop& loop, const Endpoint& endpoint, OnFailure on_failure)
    : loop_(loop),
      on_failure_(on_failure),
      is_redis_(endpoint.is_redis),
      timeout_(std::max(endpoint.connect_timeout, endpoint.timeout.value_or(base::Millis(0)))),
      stream_(connect_to(loop, endpoint, *this, connect_problem_)),
      task_(net::Task::Callback::to<&ServerConnection::on_task>(this)),
      timer_(net::Timer::Callback::to<&ServerConnection::on_timer>(this)) {
  memcached_parser_.start(true);
  if (stream_ == nullptr) {
    loop_.defer(task_);
  }
}

void ServerConnection::send(std::string_view commands) {
  if (is_live_ && stream_ != nullptr && !commands.empty()) {
    stream_->write(commands);
    sent_bytes_ += commands.size();
  }
}

void ServerConnection::expect(std::size_t count, base::Millis extra_time, OnReplies done) {
  extra_time += time_for_bytes(std::exchange(sent_bytes_, 0));
  extra_time_ += extra_time;
  const bool was_idle = groups_.empty();
  groups_.push_back({.count = count, .extra_time = extra_time, .done = std::move(done)});
  if (!is_live_ || (was_idle && count == 0)) {
    loop_.defer(task_);
  }
  if (was_idle) {
    progress_at_ = loop_.now();
  }
  if (!timer_.is_armed()) {
    arm_timer();
  }
}

void ServerConnection::set_timeout(std::optional<base::Millis> timeout) {
  timeout_ = timeout;
  timer_.cancel();
  arm_timer();
}

void ServerConnection::abandon() noexcept {
  is_live_ = false;
  timer_.cancel();
}

void ServerConnection::fail_groups() {
  KVF_CHECK(!is_live_);
  while (!groups_.empty()) {
    OnReplies done = std::move(groups_.front().done);
    groups_.pop_front();
    done(Replies{.is_lost = true});
  }
}

bool ServerConnection::wind_down() noexcept {
  if (stream_ != nullptr && !is_half_closed_ && stream_->output_bytes() == 0) {
    is_half_closed_ = true;
    ::shutdown(stream_->fd(), SHUT_WR);
  }
  return stream_ == nullptr;
}

void ServerConnection::on_connected() {
  is_connected_ = true;
  progress_at_ = loop_.now();
}

void ServerConnection::on_data(std::string_view bytes) {
  if (!is_live_) {
    return;
  }
  if (input_.size() + bytes.size() > kGroupBytesMax) {
    fail("the replies to one batch exceed 2 GiB; read large values in parts");
    return;
  }
  progress_at_ = loop_.now();
  has_forgiven_pause_ = false;
  input_ += bytes;
  deliver();
}

void ServerConnection::on_end() {
  stream_.reset();
  fail("the server closed the connection");
}

void ServerConnection::on_closed(int error) {
  stream_.reset();
  fail((is_connected_ ? "the connection failed: " : "cannot connect: ") +
       std::generic_category().message(error));
}

void ServerConnection::on_task() {
  if (!is_live_) {
    fail_groups();
  } else if (stream_ == nullptr) {
    fail(connect_problem_);
  } else {
    deliver();
  }
}

void ServerConnection::deliver() {
  // Empty groups that the callbacks add wait for the task, so that they cannot hold up the loop.
  for (std::size_t left = groups_.size(); is_live_ && left > 0;) {
    if (ends_.size() == groups_.front().count) {
      complete_group();
      --left;
      continue;
    }
    if (scanned_ == input_.size()) {
      break;
    }
    const std::size_t begin = group_begin_ + (ends_.empty() ? 0 : ends_.back());
    const Framing framing = is_redis_ ? frame_redis() : frame_memcached(begin);
    if (framing == Framing::More) {
      break;
    }
    if (framing == Framing::Bad) {
      fail("the server sent " + quote_reply(std::string_view(input_).substr(begin)) +
           ", which is not a reply; check the pool's protocol and TLS settings");
      return;
    }
    ends_.push_back(scanned_ - group_begin_);
  }
  if (!groups_.empty() && groups_.front().count == 0) {
    loop_.defer(task_);
  }
  if (group_begin_ == input_.size()) {
    recycle(input_);
  } else if (groups_.empty()) {
    fail("the server sent " + quote_reply(std::string_view(input_).substr(group_begin_)) +
         " without a request");
    return;
  } else {
    input_.erase(0, group_begin_);
  }
  scanned_ -= std::exchange(group_begin_, 0);
}

void ServerConnection::complete_group() {
  replies_.clear();
  std::size_t begin = 0;
  for (const std::size_t end : ends_) {
    replies_.emplace_back(input_.data() + group_begin_ + begin, end - begin);
    begin = end;
  }
  ends_.clear();
  group_begin_ += begin;
  OnReplies done = std::move(groups_.front().done);
  extra_time_ -= groups_.front().extra_time;
  groups_.pop_front();
  done(Replies{.all = replies_});
}

ServerConnection::Framing ServerConnection::frame_redis() {
  using State = resp::ReplyScanner::State;
  const resp::ReplyScanner::Scan scan =
      redis_scanner_.scan(std::string_view(input_).substr(scanned_));
  scanned_ += scan.taken_bytes;
  if (scan.state == State::Bad) {
    return Framing::Bad;
  }
  return scan.state == State::End ? Framing::End : Framing::More;
}

ServerConnection::Framing ServerConnection::frame_memcached(std::size_t begin) {
  const std::string_view input = input_;
  if (input.substr(begin).starts_with("STAT ")) {
    constexpr std::string_view kStatsEnd = "\r\nEND\r\n";
    const std::size_t end = input.find(kStatsEnd, begin);
    if (end == std::string_view::npos) {
      return Framing::More;
    }
    scanned_ = end + kStatsEnd.size();
    memcached_parser_.start(true);
    return Framing::End;
  }
  while (scanned_ < input.size()) {
    const auto parsed = memcached_parser_.next(input.substr(scanned_));
    if (!parsed.is_done()) {
      return parsed.is_failed() ? Framing::Bad : Framing::More;
    }
    scanned_ += parsed.value().size_bytes;
    if (parsed.value().is_last) {
      memcached_parser_.start(true);
      return Framing::End;
    }
  }
  return Framing::More;
}

void ServerConnection::arm_timer() {
  if (is_live_ && timeout_ && !groups_.empty()) {
    // The timer looks again after each timeout, because the extra time shrinks as replies arrive.
    timer_due_ = std::min(progress_at_ + extra_time_, loop_.now()) + *timeout_;
    loop_.timers().arm(timer_, timer_due_);
  }
}

void ServerConnection::on_timer() {
  if (groups_.empty() || !timeout_ || stream_ == nullptr) {
    return;
  }
  const base::Millis timeout = *timeout_;
  const base::SteadyTime now = loop_.now();
  if (now < progress_at_ + timeout + extra_time_) {
    arm_timer();
    return;
  }
  // After a pause of the node, the reply may be waiting, or the request may only just have left.
  const bool was_paused = now - timer_due_ >= kOwnPauseMin && !has_forgiven_pause_;
  if (was_paused || (is_connected_ && stream_->has_waiting_input())) {
    has_forgiven_pause_ = true;
    progress_at_ = now;
    arm_timer();
    return;
  }
  fail((is_connected_ ? "the server sent no reply for " : "cannot connect within ") +
       std::to_string(timeout.count()) + " ms; check the server, or raise the pool's timeout");
}

void ServerConnection::fail(std::string_view reason) {
  if (is_live_) {
    on_failure_(reason);
  }
}

}  // namespace kvferry::convergence
