// The settings of one listener, and what its worker lends to it.
//
// Threads: Each worker has its own copy of these values.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <string_view>

#include "core/acl/user_registry.h"
#include "core/base/callback.h"
#include "core/base/slab_pool.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/watch/hub.h"
#include "proxy/front/credentials.h"
#include "proxy/front/reach.h"
#include "proxy/front/resp_options.h"

namespace kvferry::front {

class ClientRegistry;
class Console;
class LaterReply;
class RedisHost;

/// Distinguishes ACL LOAD from ACL SAVE.
enum class UserFileTask : std::uint8_t { Load, Save };

/// Answers the commands that concern the process itself. Its methods are called on the worker.
class LocalCommands {
 public:
  /// Returns the version that clients are shown, as three numbers with dots.
  virtual std::string_view version() const = 0;
  /// Appends the complete reply to `stats <words>`, where `words` may be empty. Returns false if
  /// they are unknown.
  virtual bool stats(std::string_view words, std::string& out) = 0;
  /// Receives the complete reply to `stats`.
  using OnStats = base::Callback<void(std::string_view reply)>;
  /// Whether the reply to `stats <words>` needs figures of a ring's memcached servers.
  virtual bool needs_store_stats(std::string_view /*words*/) const { return false; }
  /// Replaces stats() if so. It calls `done` exactly once, possibly before it returns.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): the override keeps it
  virtual void ask_store_for_stats(std::string_view /*words*/, const call::Origin& /*origin*/,
                                   OnStats /*done*/) {}
  /// Reports that a memcached client's value is refused for its size. The reply must keep
  /// memcached's words, which clients compare, so only the log can name the limit.
  virtual void on_value_too_large(std::uint64_t /*value_bytes*/, std::uint64_t /*limit_bytes*/) {}
  /// Reports that the client on `fd` is refused because it uses the binary protocol.
  virtual void on_binary_client(int fd) = 0;
  /// Runs `verbosity <level>`.
  virtual void set_verbosity(unsigned level) = 0;
  /// Appends the reply to another of memcached's administration commands, or returns false if it is
  /// unknown. It is called only for listeners that allow administration.
  virtual bool administer(const memcache::Request& /*request*/, std::string& /*out*/) {
    return false;
  }
  /// Records that `client` has sent a command that changes the server. `via` names the protocol.
  virtual void on_admin_command(std::string_view /*via*/, std::string_view /*client*/,
                                std::string_view /*command*/) {}
  /// Returns this worker's Redis pool `name`, or null if there is none.
  virtual call::Target* redis_pool(const std::string& /*name*/) { return nullptr; }
  /// Loads or saves the ACL file, and sends the result to `reply`.
  virtual void run_user_file_task(UserFileTask /*task*/,
                                  const std::shared_ptr<LaterReply>& /*reply*/) {}

 protected:
  ~LocalCommands() = default;
};

/// The default of ServiceOptions::reply_buffer_bytes.
inline constexpr std::size_t kStashWindowBytes = std::size_t{1} << 20;

struct ServiceOptions {
  memcache::ParserLimits parser;
  /// The store behind the listener refuses a key and a value that exceed this together.
  std::uint64_t item_room_bytes = std::numeric_limits<std::uint64_t>::max();
  memcache::ErrorWords words = memcache::ErrorWords::Proxy;
  /// flush_all and similar commands go to the target. Otherwise they are refused with ERROR.
  bool allows_admin = false;
  /// flush_all goes to the target even without allows_admin.
  bool allows_flush = false;
  /// flush_all from a client on this machine goes to the target even without allows_admin.
  bool allows_local_flush = false;
  /// `quit` with arguments closes the connection, as in memcached 1.6. Otherwise it is an error, as
  /// memccapable expects.
  bool quits_with_words = false;
  /// The memcached protocols that are served. A client's first byte selects one, and a binary
  /// client gets an error if its protocol is off.
  bool serves_text = true;
  bool serves_binary = true;
  /// Clients may read the log streams (`watch`).
  bool allows_watch = false;
  /// These commands go to the target although they have no key.
  std::bitset<memcache::kCommandCount> hooked;
  /// The line of a storage command is validated before it is forwarded (TextClient::is_sound).
  bool judges_lines = true;
  /// Replaces a reply that broke off before any of it was sent.
  std::string_view cut_line = "SERVER_ERROR kvferry: connection to backend lost\r\n";
  /// A client's further requests wait while it has this many calls in flight.
  std::uint32_t inflight_max = 1024;
  /// See ValueWindow.
  bool has_value_window = false;
  /// At most this many requests of one client start in one event-loop iteration.
  std::uint32_t requests_per_turn = 320;
  /// A reply that waits behind earlier ones is buffered up to this size. Then its source is paused.
  std::size_t reply_buffer_bytes = kStashWindowBytes;
  /// A client that blocks a backend link by not reading is closed after this time.
  base::Millis stall_timeout{10000};
  /// See PausedReaders. A pool of servers needs none, because it can pause or refuse each reply.
  bool closes_paused_readers = true;
  /// The time allowed for the next kBodyProgressBytes of a streamed value. It also limits the wait
  /// for the next bytes of another large request, and of any request during a drain.
  base::Millis body_timeout{30000};
  /// After a change of role, a client is closed at this time even if replies are outstanding.
  base::Millis drain_timeout{30000};
  /// A client that sends no request for this long is closed. 0 disables the timeout.
  base::Seconds idle_timeout{0};
  /// A client of about this age is closed between two requests. 0 sets no limit.
  base::Millis max_age{0};
  /// TCP keepalive is enabled on client connections.
  bool has_keepalive = false;
  /// Null disables TLS. A change applies to new clients only.
  net::TlsContextPtr tls{};
  /// If this is set, clients must first log in with memcached's ASCII authentication.
  std::shared_ptr<const Credentials> credentials{};
  /// memcached clients are served only while the default user may do everything without a login.
  bool obeys_default_user = false;
  Entrance entrance{};
  /// It is null if all listeners of the process have the same entrance.
  std::shared_ptr<const GuardedPools> guarded_pools{};
  RespOptions resp{};
};

/// The resources that a worker lends to its services. All of them must outlive the services.
struct ServiceContext {
  net::Loop& loop;
  call::CallPool& calls;
  base::SlabPool& sessions;  // Its slots have session_bytes().
  base::MemoryBudget& budget;
  LocalCommands& commands;
  watch::Hub* watch = nullptr;  // Null if there are no log streams.
  // These three are required if Redis clients are served.
  ClientRegistry* clients = nullptr;
  acl::UserRegistry* users = nullptr;
  Console* console = nullptr;
  RedisHost* redis_host = nullptr;  // If null, Redis clients get little data on the process.
};

}  // namespace kvferry::front
