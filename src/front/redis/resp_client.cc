// Requests of a client of Redis out of its bytes, and replies on their way back to it.
#include "front/redis/resp_client.h"

#include <algorithm>
#include <sys/socket.h>
#include <utility>

#include "base/line_end.h"
#include "front/redis/client_registry.h"
#include "front/redis/console.h"
#include "front/redis/request_log.h"
#include "front/redis/resp_lookup.h"
#include "front/redis/resp_pins.h"
#include "front/redis/resp_subscriber.h"
#include "front/redis/server_login.h"
#include "front/redis/slow_lane.h"
#include "front/redis/tracking/resp_tracking.h"
#include "front/session.h"
#include "protocol/redis_commands/command_errors.h"
#include "protocol/redis_commands/command_table.h"

namespace kvferry::front {

using call::Call;
using call::Flow;
using memcache::ReplyCode;

namespace {

constexpr std::string_view kTooLargeError = "ERR kvferry: the request is larger than is kept here";
constexpr std::string_view kMemoryError = "OVERLOAD kvferry: memory limit reached";

/// "host:port" of this end of the connection on `fd`; empty when that cannot be told.
std::string local_address_of(int fd) {
  sockaddr_storage storage{};
  socklen_t size = sizeof(storage);
  if (getsockname(fd, reinterpret_cast<sockaddr*>(&storage), &size) != 0) {
    return {};
  }
  return net::Address(reinterpret_cast<const sockaddr*>(&storage), size).to_string();
}

}  // namespace

RespClient::RespClient(Session& session)
    : session_(session),
      parser_(session.service_.options_.resp.parser),
      access_(*session.service_.context_.users),
      window_(session.service_.context_.budget.limit_bytes()) {
  const ServiceContext& context = session_.service_.context_;
  if (context.clients != nullptr) {
    card_ = context.clients->enter(context.loop.mailbox(), steady_ms(context.loop.now()));
    card_->set_client(this);
    card_->edit_texts([this](ClientCard::Texts& texts) {
      texts.address = peer_text(session_.peer());
      texts.local_address = local_address();
      texts.descriptor = session_.stream_->fd();
    });
  }
  begin_as_default();
}

void RespClient::begin() {
  if (options().passes_logins) {
    server_login_ = std::make_unique<ServerLogin>(*this);
    server_login_->begin();
  }
}

RespClient::~RespClient() {
  if (card_ != nullptr) {
    card_->set_client(nullptr);
    session_.service_.context_.clients->leave(*card_);
  }
}

const RespOptions& RespClient::options() const {
  return session_.service_.options_.resp;
}

std::string RespClient::local_address() const {
  return session_.stream_ == nullptr ? std::string() : local_address_of(session_.stream_->fd());
}

/// Whether anybody reads the lines of MONITOR.
bool RespClient::is_monitored() const {
  const watch::Hub* const hub = session_.service_.context_.watch;
  return hub != nullptr && hub->wants(watch::Stream::RedisCommands);
}

/// Slow requests are shown with their words; only what is kept now is there then.
void RespClient::keep_brief(Call& call, std::string_view bytes) const {
  if (session_.service_.console().slow_log.is_on()) {
    call.brief.keep(bytes);
  }
}

RequestLog RespClient::request_log() const {
  return {session_.service_.context_, session_.peer(), card_.get(), database_};
}

void RespClient::note_buffers() {
  if (card_ != nullptr && session_.stream_ != nullptr) {
    card_->note_buffers(session_.carry_.size(), session_.stream_->output_bytes());
  }
}

void RespClient::kill() {
  session_.abort("normal");
}

std::size_t RespClient::consume(std::string_view bytes) {
  if (streamed_left_ != 0) [[unlikely]] {
    return take_streamed(bytes);
  }
  const auto parsed = parser_.parse(bytes);
  if (parsed.is_need_more()) {
    const bool is_too_large = bytes.size() > options().gather_bytes_max;
    const bool is_too_much =
        bytes.size() >= call::kApartBytesMin && session_.service_.context_.budget.is_exhausted();
    if ((is_too_large || is_too_much) && intake_ == Intake::Whole) [[unlikely]] {
      // Its arguments are short, or were to be waited for; there are more of them than are kept.
      parser_.rewind();
      parser_.skip();
      refusal_ = is_too_large ? kTooLargeError : kMemoryError;
      session_.service_.stats_->memory_refusals.add(static_cast<std::uint64_t>(!is_too_large));
      intake_ = Intake::Discard;
      return consume(bytes);
    }
    return 0;
  }
  if (parsed.is_failed()) {
    return on_parse_failure(parsed.error(), bytes.size());
  }
  const resp::RequestRun& run = parsed.value();
  if (intake_ != Intake::Whole) [[unlikely]] {
    return go_on(run, bytes);
  }
  if (session_.service_.console().pause.is_on() && waits_for_pause(run)) [[unlikely]] {
    parser_.rewind();
    return 0;
  }
  if (run.streamed_bytes != 0) [[unlikely]] {
    return begin_long_request(run, bytes);
  }
  const bool is_large = run.size_bytes >= call::kApartBytesMin;
  if (is_large && must_go_alone(run)) [[unlikely]] {
    parser_.rewind();
    session_.hold(Session::kBarrier);
    return 0;
  }
  if (run.args.empty()) [[unlikely]] {
    return run.size_bytes;
  }
  if (session_.service_.prefetch_) {
    lookahead_.on_request(bytes, run.size_bytes, session_.service_.prefetch_);
  }
  ++session_.turn_requests_;
  dispatch(run.args, run.is_inline ? std::string_view{} : bytes.substr(0, run.size_bytes));
  session_.hold_if_full();
  if (window_.is_full(session_.inflight_)) [[unlikely]] {
    session_.hold(Session::kInflight);
  }
  was_put_off_ = std::exchange(is_put_off_, false);
  if (was_put_off_) [[unlikely]] {
    parser_.rewind();
    return 0;
  }
  if (is_large) [[unlikely]] {
    begin_lane();
  }
  return run.size_bytes;
}

bool RespClient::must_go_alone(const resp::RequestRun& run) const {
  return !run.args.empty() && transaction_ == nullptr && !session_.queue_.empty();
}

/// A request whose first long argument has been announced.
std::size_t RespClient::begin_long_request(const resp::RequestRun& run, std::string_view bytes) {
  if (may_stream(run)) {
    if (!session_.queue_.empty()) {
      // Its bytes go another way than those before it.
      parser_.rewind();
      session_.hold(Session::kBarrier);
      return 0;
    }
    return begin_stream(run, bytes);
  }
  if (run.size_bytes + run.streamed_bytes > options().gather_bytes_max) {
    return begin_discard(run, kTooLargeError);
  }
  if (session_.service_.context_.budget.is_exhausted()) {
    session_.service_.stats_->memory_refusals.add(1);
    return begin_discard(run, kMemoryError);
  }
  parser_.gather();
  return consume(bytes);
}

/// Whether the target needs no more of the request than what is there.
bool RespClient::may_stream(const resp::RequestRun& run) {
  if (!options().streams_values || !is_known_ || transaction_ != nullptr || run.args.size() < 2 ||
      mute_ != Mute::Off || session_.service_.context_.budget.is_exhausted()) {
    return false;
  }
  const redis::Resolution found = look_up_command(options(), run.args, run.arg_count);
  return found.state == redis::Resolution::State::Known &&
         found.command->routing == redis::Routing::SingleKey && found.command->first_key > 0 &&
         static_cast<std::size_t>(found.command->first_key) < run.args.size() &&
         redis::has_good_count(*found.command, run.arg_count) && may_begin(*found.command, run);
}

std::size_t RespClient::begin_stream(const resp::RequestRun& run, std::string_view bytes) {
  intake_ = Intake::Stream;
  streamed_left_ = run.streamed_bytes + base::kLineEndBytes;
  is_last_run_ = run.is_last();
  const redis::Command& command = *look_up_command(options(), run.args, run.arg_count).command;
  session_.service_.stats_->resp.of(command.id).calls.add(1);
  if (is_monitored()) [[unlikely]] {
    request_log().monitor_streamed(command, run);
  }
  Call& call = make_call(command);
  keep_brief(call, bytes.substr(0, run.size_bytes));
  call.body_source = &session_;
  session_.body_call_ = &call;
  const std::size_t size_bytes = run.size_bytes;
  const redis::Request request{.command = command,
                               .args = run.args,
                               .arg_count = run.arg_count,
                               .bytes = bytes.substr(0, size_bytes),
                               .version = version_,
                               .database = database_};
  if (observe::Sampler* const sampler = session_.service_.sampler_.get()) {
    sampler->observe(call, request, run.streamed_bytes);
  }
  if (tracking_ != nullptr) [[unlikely]] {
    tracking_->on_request(call, request);
    tracking_->on_dispatched(command);
  }
  target().send(call, request);
  session_.on_body_begun();
  return size_bytes;
}

std::size_t RespClient::begin_discard(const resp::RequestRun& run, std::string_view refusal) {
  intake_ = Intake::Discard;
  refusal_ = refusal;
  streamed_left_ = run.streamed_bytes + base::kLineEndBytes;
  is_last_run_ = run.is_last();
  if (!is_last_run_) {
    parser_.skip();
  }
  return run.size_bytes;
}

/// Another run of a request of which a part was taken already.
std::size_t RespClient::go_on(const resp::RequestRun& run, std::string_view bytes) {
  const std::size_t size_bytes = run.size_bytes;
  const bool is_whole_end = run.is_last() && run.streamed_bytes == 0;
  is_last_run_ = run.is_last();
  streamed_left_ = run.streamed_bytes == 0 ? 0 : run.streamed_bytes + base::kLineEndBytes;
  if (intake_ == Intake::Stream) {
    pass_piece(bytes.substr(0, size_bytes), is_whole_end);
  } else if (is_whole_end) {
    end_discard();
  }
  return size_bytes;
}

std::size_t RespClient::take_streamed(std::string_view bytes) {
  const auto part = static_cast<std::size_t>(std::min<std::uint64_t>(streamed_left_, bytes.size()));
  streamed_left_ -= part;
  const bool is_end = streamed_left_ == 0 && is_last_run_;
  if (intake_ == Intake::Stream) {
    pass_piece(bytes.substr(0, part), is_end);
  } else if (is_end) {
    end_discard();
  }
  return part;
}

void RespClient::pass_piece(std::string_view bytes, bool is_last) {
  Call& call = *session_.body_call_;
  if (is_last) {
    intake_ = Intake::Whole;
    session_.forget_body();
    session_.hold(Session::kBarrier);
  }
  const Flow flow = call.body_sink->on_body(call, bytes, is_last);
  session_.on_body_taken(flow, bytes.size());
}

void RespClient::drop_rest() {
  if (intake_ == Intake::Stream) {
    intake_ = Intake::Discard;
    refusal_.clear();
    if (!is_last_run_) {
      parser_.skip();
    }
  }
}

void RespClient::end_discard() {
  intake_ = Intake::Whole;
  if (!refusal_.empty()) {
    ++session_.turn_requests_;
    reject(redis::unknown_command(), std::exchange(refusal_, {}));
  }
}

/// Nobody knows where the next request begins: the client is told and left.
std::size_t RespClient::on_parse_failure(const resp::ParseFailure& failure,
                                         std::size_t size_bytes) {
  session_.service_.stats_->parse_errors.add(1);
  if (intake_ == Intake::Stream) {
    session_.end();  // The taker of the body learns that the rest does not come.
    return size_bytes;
  }
  std::string line;
  resp::append_error_line(failure, line);
  if (!line.empty()) {
    session_.answer_with(line, ReplyCode::ClientError);
  }
  session_.phase_ = Session::Phase::Ending;
  return size_bytes;
}

Flow RespClient::on_reply(Call& call, const call::ReplyPart& part) {
  if (part.is_first) {
    call.is_hidden = call.quiet != call::Quiet::No;
  }
  window_.on_reply_part(part.bytes.size(), part.is_last);
  if (part.is_last) {
    if (pins_ != nullptr) [[unlikely]] {
      take_pinned_reply(call, part);
    }
    if (tracking_ != nullptr) [[unlikely]] {
      tracking_->on_reply(call, memcache::is_error(part.code));
    }
    RespCommandStats& stats = session_.service_.stats_->resp.of(call.redis_command);
    const base::Nanos taken = session_.service_.context_.loop.now() - call.origin.started;
    stats.latency.record(taken);
    if (taken == base::Nanos(0) && !part.failure) {
      session_.service_.context_.loop.batcher().note_immediate_reply();
    }
    if (session_.service_.console().is_late(taken)) [[unlikely]] {
      request_log().record_forwarded(call, taken);
    }
    if (memcache::is_error(part.code)) [[unlikely]] {
      stats.failed.add(1);
      session_.service_.stats_->forward_errors.add(part.failure ? 1 : 0);
      session_.service_.stats_->resp.errors.add(part.is_first ? part.bytes : "-ERR");
    }
    session_.service_.stats_->replies[static_cast<std::size_t>(part.code)].add(1);
    if (selected_) [[unlikely]] {
      take_selected(call, part.code);
    }
  }
  return session_.take_reply(call, part);
}

void RespClient::prefetch(const Call& call) const {
  session_.prefetch(call);
}

void RespClient::on_blocked(Call& call) {
  session_.on_blocked(call);
}

}  // namespace kvferry::front
