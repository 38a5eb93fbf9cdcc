#include "net/resolver.h"

#include <algorithm>
#include <ares.h>
#include <arpa/nameser.h>
#include <limits>
#include <map>
#include <netinet/in.h>
#include <poll.h>
#include <string_view>
#include <sys/stat.h>
#include <sys/time.h>
#include <tuple>
#include <utility>

#include "net/loop.h"
#include "net/srv_answer.h"

namespace kvferry::net {
namespace {

using base::Error;
using base::ErrorCode;
using base::Result;

ErrorCode code_of(int status) noexcept {
  switch (status) {
    case ARES_ENOTFOUND:
    case ARES_ENODATA:
    case ARES_EBADNAME:
      return ErrorCode::NotFound;
    case ARES_ETIMEOUT:
      return ErrorCode::TimedOut;
    case ARES_EREFUSED:
    case ARES_ECONNREFUSED:
      return ErrorCode::Refused;
    default:
      return ErrorCode::System;
  }
}

Error lookup_error(const std::string& name, int status) {
  return {code_of(status), "cannot resolve \"" + name + "\": " + ares_strerror(status)};
}

Address with_port(const ares_addrinfo_node& node, std::uint16_t port) {
  sockaddr_storage storage{};
  const auto* bytes = reinterpret_cast<const char*>(node.ai_addr);
  std::copy_n(bytes, std::min<std::size_t>(node.ai_addrlen, sizeof(storage)),
              reinterpret_cast<char*>(&storage));
  if (node.ai_family == AF_INET6) {
    reinterpret_cast<sockaddr_in6*>(&storage)->sin6_port = htons(port);
  } else {
    reinterpret_cast<sockaddr_in*>(&storage)->sin_port = htons(port);
  }
  return {reinterpret_cast<const sockaddr*>(&storage), node.ai_addrlen};
}

Result<Resolution> resolution_of(const ares_addrinfo& info, std::uint16_t port, bool has_ttl) {
  Resolution resolution;
  int ttl = std::numeric_limits<int>::max();
  for (const int family : {AF_INET, AF_INET6}) {
    for (const auto* node = info.nodes; node != nullptr; node = node->ai_next) {
      if (node->ai_family == family) {
        resolution.addresses.push_back(with_port(*node, port));
        ttl = std::min(ttl, node->ai_ttl);
      }
    }
  }
  if (resolution.addresses.empty()) {
    return Error(ErrorCode::NotFound, "the name has no address");
  }
  for (const auto* alias = info.cnames; alias != nullptr; alias = alias->next) {
    // An entry without an alias only holds the canonical name, and is not a record.
    if (alias->alias != nullptr) {
      ttl = std::min(ttl, alias->ttl);
    }
  }
  if (has_ttl) {
    resolution.ttl = base::Seconds(std::max(ttl, 0));
  }
  return resolution;
}

/// Identifies one version of the resolver's configuration file. A missing file has zeros.
using ResolvConfVersion = std::tuple<dev_t, ino_t, off_t, std::int64_t, std::int64_t>;

ResolvConfVersion resolv_conf_version() {
  struct stat file{};
  if (::stat("/etc/resolv.conf", &file) != 0) {
    return {};
  }
  return {file.st_dev, file.st_ino, file.st_size, file.st_mtim.tv_sec, file.st_mtim.tv_nsec};
}

struct TxtQuery {
  std::string name;
  Resolver::TxtCallback callback;
};

void on_txt_answer(void* query_pointer, int status, int /*timeouts*/, unsigned char* answer,
                   int size) {
  const std::unique_ptr<TxtQuery> query(static_cast<TxtQuery*>(query_pointer));
  if (status == ARES_EDESTRUCTION || status == ARES_ECANCELLED) {
    return;
  }
  ares_txt_ext* parts = nullptr;
  if (status == ARES_SUCCESS) {
    status = ares_parse_txt_reply_ext(answer, size, &parts);
  }
  if (parts == nullptr) {
    query->callback(lookup_error(query->name, status == ARES_SUCCESS ? ARES_ENODATA : status));
    return;
  }
  TxtRecords records;
  for (const ares_txt_ext* part = parts; part != nullptr; part = part->next) {
    if (part->record_start != 0 || records.empty()) {
      records.emplace_back();
    }
    records.back().emplace_back(reinterpret_cast<const char*>(part->txt), part->length);
  }
  ares_free_data(parts);
  query->callback(std::move(records));
}

struct SrvQuery {
  std::string name;
  Resolver::SrvCallback callback;
};

void on_srv_answer(void* query_pointer, int status, int /*timeouts*/, unsigned char* answer,
                   int size) {
  const std::unique_ptr<SrvQuery> query(static_cast<SrvQuery*>(query_pointer));
  if (status == ARES_EDESTRUCTION || status == ARES_ECANCELLED) {
    return;
  }
  if (status != ARES_SUCCESS) {
    query->callback(lookup_error(query->name, status));
    return;
  }
  auto parsed = parse_srv_answer({answer, static_cast<std::size_t>(size)});
  if (!parsed) {
    const bool is_empty = parsed.error().code() == ErrorCode::NotFound;
    parsed = lookup_error(query->name, is_empty ? ARES_ENODATA : ARES_EBADRESP);
  }
  query->callback(std::move(parsed));
}

/// One c-ares channel on a loop. c-ares reads its configuration only when a channel is opened.
class AresChannel {
 public:
  explicit AresChannel(Loop& loop)
      : loop_(loop), timer_(Timer::Callback::to<&AresChannel::on_timer>(this)) {}
  ~AresChannel() {
    if (channel_ != nullptr) {
      ares_destroy(channel_);  // Ends the lookups that are left, and closes the sockets.
    }
    if (is_library_open_) {
      ares_library_cleanup();
    }
  }
  AresChannel(const AresChannel&) = delete;
  AresChannel& operator=(const AresChannel&) = delete;

