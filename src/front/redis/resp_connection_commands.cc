// Commands about the connection itself: who the client is, which version and database it uses.
#include <charconv>
#include <optional>
#include <string>
#include <utility>

#include "front/redis/client_registry.h"
#include "front/redis/commands/resp_client_commands.h"
#include "front/redis/resp_client.h"
#include "front/redis/resp_pins.h"
#include "front/redis/resp_subscriber.h"
#include "front/redis/server_login.h"
#include "front/session.h"
#include "protocol/redis_commands/command_errors.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/integer.h"
#include "protocol/resp/words.h"

namespace kvferry::front {

using resp::is_word;
using resp::ReplyWriter;
using resp::Version;

namespace {

constexpr std::string_view kNoIntegerError = "ERR value is not an integer or out of range";
constexpr std::string_view kOutOfRangeError =
    "ERR value is out of range, value must between -2147483648 and 2147483647";
constexpr std::string_view kHelloNeedsLogin =
    "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH "
    "<user> <pass> option can "
    "be used to authenticate the client and select the RESP protocol version at the same time";

/// What HELLO says, all of it read before anything is done.
struct Hello {
  std::optional<Version> version;
  std::string_view user;
  std::string_view password;
  std::string_view name;
  bool has_login = false;
  bool has_name = false;
};

/// False: the error is written.
bool read_hello(RespClient::Args args, ReplyWriter& reply, Hello& hello) {
  if (args.size() == 1) {
    return true;
  }
  std::int64_t version = 0;
  if (!resp::read_integer(args[1], version)) {
    reply.error("ERR Protocol version is not an integer or out of range");
    return false;
  }
  if (version != 2 && version != 3) {
    reply.error("NOPROTO unsupported protocol version");
    return false;
  }
  hello.version = version == 2 ? Version::Two : Version::Three;
  for (std::size_t i = 2; i < args.size();) {
    const std::size_t left = args.size() - i - 1;
    if (is_word(args[i], "auth") && left >= 2) {
      hello.has_login = true;
      hello.user = args[i + 1];
      hello.password = args[i + 2];
      i += 3;
    } else if (is_word(args[i], "setname") && left >= 1) {
      hello.has_name = true;
      hello.name = args[i + 1];
      i += 2;
    } else {
      reply.error(std::string("ERR Syntax error in HELLO option '").append(args[i]).append("'"));
      return false;
    }
  }
  return true;
}

}  // namespace

void RespClient::quit(Args /*args*/, ReplyWriter& reply) {
  reply.simple("OK");
  session_.phase_ = Session::Phase::Ending;
}

/// Everything that the client has set returns to what it was at its begin.
void RespClient::reset(Args /*args*/, ReplyWriter& reply) {
  forget_transaction();
  end_monitor();
  leave_hub();
  stop_tracking();
  set_version(Version::Two);
  mute_ = Mute::Off;
  is_silent_ = false;
  set_database(0);
  allows_replicas_ = false;
  if (card_ != nullptr) {
    card_->edit_texts([](ClientCard::Texts& texts) { texts.name.clear(); });
  }
  begin_as_default();
  reply.simple("RESET");
}

void RespClient::readonly(Args /*args*/, ReplyWriter& reply) {
  allows_replicas_ = true;
  reply.simple("OK");
}

void RespClient::readwrite(Args /*args*/, ReplyWriter& reply) {
  allows_replicas_ = false;
  reply.simple("OK");
}

void RespClient::select(Args args, ReplyWriter& reply) {
  std::uint32_t database = 0;
  if (const std::string_view error = read_database(args[1], database); !error.empty()) {
    reply.error(error);
  } else if (pins_ != nullptr && pins_->is_bound() && !has_lost_pin()) {
    select_at_pin(args, database);
  } else {
    set_database(database);
    reply.simple("OK");
  }
}

/// The error when `word` names no database.
std::string_view RespClient::read_database(std::string_view word, std::uint32_t& database) const {
  std::int64_t number = 0;
  if (!resp::read_integer(word, number)) {
    return kNoIntegerError;
  }
  if (number > INT32_MAX || number < INT32_MIN) {
    return kOutOfRangeError;
  }
  if (number != 0 && options().cluster != nullptr) {
    return "ERR SELECT is not allowed in cluster mode";
  }
  if (number < 0 || number >= static_cast<std::int64_t>(options().databases)) {
    return "ERR DB index is out of range";
  }
  database = static_cast<std::uint32_t>(number);
  return {};
}

void RespClient::set_version(Version version) {
  if (version != version_) {
    begin_lane();
    if (pins_ != nullptr && pins_->held != nullptr) {
      forgo_pin();  // Its connection speaks the version that was.
    }
  }
  version_ = version;
  if (subscriber_ != nullptr) {
    subscriber_->set_version(version);
  }
  if (card_ != nullptr) {
    card_->note_version(static_cast<std::uint8_t>(version_));
  }
}

/// What is sent from now on travels on other connections than what was sent before: it waits until
/// that is answered.
void RespClient::begin_lane() {
  if (!session_.queue_.empty()) {
    session_.hold(Session::kBarrier);
  }
}

void RespClient::set_database(std::uint32_t database) {
  if (database != database_) {
    begin_lane();
  }
  database_ = database;
  if (card_ != nullptr) {
    card_->note_database(database);
  }
}

void RespClient::hello(Args args, ReplyWriter& reply) {
  Hello hello;
  if (!read_hello(args, reply, hello)) {
    return;
  }
  if (hello.version == Version::Three && !options().speaks_version_three) {
    refuse_version(args, reply);
    return;
  }
  HelloRest rest{.version = hello.version, .name = {}};
  if (hello.has_name) {
    rest.name = hello.name;
  }
  if (hello.has_login && server_login_ != nullptr) {
    server_login_->log_in(hello.user, hello.password, std::move(rest));
    return;
  }
  if (hello.has_login && !log_in(hello.user, hello.password, "HELLO", reply)) {
    return;
  }
  if (!is_known_) {
    reply.error(kHelloNeedsLogin);
    return;
  }
  end_hello(rest, session_.service_.resp_reply_);
}

/// The rest of HELLO, for a client that may say it; the answer is written to `text`.
void RespClient::end_hello(const HelloRest& rest, std::string& text) {
  ReplyWriter reply(version_, text);
  if (rest.name && !set_client_name(card_.get(), *rest.name, reply)) {
    return;
  }
  set_version(rest.version.value_or(version_));
  ReplyWriter writer(version_, text);  // Its own answer is in the new version already.
  write_hello(writer);
}

/// Libraries go on in version 2 after one of these, each after another.
void RespClient::refuse_version(Args args, ReplyWriter& reply) const {
  std::string error = "NOPROTO unsupported protocol version";
  if (options().hello_refusal == HelloRefusal::UnknownCommand) {
    error.clear();
    redis::append_unknown_command(args, error);
  }
  reply.error(error);
}

void RespClient::write_hello(ReplyWriter& reply) const {
  reply.map(7);
  reply.bulk("server");
  reply.bulk(options().server_name);
  reply.bulk("version");
  reply.bulk(options().server_version);
  reply.bulk("proto");
  reply.integer(static_cast<int>(version_));
  reply.bulk("id");
  reply.integer(card_ == nullptr ? 0 : static_cast<std::int64_t>(card_->id()));
  reply.bulk("mode");
  reply.bulk(options().cluster == nullptr ? "standalone" : "cluster");
  reply.bulk("role");
  reply.bulk("master");
  reply.bulk("modules");
  reply.array(0);
}

}  // namespace kvferry::front
