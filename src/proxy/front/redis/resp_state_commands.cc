#include "proxy/front/redis/resp_state_commands.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"
#include "proxy/front/redis/commands/resp_client_commands.h"
#include "proxy/front/redis/tracking/resp_tracking_commands.h"

namespace kvferry::front {

using call::ChannelKind;
using redis::Id;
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
bool read_hello(RespParts::Args args, ReplyWriter& reply, Hello& hello) {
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

ChannelKind kind_of(const redis::Command& command) {
  if (command.id == Id::Psubscribe || command.id == Id::Punsubscribe) {
    return ChannelKind::Pattern;
  }
  const bool is_shard = command.id == Id::Ssubscribe || command.id == Id::Sunsubscribe;
  return is_shard ? ChannelKind::Shard : ChannelKind::Channel;
}

void run_reset(RespParts& client, ReplyWriter& reply) {
  if (client.transaction != nullptr) {
    client.transaction->reset();
  }
  client.watcher().reset();
  client.client_info().note_monitor(false);
  client.subscriber.reset();
  client.tracking.reset();
  client.set_version(Version::Two);
  client.flags().mute = RespFlags::Mute::Off;
  client.flags().is_silent = false;
  client.set_database(0);
  client.flags().allows_replicas = false;
  client.client_info().edit_texts([](ClientInfo::Texts& texts) { texts.name.clear(); });
  client.login.reset();
  reply.simple("RESET");
}

void run_select(RespParts& client, RespParts::Args args, ReplyWriter& reply) {
  std::uint32_t database = 0;
  if (const std::string_view error = client.read_database(args[1], database); !error.empty()) {
    on_select_refused(client, args[1]);
    reply.error(error);
    return;
  }
  if (client.transaction != nullptr && client.transaction->is_bound() &&
      database != client.database()) {
    // The pin's server has yet to grant it.
    client.flags().selection = RespFlags::Selection::Refused;
    client.login.access().set_free(false);
  }
  if (client.transaction == nullptr || !client.transaction->select(args, database)) {
    client.set_database(database);
    reply.simple("OK");
  }
}

/// Returns whether the client is subscribed. An unused subscriber is dropped, as it belongs to the
/// previous login.
bool prepare_login(RespParts& client) {
  if (!client.is_subscribed()) {
    client.subscriber.reset();
  }
  return client.subscriber != nullptr;
}

/// Completes HELLO for an authenticated client, and appends the reply to `text`.
void end_hello(RespParts& client, Version version, const std::optional<std::string>& name,
               std::string& text) {
  ReplyWriter reply(version, text);
  if (name && !set_client_name(client.client_info(), *name, reply)) {
    return;
  }
  client.set_version(version);
  reply.map(7);
  reply.bulk("server");
  reply.bulk(client.options().server_name);
  reply.bulk("version");
  reply.bulk(client.options().server_version);
  reply.bulk("proto");
  reply.integer(static_cast<int>(client.version()));
  reply.bulk("id");
  reply.integer(static_cast<std::int64_t>(client.client_info().id()));
  reply.bulk("mode");
  reply.bulk(client.options().cluster == nullptr ? "standalone" : "cluster");
  reply.bulk("role");
  reply.bulk(client.options().replica_of ? "replica" : "master");
  reply.bulk("modules");
  reply.array(0);
}

void run_hello(RespParts& client, RespParts::Args args, ReplyWriter& reply) {
  Hello hello;
  if (!read_hello(args, reply, hello)) {
    return;
  }
  const auto finish = [&client, version = hello.version.value_or(client.version()),
                       name = hello.name](std::string& text) {
    end_hello(client, version, name, text);
  };
  if (hello.version == Version::Three && !client.options().speaks_version_three) {
    // Client libraries differ in the error that makes them fall back to RESP2.
    std::string error;
    if (client.options().hello_refusal == HelloRefusal::UnknownCommand) {
      redis::append_unknown_command(args, error);
    }
    reply.error(error.empty() ? "NOPROTO unsupported protocol version" : error);
  } else if (hello.has_login) {
    client.login.log_in(hello.user, hello.password, finish, prepare_login(client),
                        client.host().scratch().reply);
  } else if (!client.login.is_authenticated()) {
    reply.error(kHelloNeedsLogin);
  } else {
    finish(client.host().scratch().reply);
  }
}

/// SUBSCRIBE waits until all earlier requests are answered; see resp_subscriber.h.
void run_subscribe(RespParts& client, const redis::Command& command, RespParts::Args args,
                   ReplyWriter& reply) {
  if (client.has_outstanding()) {
    client.put_off();
    return;
  }
  if (client.options().is_routed) {
    if (const std::string error =
            client.target().explain(client.request_of(command, args, {})).error;
        !error.empty()) {
      reply.error(error);
      return;
    }
  }
  if (!client.is_subscribed()) {
    client.subscriber = std::make_unique<RespSubscriber>(client);
  }
  if (!client.subscriber->has_room_for(args.subspan(1))) {
    client.stats().memory_refusals.add(1);
    reply.error(RespParts::kMemoryError);
  } else if (!client.subscriber->subscribe(kind_of(command), args.subspan(1), client.target())) {
    reply.error(kNoHubError);
  }
}

void run_unsubscribe(RespParts& client, const redis::Command& command, RespParts::Args args) {
  if (client.subscriber == nullptr) {
    client.subscriber = std::make_unique<RespSubscriber>(client);
  }
  std::string text;
  client.subscriber->unsubscribe(kind_of(command), args.subspan(1), text);
  if (!client.is_subscribed()) {
    client.subscriber.reset();
  }
  // Like messages, these confirmations ignore CLIENT REPLY.
  client.session().answer_with(text, memcache::ReplyCode::Value);
}

void run_monitor(RespParts& client, ReplyWriter& reply) {
  if (client.watcher() == nullptr) {
    client.watcher() = Watcher::start_monitor(client.session());
  }
  if (client.watcher() == nullptr) {
    reply.error("ERR kvferry: too many clients are running MONITOR or watch");
    return;
  }
  client.watcher()->limit_to(client.reach());
  client.client_info().note_monitor(true);
  reply.simple("OK");
}

/// Continues run_state_command() with the commands whose reply is always OK.
bool run_simple_command(RespParts& client, const redis::Command& command, ReplyWriter& reply) {
  if (command.id == Id::Quit) {
    client.session().stop_input();
  } else if (command.id == Id::Readonly || command.id == Id::Readwrite) {
    client.flags().allows_replicas = command.id == Id::Readonly;
  } else if (command.id == Id::Unwatch) {
    client.make_transaction().unwatch();
  } else {
    return false;
  }
  reply.simple("OK");
  return true;
}

}  // namespace

void on_select_refused(RespParts& client, std::string_view database) {
  std::int64_t number = -1;
  const bool is_number = resp::read_integer(database, number);
  if (is_number && number == client.database()) {
    client.flags().selection = RespFlags::Selection::Granted;
    return;
  }
  // A Redis Cluster has only database 0.
  const std::int64_t usual_count =
      client.options().cluster != nullptr
          ? 1
          : std::max(RespOptions().databases, client.options().databases);
  if (is_number && number >= 0 && number < usual_count &&
      !client.options().ignores_refused_select) {
    client.flags().selection = RespFlags::Selection::Refused;
    client.login.access().set_free(false);
  } else if (client.flags().selection == RespFlags::Selection::Granted) {
    client.flags().selection = RespFlags::Selection::Invalid;
  }
  client.warn_once({.kind = redis::StoreRefusal::Kind::Database});
}

bool run_state_command(RespParts& client, const redis::Command& command, RespParts::Args args,
                       ReplyWriter& reply) {
  switch (command.id) {
    case Id::Auth:
      client.login.auth(args, prepare_login(client), client.host().scratch().reply);
      return true;
    case Id::ClientCaching:
      client_caching(client, args, reply);
      return true;
    case Id::ClientGetredir:
      client_get_redirect(client, reply);
      return true;
    case Id::ClientTracking:
      client_tracking(client, args, reply);
      return true;
    case Id::ClientTrackinginfo:
      client_tracking_info(client, reply);
      return true;
    case Id::Discard:
      client.make_transaction().discard(reply);
      return true;
    case Id::Hello:
      run_hello(client, args, reply);
      return true;
    case Id::Monitor:
      run_monitor(client, reply);
      return true;
    case Id::Reset:
      run_reset(client, reply);
      return true;
    case Id::Select:
      run_select(client, args, reply);
      return true;
    case Id::Subscribe:
    case Id::Psubscribe:
    case Id::Ssubscribe:
      run_subscribe(client, command, args, reply);
      return true;
    case Id::Unsubscribe:
    case Id::Punsubscribe:
    case Id::Sunsubscribe:
      run_unsubscribe(client, command, args);
      return true;
    default:
      return run_simple_command(client, command, reply);
  }
}

}  // namespace kvferry::front
