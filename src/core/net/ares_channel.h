// AresChannel: one c-ares channel on a loop. It reads /etc/resolv.conf only when it starts.
//
// Source:   RFC 6891 (EDNS) and RFC 7766 (DNS over TCP).
// Lifetime: the destructor drops pending lookups without a callback.
// Threads:  that of the loop.
#pragma once

#include <ares.h>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>

#include "core/base/result.h"
#include "core/net/loop.h"
#include "core/net/resolver.h"
#include "core/net/timer.h"

namespace kvferry::net {

/// The size of the UDP responses that a channel accepts. They pass unfragmented on any IPv6 path.
inline constexpr std::size_t kEdnsPayloadBytes = 1232;

/// Returns the error for a lookup of `name` that has ended with the c-ares status `status`.
base::Error lookup_error(const std::string& name, int status);

class AresChannel {
 public:
  enum class Transport : std::uint8_t { Udp, Tcp };

  struct Host {
    Resolution resolution;
    /// The name that the search list has selected. It is empty for an entry of the hosts file.
    std::string full_name;
  };
  using HostCallback = std::function<void(base::Result<Host>)>;
  /// `status` is that of c-ares. `response` is valid during the call, and only after a success.
  using ResponseCallback = std::function<void(int status, std::span<const unsigned char> response)>;

  /// `loop` must outlive the channel.
  explicit AresChannel(Loop& loop)
      : loop_(loop), timer_(Timer::Callback::to<&AresChannel::on_timer>(this)) {}
  ~AresChannel();
  AresChannel(const AresChannel&) = delete;
  AresChannel& operator=(const AresChannel&) = delete;

  /// It must succeed before the first lookup. A lookup's callback may run before that call returns.
  base::Result<void> start(const ResolverOptions& options, Transport transport);
  /// Looks up addresses in the hosts file and in DNS. One address family is enough for a success.
  void find_host(const std::string& host, std::uint16_t port, HostCallback callback);
  /// Asks for the records of `type`. The search list applies unless `name` ends with a dot.
  void query(const std::string& name, int type, ResponseCallback callback);
  /// Returns true if no lookup is in flight and no callback is running.
  bool is_idle() const { return depth_ == 0 && !timer_.is_armed(); }

 private:
  /// A socket of c-ares that the loop watches.
  struct Socket {
    AresChannel* channel;
    int fd;
    std::unique_ptr<FdWatch> watch;
    /// The call may destroy this object.
    void on_ready(unsigned events) const { channel->process(fd, events); }
  };
  struct HostQuery;

  static void on_socket_state(void* self, ares_socket_t fd, int readable, int writable);
  static void on_host(void* query_pointer, int status, int timeouts, ares_addrinfo* info);

  /// Runs `call`, which may start lookups and run their callbacks.
  template <typename Call>
  void call_ares(const Call& call) {
    ++depth_;
    call();
    --depth_;
    arm_timer();
  }
  std::string spelling_for_hosts_file(const std::string& host) const;
  void watch(int fd, bool readable, bool writable);
  void process(int fd, unsigned events);
  void on_timer();
  void arm_timer();

  Loop& loop_;
  Timer timer_;
  ares_channel channel_ = nullptr;
  bool is_library_open_ = false;
  bool is_starting_lookup_ = false;  // An answer that arrives now is from the hosts file.
  int depth_ = 0;                    // The calls into c-ares that are on the stack.
  std::map<int, std::unique_ptr<Socket>> sockets_;
};

}  // namespace kvferry::net
