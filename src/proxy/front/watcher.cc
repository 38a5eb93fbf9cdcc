#include "proxy/front/watcher.h"

#include <chrono>
#include <limits>

#include "proxy/front/redis/console.h"
#include "proxy/front/redis/shown_request.h"

namespace kvferry::front {

using memcache::ReplyCode;

std::unique_ptr<Watcher> Watcher::start_watch(SessionPort& session, std::string_view streams) {
  const SessionHost& host = session.host();
  if (host.context().watch == nullptr || !host.options().allows_watch) {
    session.answer_with("CLIENT_ERROR watch commands not allowed\r\n", ReplyCode::ClientError);
    return nullptr;
  }
  if (session.is_pipelined()) {
    session.answer_with("ERROR cannot pipeline other commands before watch\r\n", ReplyCode::Error);
    return nullptr;
  }
  const auto mask = watch::find_streams(streams);
  if (!mask) {
    session.answer_with("ERROR\r\n", ReplyCode::Error);
    return nullptr;
  }
  auto watcher = start(session, Kind::Watch, *mask);
  if (watcher == nullptr) {
    session.answer_with("WATCHER_TOO_MANY log watcher limit reached\r\n", ReplyCode::Error);
    return nullptr;
  }
  if (!watcher->limit_to(host.reach_of(nullptr))) {
    session.answer_with(kOutOfReachLine, ReplyCode::ClientError);
    return nullptr;
  }
  session.skip_input(std::numeric_limits<std::uint64_t>::max());  // It serves no more requests.
  session.answer_with("OK\r\n", ReplyCode::Ok);
  return watcher;
}

std::unique_ptr<Watcher> Watcher::start_monitor(SessionPort& session) {
  if (session.host().context().watch == nullptr) {
    return nullptr;
  }
  return start(session, Kind::Monitor, mask_of(watch::Stream::RedisCommands));
}

std::unique_ptr<Watcher> Watcher::start(SessionPort& session, Kind kind, watch::StreamMask mask) {
  const ServiceContext& context = session.host().context();
  std::unique_ptr<Watcher> watcher(new Watcher(session, kind));
  watcher->feed_ = context.watch->subscribe(mask, [&loop = context.loop, self = watcher->self_] {
    loop.post([self] {
      if (*self != nullptr) {
        (*self)->deliver();
      }
    });
  });
  if (watcher->feed_ == nullptr) {
    return nullptr;
  }
  return watcher;
}

Watcher::~Watcher() {
  if (feed_ != nullptr) {
    session_.host().context().watch->unsubscribe(feed_);
  }
  *self_ = nullptr;
}

bool Watcher::limit_to(const Reach& reach) {
  session_.host().context().watch->set_sources(*feed_, reach.pools());
  return kind_ == Kind::Monitor || !(reach.lacks(kCacheName) || reach.lacks(kLuaName));
}

void Watcher::deliver() {
  if (!session_.is_open() || session_.stream().output_bytes() > kOutputWindowBytes) {
    return;
  }
  // A MONITOR client may send further commands, and a line must not land inside their replies.
  if (kind_ == Kind::Monitor && session_.hold_if_outstanding()) {
    return;
  }
  const std::string lines = kind_ == Kind::Monitor ? take_monitor_lines() : feed_->take();
  if (!lines.empty()) {
    session_.replies().write(lines);
  }
}

/// Reports lost lines in the format of a command, because clients of MONITOR can parse no other.
std::string Watcher::take_monitor_lines() {
  std::uint64_t lost = 0;
  std::string lines = feed_->take(lost);
  if (lost != 0) {
    Console& console = *session_.host().context().console;
    console.monitor_lines_lost.fetch_add(lost, std::memory_order_relaxed);
    const std::string count = std::to_string(lost);
    const std::string_view words[] = {"lines", "dropped", count};
    lines.insert(
        0, monitor_line(std::chrono::system_clock::now(), 0, "kvferry:0", ShownRequest(words)));
  }
  return lines;
}

}  // namespace kvferry::front
