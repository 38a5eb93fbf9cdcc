// Exchange: one request of a client to a DurableTarget, together with its reply.
//
// It owns all of its bytes, because it travels to the database's thread and back.
//
// Threads: one at a time. Only the worker touches `call`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/call/call.h"
#include "core/protocol/redis_commands/command.h"
#include "core/protocol/resp/reply_writer.h"
#include "core/pubsub/subscription_counts.h"
#include "store/durable/keyspace.h"
#include "store/durable/reads/read_job.h"

namespace kvferry::durable {

class Workspace;

/// The keys that one client watches. Only the database's thread touches them.
struct Watches {
  std::vector<std::vector<WatchedKey>> by_command{};
  bool has_failed = false;  // A WATCH was refused, so the transaction must not run.
};

struct Exchange {
  enum class Kind : std::uint8_t { Memcached, Command, Watch, Transaction };
  /// A publish/subscribe command. The worker runs it after the commit, and inserts its reply.
  struct Publication {
    const redis::Command* command = nullptr;
    std::size_t request_at = 0;
    std::size_t request_bytes = 0;
    std::size_t reply_at = 0;
    std::size_t earlier_message_bytes = 0;  // Scripts have published this much before it.
  };
  /// What the scripts of the request need, and what they publish.
  struct Scripts {
    std::string rules{};
    std::shared_ptr<pubsub::SharedSubscriptionCounts> subscriptions{};
    std::string messages{};  // run_exchange() replaces them.
  };

  call::Call* call = nullptr;  // It is null once the call has been answered.
  Kind kind = Kind::Memcached;
  Path path = Path::Executor;  // Any other means that the request is expected only to read.
  resp::Version version = resp::Version::Two;
  std::uint32_t database = 0;
  std::string request{};
  std::size_t command_count = 1;
  std::size_t reply_bytes_max = 0;
  std::vector<Publication> publications{};
  std::unique_ptr<Scripts> scripts{};  // It is null unless the request has a script.
  std::shared_ptr<Watches> watches{};
  std::size_t watch_index = 0;  // The place of a WATCH in Watches::by_command.
  std::uint64_t cursor = 0;     // The page of a dump.

  // run_exchange() replaces these.
  std::string reply{};
  memcache::ReplyCode code{};
  call::Failure failure{};
  std::uint64_t next_cursor = 0;  // Unless it is 0, the reply goes on with that page.
  bool is_aborted = false;        // A watched key has changed.

  bool is_redis() const noexcept { return kind != Kind::Memcached; }
  std::size_t memory_bytes() const noexcept { return sizeof(*this) + request.size(); }
};

/// Runs the request and replaces the reply. Call it within a job.
void run_exchange(Exchange& exchange, Workspace& workspace);

}  // namespace kvferry::durable
