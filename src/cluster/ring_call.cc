#include "cluster/ring_call.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/prefetch.h"
#include "pool/request_bytes.h"
#include "protocol/redis_commands/command_table.h"
#include "route/redis_ask.h"

namespace kvferry::cluster {

using call::Call;
using call::Flow;
using call::ReplyOrigin;
using call::ReplyPart;

namespace {

/// Replies that have grown beyond this are given back.
constexpr std::size_t kReplyBytesKept = std::size_t{4} * 1024;

constexpr std::string_view kTooLargeText =
    "kvferry: copies of a reply above 64 MiB are not compared; read it at DC_ONE";

/// Why `replica` has not answered; `text` is what is said instead.
Failure failure_of(const Replica& replica, std::string_view text) {
  if (replica.is_own) {
    return Failure::NoStore;
  }
  for (const Failure failure : {Failure::NotConnected, Failure::Down}) {
    if (text.find(text_of(failure)) != std::string_view::npos) {
      return failure;
    }
  }
  return Failure::Lost;
}

}  // namespace

void RingCall::start(Call& parent, const redis::Request& request, const Quorum::Terms& terms,
                     std::span<const Replica> replicas) {
  is_redis_ = true;
  // The names of commands that only a server knows do not last.
  span_.command = request.command.id < redis::command_count()
                      ? redis::command(request.command.id).name
                      : "other";
  begin(parent, route::RedisAsk(request), terms, replicas);
}

void RingCall::start(Call& parent, const memcache::Request& request, const Quorum::Terms& terms,
                     std::span<const Replica> replicas) {
  span_.command = memcache::command_name(request.command);
  is_redis_ = false;
  if (!pool::must_unmute(request)) [[likely]] {
    begin(parent, request, terms, replicas);
    return;
  }
  // A route's way to make servers answer is not for nodes of the C implementation: they want to
  // know each word.
  std::string scratch;
  const std::string_view bytes = pool::unmute(request, scratch);
  const std::size_t line_bytes = bytes.find('\n') + 1;
  if (!held_request().assign(bytes.substr(0, line_bytes), bytes.substr(line_bytes))) {
    request_->borrow(request);  // Whatever a client has written must not end the node.
  }
  begin(parent, request_->wire(), terms, replicas);
}

/// Most requests need none, so it lies apart.
route::RouteRequest& RingCall::held_request() {
  if (request_ == nullptr) {
    request_ = std::make_unique<route::RouteRequest>();
  }
  holds_request_ = true;
  return *request_;
}

template <typename Request>
void RingCall::begin(Call& parent, const Request& request, const Quorum::Terms& terms,
                     std::span<const Replica> replicas) {
  parent_ = &parent;
  span_.session = parent.lane;
  span_.started = parent.started;
  replicas_.assign(replicas.begin(), replicas.end());
  replies_.resize(std::max(replies_.size(), replicas.size()));
  is_write_ = terms.is_write;
  is_single_ = terms.level == Consistency::DcOne && !terms.is_write;
  quorum_.begin(terms, replicas_);
  is_asking_ = true;
  while (const std::optional<Quorum::Ask> ask = quorum_.next_ask()) {
    send(*ask, replicas_[ask->replica], request);
  }
  is_asking_ = false;
  // Somebody may have to be asked in the place of another.
  const bool may_ask_again =
      is_single_ ? terms.fails_over
                 : is_write_ && replicas_.front().datacenter != replicas_.back().datacenter;
  if (may_ask_again && !quorum_.is_over()) {
    if (!holds_request_) {
      held_request().borrow(request);
    }
    request_->keep();
  }
  proceed();
}

/// Asks whom the quorum wants asked by now, answers when it has decided. This may be in use for
/// another request when it returns.
void RingCall::proceed() {
  if (is_asking_) {
    return;
  }
  ask_stand_ins();
  const bool is_over = quorum_.is_over();
  if (parent_ != nullptr && quorum_.answer() && passing_ == nullptr) {
    answer_parent();
  }
  // What the parent's sink does may not end this one: it is nobody's before on_over().
  if (is_over) {
    divergent_count_ = is_single_ ? 0 : quorum_.divergent_count();
    home_.nodes().on_decided({.span = span_, .quorum = quorum_, .replicas = replicas_});
    if (std::exchange(holds_request_, false)) {
      (*request_).reset();
    }
    for (std::string& reply : replies_) {
      reply.clear();
      if (reply.capacity() > kReplyBytesKept) {
        std::string().swap(reply);
      }
    }
    home_.on_over(*this);
  }
}

void RingCall::ask_stand_ins() {
  is_asking_ = true;
  while (const std::optional<Quorum::Ask> ask = quorum_.next_ask()) {
    KVF_DCHECK(holds_request_);
    if (is_redis_) {
      send(*ask, replicas_[ask->replica], request_->redis()->ask());
    } else {
      send(*ask, replicas_[ask->replica], request_->wire());
    }
  }
  is_asking_ = false;
}

Call& RingCall::make_call(std::uint32_t replica) {
  Call& call = home_.calls().acquire();
  call.sink = this;
  call.owner_index = replica;
  // A stand-in may be asked when the parent is gone.
  call.started = span_.started;
  call.lane = span_.session;
  if (parent_ != nullptr) {
    call.client_fd = parent_->client_fd;
  }
  return call;
}

void RingCall::send(const Quorum::Ask& ask, const Replica& replica,
                    const route::RedisAsk& request) {
  Call& call = make_call(ask.replica);
  call.redis_command = request.command().id;
  request.send(call, home_.nodes().target(replica.node, ask.is_forward));
}

void RingCall::send(const Quorum::Ask& ask, const Replica& replica,
                    const memcache::Request& request) {
  Call& call = make_call(ask.replica);
  if (replica.has_stored) {
    call::answer(call, kStoredLine, memcache::find_reply_code(kStoredLine));
    return;
  }
  call.command = request.command;
  call.reply_kind = memcache::reply_kind_of(call.command);
  home_.nodes().memcache_target(replica.node, ask.is_forward).send(call, request);
}

/// Whether the reply that begins with `part` is the answer, whatever follows.
bool RingCall::may_pass(const ReplyPart& part) const {
  return is_single_ && parent_ != nullptr && part.is_first && !part.is_last &&
         !memcache::is_error(part.code);
}

Flow RingCall::pass(Call& call, const ReplyPart& part) {
  const Flow flow = parent_->sink->on_reply(*parent_, part);
  if (part.is_last) {
    const std::uint32_t replica = call.owner_index;
    parent_ = nullptr;
    passing_ = nullptr;
    home_.calls().release(call);
    quorum_.on_reply(replica, Quorum::Word::Value, "+");
    proceed();
  }
  return flow;
}

Flow RingCall::on_reply(Call& call, const ReplyPart& part) {
  if (passing_ == &call) {
    return pass(call, part);
  }
  if (may_pass(part)) {
    passing_ = &call;
    parent_->source = this;
    return pass(call, part);
  }
  const std::uint32_t replica = call.owner_index;
  std::string& reply = replies_[replica];
  if (reply.size() <= kRingReplyBytesMax || is_single_) {
    reply += part.bytes;
  }
  if (part.is_last) {
    home_.calls().release(call);
    learn(replica, part, reply);
    proceed();
  }
  return Flow::Continue;
}

void RingCall::learn(std::uint32_t replica, const ReplyPart& part, std::string_view bytes) {
  if (part.origin == ReplyOrigin::Failure || part.is_broken) {
    quorum_.on_failure(replica, failure_of(replicas_[replica], bytes));
    return;
  }
  Quorum::Word word = Quorum::Word::Value;
  if (bytes.size() > kRingReplyBytesMax && !is_single_) [[unlikely]] {
    word = Quorum::Word::Error;
    bytes = replies_[replica] =
        is_redis_ ? redis_error(kTooLargeText) : memcache_error(kTooLargeText);
  } else if (memcache::is_error(part.code)) {
    word = !replicas_[replica].is_own && is_word_of_ring(bytes) ? Quorum::Word::Declined
                                                                : Quorum::Word::Error;
  } else if (quorum_.terms().ignores_values) {
    bytes = "+OK\r\n";
  }
  quorum_.on_reply(replica, word, bytes);
}

void RingCall::answer_parent() {
  Call& parent = *std::exchange(parent_, nullptr);
  // NOLINTNEXTLINE(bugprone-unchecked-optional-access): see proceed()
  const Quorum::Answer& answer = *quorum_.answer();
  if (!answer.reply.empty()) {
    call::answer(parent, answer.reply,
                 is_redis_ ? call::redis_reply_code(answer.reply[0], answer.reply[1])
                           : memcache::find_reply_code(answer.reply));
    return;
  }
  const std::string line =
      is_redis_ ? redis_error(answer.error_text()) : memcache_error(answer.error_text());
  parent.sink->on_reply(parent, ReplyPart{.bytes = line,
                                          .code = memcache::ReplyCode::ServerError,
                                          .is_first = true,
                                          .is_last = true,
                                          .origin = ReplyOrigin::Failure});
}

void RingCall::prefetch(const Call& /*call*/) const {
  quorum_.prefetch();
  base::prefetch(replies_.data(), replies_.size() * sizeof(std::string));
  base::prefetch(parent_, offsetof(Call, brief));
}

void RingCall::resume(Call& /*call*/) {
  KVF_DCHECK(passing_ != nullptr);
  passing_->source->resume(*passing_);
}

void RingCall::discard(Call& /*call*/) {
  KVF_DCHECK(passing_ != nullptr);
  passing_->source->discard(*passing_);
}

}  // namespace kvferry::cluster
