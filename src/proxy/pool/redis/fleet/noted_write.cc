#include "proxy/pool/redis/fleet/noted_write.h"

#include <new>

namespace kvferry::pool {

using call::Call;
using call::Flow;

NotedWrite& NotedWrite::make(const PoolContext& context, RecentWrites& writes, std::uint32_t shard,
                             Call& parent) {
  fanout::Room room;
  char* const memory = fanout::acquire_room(context.loop.blocks(), sizeof(NotedWrite), room);
  auto& write = *new (memory) NotedWrite(context, writes, parent);
  write.room_ = room;
  write.ticket_ = writes.begin(parent.origin.client, shard);
  Call& child = context.calls.acquire_child(parent, write);
  child.command = parent.command;
  child.redis_command = parent.redis_command;
  child.reply_kind = parent.reply_kind;
  if (parent.body_source != nullptr) {
    child.body_source = &write;
  }
  write.child_ = &child;
  parent.source = &write;
  return write;
}

void NotedWrite::on_sent() {
  is_gone_ = nullptr;
  if (child_->body_sink != nullptr) {
    parent_.body_sink = this;
    parent_.body_waits = child_->body_waits;
  }
}

Flow NotedWrite::on_reply(Call& call, const call::ReplyPart& part) {
  Call& parent = parent_;
  parent.answerer = call.answerer;
  parent.is_half_done = call.is_half_done;
  if (part.is_last) {
    writes_.end(ticket_, context_.loop.now());
    context_.calls.release(call);
    parent.body_sink = nullptr;
    if (is_gone_ != nullptr) {
      *is_gone_ = true;
    }
    const fanout::Room room = room_;
    base::BlockPool& blocks = context_.loop.blocks();
    this->~NotedWrite();
    fanout::release_room(blocks, room, this);
  }
  return parent.sink->on_reply(parent, part);
}

void NotedWrite::on_blocked(Call& /*call*/) {
  parent_.sink->on_blocked(parent_);
}

Flow NotedWrite::on_body(Call& call, std::string_view bytes, bool is_last) {
  if (is_last) {
    call.body_sink = nullptr;
  }
  return child_->body_sink->on_body(*child_, bytes, is_last);
}

void NotedWrite::on_body_lost(Call& /*call*/) {
  child_->body_sink->on_body_lost(*child_);
}

void NotedWrite::resume_body(Call& /*call*/) {
  parent_.body_waits = false;
  parent_.body_source->resume_body(parent_);
}

void NotedWrite::discard_body(Call& /*call*/) {
  parent_.body_source->discard_body(parent_);
}

}  // namespace kvferry::pool
