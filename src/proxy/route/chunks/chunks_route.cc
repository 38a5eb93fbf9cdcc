#include "proxy/route/chunks/chunks_route.h"

#include <optional>
#include <utility>

#include "core/base/check.h"
#include "core/base/number_text.h"
#include "proxy/route/chunks/chunk_lines.h"

namespace kvferry::route {

using memcache::Command;

ChunksRoute::ChunksRoute(const RouteSetup& setup, std::size_t chunk_bytes, std::uint64_t seed)
    : WaitingRoute(setup), chunk_bytes_(chunk_bytes), next_id_(seed) {
  KVF_CHECK(chunk_bytes != 0);
}

void ChunksRoute::serve(call::Call& call, const request::RedisCommandOrBlock& ask) {
  pass(call, ask, children().front());
}

void ChunksRoute::start(RouteRun& run) {
  const Command command = run.request().command();
  if (command == Command::Gat || command == Command::Gats ||
      (command == Command::Mg &&
       (run.request().find_flag('T').is_found || run.request().find_flag('C').is_found))) {
    run.hold(Followers::None);  // The reply may be an index, which takes further steps.
  }
  if (memcache::has_value(command)) {
    dispatch_store(run);
  } else if (command == Command::Mg) {
    dispatch_meta_get(run);
  } else if (command == Command::Touch) {
    make_holding_job(run).touch();
  } else {
    forward(run, run.request());
  }
}

void ChunksRoute::dispatch_store(RouteRun& run) {
  const memcache::Request& request = run.request().shown();
  const ChunkOptions options = chunk_options(request);
  if (options.extends) {
    make_holding_job(run).extend();
  } else if (request.value.size() > chunk_bytes_ || (options.client_flags & kChunkedFlag) != 0) {
    // A small value with that flag would be taken for an index, so it gets a real one.
    make_holding_job(run).store(chunk_bytes_, next_id_++);
  } else {
    forward(run, run.request());
  }
}

/// An mg that concerns the chunks needs the item's flags and value, to recognise and read an index.
void ChunksRoute::dispatch_meta_get(RouteRun& run) {
  const auto has = [&run](char letter) { return run.request().find_flag(letter).is_found; };
  const bool has_value = has('v');
  const bool has_flags = has('f');
  const bool concerns_chunks = has_value || has_flags || has('s') || has('T');
  if (!concerns_chunks || (has_value && has_flags)) {
    forward(run, run.request());
    return;
  }
  request::RouteRequest& wider = run.side_request();
  wider.borrow(run.request());
  if ((has_value || wider.add_flag('v', {}) == request::EditError::None) &&
      (has_flags || wider.add_flag('f', {}) == request::EditError::None)) {
    forward(run, wider);
  } else {
    on_job_done(run, kNoRoomForFlagsLine, call::not_sent(call::FailureKind::Rejected));
  }
}

void ChunksRoute::forward(RouteRun& run, request::RouteRequest& request) {
  run.context().enqueue(0, request);
  if (run.context().wait_for(0, std::nullopt)) {
    on_wait_over(run);
  }
}

void ChunksRoute::on_wait_over(RouteRun& run) {
  const request::RouteReply& reply = run.context().reply(0);
  if (const auto job = jobs_.find(&run); job != jobs_.end()) {
    job->second.resume();
  } else if (reply.has_value() && is_chunk_index(reply)) {
    make_job(run).read();
  } else if (reply.has_value() && run.context().request_of(0) != &run.request()) {
    answer_without_added_flags(run);
  } else if (run.request().command() == Command::Mg &&
             reply.wire_code() == memcache::ReplyCode::MetaHd &&
             run.context().request_of(0)->find_flag('v').is_found &&
             run.request().find_flag('C').is_found) {
    on_unchanged(run);
  } else {
    run.answer_with(0);
  }
}

void ChunksRoute::answer_without_added_flags(RouteRun& run) {
  // Answering may start another request, which must not find the buffer in use.
  std::string answer = std::exchange(spare_answer_, {});
  const request::RouteReply& reply = run.context().reply(0);
  const std::size_t bytes = reply.has_value()
                                ? reply.value_bytes()
                                : base::leading_number<std::size_t>(reply.find_flag('s').text);
  append_shown_line(run.request(), reply, {.client_flags = item_flags(reply), .value_bytes = bytes},
                    answer);
  if (wants_value(run.request())) {
    answer.append(reply.value_with_end());
  }
  host().hold();
  on_job_done(run, answer, {});
  if (answer.capacity() <= request::kReplyBytesKept) {
    answer.clear();
    spare_answer_ = std::move(answer);
  }
  host().let_go();
}

ChunkJob& ChunksRoute::make_job(RouteRun& run) {
  ChunkJobOwner& owner = *this;
  const auto [place, is_new] = jobs_.try_emplace(&run, setup(), run, owner);
  KVF_CHECK(is_new);
  return place->second;
}

ChunkJob& ChunksRoute::make_holding_job(RouteRun& run) {
  run.hold(Followers::None);
  return make_job(run);
}

/// The server has left out the value of an mg, because it has the CAS value in the flag C.
void ChunksRoute::on_unchanged(RouteRun& run) {
  for (const char letter : {'C', 'v'}) {
    run.request().replace_flag_token(letter, {});
  }
  if (is_chunk_index(run.context().reply(0))) {
    run.context().reopen(0);
    dispatch_meta_get(run);
  } else {
    answer_without_added_flags(run);
  }
}

void ChunksRoute::on_job_done(RouteRun& run, std::string_view answer, call::Failure failure) {
  RouteHost& keeper = host();
  keeper.hold();
  auto job = jobs_.extract(&run);  // It owns `answer`.
  if (answer.empty()) {
    run.answer_with(0);
  } else {
    run.answer_text(answer, memcache::find_reply_code(answer), failure);
  }
  job = {};
  keeper.let_go();
}

}  // namespace kvferry::route
