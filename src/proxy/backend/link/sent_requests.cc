#include "proxy/backend/link/sent_requests.h"

#include <utility>

#include "core/protocol/memcache/effect.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/resp/request_parser.h"

namespace kvferry::backend {

using base::Effect;
using call::Call;

namespace {

/// `bytes` are the request of `call` as it was written to the connection.
Effect effect_of_sent(Protocol protocol, const Call& call, std::string_view bytes) {
  if (protocol == Protocol::Memcached) {
    return memcache::effect_of(call.command, bytes);
  }
  const redis::Command& command = redis::command(call.redis_command);
  if (redis::is_always_read(command)) {
    return Effect::Read;
  }
  resp::RequestParser parser({.stream_bytes_min = bytes.size() + 1});
  const auto parsed = parser.parse(bytes);
  if (!parsed.is_done() || parsed.value().size_bytes != bytes.size()) {
    return Effect::Write;  // A call with several requests, such as ASKING and a write.
  }
  const auto args = parsed.value().args;
  return redis::effect_of({.command = command,
                           .args = args,
                           .arg_count = static_cast<std::uint32_t>(args.size()),
                           .bytes = bytes});
}

}  // namespace

std::string take_all(base::ByteChain& chain) {
  std::string bytes;
  bytes.reserve(chain.size());
  while (!chain.empty()) {
    const std::size_t size = chain.front().size();
    bytes += chain.front();
    chain.consume(size);
  }
  return bytes;
}

SentRequests::SentRequests(Protocol protocol, const Call* front, std::uint64_t begin,
                           std::string_view bytes) {
  for (const Call* call = front; call != nullptr; call = call->next_at_target) {
    const std::uint64_t size = call->written_to - std::exchange(begin, call->written_to);
    if (size > bytes.size()) {
      return;  // This request and the later ones were not sent completely.
    }
    effects_.push_back(effect_of_sent(protocol, *call, bytes.substr(0, size)));
    bytes.remove_prefix(size);
    if (effects_.back() != Effect::Read) {
      last_writes_[call->origin.client] = effects_.size();
    }
  }
}

Effect SentRequests::effect(std::size_t number, call::ClientId client) const {
  const auto write = last_writes_.find(client);
  const bool is_overtaken = write != last_writes_.end() && write->second > number + 1;
  return effects_[number] == Effect::Read && is_overtaken ? Effect::Write : effects_[number];
}

}  // namespace kvferry::backend
