#include "core/call/target.h"

#include <string>

#include "core/protocol/redis_commands/request.h"

namespace kvferry::call {

namespace {

constexpr Failure kUnsupported = not_sent(FailureKind::Rejected);

}  // namespace

void Target::send(Call& call, const memcache::Request& /*request*/) {
  fail(call, "SERVER_ERROR kvferry: this target does not serve memcached requests\r\n",
       kUnsupported);
}

void Target::send(Call& call, const redis::Request& /*request*/) {
  fail(call, "-ERR kvferry: this target does not serve Redis commands\r\n", kUnsupported);
}

void Target::execute(Call& call, const redis::Block& /*block*/) {
  fail(call, "-ERR kvferry: transactions are not available here\r\n", kUnsupported);
}

std::string_view Target::join(const redis::Request& /*request*/, BlockPlace& /*place*/) {
  return {};
}

RedisPinPtr Target::pin(Call& call, const redis::Request& request, PinUse /*use*/) {
  fail(call, "-ERR kvferry: '" + std::string(request.command.name) + "' is not available here\r\n",
       kUnsupported);
  return nullptr;
}

Explanation Target::explain(const redis::Request& /*request*/) {
  return {.keys = {}, .server = "a route", .reason = "the rules of its routes decide", .error = {}};
}

}  // namespace kvferry::call
