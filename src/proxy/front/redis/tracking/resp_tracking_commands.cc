#include "proxy/front/redis/tracking/resp_tracking_commands.h"

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/protocol/resp/words.h"

namespace kvferry::front {

namespace {

std::int64_t shown_redirect(const TrackingMode& mode) {
  return mode.is_on ? static_cast<std::int64_t>(mode.redirect) : -1;
}

const TrackingMode& tracking_mode(const RespParts& client) {
  static const TrackingMode kOff;
  return client.tracking == nullptr ? kOff : client.tracking->mode();
}

}  // namespace

void client_tracking(RespParts& client, RespParts::Args args, resp::ReplyWriter& reply) {
  std::shared_ptr<ClientInfo> receiver;
  const auto client_exists = [&](std::uint64_t id) {
    receiver = client.worker().clients->find(id);
    return receiver != nullptr && client.reach().has(receiver->texts().pool);
  };
  TrackingMode mode = tracking_mode(client);
  const bool was_on = mode.is_on;
  std::string error = change_tracking_mode(args.subspan(2), client_exists, mode);
  if (error.empty() && mode.is_on && !was_on) {
    if (client.tracking == nullptr) {
      client.tracking = std::make_unique<RespTracking>(client, client.login, client.blocking);
    }
    error = client.tracking->prepare(mode);
    if (error.empty() && client.tracking->holds_for_start()) {
      client.flags().is_put_off = true;
      return;
    }
  }
  if (error.empty() ? !mode.is_on : !was_on) {
    client.tracking.reset();
  } else if (error.empty()) {
    client.tracking->set_mode(std::move(mode));
    if (receiver != nullptr) {
      receiver->note_redirect_target();
    }
  }
  if (error.empty()) {
    reply.simple("OK");
  } else {
    reply.error(error);
  }
}

void client_caching(RespParts& client, RespParts::Args args, resp::ReplyWriter& reply) {
  const TrackingMode& mode = tracking_mode(client);
  const bool is_yes = resp::is_word(args[2], "yes");
  if (!mode.is_on) {
    reply.error(
        "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or "
        "OPTOUT mode enabled");
  } else if (!is_yes && !resp::is_word(args[2], "no")) {
    reply.error("ERR syntax error");
  } else if (is_yes && !mode.is_opt_in) {
    reply.error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
  } else if (!is_yes && !mode.is_opt_out) {
    reply.error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
  } else {
    client.tracking->reverse_default();
    reply.simple("OK");
  }
}

void client_get_redirect(const RespParts& client, resp::ReplyWriter& reply) {
  reply.integer(shown_redirect(tracking_mode(client)));
}

void client_tracking_info(const RespParts& client, resp::ReplyWriter& reply) {
  const TrackingMode& mode = tracking_mode(client);
  const bool is_reversed = mode.is_on && client.tracking->is_default_reversed();
  std::vector<std::string_view> flags = {mode.is_on ? "on" : "off"};
  const auto add_flag = [&flags](bool is_set, std::string_view flag) {
    if (is_set) {
      flags.push_back(flag);
    }
  };
  add_flag(mode.is_broadcast, "bcast");
  add_flag(mode.is_opt_in, "optin");
  add_flag(mode.is_opt_in && is_reversed, "caching-yes");
  add_flag(mode.is_opt_out, "optout");
  add_flag(mode.is_opt_out && is_reversed, "caching-no");
  add_flag(mode.is_no_loop, "noloop");
  add_flag(mode.is_on && client.tracking->is_redirect_broken(), "broken_redirect");
  reply.map(3);
  reply.bulk("flags");
  reply.set(flags.size());
  for (const std::string_view flag : flags) {
    reply.bulk(flag);
  }
  reply.bulk("redirect");
  reply.integer(shown_redirect(mode));
  reply.bulk("prefixes");
  reply.array(mode.prefixes.size());
  for (const std::string& prefix : mode.prefixes) {
    reply.bulk(prefix);
  }
}

}  // namespace kvferry::front
