#include "proxy/pool/mcp/mcp_link.h"

#include <cerrno>
#include <utility>

#include "core/base/check.h"
#include "proxy/backend/link/link.h"

namespace kvferry::pool {

using call::Call;
using call::ReplyOrigin;
using call::ReplyPart;
using memcache::ReplyCode;

namespace {

constexpr std::string_view kVersionRequest = "version\r\n";
/// Once this many bytes are unsent, on_drained() reports that the backend is reading them.
constexpr std::size_t kDrainNoticeBytes = std::size_t{256} * 1024;

McpFailure failure_of_errno(int error) {
  if (error == 0) {
    return McpFailure::Disconnected;
  }
  return error == EPIPE ? McpFailure::Writing : McpFailure::Reading;
}

/// In memcached's proxy the handshake belongs to the validation of a connection.
McpFailure failure_of_handshake(int error) {
  switch (error) {
    case EPROTO:
      return McpFailure::BadValidate;
    case ECONNRESET:
      return McpFailure::Disconnected;
    default:
      return McpFailure::Connecting;  // The connection failed before the handshake.
  }
}

/// Whether `line`, received instead of the version, is a valid reply to some other command.
bool is_other_answer(std::string_view line) {
  const ReplyCode code = memcache::find_reply_code(line);
  return code != ReplyCode::None && code != ReplyCode::Other && !memcache::is_error(code);
}

}  // namespace

McpLink::McpLink(McpLinkHost& host, net::Loop& loop, backend::LookupCounts& lookups)
    : host_(host),
      loop_(loop),
      lookups_(lookups),
      dialer_(loop, *this),
      start_task_(net::Task::Callback::to<&McpLink::connect>(this)),
      resume_task_(net::Task::Callback::to<&McpLink::continue_delivery>(this)) {
  start();
}

McpLink::~McpLink() {
  KVF_CHECK(calls_.empty());
}

void McpLink::forward(Call& call, std::string_view bytes) {
  KVF_DCHECK(!is_bad());
  call.source = this;
  if (dialer_.is_up()) {
    if (bytes.size() >= net::kDirectBytesMin) [[unlikely]] {
      dialer_.stream().write_through({&bytes, 1});
    } else {
      dialer_.stream().write(bytes);
    }
    if (calls_.empty()) {
      quiet_since_ = loop_.now();
      if (!dialer_.will_wake()) {
        dialer_.wake_after(host_.options().read_timeout);
      }
    }
  } else {
    queued_.append(loop_.blocks(), bytes);
  }
  calls_.push_back(call);
  inflight_ += call.reply_count;
  replies_asked_ += call.reply_count;
}

// ---- connecting

void McpLink::start() {
  // Always defer the connect, or an immediate failure would be reported while the previous one is
  // still being handled.
  dialer_.prepare();
  loop_.defer(start_task_);
}

void McpLink::connect() {
  if (stage() != Stage::Preparing) {
    return;
  }
  host_.ask_address();
  if (host_.address().is_set()) {
    on_address();
  } else {
    dialer_.wake_after(host_.options().connect_timeout);
  }
}

void McpLink::on_address(bool has_moved) {
  if (has_moved && (stage() == Stage::Connecting || stage() == Stage::Checking)) {
    dialer_.close();
    dialer_.prepare();
  }
  if (stage() != Stage::Preparing || start_task_.is_queued()) {
    return;
  }
  const McpBackendOptions& options = host_.options();
  const net::ConnectOptions socket{
      .keepalive = options.tcp_keepalive,
      .time_max = std::chrono::ceil<base::Millis>(options.connect_timeout)};
  if (dialer_.dial({host_.address(), options.tls, options.host}, socket, options.connect_timeout)) {
    dialer_.stream().set_drain_notice(kDrainNoticeBytes);
  } else {
    fail(McpFailure::Connecting, {});
  }
}

void McpLink::on_connected() {
  dialer_.stream().write(kVersionRequest);
  dialer_.check(host_.options().read_timeout);
}

/// Checks the reply to `version`, as far as it has arrived.
void McpLink::validate() {
  const std::string_view bytes = dialer_.unconsumed().view();
  const std::size_t newline = bytes.find('\n');
  if (newline == std::string_view::npos) {
    if (bytes.size() > memcache::kReplyLineBytesMax) {
      fail(McpFailure::ReadValidate, bytes);
    } else {
      dialer_.wake_after(host_.options().read_timeout);
    }
    return;
  }
  const std::string_view line = bytes.substr(0, newline + 1);
  if (memcache::find_reply_code(line) != ReplyCode::Version) {
    fail(is_other_answer(line) ? McpFailure::BadValidate : McpFailure::ReadValidate, bytes);
    return;
  }
  dialer_.unconsumed().clear();  // Bytes after the line belong to no request.
  on_ready();
}

void McpLink::on_ready() {
  const bool was_bad = health_.is_bad();
  dialer_.set_up();
  health_.on_validated(loop_.now());
  if (!calls_.empty()) {
    dialer_.stream().output().splice(loop_.blocks(), queued_);
    dialer_.stream().mark_dirty();
    quiet_since_ = loop_.now();
    dialer_.wake_after(host_.options().read_timeout);
  }
  if (was_bad) {
    host_.on_link_well();
  }
}

// ---- failures

void McpLink::on_end() {
  on_closed(0);
}

void McpLink::on_closed(int error) {
  if (stage() == Stage::Connecting) {
    fail(host_.options().tls == nullptr ? McpFailure::Connecting : failure_of_handshake(error), {});
  } else if (dialer_.has_socket()) {
    fail(failure_of_errno(error), dialer_.unconsumed().view());
  }
}

void McpLink::close_stream() {
  dialer_.close();
  start_task_.cancel();
  resume_task_.cancel();
  queued_.clear();
  is_in_reply_ = is_passed_on_ = is_paused_ = is_discarding_ = false;
  begun_ = 0;
}

McpLink::Broken McpLink::give_up(McpFailure failure, std::string_view unread) {
  Broken broken;
  broken.failure = failure;
  broken.unread = unread.substr(0, kMcpUnreadBytesMax);
  broken.is_silent = is_bad();
  broken.is_sent = dialer_.is_up();
  broken.is_cut = is_passed_on_ && is_in_reply_;
  broken.is_begun = broken.is_cut || begun_ != 0;
  close_stream();
  broken.calls = std::exchange(calls_, CallFifo{});
  broken.depth = std::exchange(inflight_, 0);
  if (is_retired_) {
    return broken;
  }
  broken.verdict = health_.on_failure(host_.options(), failure, loop_.now());
  if (broken.verdict.is_bad) {
    dialer_.wake_after(broken.verdict.pause);
  } else {
    start();
  }
  return broken;
}

void McpLink::report(Broken broken) {
  if (!broken.is_silent) {
    host_.on_link_failed(broken.failure, broken.depth, broken.unread);
  }
  if (broken.verdict.is_newly_bad) {
    host_.on_link_bad(broken.verdict.is_flapping, broken.verdict.pause);
  } else if (!broken.verdict.is_bad && !is_retired_) {
    host_.on_link_retried();
  }
  const call::Failure failure{.kind = failure_kind_of(broken.failure),
                              .may_have_run = broken.is_sent};
  bool is_broken = broken.is_cut;
  bool is_begun = broken.is_begun;
  while (Call* call = broken.calls.pop_front()) {
    call->sink->on_reply(*call, ReplyPart{.bytes = is_broken ? std::string_view{} : kMcpFailureLine,
                                          .code = ReplyCode::ServerError,
                                          .is_first = !is_begun,
                                          .is_last = true,
                                          .is_broken = is_broken,
                                          .origin = ReplyOrigin::Failure,
                                          .failure = failure});
    is_broken = is_begun = false;
  }
  if (is_retired_ && calls_.empty()) {
    host_.on_link_retired();
  }
}

void McpLink::retire() {
  is_retired_ = true;
  if (calls_.empty()) {
    close_stream();
  }
}

void McpLink::shut() {
  KVF_DCHECK(is_retired_);
  fail(McpFailure::Disconnected, {});
}

// ---- time

void McpLink::on_wait_over() {
  if (stage() == Stage::Down) {
    start();
  } else {
    fail(McpFailure::ConnTimeout, {});
  }
}

void McpLink::on_too_slow() {
  fail(stage() == Stage::Checking ? McpFailure::ReadValidate : McpFailure::ConnTimeout,
       dialer_.unconsumed().view());
}

/// Compares the time of the last read with the timeout. The timer is not rearmed at each read,
/// because that would add a cost to every reply.
void McpLink::on_wake() {
  if (is_paused_) {
    // The link is paused for a client that does not read, so the backend is not to blame.
    Call& front = *calls_.front();
    dialer_.wake_after(backend::kStallNotice);
    if (backend::is_blocking_others(front)) {
      front.sink->on_blocked(front);
    }
    return;
  }
  if (calls_.empty()) {
    return;  // Armed again by the next call.
  }
  const auto due_at = quiet_since_ + host_.options().read_timeout;
  if (loop_.now() >= due_at) {
    fail(McpFailure::Timeout, dialer_.unconsumed().view());
  } else {
    dialer_.wake_at(due_at);
  }
}

void McpLink::on_drained() {
  quiet_since_ = loop_.now();  // A backend that is reading requests does not count as silent.
}

}  // namespace kvferry::pool
