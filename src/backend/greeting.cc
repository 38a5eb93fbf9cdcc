#include "backend/greeting.h"

#include <span>
#include <utility>

#include "protocol/resp/request_writer.h"

namespace kvferry::backend {

namespace {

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

GreetingRefusal greeting_refusal(Greeting::Step step, std::string_view line) noexcept {
  if (!line.starts_with('-') && !line.starts_with('!')) {
    return GreetingRefusal::None;
  }
  const auto says = [&](std::string_view words) {
    return line.find(words) != std::string_view::npos;
  };
  if (says("max number of clients") || line.starts_with("-DENIED")) {
    return GreetingRefusal::Connection;
  }
  if (step == Greeting::Step::Ping) {
    // Whoever says anything else is there.
    const bool is_waiting = line.starts_with("-LOADING") || line.starts_with("-MASTERDOWN");
    return is_waiting ? GreetingRefusal::NotReady : GreetingRefusal::None;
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
