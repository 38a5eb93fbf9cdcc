#include "proxy/front/takeover.h"

#include <utility>

#include "proxy/front/session.h"

namespace kvferry::front {

using takeover::ClientProtocol;
using takeover::ClientState;

namespace {

enum class TakeoverReadiness : std::uint8_t { Unsettled, Stays, Movable };

TakeoverReadiness readiness_of(const Session::Activity& activity) {
  if (activity.awaits_replies) {
    return TakeoverReadiness::Unsettled;
  }
  if (!activity.is_open) {
    return TakeoverReadiness::Stays;
  }
  if (activity.is_mid_exchange) {
    return TakeoverReadiness::Unsettled;
  }
  if (activity.is_tied_to_process) {
    return TakeoverReadiness::Stays;
  }
  return activity.is_stream_at_rest ? TakeoverReadiness::Movable : TakeoverReadiness::Unsettled;
}

/// The next process may have another configuration than the one that accepted the client.
bool is_protocol_served(const ServiceOptions& options, ClientProtocol protocol) {
  switch (protocol) {
    case ClientProtocol::Unknown:
      return true;
    case ClientProtocol::MemcacheText:
      return options.serves_text;
    case ClientProtocol::MemcacheBinary:
      return options.serves_binary;
    case ClientProtocol::Resp2:
    case ClientProtocol::Resp3:
      // Redis clients cannot log in with memcached's credentials.
      return options.resp.is_served && options.credentials == nullptr;
  }
  return false;
}

}  // namespace

bool Takeover::pause() {
  bool is_settled = true;
  visit_sessions(sessions_, [&](Session& session) {
    session.pause_input();
    is_settled = is_settled && readiness_of(session.activity()) != TakeoverReadiness::Unsettled;
  });
  return is_settled;
}

bool Takeover::park_blocked() {
  bool are_parked = true;
  visit_sessions(sessions_,
                 [&](Session& session) { are_parked = session.park_blocked() && are_parked; });
  return are_parked;
}

void Takeover::resume() {
  exported_.clear();
  visit_sessions(sessions_, [](Session& session) { session.resume(); });
}

void Takeover::export_clients(const std::function<void(int fd, ClientState state)>& take) {
  visit_sessions(sessions_, [&](Session& session) {
    if (readiness_of(session.activity()) != TakeoverReadiness::Movable) {
      return;
    }
    ClientState state = session.export_state();
    if (state.input.size() <= takeover::kClientInputBytesMax) {
      take(session.stream().fd(), std::move(state));
      exported_.push_back(&session);
    }
  });
}

void Takeover::close_exported() {
  for (Session* const session : std::exchange(exported_, {})) {
    session->abort("normal");
  }
}

void Takeover::end_sessions() {
  visit_sessions(sessions_, [](Session& session) {
    const Session::Activity activity = session.activity();
    if (activity.awaits_replies || activity.is_in_body) {
      session.abort("shutdown");
    } else {
      session.end();
    }
  });
}

bool Takeover::adopt(int fd, const ClientState& state) {
  const Session* const newest = sessions_.back();
  host_.loop().adopt(fd, acceptor_);
  Session* const session = sessions_.back();
  if (session == newest || !session->is_open()) {
    return false;  // A limit on connections has rejected it.
  }
  if (!is_protocol_served(host_.options(), state.protocol) || !session->import_state(state)) {
    session->abort();
    return false;
  }
  return true;
}

}  // namespace kvferry::front
