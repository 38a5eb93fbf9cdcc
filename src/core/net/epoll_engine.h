// EpollEngine implements Loop with epoll, for kernels and containers without io_uring.
//
// It is level-triggered and calls no epoll_ctl() in the steady state. A connection's registration
// changes only when its output blocks, when it is paused, or when it ends.
//
// Threads: that of the loop. Any thread may call Loop::post() and Loop::stop().
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string_view>
#include <sys/epoll.h>
#include <vector>

#include "core/net/loop.h"
#include "core/net/socket.h"

namespace kvferry::net {

/// A member of the epoll set other than a stream. Its handle (a Listener or an FdWatch) owns it.
/// When the handle is destroyed, the engine keeps it until the end of the event-loop iteration.
class EpollSource {
 public:
  virtual ~EpollSource() = default;
  virtual void on_ready(std::uint32_t events) = 0;
};

class EpollEngine final : public Loop {
 public:
  /// `budget` is charged for buffers, and must outlive the loop.
  static base::Result<std::unique_ptr<Loop>> open(base::MemoryBudget& budget);
  ~EpollEngine() override;

  base::Result<std::unique_ptr<Listener>> listen(const Address& address,
                                                 const ListenOptions& options,
                                                 AcceptHandler& handler, int socket) override;
  base::Result<StreamPtr> dial(const Address& address, const ConnectOptions& options,
                               StreamHandler& handler) override;
  base::Result<std::unique_ptr<FdWatch>> watch_fd(int fd, unsigned events,
                                                  base::Delegate<void(unsigned)> callback) override;
  std::string_view engine_name() const noexcept override { return "epoll"; }

  // For listeners and watches.
  /// Returns false if epoll refuses `fd`. After remove_source(), pass `source` to bury().
  bool add_source(EpollSource& source, int fd, std::uint32_t events) noexcept;
  void remove_source(int fd) noexcept;
  /// Keeps `source` alive until no event of this iteration can refer to it.
  void bury(std::unique_ptr<EpollSource> source) { buried_.push_back(std::move(source)); }
  /// Takes over the new connection `fd`, and passes it to `handler` within this call.
  void accepted(int fd, AcceptHandler& handler);
  void adopt(int fd, AcceptHandler& handler) override;

 protected:
  std::size_t take_events(base::Millis sleep_max) override;
  void flush_stream(Stream& stream) override;
  void abandon(Stream& stream) noexcept override;

 private:
  static constexpr std::size_t kEventsPerTurn = 512;

  EpollEngine(base::MemoryBudget& budget, int wake_fd, int epoll_fd);

  void dispatch(const epoll_event& event);
  void on_stream_event(Stream& stream, std::uint32_t events);
  void finish_connect(Stream& stream);
  void on_hang_up(Stream& stream);
  void flush_tls(Stream& stream);
  /// Sends from `chain`, which is the stream's output or its encrypted form.
  void send_output(Stream& stream, base::ByteChain& chain);
  void update_registration(Stream& stream) noexcept;
  void unregister(Stream& stream) noexcept;

  Fd epoll_fd_;
  std::array<epoll_event, kEventsPerTurn> events_{};
  std::vector<std::unique_ptr<EpollSource>> buried_;
};

}  // namespace kvferry::net
