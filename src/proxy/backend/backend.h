// Backend: one worker's links to one server of a pool. ServerState has its settings and its health.
//
// Shared links carry everything except streamed requests. A session always uses the same one, so
// its requests run in order. When a client that does not read blocks a shared link, a new link
// replaces it, and only sessions with outstanding calls stay on the old one.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "proxy/backend/link/link.h"
#include "proxy/backend/server_state.h"
#include "proxy/backend/upload_lanes.h"

namespace kvferry::backend {

class Backend;

/// Receives the error replies of a Redis server that parse_redirect() recognises.
class RedirectHandler {
 public:
  /// See LinkHost::on_error_reply().
  virtual void on_redirect(Backend& backend, call::Call& call, std::string_view error) = 0;

 protected:
  ~RedirectHandler() = default;
};

class Backend final : public ServerState {
 public:
  /// `loop` and `events` must outlive the backend.
  Backend(Setup setup, net::Loop& loop, PoolEvents& events, std::uint64_t random_seed);

  /// Sends a whole request, or fails `call` with the reason.
  /// It copies `bytes`. `call` must live until its last reply part, which may come before this
  /// returns.
  void forward(call::Call& call, std::string_view bytes);
  /// Returns the link for `call`, or null with the reason in `why`. The caller continues with
  /// Link::write() and Link::commit().
  Link* admit(const call::Call& call, Failure& why);
  /// Starts a streamed request by sending `line`. The body follows through call.body_sink.
  void start_upload(call::Call& call, std::string_view line) { uploads_.start(call, line); }

  /// Applies a new setup. Links to an old address drain, and the number of links is adjusted.
  void configure(Setup setup);
  /// Whether `now` needs different connections than `before`.
  static bool has_moved(const Setup& before, const Setup& now);
  /// Opens the shared links ahead of the first call.
  void preconnect();
  /// Starts draining a backend that has left its pool. is_drained() reports the end.
  void retire();
  /// Fails all outstanding calls.
  void shut();
  /// The server is no longer a primary: see Link::stop_sending(). Later calls get new links.
  void stop_sending();
  /// Calls `use(Link&)` for each link, which must not send or answer calls.
  template <typename Use>
  void for_each_link(Use use) const {
    for (const Links* links : {&aside_, &links_, &uploads_.links()}) {
      for (const auto& link : *links) {
        use(*link);
      }
    }
  }
  bool is_drained() const;
  /// Closes the connections without outstanding calls. The next call reconnects.
  void rest();
  /// Samples the queues and finds idle links. The owner must call it about once a second.
  void run_maintenance();
  /// Returns the bytes that wait to be sent.
  QueueSample queues() const;
  struct Load {
    std::size_t links = 0;  // Connected ones.
    std::size_t inflight = 0;
  };
  Load load() const;

  // LinkHost
  void on_error_reply(call::Call& call, std::string_view error) override;
  void on_link_stalled(Link& link) override;
  void ask_again(call::Call& call, std::string_view request) override;
  void on_link_empty(Link& link) override;

 private:
  Link& link_for(const call::Call& call);
  /// The link that calls of `client` go to when none of them is outstanding.
  Link& usual_link(call::ClientId client) const {
    return *links_[links_.size() == 1 ? 0 : call::lane_of(client) % links_.size()];
  }
  void set_aside(std::unique_ptr<Link>& link);
  void renumber_links();
  void retire_empty_aside();
  void reap();

  Links links_;
  UploadLanes uploads_{*this, loop_};
  Links aside_;          // Stalled, retired or renumbered links, until they have drained.
  net::Task reap_task_;  // Destroys links and starts waiting uploads outside link callbacks.
};

}  // namespace kvferry::backend
