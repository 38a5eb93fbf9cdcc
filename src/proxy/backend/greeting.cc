#include "proxy/backend/greeting.h"

#include <algorithm>
#include <functional>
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
  resp::append_request(words, greeting.after_login);
  greeting.steps[greeting.step_count++] = step;
}

Greeting login_greeting(const RedisOptions& options, Greeting::Step step) {
  return {.user = options.user,
          .password = options.password,
          .after_login = {},
          .steps = {step},
          .step_count = 1};
}

}  // namespace

std::string Greeting::bytes() const {
  std::string out;
  if (!empty() && steps.front() == Step::MemcachedLogin) {
    // A server without -Y runs this as an ordinary set. The item expires at once, so that no client
    // can read the password from it.
    const std::string login = user + " " + password.text();
    out = "set kvferry:login 0 -1 " + std::to_string(login.size()) + "\r\n" + login + "\r\n";
  } else if (!empty() && steps.front() == Step::Auth) {
    const std::string text = password.text();
    if (user.empty()) {
      resp::append_request(std::array<std::string_view, 2>{"AUTH", text}, out);
    } else {
      resp::append_request(std::array<std::string_view, 3>{"AUTH", user, text}, out);
    }
  }
  return out + after_login;
}

Greeting redis_greeting(const RedisOptions& options, resp::Version version,
                        std::uint32_t database) {
  Greeting greeting;
  // A client's own user logs in even with an empty password, because a Redis user may have none.
  if (!options.password.empty() || (options.is_of_client && !options.user.empty())) {
    greeting = login_greeting(options, Greeting::Step::Auth);
  }
  greeting.generation = options.generation;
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

Greeting memcached_greeting(const RedisOptions& options) {
  return options.password.empty() ? Greeting()
                                  : login_greeting(options, Greeting::Step::MemcachedLogin);
}

bool resembles_memcached_login(std::string_view request) noexcept {
  const auto without_leading_spaces = [](std::string_view text) {
    return text.substr(std::min(text.find_first_not_of(' '), text.size()));
  };
  if (!without_leading_spaces(request).starts_with("set ")) {
    return false;
  }
  const std::string_view value = without_leading_spaces(request.substr(request.find('\n') + 1));
  const auto* const user_end = std::ranges::find_if(
      value, [](char byte) { return static_cast<unsigned char>(byte) <= ' '; });
  return user_end != value.end() && *user_end == ' ';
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

std::uint64_t run_of(std::string_view info) noexcept {
  const std::string_view id = resp::info_field(info, "run_id");
  return id.empty() ? 0 : std::hash<std::string_view>()(id) | 1U;
}

namespace {

GreetingRefusal refusal_in_redis_error(Greeting::Step step, std::string_view line) noexcept {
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
  if (step == Greeting::Step::Replication || step == Greeting::Step::Run) {
    return GreetingRefusal::None;
  }
  if (step == Greeting::Step::Auth &&
      (says("without any password configured") || says("no password is set"))) {
    return GreetingRefusal::None;  // The server needs no login. twemproxy also uses such a server.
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
    return GreetingRefusal::None;  // The server supports only RESP2.
  }
  return GreetingRefusal::Version;
}

}  // namespace

GreetingRefusal greeting_refusal(Greeting::Step step, std::string_view line) noexcept {
  if (is_memcached_login_error(line)) {
    return GreetingRefusal::Credentials;
  }
  if (step == Greeting::Step::MemcachedLogin || step == Greeting::Step::MemcachedCheck) {
    return line.starts_with("ERROR Too many open connections") ? GreetingRefusal::Connection
                                                               : GreetingRefusal::None;
  }
  if (!line.starts_with('-') && !line.starts_with('!')) {
    return step != Greeting::Step::Replication || has_primary_data(line)
               ? GreetingRefusal::None
               : GreetingRefusal::NotInSync;
  }
  return refusal_in_redis_error(step, line);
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

bool is_memcached_login_error(std::string_view reply) noexcept {
  constexpr std::array<std::string_view, 4> kErrors = {
      "CLIENT_ERROR unauthenticated", "CLIENT_ERROR authentication failure",
      "CLIENT_ERROR bad authentication token", "CLIENT_ERROR auth token too long"};
  return std::ranges::any_of(kErrors,
                             [reply](std::string_view error) { return reply.starts_with(error); });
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
