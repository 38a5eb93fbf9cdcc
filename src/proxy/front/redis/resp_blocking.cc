#include "proxy/front/redis/resp_blocking.h"

#include "core/call/reply_callbacks.h"
#include "proxy/front/redis/resp_connection.h"

namespace kvferry::front {

void RespBlocking::send(const redis::Request& request) {
  if (connection_.has_outstanding()) {
    connection_.put_off();
    return;
  }
  if (!connection_.can_afford(request.command)) {
    return;
  }
  call::Call& call = connection_.make_call_for(request);
  pin_ = connection_.target().pin(call, request, call::PinUse::Waiting);
  if (pin_ != nullptr) {
    call_ = &call;
    connection_.card().note_waiting(true);
    connection_.stats().clients_blocked.add(1);
    pin_->send(call, request);
    connection_.hold_later_requests();
  }
}

void RespBlocking::release() {
  if (call::Call* const call = std::exchange(call_, nullptr)) {
    call->origin.started = connection_.loop().now();  // Time spent blocked is not latency.
    connection_.card().note_waiting(false);
    connection_.stats().clients_blocked.sub(1);
    pin_.reset();
  }
}

void RespBlocking::unblock(call::Unblocking how, const std::shared_ptr<UnblockAnswer>& answer) {
  if (is_blocked()) {
    pin_->unblock(call::collect_reply(connection_.worker().calls, answer->reply->origin(),
                                      [answer](const call::WholeReply& reply) {
                                        answer->has_unblocked = reply.bytes == ":1\r\n";
                                      }),
                  how);
  }
}

}  // namespace kvferry::front
