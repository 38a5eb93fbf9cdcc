// UploadLanes holds a Backend's exclusive links, each of which carries one streamed request at a
// time. A request that finds all of them busy waits for one.
//
// Threads: one worker.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "proxy/backend/link/link.h"
#include "proxy/backend/server_state.h"

namespace kvferry::backend {

/// How many links for streamed requests are kept while idle.
inline constexpr std::size_t kUploadLinksIdleMax = 1;
/// How long a streamed request waits for a link when its pool has no timeout.
inline constexpr base::Millis kUploadWaitMax{10000};
/// While a streamed request waits for a link, a client that holds one may be silent for this long,
/// or for half of the pool's timeout if that is less. Then its link goes to the waiting request.
inline constexpr base::Millis kUploadSilenceMax{1000};

using Links = std::vector<std::unique_ptr<Link>>;

class UploadLanes final : public call::BodySink {
 public:
  UploadLanes(ServerState& server, net::Loop& loop)
      : server_(server),
        loop_(loop),
        wait_timer_(net::Timer::Callback::to<&UploadLanes::on_wait_timer>(this)) {}
  ~UploadLanes() { KVF_CHECK(waiting_.empty()); }

  /// See Backend::start_upload().
  void start(call::Call& call, std::string_view line);
  /// Destroys the links that are retired or spare, and gives free ones to waiting requests. It must
  /// not run within a link's callback.
  void reap();
  void refuse_waiting();
  bool has_waiting() const { return !waiting_.empty(); }
  const Links& links() const { return links_; }

  // call::BodySink, for calls that wait for a link.
  call::Flow on_body(call::Call& call, std::string_view bytes, bool is_last) override;
  void on_body_lost(call::Call& call) override;

 private:
  Link* free_link();
  /// Returns false after refusing `call`, which then no longer exists.
  bool admit(Link& link, call::Call& call);
  void begin(Link& link, call::Call& call, std::string_view line);
  void start_waiting();
  void refuse(call::Call& call, const Failure& failure);
  void on_wait_timer();
  void arm_wait_timer();
  base::Millis silence_max() const;
  base::Millis wait_max() const { return server_.options().timeout.value_or(kUploadWaitMax); }

  ServerState& server_;
  net::Loop& loop_;
  Links links_;
  CallFifo waiting_;  // Their lines are in Call::stash.
  net::Timer wait_timer_;
};

}  // namespace kvferry::backend
