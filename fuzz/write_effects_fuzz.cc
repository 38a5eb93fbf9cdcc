// The effect of a replicated write: the input is a request, followed by any bytes as the first
// child's reply. What the other children get consists of whole commands, none of which blocks.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "fuzz/fuzz_support.h"
#include "proxy/route/replicas/recorded_script.h"
#include "proxy/route/replicas/redis_copy.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace redis = kvferry::redis;
  namespace request = kvferry::request;
  namespace route = kvferry::route;
  using kvferry::fuzz::require;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  require(route::has_recorder(route::with_recorder(bytes)) || bytes.starts_with("#!"));
  route::uses_chance(bytes);

  kvferry::resp::RequestParser parser({.stream_bytes_min = size + 1});
  const auto parsed = parser.parse(bytes);
  if (!parsed.is_done() || parsed.value().args.empty()) {
    return 0;
  }
  request::RouteCommand asked;
  asked.assign(parsed.value().args, {});
  if (!redis::has_good_count(asked.command(), static_cast<std::uint32_t>(asked.words().size()))) {
    return 0;
  }
  const route::KeyShare share{.percent = size % 2 == 0 ? 100U : 50U};
  route::RedisCopy copy(share);
  copy.add_effect(asked.ask(), bytes.substr(parsed.value().size_bytes));
  if (request::RouteCommand effect; copy.move_to(effect, asked.ask())) {
    const auto has_no_pop = [](const redis::Request& each) {
      return each.command.routing != redis::Routing::Blocked || !each.command.is_write();
    };
    const request::RedisCommandOrBlock ask = effect.ask();
    require(ask.request != nullptr ? has_no_pop(*ask.request)
                                   : redis::for_each_request(*ask.block, has_no_pop));
  }
  return 0;
}
