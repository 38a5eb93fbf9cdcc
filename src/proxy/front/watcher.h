// Watcher writes the lines of log streams to a client that has sent `watch` or MONITOR. While the
// client does not read, the lines wait in a bounded feed.
//
// Lifetime: Its ProtocolClient owns it. The hub and the loop must outlive it.
// Threads:  It is used on one worker. The hub may notify it from any thread.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "core/watch/hub.h"
#include "proxy/front/reach.h"
#include "proxy/front/session_port.h"

namespace kvferry::front {

class Watcher {
 public:
  /// Runs and answers memcached's `watch <streams>`. Returns null if the command is refused.
  static std::unique_ptr<Watcher> start_watch(SessionPort& session, std::string_view streams);
  /// Starts MONITOR, which the caller answers. Returns null if no further watcher is possible.
  static std::unique_ptr<Watcher> start_monitor(SessionPort& session);
  ~Watcher();
  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;

  /// Leaves out the lines of pools beyond `reach`. Returns false if the watcher must end, because
  /// its streams cannot be told apart in this way.
  bool limit_to(const Reach& reach);

  /// Writes the lines that have arrived. If the session cannot take them now, it must call this
  /// again when its output has drained or its calls are answered.
  void deliver();

 private:
  enum class Kind : std::uint8_t { Watch, Monitor };

  static std::unique_ptr<Watcher> start(SessionPort& session, Kind kind, watch::StreamMask mask);
  Watcher(SessionPort& session, Kind kind) : session_(session), kind_(kind) {}
  std::string take_monitor_lines();

  SessionPort& session_;
  Kind kind_;
  std::shared_ptr<watch::Feed> feed_;
  /// Notifications share this, as they may arrive after the watcher is destroyed. It is null then.
  std::shared_ptr<Watcher*> self_ = std::make_shared<Watcher*>(this);
};

}  // namespace kvferry::front