  Result<void> start(const ResolverOptions& options);
  void resolve(const std::string& host, std::uint16_t port, Resolver::Callback callback);
  void resolve_txt(const std::string& name, Resolver::TxtCallback callback);
  void resolve_srv(const std::string& name, Resolver::SrvCallback callback);
  /// Whether no lookup is in flight and none of its callbacks is running.
  bool is_idle() const { return depth_ == 0 && !timer_.is_armed(); }

 private:
  /// A socket of c-ares that it wants to hear of.
  struct Socket {
    AresChannel* resolver;
    int fd;
    std::unique_ptr<FdWatch> watch;
    // May destroy this; nothing of it is used afterwards.
    void on_ready(unsigned events) const { resolver->process(fd, events); }
  };
  struct Query {
    std::string host;
    std::uint16_t port;
    Resolver::Callback callback;
    const AresChannel& channel;
  };

  static void on_socket_state(void* self, ares_socket_t fd, int readable, int writable) {
    static_cast<AresChannel*>(self)->watch(fd, readable != 0, writable != 0);
  }
  static void on_answer(void* query, int status, int timeouts, ares_addrinfo* info);

  /// Runs `call`, which may start lookups and run their callbacks.
  template <typename Call>
  void call_ares(const Call& call) {
    ++depth_;
    call();
    --depth_;
    arm_timer();
  }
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

Result<void> AresChannel::start(const ResolverOptions& options) {
  int status = ares_library_init(ARES_LIB_INIT_ALL);
  is_library_open_ = status == ARES_SUCCESS;
  ares_options settings{};
  settings.timeout = static_cast<int>(options.timeout.count());
  settings.tries = options.tries;
  settings.sock_state_cb = &AresChannel::on_socket_state;
  settings.sock_state_cb_data = this;
  if (status == ARES_SUCCESS) {
    status = ares_init_options(&channel_, &settings,
                               ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_SOCK_STATE_CB);
  }
  if (status == ARES_SUCCESS && !options.servers.empty()) {
    status = ares_set_servers_ports_csv(channel_, options.servers.c_str());
  }
  if (status != ARES_SUCCESS) {
    return Error(ErrorCode::System,
                 std::string("cannot set up name resolution: ") + ares_strerror(status));
  }
  return {};
}

void AresChannel::resolve(const std::string& host, std::uint16_t port,
                          Resolver::Callback callback) {
  auto* query = std::make_unique<Query>(Query{host, port, std::move(callback), *this}).release();
  ares_addrinfo_hints hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = ARES_AI_NOSORT;  // The order of the answer; sorting would open sockets.
  const bool was_starting = std::exchange(is_starting_lookup_, true);
  call_ares([&] {
    ares_getaddrinfo(channel_, query->host.c_str(), nullptr, &hints, &AresChannel::on_answer,
                     query);
  });
  is_starting_lookup_ = was_starting;
}

void AresChannel::resolve_txt(const std::string& name, Resolver::TxtCallback callback) {
  auto* query = std::make_unique<TxtQuery>(TxtQuery{name, std::move(callback)}).release();
  call_ares([&] { ares_search(channel_, name.c_str(), ns_c_in, ns_t_txt, &on_txt_answer, query); });
}

void AresChannel::resolve_srv(const std::string& name, Resolver::SrvCallback callback) {
  auto* query = std::make_unique<SrvQuery>(SrvQuery{name, std::move(callback)}).release();
  call_ares([&] { ares_search(channel_, name.c_str(), ns_c_in, ns_t_srv, &on_srv_answer, query); });
}

void AresChannel::on_answer(void* query_pointer, int status, int, ares_addrinfo* info) {
  const std::unique_ptr<Query> query(static_cast<Query*>(query_pointer));
  const std::unique_ptr<ares_addrinfo, decltype(&ares_freeaddrinfo)> owned(info,
                                                                           &ares_freeaddrinfo);
  if (status == ARES_EDESTRUCTION || status == ARES_ECANCELLED) {
    return;
  }
  if (status != ARES_SUCCESS || info == nullptr) {
    query->callback(lookup_error(query->host, status));
    return;
  }
  query->callback(resolution_of(*info, query->port, !query->channel.is_starting_lookup_));
}

void AresChannel::watch(int fd, bool readable, bool writable) {
  sockets_.erase(fd);
  if (!readable && !writable) {
    return;
  }
  auto socket = std::make_unique<Socket>(Socket{this, fd, nullptr});
  const unsigned events = (readable ? POLLIN : 0U) | (writable ? POLLOUT : 0U);
  auto watch = loop_.watch_fd(fd, events,
                              base::Delegate<void(unsigned)>::to<&Socket::on_ready>(socket.get()));
  if (watch.has_value()) {
    socket->watch = std::move(watch).value();
    sockets_.emplace(fd, std::move(socket));
  }
  // Without a watch the lookup runs into its time limit, which reports it.
}

void AresChannel::process(int fd, unsigned events) {
  // Errors and hang-ups are found out by reading.
  const bool reads = (events & ~unsigned{POLLOUT}) != 0;
  const bool writes = (events & POLLOUT) != 0;
  call_ares([&] {
    ares_process_fd(channel_, reads ? fd : ARES_SOCKET_BAD, writes ? fd : ARES_SOCKET_BAD);
  });
}

void AresChannel::on_timer() {
  call_ares([this] { ares_process_fd(channel_, ARES_SOCKET_BAD, ARES_SOCKET_BAD); });
}

void AresChannel::arm_timer() {
  timeval left{};
  const timeval* next = ares_timeout(channel_, nullptr, &left);
  if (next == nullptr) {
    timer_.cancel();  // Nothing is being looked up.
    return;
  }
  const auto delay = base::Seconds(next->tv_sec) + base::Micros(next->tv_usec);
  loop_.timers().arm(timer_, loop_.now() + delay);
}

/// Sends each lookup to a channel that has read the current configuration.
class AresResolver final : public Resolver {
 public:
  AresResolver(Loop& loop, ResolverOptions options) : loop_(loop), options_(std::move(options)) {}

