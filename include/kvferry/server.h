// Server: a whole kvferry server inside another program. This header includes all the others.
//
// A server installs no signal handler, never exits the process, and writes only the files that its
// configuration names. Several servers may run in one process. A server runs once.
//
// Threads: any thread may call any function. A Dispatcher, SeedProvider or reply callback must not
// destroy its server.
#pragma once

#include <chrono>
#include <cstddef>
#include <kvferry/client.h>
#include <kvferry/dispatcher.h>
#include <kvferry/events.h>
#include <kvferry/request.h>
#include <kvferry/result.h>
#include <kvferry/seed_provider.h>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace kvferry {

/// Set exactly one of `yaml` and `file`.
struct Options {
  std::string yaml{};  // The text of a configuration.
  std::string file{};  // A configuration file, or a folder of them.
  /// The configuration refers to each of these as the server `dispatcher+NAME`.
  std::map<std::string, std::shared_ptr<Dispatcher>> dispatchers{};
  /// If set, the configuration must be that of a ring node without another seed provider.
  std::shared_ptr<SeedProvider> seed_provider{};
  std::chrono::milliseconds seed_interval{30'000};  // The time between two fetches.
  /// The number of file descriptors that the server may spend on clients.
  std::size_t clients_max = 768;
};

struct Listener {
  std::string name{};     // Its pool, ring or entry of `routes`, or "lua".
  std::string address{};  // "127.0.0.1:11211", "[::1]:11211" or a path. The port is never 0.
};

enum class StatisticsFormat { Json, Prometheus };

inline constexpr std::size_t kDefaultEventCapacity = 1024;

class Server {
 public:
  /// Does nothing yet. start() or run() reads the configuration and reports its errors.
  static std::unique_ptr<Server> create(Options options);
  /// Calls stop().
  virtual ~Server() = default;

  /// Starts the server on threads of its own, and returns once its listeners are bound.
  virtual Status start() = 0;
  /// Starts the server and controls it on the calling thread. Returns when it has stopped.
  virtual Status run() = 0;
  /// Refuses new clients, lets requests finish within `drain_timeout`, and waits for the server's
  /// threads to end. It returns the error with which the server ended, if there was one. Called
  /// from a callback or the seed provider of any server, it does not wait.
  virtual Status stop() = 0;

  // The next five functions fail with WrongState unless the server is running.

  /// Reads the configuration again, and applies either all of it or none of it.
  virtual Status reload() = 0;
  /// Does the same with a new text, for a server that was created from Options::yaml.
  virtual Status reload(std::string yaml) = 0;
  virtual Result<std::vector<Listener>> listeners() = 0;
  /// Opens a session that needs no network connection. It follows the rules of the first listener
  /// called `name` that serves `protocol` without TLS.
  virtual Result<std::unique_ptr<Client>> connect(const std::string& name, Protocol protocol) = 0;
  /// Returns what the admin port serves at /stats.json or at /metrics.
  virtual Result<std::string> statistics(StatisticsFormat format) = 0;

  /// Returns a queue that keeps up to `capacity` of the events from now on. Subscribe before
  /// start() to see them all.
  virtual std::unique_ptr<Subscription> subscribe(std::size_t capacity) = 0;
  std::unique_ptr<Subscription> subscribe() { return subscribe(kDefaultEventCapacity); }
};

}  // namespace kvferry
