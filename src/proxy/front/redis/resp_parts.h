// RespParts is a RespConnection together with the parts that hold its state. The classes that
// handle a request work on it, and RespClient derives from it.
//
// Threads: It is used on one worker.
#pragma once

#include <memory>
#include <string_view>

#include "core/protocol/resp/request_parser.h"
#include "proxy/front/redis/pipeline_window.h"
#include "proxy/front/redis/resp_blocking.h"
#include "proxy/front/redis/resp_connection.h"
#include "proxy/front/redis/resp_login.h"
#include "proxy/front/redis/resp_subscriber.h"
#include "proxy/front/redis/resp_transaction.h"
#include "proxy/front/redis/tracking/resp_tracking.h"

namespace kvferry::front {

struct RespParts : RespConnection {
  explicit RespParts(SessionPort& session) : RespConnection(session) {}

  /// Creates `transaction` if it is null.
  RespTransaction& make_transaction();
  bool is_in_multi() const { return transaction != nullptr && transaction->is_open(); }
  bool is_subscribed() const final { return subscriber != nullptr && subscriber->hears_any(); }
  /// Returns true if the client has tracking on, or receives the invalidations of another.
  bool is_tracking() const { return tracking != nullptr || client_info_->is_redirect_target(); }
  Reach reach() const {
    return host_.reach_of(login.is_passthrough() ? nullptr : &login.access().user());
  }
  void set_version(resp::Version version);

  /// Builds the request for a target. It is valid until the next call.
  redis::Request request_of(const redis::Command& command, Args args, std::string_view bytes);
  /// Counts a request that will not run, and fails the open transaction.
  void note_rejection(const redis::Command& command);
  void reject(const redis::Command& command, std::string_view error) final;

  resp::RequestParser parser{options().parser};
  RespLogin login{*this, parser};
  PipelineWindow window{worker().budget.limit_bytes()};
  RespBlocking blocking{*this};
  // These parts are made on first use, to keep an idle connection small.
  std::unique_ptr<RespTransaction> transaction;
  std::unique_ptr<RespSubscriber> subscriber;
  std::unique_ptr<RespTracking> tracking;
};

}  // namespace kvferry::front
