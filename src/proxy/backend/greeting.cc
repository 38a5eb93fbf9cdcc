#include "proxy/backend/greeting.h"

#include <span>
#include <utility>

#include "core/base/number_text.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::backend {

namespace {

/// A replica that has never had a link reports it as down for -1 seconds, or since 1970 before
/// Redis 6.2.
constexpr std::uint64_t kLinkDownSecondsMax = 1'000'000'000;

void add_step(Greeting& greeting, Greeting::Step step, std::span<const std::string_view> words) {
  resp::append_request(words, greeting.bytes);
  greeting.steps[greeting.step_count++] = step;
}

}  // namespace

Greeting redis_greeting(const RedisOptions& options, resp::Version version,
                        std::uint32_t database) {
  Greeting greeting;
  // A user of the servers may have no password, or an empty one.
  if (!options.password.empty() || (options.is_of_client && !options.user.empty())) {
    const std::array<std::string_view, 3> words = {"AUTH", options.user, options.password};
    const std::array<std::string_view, 2> of_default = {"AUTH", options.password};
    if (options.user.empty()) {
      add_step(greeting, Greeting::Step::Auth, of_default);
    } else {
      add_step(greeting, Greeting::Step::Auth, words);
    }
  }
  if (version == resp::Version::Three) {
    const std::array<std::string_view, 2> words = {"HELLO", "3"};
    add_step(greeting, Greeting::Step::Hello, words);
  }
  if (database != 0) {
    const std::string number = std::to_string(database);
    const std::array<std::string_view, 2> words = {"SELECT", number};
    add_step(greeting, Greeting::Step::Select, words);
  }
  return greeting;
}

void add_readonly(Greeting& greeting) {
  const std::array<std::string_view, 1> words = {"READONLY"};
  add_step(greeting, Greeting::Step::Readonly, words);
}

void add_replica_check(Greeting& greeting) {
  const std::array<std::string_view, 2> words = {"INFO", "replication"};
  add_step(greeting, Greeting::Step::Replication, words);
}

bool has_primary_data(std::string_view info) noexcept {
  const auto field = [info](std::string_view name) { return resp::info_field(info, name); };
  if (field("role") == "master" || field("role") == "primary" ||
      field("master_sync_in_progress") == "1") {
    return false;
  }
  return field("master_link_status") != "down" ||
         base::to_number(field("master_link_down_since_seconds")).value_or(kLinkDownSecondsMax) <
             kLinkDownSecondsMax;
}

GreetingRefusal greeting_refusal(Greeting::Step step, std::string_view line) noexcept {
  if (!line.starts_with('-') && !line.starts_with('!')) {
    return step != Greeting::Step::Replication || has_primary_data(line)
               ? GreetingRefusal::None
               : GreetingRefusal::NotInSync;
  }
  const auto says = [&](std::string_view words) {
    return line.find(words) != std::string_view::npos;
  };
  if (says("max number of clients") || line.starts_with("-DENIED")) {
    return GreetingRefusal::Connection;
  }
  if (step == Greeting::Step::Ping) {
    // Any other reply shows that the server is ready.
    const bool is_waiting = line.starts_with("-LOADING") || line.starts_with("-MASTERDOWN");
    return is_waiting ? GreetingRefusal::NotReady : GreetingRefusal::None;
  }
  if (step == Greeting::Step::Replication) {
    return GreetingRefusal::None;
  }
  if (step == Greeting::Step::Auth &&
      (says("without any password configured") || says("no password is set"))) {
    return GreetingRefusal::None;  // The server needs no login, and twemproxy uses it too.
  }
  if (line.starts_with("-NOPERM")) {
    return GreetingRefusal::Permission;
  }
  if (step == Greeting::Step::Auth || line.starts_with("-NOAUTH") ||
      line.starts_with("-WRONGPASS")) {
    return GreetingRefusal::Credentials;
  }
  if (step == Greeting::Step::Readonly) {
    return GreetingRefusal::None;  // A replica that needs it will redirect the reads.
  }
  if (step == Greeting::Step::Select) {
    return GreetingRefusal::Database;
  }
  if (says("unknown command") || line.starts_with("-NOPROTO")) {
    return GreetingRefusal::None;  // It knows version 2 only.
  }
  return GreetingRefusal::Version;
}

GreetingRefusal connection_refusal(std::string_view error) noexcept {
  // Redis limits the size of requests until the client has logged in.
  if (error.starts_with("-NOAUTH ") || error.starts_with("-ERR Protocol error: unauthenticated")) {
    return GreetingRefusal::Credentials;
  }
  const bool is_unwelcome =
      error.starts_with("-DENIED ") || error.starts_with("-ERR max number of clients");
  return is_unwelcome ? GreetingRefusal::Connection : GreetingRefusal::None;
}

std::string_view refusal_text(GreetingRefusal refusal) noexcept {
  switch (refusal) {
    case GreetingRefusal::Connection:
      return "connection rejected";
    case GreetingRefusal::NotReady:
      return "not ready";
    case GreetingRefusal::NotInSync:
      return "not a replica with its primary's data";
    case GreetingRefusal::Credentials:
    case GreetingRefusal::Permission:
      return "credentials rejected";
    case GreetingRefusal::Database:
      return "database rejected";
    case GreetingRefusal::Version:
      return "protocol version rejected";
    case GreetingRefusal::None:
      break;
  }
  return {};
}

}  // namespace kvferry::backend