  Result<void> open_channel() {
    const ResolvConfVersion version = resolv_conf_version();
    auto channel = std::make_unique<AresChannel>(loop_);
    Result<void> started = channel->start(options_);
    if (started) {
      version_ = version;
      channels_.push_back(std::move(channel));
    }
    return started;
  }
  void resolve(const std::string& host, std::uint16_t port, Callback callback) override {
    if (auto numeric = Address::from_ip(host, port); numeric.has_value()) {
      callback(Resolution{.addresses = {*numeric}});
      return;
    }
    current_channel().resolve(host, port, std::move(callback));
  }
  void resolve_txt(const std::string& name, TxtCallback callback) override {
    current_channel().resolve_txt(name, std::move(callback));
  }
  void resolve_srv(const std::string& name, SrvCallback callback) override {
    current_channel().resolve_srv(name, std::move(callback));
  }

 private:
  AresChannel& current_channel() {
    if (resolv_conf_version() != version_) {
      // After an error the old channel stays in use, and the next lookup tries again.
      static_cast<void>(open_channel());
    }
    AresChannel* const current = channels_.back().get();
    std::erase_if(channels_, [current](const std::unique_ptr<AresChannel>& channel) {
      return channel.get() != current && channel->is_idle();
    });
    return *current;
  }

  Loop& loop_;
  ResolverOptions options_;
  ResolvConfVersion version_;  // The version that the last channel has read.
  std::vector<std::unique_ptr<AresChannel>> channels_;  // All but the last only finish lookups.
};

}  // namespace

Result<std::unique_ptr<Resolver>> Resolver::open(Loop& loop, const ResolverOptions& options) {
  auto resolver = std::make_unique<AresResolver>(loop, options);
  if (auto started = resolver->open_channel(); !started) {
    return std::move(started).error();
  }
  return std::unique_ptr<Resolver>(std::move(resolver));
}

}  // namespace kvferry::net
