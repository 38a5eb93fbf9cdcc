// HELLO, RESET, SELECT, MULTI and EXEC, each of which involves several parts of a RespClient.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"
#include "proxy/front/peer.h"
#include "proxy/front/redis/commands/resp_client_commands.h"
#include "proxy/front/redis/redis_host.h"
#include "proxy/front/redis/resp_client.h"
#include "proxy/front/redis/resp_subscriber.h"
#include "proxy/front/redis/tracking/resp_tracking.h"

namespace kvferry::front {

using resp::is_word;
using resp::ReplyWriter;
using resp::Version;

namespace {

constexpr std::string_view kHelloNeedsLogin =
    "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH "
    "<user> <pass> option can "
    "be used to authenticate the client and select the RESP protocol version at the same time";

/// The arguments of HELLO. All are parsed before any takes effect.
struct Hello {
  std::optional<Version> version;
  std::string_view user;
  std::string_view password;
  std::optional<std::string> name;
  bool has_login = false;
};

/// Returns false after writing an error to `reply`.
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

void RespClient::reset(ReplyWriter& reply) {
  if (transaction_ != nullptr) {
    transaction_->reset();
  }
  session_.watcher_.reset();
  client_info_->note_monitor(false);
  leave_hub();
  stop_tracking();
  set_version(Version::Two);
  mute_ = Mute::Off;
  is_silent_ = false;
  set_database(0);
  allows_replicas_ = false;
  client_info_->edit_texts([](ClientInfo::Texts& texts) { texts.name.clear(); });
  login_.reset();
  reply.simple("RESET");
}

void RespClient::select(Args args, ReplyWriter& reply) {
  std::uint32_t database = 0;
  if (const std::string_view error = read_database(args[1], database); !error.empty()) {
    on_select_refused(args[1]);
    reply.error(error);
    return;
  }
  if (transaction_ != nullptr && transaction_->is_bound() && database != database_) {
    selection_ = Selection::Refused;  // The pin's server has yet to grant it.
    login_.access().set_free(false);
  }
  if (transaction_ == nullptr || !transaction_->select(args, database)) {
    set_database(database);
    reply.simple("OK");
  }
}

void RespClient::on_select_refused(std::string_view database) {
  std::int64_t number = -1;
  const bool is_number = resp::read_integer(database, number);
  if (is_number && number == database_) {
    selection_ = Selection::Granted;
    return;
  }
  // A Redis Cluster has only database 0.
  const std::int64_t usual_count =
      options().cluster != nullptr ? 1 : std::max(RespOptions().databases, options().databases);
  if (is_number && number >= 0 && number < usual_count && !options().ignores_refused_select) {
    selection_ = Selection::Refused;
    login_.access().set_free(false);
  } else if (selection_ == Selection::Granted) {
    selection_ = Selection::Invalid;
  }
  warn_once({.kind = redis::StoreRefusal::Kind::Database});
}

void RespClient::warn_once(const redis::StoreRefusal& refusal) {
  const unsigned bit = 1U << static_cast<unsigned>(refusal.kind);
  if ((worker().console->logged_refusals.fetch_or(bit) & bit) == 0 &&
      worker().redis_host != nullptr) {
    worker().redis_host->warn(peer_text(session_.peer()), warning_about(refusal));
  }
}

void RespClient::multi(ReplyWriter& reply) {
  if (transaction().multi(reply)) {
    rules_at_multi_ = login_.access().changes();
    if (tracking_ != nullptr) {
      tracking_->on_multi();
    }
  }
}

void RespClient::exec(Args args, ReplyWriter& reply) {
  if (is_in_multi() && !transaction_->names_key() && puts_off_keyless()) {
    return;
  }
  if (transaction().check_exec(is_in_multi() && may_exec(), reply)) {
    call::Call& call = make_call(redis::Id::Exec);
    if (script_rules_ != nullptr) {
      attach_script_rules(call);
    }
    if (tracking_ != nullptr) {
      tracking_->on_exec(call);
    }
    start_timing();
    transaction_->execute(call, args[0]);
  } else if (is_monitored()) {
    request_log().monitor(redis::command(redis::Id::Exec), args);
  }
}

void RespClient::set_version(Version version) {
  if (version != version_) {
    hold_later_requests();
    if (transaction_ != nullptr) {
      transaction_->abandon_pin();  // Its connection speaks the old version.
    }
  }
  version_ = version;
  if (subscriber_ != nullptr) {
    subscriber_->set_version(version);
  }
  client_info_->note_version(static_cast<std::uint8_t>(version_));
}

/// Returns is_subscribed(). An unused subscriber is dropped, as it belongs to the previous login.
bool RespClient::prepare_login() {
  if (!is_subscribed()) {
    subscriber_.reset();
  }
  return subscriber_ != nullptr;
}

void RespClient::hello(Args args, ReplyWriter& reply) {
  Hello hello;
  if (!read_hello(args, reply, hello)) {
    return;
  }
  const auto finish = [this, version = hello.version.value_or(version_),
                       name = hello.name](std::string& text) { end_hello(version, name, text); };
  if (hello.version == Version::Three && !options().speaks_version_three) {
    // Client libraries differ in the error that makes them fall back to RESP2.
    std::string error;
    if (options().hello_refusal == HelloRefusal::UnknownCommand) {
      redis::append_unknown_command(args, error);
    }
    reply.error(error.empty() ? "NOPROTO unsupported protocol version" : error);
  } else if (hello.has_login) {
    login_.log_in(hello.user, hello.password, finish, prepare_login(), service_.resp_reply_);
  } else if (!login_.is_authenticated()) {
    reply.error(kHelloNeedsLogin);
  } else {
    finish(service_.resp_reply_);
  }
}

/// Completes HELLO for an authenticated client, and appends the reply to `text`.
void RespClient::end_hello(Version version, const std::optional<std::string>& name,
                           std::string& text) {
  ReplyWriter reply(version, text);
  if (name && !set_client_name(*client_info_, *name, reply)) {
    return;
  }
  set_version(version);
  reply.map(7);
  reply.bulk("server");
  reply.bulk(options().server_name);
  reply.bulk("version");
  reply.bulk(options().server_version);
  reply.bulk("proto");
  reply.integer(static_cast<int>(version_));
  reply.bulk("id");
  reply.integer(static_cast<std::int64_t>(client_info_->id()));
  reply.bulk("mode");
  reply.bulk(options().cluster == nullptr ? "standalone" : "cluster");
  reply.bulk("role");
  reply.bulk(options().replica_of ? "replica" : "master");
  reply.bulk("modules");
  reply.array(0);
}

}  // namespace kvferry::front
