// The commands that switch a client's tracking on and off, and that describe it.
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/protocol/resp/words.h"
#include "proxy/front/redis/resp_client.h"
#include "proxy/front/redis/tracking/resp_tracking.h"

namespace kvferry::front {

namespace {

std::int64_t shown_redirect(const TrackingMode& mode) {
  return mode.is_on ? static_cast<std::int64_t>(mode.redirect) : -1;
}

}  // namespace

const TrackingMode& RespClient::tracking_mode() const {
  static const TrackingMode kOff;
  return tracking_ == nullptr ? kOff : tracking_->mode();
}

void RespClient::client_tracking(Args args, resp::ReplyWriter& reply) {
  std::shared_ptr<ClientInfo> receiver;
  const auto client_exists = [&](std::uint64_t id) {
    receiver = worker().clients->find(id);
    return receiver != nullptr && reach().has(receiver->texts().pool);
  };
  TrackingMode mode = tracking_mode();
  const bool was_on = mode.is_on;
  std::string error = change_tracking_mode(args.subspan(2), client_exists, mode);
  if (error.empty() && mode.is_on && !was_on) {
    if (tracking_ == nullptr) {
      tracking_ = std::make_unique<Tracking>(*this);
    }
    error = tracking_->prepare(mode);
    if (error.empty() && tracking_->holds_for_start()) {
      is_put_off_ = true;
      return;
    }
  }
  if (error.empty() ? !mode.is_on : !was_on) {
    stop_tracking();
  } else if (error.empty()) {
    tracking_->set_mode(std::move(mode));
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

void RespClient::stop_tracking() {
  if (tracking_ != nullptr) {
    client_info_->edit_texts([](ClientInfo::Texts& texts) {
      texts.tracking_flags.clear();
      texts.redirect = -1;
    });
  }
  tracking_.reset();
}

void RespClient::client_caching(Args args, resp::ReplyWriter& reply) {
  const TrackingMode& mode = tracking_mode();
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
    tracking_->reverse_default();
    reply.simple("OK");
  }
}

void RespClient::client_get_redirect(resp::ReplyWriter& reply) {
  reply.integer(shown_redirect(tracking_mode()));
}

void RespClient::client_tracking_info(resp::ReplyWriter& reply) {
  const TrackingMode& mode = tracking_mode();
  const bool is_reversed = mode.is_on && tracking_->is_default_reversed();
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
  add_flag(mode.is_on && tracking_->is_redirect_broken(), "broken_redirect");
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

bool RespClient::is_tracking() const {
  return tracking_ != nullptr || client_info_->is_redirect_target();
}

void RespClient::check_again() {
  login_.access().set_free(false);
  client_info_->edit_texts([this](ClientInfo::Texts& texts) { texts.pool = service_.pool_name(); });
  if (script_rules_ != nullptr) {
    script_rules_->user_changes.reset();
  }
  if (tracking_ != nullptr) {
    tracking_->check_target();
  }
}

void RespClient::push_tracking_message(std::string_view message) {
  const bool is_over_limit = output_watch_ != nullptr && output_watch_->is_over;
  if (is_closed() || session_.stream_ == nullptr || is_over_limit) {
    return;
  }
  if (const std::size_t unread_bytes = session_.replies_.push(message);
      unread_bytes >= kOutputLimitBytesMin) {
    may_get_more(unread_bytes, /*is_pushed=*/true);
  }
}

}  // namespace kvferry::front
