#include "ring/service/engine_call.h"

#include <string>

#include "core/base/printable.h"
#include "core/call/target.h"
#include "ring/dynomite/failure.h"

namespace kvferry::convergence {
namespace {

constexpr std::string_view kUnknownOutcomeText =
    "Dynomite: Failed to achieve Quorum; the write may or may not take effect";
constexpr std::string_view kFlushRefusedText =
    "kvferry: a flush needs a majority of the replicas; `kvferry ring status` shows which are down";

}  // namespace

void answer_client(call::Call& call, Operation::Kind kind, Outcome outcome, std::string_view reply,
                   bool is_redis) {
  const bool is_flush = kind == Operation::Kind::Flush;
  if (outcome == Outcome::Done && is_flush && reply.empty()) {
    call::answer(call, is_redis ? "+OK\r\n" : "OK\r\n", memcache::ReplyCode::Ok);
  } else if (outcome == Outcome::Done && reply.size() >= 2) {
    call::answer(
        call, reply,
        is_redis ? call::redis_reply_code(reply[0], reply[1]) : memcache::find_reply_code(reply));
  } else if (outcome == Outcome::NotExecuted || kind == Operation::Kind::Read) {
    const std::string cause = reply.empty() ? "" : "; " + base::printable(reply);
    ring::fail_call(
        call,
        std::string(is_flush && reply.empty() ? kFlushRefusedText : ring::kNoQuorumText) + cause,
        call::not_sent(call::FailureKind::Down), is_redis);
  } else {
    ring::fail_call(call, kUnknownOutcomeText, call::outcome_unknown(call::FailureKind::Timeout),
                    is_redis);
  }
}

}  // namespace kvferry::convergence
