// CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "front/cluster_face.h"
#include "front/redis_host.h"
#include "front/resp_client.h"
#include "front/resp_words.h"
#include "front/server_login.h"
#include "front/session.h"
#include "front/slot_scan.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/integer.h"

namespace kvferry::front {

using resp::ReplyWriter;

namespace {

constexpr std::string_view kNoInteger = "ERR value is not an integer or out of range";

bool is_slot(std::int64_t number) {
  return number >= 0 && number < std::int64_t{kClusterSlots};
}

}  // namespace

void RespClient::count_keys_in_slot(Args args, ReplyWriter& reply) {
  std::int64_t slot = 0;
  if (options().cluster == nullptr) {
    reply.error(kNoCluster);
  } else if (!resp::read_integer(args[2], slot)) {
    reply.error(kNoInteger);
  } else if (!is_slot(slot)) {
    reply.error("ERR Invalid slot");
  } else {
    scan_slot(args, static_cast<std::uint16_t>(slot), kSlotKeysMax,
              [](const std::vector<std::string>& keys) {
                return ":" + std::to_string(keys.size()) + "\r\n";
              });
  }
}

void RespClient::get_keys_in_slot(Args args, ReplyWriter& reply) {
  std::int64_t slot = 0;
  std::int64_t count = 0;
  if (options().cluster == nullptr) {
    reply.error(kNoCluster);
  } else if (!resp::read_integer(args[2], slot) || !resp::read_integer(args[3], count)) {
    reply.error(kNoInteger);
  } else if (!is_slot(slot) || count < 0) {
    reply.error("ERR Invalid slot or number of keys");
  } else {
    const auto keys_max = std::min<std::uint64_t>(static_cast<std::uint64_t>(count), kSlotKeysMax);
    scan_slot(args, static_cast<std::uint16_t>(slot), keys_max,
              [](const std::vector<std::string>& keys) {
                std::string text;
                ReplyWriter writer(resp::Version::Two, text);
                writer.array(keys.size());
                for (const std::string& key : keys) {
                  writer.bulk(key);
                }
                return text;
              });
  }
}

/// Where SCAN goes: to the pool of the client's user, looked up at each step, or where all go.
std::function<call::Target*()> RespClient::target_finder() const {
  const Service& service = session_.service_;
  if (server_login_ != nullptr) {
    return [login = server_login_->held()] { return &login->target(); };
  }
  if (own_target_ == nullptr) {
    return [&service] { return service.redis_target_; };
  }
  return [&service, pool = access_.user().additions().pool] {
    return service.context_.commands.redis_pool(pool);
  };
}

/// Requests behind it wait: each of these looks at all keys.
void RespClient::scan_slot(Args args, std::uint16_t slot, std::size_t keys_max,
                           std::function<std::string(const std::vector<std::string>&)> compose) {
  const Service& service = session_.service_;
  RedisHost* const host = service.context_.redis_host;
  const auto is_wanted = [host, slot](std::string_view key) {
    return host != nullptr && host->key_slot(key) == slot;
  };
  SlotScan::start({.loop = service.context_.loop,
                   .calls = service.context_.calls,
                   .target = target_finder(),
                   .database = database_,
                   .is_wanted = is_wanted,
                   .is_ending = [&service] { return service.is_draining(); },
                   .keys_max = keys_max,
                   .compose = std::move(compose)},
                  make_call(*redis::resolve(args).command));
  session_.hold(Session::kBarrier);
}

}  // namespace kvferry::front
