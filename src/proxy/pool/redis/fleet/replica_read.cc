#include "proxy/pool/redis/fleet/replica_read.h"

#include <new>
#include <string>

#include "core/protocol/redis_commands/block_requests.h"
#include "proxy/pool/redis/fleet/displacement.h"
#include "proxy/pool/redis/fleet/replica_reads.h"
#include "proxy/pool/redis/redirects/redirector.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using redis::Request;

namespace {

/// Makes the redirector track the client's next calls, whose replies then never pause their links.
/// A resent read may queue behind a later call of the same client, and would deadlock if the
/// session paused that call's reply to wait for the read.
void track_client(const ReplicaReads::Kept& kept, call::ClientId client) {
  if (kept.list().empty()) {
    return;
  }
  if (auto* const redirector = dynamic_cast<Redirector*>(kept.list().front()->setup().redirects)) {
    redirector->hold_next(client);
  }
}

}  // namespace

ReplicaRead::ReplicaRead(ReplicaReads& home, Call& parent)
    : home_(home),
      parent_(parent),
      resume_task_(net::Task::Callback::to<&ReplicaRead::place_anew>(this)) {}

void ReplicaRead::start(ReplicaReads& home, std::uint32_t shard, const ReadCandidate& candidate,
                        Call& parent, const Request& request) {
  const std::size_t size = request.bytes.size();
  fanout::Room room;
  char* const memory =
      fanout::acquire_room(home.context_.loop.blocks(), sizeof(ReplicaRead) + size, room);
  auto& read = *new (memory) ReplicaRead(home, parent);
  char* const bytes = memory + sizeof(ReplicaRead);
  request.bytes.copy(bytes, size);
  read.room_ = room;
  read.command_ = {.command = &request.command, .arg_count = request.arg_count, .size_bytes = size};
  read.request_ = {.commands = {&read.command_, 1},
                   .bytes = {bytes, size},
                   .version = request.version,
                   .database = request.database,
                   .client_id = request.client_id};
  read.shard_ = shard;
  read.server_ = candidate.server;
  read.generation_ = home.generation_;
  read.is_at_primary_ = candidate.server == shard;
  parent.source = &read;
  ++home.inflight_;
  home.send_to(candidate, read.make_child(), request);
}

Call& ReplicaRead::make_child() {
  child_ = &home_.context_.calls.acquire_child(parent_, *this);
  child_->command = parent_.command;
  child_->redis_command = parent_.redis_command;
  child_->reply_kind = parent_.reply_kind;
  return *child_;
}

bool ReplicaRead::fall_back(Call& failed, bool is_redirected) {
  if (has_fallen_back_ && !is_redirected) {
    return false;
  }
  // A new snapshot invalidates the server indexes, so the pool must place the request again.
  const bool is_outdated = !home_.is_current() || generation_ != home_.generation_;
  const bool needs_pool = is_redirected || is_outdated;
  const ReadCandidate* const next = needs_pool ? nullptr : home_.choose(shard_, parent_, server_);
  if (next == nullptr && !needs_pool) {
    return false;
  }
  has_fallen_back_ = true;
  is_at_primary_ = next == nullptr || next->server == shard_;
  home_.context_.calls.release(failed);
  make_child().origin.needs_primary = is_redirected;
  if (home_.is_current()) {
    send_again(next);
  } else {
    home_.context_.loop.defer(resume_task_);
  }
  return true;
}

void ReplicaRead::send_again(const ReadCandidate* next) {
  Call& call = *child_;
  track_client(home_.kept_, call.origin.client);
  // Use copies, because a reply that arrives at once destroys this object.
  const std::string bytes(request_.bytes);
  const redis::QueuedCommand command = command_;
  redis::Block block = request_;
  block.commands = {&command, 1};
  block.bytes = bytes;
  redis::for_each_request(block, [&home = home_, &call, next](const Request& request) {
    if (next != nullptr) {
      home.send_to(*next, call, request);
    } else {
      home.pool_.dispatch(call, request);
    }
    return true;
  });
}

Flow ReplicaRead::on_reply(Call& call, const call::ReplyPart& part) {
  if (part.is_first && part.is_last && memcache::is_error(part.code)) [[unlikely]] {
    const Displacement why = displacement_of(home_.kept_.options(), part.bytes);
    const bool is_redirected = why == Displacement::Redirected && !is_at_primary_;
    const bool cannot_serve = part.failure || why != Displacement::None;
    if (cannot_serve && fall_back(call, is_redirected)) {
      return Flow::Continue;
    }
  }
  Call& parent = parent_;
  parent.answerer = call.answerer;
  parent.is_half_done = call.is_half_done;
  if (part.is_last) {
    home_.context_.calls.release(call);
    --home_.inflight_;
    const fanout::Room room = room_;
    base::BlockPool& blocks = home_.context_.loop.blocks();
    this->~ReplicaRead();
    fanout::release_room(blocks, room, this);
  }
  return parent.sink->on_reply(parent, part);
}

void ReplicaRead::on_blocked(Call& /*call*/) {
  parent_.sink->on_blocked(parent_);
}

}  // namespace kvferry::pool
