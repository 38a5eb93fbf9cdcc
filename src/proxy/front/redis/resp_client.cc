// Parses the requests of a Redis client, receives its replies, and moves it in an upgrade in place.
#include "proxy/front/redis/resp_client.h"

#include <algorithm>
#include <utility>

#include "core/base/line_end.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/front/output_room.h"
#include "proxy/front/redis/commands/ring_store_info.h"
#include "proxy/front/redis/commands/slot_subscribers.h"
#include "proxy/front/redis/refusals.h"
#include "proxy/front/redis/replaced_keys.h"
#include "proxy/front/redis/resp_lookup.h"
#include "proxy/front/redis/resp_subscriber.h"
#include "proxy/front/redis/tracking/resp_tracking.h"

namespace kvferry::front {
namespace {

/// Returns `part` with other bytes, unless they are empty.
call::ReplyPart with_bytes(call::ReplyPart part, std::string_view bytes) {
  part.bytes = bytes.empty() ? part.bytes : bytes;
  return part;
}

void count_error_reply(const call::ReplyPart& part, ServiceStats& stats) {
  stats.forward_errors.add(part.failure ? 1 : 0);
  stats.resp.errors.add(part.is_first ? part.bytes : "-ERR");
}

}  // namespace

using call::Call;
using call::Flow;
using memcache::ReplyCode;
using takeover::ClientProtocol;

RespClient::RespClient(Session& session)
    : RespConnection(session),
      parser_(options().parser),
      login_(*this, parser_),
      window_(worker().budget.limit_bytes()),
      blocking_(*this) {
  client_info_->set_client(this);
}

RespClient::~RespClient() = default;

RespTransaction& RespClient::transaction() {
  if (transaction_ == nullptr) {
    transaction_ = std::make_unique<RespTransaction>(*this, service_.resp_keys_);
  }
  return *transaction_;
}

void RespClient::let_go() {
  blocking_.release();
  if (transaction_ != nullptr) {
    transaction_->abandon_pin();
  }
}

void RespClient::note_buffers() {
  if (session_.stream_ != nullptr) {
    client_info_->note_buffers(session_.carry_.size(), session_.stream_->output_bytes());
  }
}

std::size_t RespClient::consume(std::string_view bytes) {
  if (streamed_left_ != 0) [[unlikely]] {
    return take_streamed(bytes);
  }
  const auto parsed = parser_.parse(bytes);
  if (parsed.is_need_more()) {
    return await_rest(bytes);
  }
  if (parsed.is_failed()) {
    return on_parse_failure(parsed.error(), bytes.size());
  }
  const resp::RequestRun& run = parsed.value();
  if (intake_ != Intake::Whole) [[unlikely]] {
    return go_on(run, bytes);
  }
  if (worker().console->pause.is_on() && waits_for_pause(run)) [[unlikely]] {
    parser_.rewind();
    return 0;
  }
  if (run.streamed_bytes != 0) [[unlikely]] {
    return begin_long_request(run, bytes);
  }
  if (run.size_bytes > net::kReceiveBytes && run.size_bytes > options().gather_bytes_max)
      [[unlikely]] {
    return skip_request(refuse_for_size(run.size_bytes), bytes);
  }
  // A large request runs alone. When memory is short, smaller ones do too, because the pipelines of
  // a crowd would otherwise take what is left for other clients.
  const bool is_large = run.size_bytes > base::kChargeStepBytes &&
                        (run.size_bytes >= call::kApartBytesMin ||
                         is_memory_above(worker().budget, kRoomMemoryPercent));
  if (is_large && !run.is_inline && worker().budget.must_drop_input(run.size_bytes)) [[unlikely]] {
    stats().memory_refusals.add(1);
    return skip_request(kMemoryError, bytes);
  }
  if (is_large && !run.args.empty() && !is_in_multi() && has_outstanding()) [[unlikely]] {
    parser_.rewind();
    session_.hold(Session::kBarrier);
    return 0;
  }
  if (run.args.empty()) [[unlikely]] {
    return run.size_bytes;
  }
  if (service_.prefetch_) {
    lookahead_.on_request(bytes, run.size_bytes, service_.prefetch_);
  }
  ++session_.turn_requests_;
  dispatch(run.args, run.is_inline ? std::string_view{} : bytes.substr(0, run.size_bytes));
  session_.hold_if_full();
  if (window_.is_full(session_.replies_.size())) [[unlikely]] {
    session_.hold(Session::kInflight);
  }
  was_put_off_ = std::exchange(is_put_off_, false);
  if (was_put_off_) [[unlikely]] {
    parser_.rewind();
    return 0;
  }
  if (is_large) [[unlikely]] {
    hold_later_requests();
  }
  return run.size_bytes;
}

/// Discards an incomplete request that has outgrown its limit or the memory budget.
std::size_t RespClient::await_rest(std::string_view bytes) {
  if (intake_ == Intake::Whole && bytes.size() > options().gather_bytes_max) [[unlikely]] {
    return skip_request(refuse_for_size(bytes.size()), bytes);
  }
  if (intake_ == Intake::Whole && bytes.size() > call::kStreamBytesMin &&
      worker().budget.must_drop_input(bytes.size())) [[unlikely]] {
    stats().memory_refusals.add(1);
    return skip_request(kMemoryError, bytes);
  }
  if (parser_.expected_bytes() >= net::kDirectBytesMin) {
    session_.carry_.expect(parser_.expected_bytes());
  }
  return 0;
}

/// Returns the error for a request that is about to be discarded for its size.
std::string RespClient::refuse_for_size(std::uint64_t request_bytes) {
  if (options().serves_cache() && login_.is_authenticated() && !is_in_multi()) {
    replaced_ = std::make_unique<ReplacedKeys>(options().gather_bytes_max);
  }
  return request_size_refusal(request_bytes, options());
}

/// Deletes the keys that the discarded request would have overwritten. Returns false if the client
/// may not write them, and has got that error instead.
bool RespClient::delete_replaced_keys() {
  const std::unique_ptr<ReplacedKeys> replaced = std::move(replaced_);
  const std::vector<std::string_view> words = replaced->words();
  if (words.empty()) {
    return true;
  }
  const redis::Command& command = *redis::find_command(words.front());
  if (subscriber_ != nullptr && !is_served_now(command)) {
    return true;
  }
  if (!may_run(command, words)) {
    return false;
  }
  if (own_target_ == nullptr) {
    const std::vector<std::string_view> deletion = ReplacedKeys::deletion_of(words);
    std::string bytes;
    resp::append_request(deletion, bytes);
    Call& call = make_call(redis::Id::Del);
    call.quiet = call::Quiet::All;
    target().send(call, request_of(redis::command(redis::Id::Del), deletion, bytes));
  }
  return true;
}

std::size_t RespClient::skip_request(std::string_view refusal, std::string_view bytes) {
  parser_.rewind();
  parser_.skip();
  refusal_ = refusal;
  intake_ = Intake::Discard;
  return consume(bytes);
}

/// Streams, buffers or discards a request once the length of its first long argument is known.
std::size_t RespClient::begin_long_request(const resp::RequestRun& run, std::string_view bytes) {
  if (may_stream(run)) {
    if (has_outstanding()) {
      // A streamed request uses another backend connection, so it waits for the earlier replies.
      parser_.rewind();
      session_.hold(Session::kBarrier);
      return 0;
    }
    return begin_stream(run, bytes);
  }
  const std::uint64_t known_bytes = run.size_bytes + run.streamed_bytes + base::kLineEndBytes;
  if (known_bytes > options().gather_bytes_max) {
    return begin_discard(run, refuse_for_size(known_bytes));
  }
  if (worker().budget.is_exhausted()) {
    stats().memory_refusals.add(1);
    return begin_discard(run, kMemoryError);
  }
  parser_.gather();
  return consume(bytes);
}

/// Returns true if the arguments received so far are enough to check and route the request.
bool RespClient::may_stream(const resp::RequestRun& run) {
  if (!options().streams_values || !login_.is_authenticated() || is_in_multi() ||
      run.args.size() < 2 || mute_ != Mute::Off || worker().budget.is_exhausted()) {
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
  stats().resp.of(command.id).calls.add(1);
  if (is_monitored()) [[unlikely]] {
    request_log().monitor_streamed(command, run);
  }
  Call& call = make_call(command.id);
  keep_message_prefix(call, bytes.substr(0, run.size_bytes));
  call.body_source = &session_;
  session_.body_.begin(call);
  const std::size_t size_bytes = run.size_bytes;
  const redis::Request request{.command = command,
                               .args = run.args,
                               .arg_count = run.arg_count,
                               .bytes = bytes.substr(0, size_bytes),
                               .version = version_,
                               .database = database_};
  if (observe::Sampler* const sampler = service_.sampler_.get()) {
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
  if (replaced_ != nullptr) {
    replaced_->add_run(run);
  }
  streamed_left_ = run.streamed_bytes + base::kLineEndBytes;
  is_last_run_ = run.is_last();
  if (!is_last_run_) {
    parser_.skip();
  }
  return run.size_bytes;
}

/// Continues a request that has been consumed in part with its next run of arguments.
std::size_t RespClient::go_on(const resp::RequestRun& run, std::string_view bytes) {
  const std::size_t size_bytes = run.size_bytes;
  const bool is_whole_end = run.is_last() && run.streamed_bytes == 0;
  is_last_run_ = run.is_last();
  streamed_left_ = run.streamed_bytes == 0 ? 0 : run.streamed_bytes + base::kLineEndBytes;
  if (replaced_ != nullptr) {
    replaced_->add_run(run);
  }
  take_piece(bytes.substr(0, size_bytes), is_whole_end);
  return size_bytes;
}

std::size_t RespClient::take_streamed(std::string_view bytes) {
  const auto part = static_cast<std::size_t>(std::min<std::uint64_t>(streamed_left_, bytes.size()));
  streamed_left_ -= part;
  if (replaced_ != nullptr) {
    replaced_->add_piece(bytes.substr(0, part));
  }
  take_piece(bytes.substr(0, part), streamed_left_ == 0 && is_last_run_);
  return part;
}

/// Forwards or drops the next bytes of a request that has been consumed in part.
void RespClient::take_piece(std::string_view bytes, bool is_last) {
  if (intake_ != Intake::Stream) {
    intake_ = is_last ? Intake::Whole : intake_;
    if (is_last && !refusal_.empty()) {
      ++session_.turn_requests_;
      const std::string refusal = std::exchange(refusal_, {});
      if (replaced_ == nullptr || delete_replaced_keys()) {
        reject(redis::unknown_command(), refusal);
      }
    }
    return;
  }
  Call& call = *session_.body_.call();
  if (is_last) {
    intake_ = Intake::Whole;
    session_.body_.end();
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

/// The start of the next request is unknown, so this sends an error and closes the connection.
std::size_t RespClient::on_parse_failure(const resp::ParseFailure& failure,
                                         std::size_t size_bytes) {
  stats().parse_errors.add(1);
  if (intake_ == Intake::Stream) {
    session_.end();  // This reports the lost body to the target.
    return size_bytes;
  }
  std::string line;
  resp::append_error_line(failure, line);
  if (!line.empty()) {
    session_.answer_with(line, ReplyCode::ClientError);
  }
  close_after_reply();
  return size_bytes;
}

bool RespClient::take_runs(Call& call, std::span<const std::string_view> runs) {
  // on_reply() needs to see the replies of a ring or a transaction.
  if (options().is_ring || call.redis_command == redis::Id::Exec ||
      !session_.take_runs(call, runs)) {
    return false;
  }
  for (const std::string_view run : runs) {
    window_.on_reply_part(run.size(), false);
  }
  return true;
}

Flow RespClient::on_reply(Call& call, const call::ReplyPart& part) {
  if (part.is_first) {
    call.is_hidden = call.quiet != call::Quiet::No;
  }
  window_.on_reply_part(part.bytes.size(), part.is_last);
  if (!part.is_last) {
    return session_.replies_.take(call, part);
  }
  if (!blocking_.on_reply(call, part)) [[unlikely]] {
    return call::Flow::Continue;
  }
  if (tracking_ != nullptr) [[unlikely]] {
    tracking_->on_reply(call, memcache::is_error(part.code));
  }
  RespCommandStats& counts = stats().resp.of(call.redis_command);
  base::Nanos taken = loop().now() - call.origin.started;
  if (taken == base::Nanos(0) && !part.failure) {
    loop().batcher().note_immediate_reply();
  }
  if (timed_from_ >= loop().now() && taken == base::Nanos(0)) [[unlikely]] {
    taken = base::SteadyTime::clock::now() - std::exchange(timed_from_, {});
  }
  // Requests that reach no server fail at once, and would make an outage look like a speed-up.
  if (!part.failure || part.failure.may_have_run) {
    counts.latency.record(loop().latency_of(taken));
  }
  if (worker().console->is_late(taken)) [[unlikely]] {
    request_log().record_forwarded(call, taken);
  }
  if (memcache::is_error(part.code)) [[unlikely]] {
    if (blocking_.is_dismissed() && part.bytes.starts_with("-UNBLOCKED")) {
      // Job queues reconnect after a closed connection, but some exit after this error.
      call::ReplyPart unsent = part;
      unsent.is_broken = true;
      return session_.replies_.take(call, unsent);
    }
    counts.failed.add(1);
    count_error_reply(part, stats());
    if (const auto refusal = redis::store_refusal_in(part.bytes)) {
      warn_once(*refusal);
    }
  }
  if (options().is_ring && part.is_first) {
    count_lookups(call.redis_command, part.bytes, stats().resp);
  }
  stats().replies[static_cast<std::size_t>(part.code)].add(1);
  if (transaction_ != nullptr) [[unlikely]] {
    transaction_->on_reply(call, part);
  }
  if (options().is_cluster_port && part.is_first) [[unlikely]] {
    const std::string own = own_subscriber_counts(redis::command(call.redis_command), part.bytes,
                                                  *options().cluster, *worker().redis_host);
    return session_.replies_.take(call, with_bytes(part, own));
  }
  return session_.replies_.take(call, part);
}

bool RespClient::is_mid_exchange() const {
  return is_in_multi() || (transaction_ != nullptr && transaction_->is_bound()) ||
         mute_ == Mute::Next || mute_ == Mute::This;
}

void RespClient::export_state(takeover::ClientState& state) const {
  state.protocol = version_ == resp::Version::Two ? ClientProtocol::Resp2 : ClientProtocol::Resp3;
  state.database = database_;
  state.is_muted = mute_ == Mute::On;
  const ClientInfo::Texts texts = client_info_->texts();
  state.id = client_info_->id();
  state.name = texts.name;
  state.lib_name = texts.lib_name;
  state.lib_version = texts.lib_version;
  login_.export_state(state);
}

bool RespClient::import_state(const takeover::ClientState& state) {
  if (state.database >= options().databases || state.is_passthrough != options().passes_logins) {
    return false;
  }
  if (state.id != 0) {
    client_info_->set_client(nullptr);
    client_info_ = worker().clients->renumber(*client_info_, state.id);
    client_info_->set_client(this);
    client_info_->edit_texts([&state](ClientInfo::Texts& texts) {
      texts.name = state.name;
      texts.lib_name = state.lib_name;
      texts.lib_version = state.lib_version;
    });
  }
  set_version(state.protocol == ClientProtocol::Resp2 ? resp::Version::Two : resp::Version::Three);
  set_database(static_cast<std::uint32_t>(state.database));
  mute_ = state.is_muted ? Mute::On : Mute::Off;
  return login_.import_state(state);
}

}  // namespace kvferry::front
