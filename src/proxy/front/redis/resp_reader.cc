#include "proxy/front/redis/resp_reader.h"

#include <algorithm>
#include <utility>

#include "core/base/line_end.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/front/body_stream.h"
#include "proxy/front/output_room.h"
#include "proxy/front/redis/refusals.h"
#include "proxy/front/redis/resp_lookup.h"

namespace kvferry::front {

using call::Call;
using memcache::ReplyCode;
using redis::Command;
using redis::Id;

namespace {

/// Returns true if `command` may change data or publish a message.
bool may_change(const Command& command) {
  const bool is_script =
      command.key_rule == redis::KeyRule::Script && (command.flags & redis::kReadonly) == 0;
  return command.is_write() || is_script || command.has(redis::Trait::Publishes) ||
         command.id == Id::Pfcount;
}

}  // namespace

std::size_t RespReader::consume(std::string_view bytes) {
  if (streamed_left_ != 0) [[unlikely]] {
    return take_streamed(bytes);
  }
  const auto parsed = client_.parser.parse(bytes);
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
  if (client_.worker().console->pause.is_on() && waits_for_pause(run)) [[unlikely]] {
    client_.parser.rewind();
    return 0;
  }
  if (run.streamed_bytes != 0) [[unlikely]] {
    return begin_long_request(run, bytes);
  }
  if (run.size_bytes > net::kReceiveBytes && run.size_bytes > client_.options().gather_bytes_max)
      [[unlikely]] {
    return skip_request(refuse_for_size(run.size_bytes), bytes);
  }
  // A large request runs alone. When memory is short, smaller ones do too, because the pipelines of
  // a crowd would otherwise take what is left for other clients.
  const bool is_large = run.size_bytes > base::kChargeStepBytes &&
                        (run.size_bytes >= call::kApartBytesMin ||
                         is_memory_above(client_.worker().budget, kRoomMemoryPercent));
  if (is_large && !run.is_inline && client_.worker().budget.must_drop_input(run.size_bytes))
      [[unlikely]] {
    client_.stats().memory_refusals.add(1);
    return skip_request(RespParts::kMemoryError, bytes);
  }
  if (is_large && !run.args.empty() && !client_.is_in_multi() && client_.has_outstanding())
      [[unlikely]] {
    client_.parser.rewind();
    client_.session().hold(SessionPort::kBarrier);
    return 0;
  }
  if (run.args.empty()) [[unlikely]] {
    return run.size_bytes;
  }
  if (client_.host().prefetch()) {
    lookahead_.on_request(bytes, run.size_bytes, client_.host().prefetch());
  }
  client_.session().count_request();
  dispatcher_.dispatch(run.args,
                       run.is_inline ? std::string_view{} : bytes.substr(0, run.size_bytes));
  client_.session().hold_if_full();
  if (client_.window.is_full(client_.session().replies().size())) [[unlikely]] {
    client_.session().hold(SessionPort::kInflight);
  }
  client_.flags().was_put_off = std::exchange(client_.flags().is_put_off, false);
  if (client_.flags().was_put_off) [[unlikely]] {
    client_.parser.rewind();
    return 0;
  }
  if (is_large) [[unlikely]] {
    client_.hold_later_requests();
  }
  return run.size_bytes;
}

/// Discards an incomplete request that has outgrown its limit or the memory budget.
std::size_t RespReader::await_rest(std::string_view bytes) {
  if (intake_ == Intake::Whole && bytes.size() > client_.options().gather_bytes_max) [[unlikely]] {
    return skip_request(refuse_for_size(bytes.size()), bytes);
  }
  if (intake_ == Intake::Whole && bytes.size() > call::kStreamBytesMin &&
      client_.worker().budget.must_drop_input(bytes.size())) [[unlikely]] {
    client_.stats().memory_refusals.add(1);
    return skip_request(RespParts::kMemoryError, bytes);
  }
  if (client_.parser.expected_bytes() >= net::kDirectBytesMin) {
    client_.session().unparsed().expect(client_.parser.expected_bytes());
  }
  return 0;
}

/// Returns the error for a request that is about to be discarded for its size.
std::string RespReader::refuse_for_size(std::uint64_t request_bytes) {
  if (client_.options().serves_cache() && client_.login.is_authenticated() &&
      !client_.is_in_multi()) {
    replaced_ = std::make_unique<ReplacedKeys>(client_.options().gather_bytes_max);
  }
  return request_size_refusal(request_bytes, client_.options());
}

/// Deletes the keys that the discarded request would have overwritten. Returns false if the client
/// may not write them, and has got that error instead.
bool RespReader::delete_replaced_keys() {
  const std::unique_ptr<ReplacedKeys> replaced = std::move(replaced_);
  const std::vector<std::string_view> words = replaced->words();
  if (words.empty()) {
    return true;
  }
  const redis::Command& command = *redis::find_command(words.front());
  if (!dispatcher_.is_served_now(command)) {
    return true;
  }
  if (!dispatcher_.permissions().may_run(command, words)) {
    return false;
  }
  if (!client_.has_own_target()) {
    const std::vector<std::string_view> deletion = ReplacedKeys::deletion_of(words);
    std::string bytes;
    resp::append_request(deletion, bytes);
    Call& call = client_.make_call(redis::Id::Del);
    call.quiet = call::Quiet::All;
    client_.target().send(call,
                          client_.request_of(redis::command(redis::Id::Del), deletion, bytes));
  }
  return true;
}

std::size_t RespReader::skip_request(std::string_view refusal, std::string_view bytes) {
  client_.parser.rewind();
  client_.parser.skip();
  refusal_ = refusal;
  intake_ = Intake::Discard;
  return consume(bytes);
}

/// Streams, buffers or discards a request once the length of its first long argument is known.
std::size_t RespReader::begin_long_request(const resp::RequestRun& run, std::string_view bytes) {
  if (may_stream(run)) {
    if (client_.has_outstanding()) {
      // A streamed request uses another backend connection, so it waits for the earlier replies.
      client_.parser.rewind();
      client_.session().hold(SessionPort::kBarrier);
      return 0;
    }
    return begin_stream(run, bytes);
  }
  const std::uint64_t known_bytes = run.size_bytes + run.streamed_bytes + base::kLineEndBytes;
  if (known_bytes > client_.options().gather_bytes_max) {
    return begin_discard(run, refuse_for_size(known_bytes));
  }
  if (client_.worker().budget.is_exhausted()) {
    client_.stats().memory_refusals.add(1);
    return begin_discard(run, RespParts::kMemoryError);
  }
  client_.parser.gather();
  return consume(bytes);
}

/// Returns true if the arguments received so far are enough to check and route the request.
bool RespReader::may_stream(const resp::RequestRun& run) {
  if (!client_.options().streams_values || !client_.login.is_authenticated() ||
      client_.is_in_multi() || run.args.size() < 2 ||
      client_.flags().mute != RespFlags::Mute::Off || client_.worker().budget.is_exhausted()) {
    return false;
  }
  const redis::Resolution found = look_up_command(client_.options(), run.args, run.arg_count);
  return found.state == redis::Resolution::State::Known &&
         found.command->routing == redis::Routing::SingleKey && found.command->first_key > 0 &&
         static_cast<std::size_t>(found.command->first_key) < run.args.size() &&
         redis::has_good_count(*found.command, run.arg_count) &&
         dispatcher_.permissions().may_begin(*found.command, run);
}

std::size_t RespReader::begin_stream(const resp::RequestRun& run, std::string_view bytes) {
  intake_ = Intake::Stream;
  streamed_left_ = run.streamed_bytes + base::kLineEndBytes;
  is_last_run_ = run.is_last();
  const redis::Command& command =
      *look_up_command(client_.options(), run.args, run.arg_count).command;
  client_.stats().resp.of(command.id).calls.add(1);
  if (client_.is_monitored()) [[unlikely]] {
    client_.request_log().monitor_streamed(command, run);
  }
  Call& call = client_.make_call(command.id);
  client_.keep_message_prefix(call, bytes.substr(0, run.size_bytes));
  BodyStream& body = client_.session().body();
  body.begin(call);
  const std::size_t size_bytes = run.size_bytes;
  const redis::Request request{.command = command,
                               .args = run.args,
                               .arg_count = run.arg_count,
                               .bytes = bytes.substr(0, size_bytes),
                               .version = client_.version(),
                               .database = client_.database()};
  if (observe::Sampler* const sampler = client_.host().sampler()) {
    sampler->observe(call, request, run.streamed_bytes);
  }
  if (client_.tracking != nullptr) [[unlikely]] {
    client_.tracking->on_request(call, request);
    client_.tracking->on_dispatched(command);
  }
  client_.target().send(call, request);
  body.on_head_sent();
  return size_bytes;
}

std::size_t RespReader::begin_discard(const resp::RequestRun& run, std::string_view refusal) {
  intake_ = Intake::Discard;
  refusal_ = refusal;
  if (replaced_ != nullptr) {
    replaced_->add_run(run);
  }
  streamed_left_ = run.streamed_bytes + base::kLineEndBytes;
  is_last_run_ = run.is_last();
  if (!is_last_run_) {
    client_.parser.skip();
  }
  return run.size_bytes;
}

/// Continues a request that has been consumed in part with its next run of arguments.
std::size_t RespReader::go_on(const resp::RequestRun& run, std::string_view bytes) {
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

std::size_t RespReader::take_streamed(std::string_view bytes) {
  const auto part = static_cast<std::size_t>(std::min<std::uint64_t>(streamed_left_, bytes.size()));
  streamed_left_ -= part;
  if (replaced_ != nullptr) {
    replaced_->add_piece(bytes.substr(0, part));
  }
  take_piece(bytes.substr(0, part), streamed_left_ == 0 && is_last_run_);
  return part;
}

/// Forwards or drops the next bytes of a request that has been consumed in part.
void RespReader::take_piece(std::string_view bytes, bool is_last) {
  if (std::exchange(intake_, is_last ? Intake::Whole : intake_) == Intake::Stream) {
    client_.session().body().pass(bytes, is_last);
  } else if (is_last && !refusal_.empty()) {
    client_.session().count_request();
    const std::string refusal = std::exchange(refusal_, {});
    if (replaced_ == nullptr || delete_replaced_keys()) {
      client_.reject(redis::unknown_command(), refusal);
    }
  }
}

void RespReader::drop_rest() {
  if (intake_ == Intake::Stream) {
    intake_ = Intake::Discard;
    refusal_.clear();
    if (!is_last_run_) {
      client_.parser.skip();
    }
  }
}

/// The start of the next request is unknown, so this sends an error and closes the connection.
std::size_t RespReader::on_parse_failure(const resp::ParseFailure& failure,
                                         std::size_t size_bytes) {
  client_.stats().parse_errors.add(1);
  if (intake_ == Intake::Stream) {
    client_.session().end();  // This reports the lost body to the target.
    return size_bytes;
  }
  std::string line;
  resp::append_error_line(failure, line);
  if (!line.empty()) {
    client_.session().answer_with(line, ReplyCode::ClientError);
  }
  client_.session().stop_input();
  return size_bytes;
}

bool RespReader::waits_for_pause(const resp::RequestRun& run) {
  ClientPause& pause = client_.worker().console->pause;
  const ClientPause::Mode mode = pause.mode(client_.loop().now());
  if (mode == ClientPause::Mode::Off || run.args.empty() || client_.session().is_draining()) {
    return false;
  }
  const redis::Resolution found = look_up_command(client_.options(), run.args, run.arg_count);
  if (run.args.size() == run.arg_count &&
      !check_name_and_arity(client_.options(), found, run.args, client_.host().scratch().text)) {
    return false;  // A server rejects a malformed command at once too.
  }
  const Command& command = *found.command;
  if (command.id == Id::ClientPause || command.id == Id::ClientUnpause) {
    return false;  // The pause must not block the commands that end it.
  }
  // A transaction that the backend queues is assumed to write.
  const bool is_exec_of_change = command.id == Id::Exec && client_.is_in_multi() &&
                                 (client_.transaction->is_queued_by_backend() ||
                                  std::ranges::any_of(client_.transaction->block().commands,
                                                      [](const redis::QueuedCommand& one) {
                                                        return may_change(*one.command);
                                                      }));
  if (mode == ClientPause::Mode::Writes && !may_change(command) && !is_exec_of_change) {
    return false;
  }
  client_.host().arm<&RespReader::end_pause>(pause_timer_, this,
                                             pause.end() - client_.loop().now());
  client_.session().hold(SessionPort::kPaused);
  return true;
}

}  // namespace kvferry::front
