#include "proxy/pool/mcp/mcp_remote.h"

#include <utility>

#include "core/base/check.h"
#include "core/call/tracer.h"
#include "proxy/pool/mcp/mcp_backends.h"
#include "proxy/pool/mcp/mcp_failure.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyOrigin;
using call::ReplyPart;

namespace {

/// Answers the calls that still wait. Scripts run meanwhile, and may destroy the McpRemote.
void take_replies(McpWaiting& waiting, const std::vector<McpRemoteReply>& replies) {
  for (const McpRemoteReply& reply : replies) {
    const auto found = waiting.calls.find(reply.id);
    if (found == waiting.calls.end()) {
      continue;
    }
    Call& call = *found->second;
    waiting.calls.erase(found);
    // Pass on the start of a truncated reply, because the sink of a multi-key or multi-request call
    // uses the part that has arrived.
    if (reply.is_cut) {
      call.sink->on_reply(
          call,
          ReplyPart{.bytes = reply.bytes, .code = reply.code, .is_first = true, .is_last = false});
    }
    call.sink->on_reply(call, ReplyPart{.bytes = reply.is_cut ? std::string_view{} : reply.bytes,
                                        .code = reply.code,
                                        .is_first = !reply.is_cut,
                                        .is_last = true,
                                        .is_broken = reply.is_cut,
                                        .origin = reply.origin,
                                        .failure = reply.failure});
  }
  if (waiting.remote != nullptr) {
    waiting.remote->on_replied();
  }
}

}  // namespace

McpRemote::McpRemote(Setup setup)
    : setup_(std::move(setup)),
      far_id_(setup_.far->next_id()),
      waiting_(std::make_shared<McpWaiting>()),
      flush_task_(net::Task::Callback::to<&McpRemote::flush>(this)) {
  waiting_->remote = this;
  setup_.far->post([id = far_id_, prefix = setup_.prefix, options = setup_.options,
                    home = setup_.home, waiting = waiting_](McpBackends& backends) {
    backends.attach_far_end(id, prefix, options, home, waiting);
  });
}

McpRemote::~McpRemote() {
  KVF_CHECK(waiting_->calls.empty());
  waiting_->remote = nullptr;
  setup_.far->post([id = far_id_](McpBackends& backends) { backends.detach_far_end(id); });
}

void McpRemote::forward(Call& call, std::string_view bytes) {
  call.answerer = &setup_.answerer;
  if (call.origin.trace != 0) [[unlikely]] {
    call::trace_call(call, call::Callee::Backend, setup_.answerer.place);
  }
  if (is_shut_) [[unlikely]] {
    answer_mcp_failure(call, call::not_sent(call::FailureKind::Draining));
    return;
  }
  const std::uint64_t id = ++last_id_;
  waiting_->calls.emplace(id, &call);
  outbox_.push_back(McpRemoteRequest{.id = id,
                                     .bytes = std::string(bytes),
                                     .client_fd = call.origin.client_fd,
                                     .reply_count = call.reply_count,
                                     .key_count = call.key_count,
                                     .command = call.command,
                                     .is_wide = call.is_wide});
  setup_.loop.defer(flush_task_);
}

void McpRemote::flush() {
  setup_.far->post([id = far_id_, requests = std::make_shared<std::vector<McpRemoteRequest>>(
                                      std::exchange(outbox_, {}))](McpBackends& backends) {
    if (McpFarEnd* end = backends.far_end(id)) {
      end->send(*requests);
    }
  });
}

void McpRemote::shut() {
  is_shut_ = true;
  flush_task_.cancel();
  // The outbox holds the newest requests, which the other worker has not seen.
  const std::uint64_t last_posted_id = last_id_ - outbox_.size();
  outbox_.clear();
  for (const auto& [id, call] : std::exchange(waiting_->calls, {})) {
    answer_mcp_failure(*call,
                       {.kind = call::FailureKind::Draining, .may_have_run = id <= last_posted_id});
  }
}

void McpRemote::on_replied() {
  if (on_drained_ && waiting_->calls.empty()) {
    on_drained_();
  }
}

McpFarEnd::McpFarEnd(Setup setup)
    : setup_(std::move(setup)), flush_task_(net::Task::Callback::to<&McpFarEnd::flush>(this)) {}

McpFarEnd::~McpFarEnd() {
  KVF_CHECK(is_drained());
  flush();
}

std::uint32_t McpFarEnd::take_slot() {
  if (free_.empty()) {
    slots_.emplace_back();
    return static_cast<std::uint32_t>(slots_.size() - 1);
  }
  const std::uint32_t slot = free_.back();
  free_.pop_back();
  return slot;
}

void McpFarEnd::send(const std::vector<McpRemoteRequest>& requests) {
  for (const McpRemoteRequest& request : requests) {
    const std::uint32_t slot = take_slot();
    slots_[slot].id = request.id;
    Call& call = setup_.calls.acquire();
    call.sink = this;
    call.origin.started = setup_.loop.now();
    call.origin.client_fd = request.client_fd;
    call.owner_index = slot;
    call.reply_count = request.reply_count;
    call.key_count = request.key_count;
    call.command = request.command;
    call.is_wide = request.is_wide;
    if (setup_.backend != nullptr) {
      setup_.backend->forward(call, request.bytes);
    } else {
      answer_mcp_failure(call, call::not_sent(call::FailureKind::Draining));
    }
  }
}

Flow McpFarEnd::on_reply(Call& call, const ReplyPart& part) {
  McpRemoteReply& reply = slots_[call.owner_index];
  reply.bytes += part.bytes;
  reply.code = part.code;
  if (!part.is_last) {
    return Flow::Continue;
  }
  reply.origin = part.origin;
  reply.failure = part.failure;
  if (part.is_broken) {
    reply.is_cut = call.is_wide || call.reply_count > 1;
    if (!reply.is_cut) {
      reply.bytes = kMcpFailureLine;
    }
    reply.origin = ReplyOrigin::Failure;
  }
  outbox_.push_back(std::exchange(reply, {}));
  free_.push_back(call.owner_index);
  setup_.calls.release(call);
  setup_.loop.defer(flush_task_);
  return Flow::Continue;
}

void McpFarEnd::flush() {
  flush_task_.cancel();
  if (outbox_.empty()) {
    return;
  }
  setup_.home->post(
      [waiting = setup_.waiting,
       replies = std::make_shared<std::vector<McpRemoteReply>>(std::exchange(outbox_, {}))](
          McpBackends& /*backends*/) { take_replies(*waiting, *replies); });
}

}  // namespace kvferry::pool
