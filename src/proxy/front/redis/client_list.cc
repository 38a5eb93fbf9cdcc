#include "proxy/front/redis/client_list.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>

#include "core/base/printable.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"

namespace kvferry::front {

using resp::is_word;

namespace {

bool has_subscriptions(const ClientInfo& client_info) {
  return client_info.subscriptions() != std::array<std::uint32_t, 3>{};
}

std::optional<ClientFilter::Type> parse_client_type(std::string_view word) {
  if (is_word(word, "normal")) {
    return ClientFilter::Type::Normal;
  }
  if (is_word(word, "pubsub")) {
    return ClientFilter::Type::PubSub;
  }
  if (is_word(word, "master") || is_word(word, "primary") || is_word(word, "replica") ||
      is_word(word, "slave")) {
    return ClientFilter::Type::Replication;
  }
  return std::nullopt;
}

/// Returns a name such as "client|list", or "NULL" for a command that the table does not have.
std::string_view last_command_name(const ClientInfo& client_info) {
  const redis::CommandId id = client_info.command();
  return id < redis::command_count() ? redis::command(id).name : std::string_view("NULL");
}

std::string client_flags(const ClientInfo& client_info, const ClientInfo::Texts& texts) {
  std::string flags;
  flags.append(client_info.is_monitor() ? "O" : "")
      .append(has_subscriptions(client_info) ? "P" : "");
  flags.append(client_info.queued() >= 0 ? "x" : "").append(client_info.is_waiting() ? "b" : "");
  flags.append(texts.tracking_flags);
  return flags.empty() ? "N" : flags;
}

struct TextCondition {
  std::string_view name;
  std::optional<std::string_view> ClientFilter::* wanted;
  std::string ClientInfo::Texts::* text;
};

constexpr TextCondition kTextConditions[] = {
    {"addr", &ClientFilter::address, &ClientInfo::Texts::address},
    {"laddr", &ClientFilter::local_address, &ClientInfo::Texts::local_address},
    {"user", &ClientFilter::user, &ClientInfo::Texts::user},
    {"name", &ClientFilter::name, &ClientInfo::Texts::name},
    {"lib-name", &ClientFilter::lib_name, &ClientInfo::Texts::lib_name},
    {"lib-ver", &ClientFilter::lib_version, &ClientInfo::Texts::lib_version},
};

struct NumberCondition {
  std::string_view name;
  std::optional<std::int64_t> ClientFilter::* wanted;
  std::int64_t least;
  std::string_view no_integer_error;
  std::string_view too_small_error;
};

constexpr NumberCondition kNumberConditions[] = {
    {"id", &ClientFilter::id, 1, "ERR client-id should be greater than 0",
     "ERR client-id should be greater than 0"},
    {"maxage", &ClientFilter::age_seconds_min, 1, "ERR maxage is not an integer or out of range",
     "ERR maxage should be greater than 0"},
    {"idle", &ClientFilter::idle_seconds_min, 1, "ERR idle is not an integer or out of range",
     "ERR idle should be greater than 0"},
    {"db", &ClientFilter::database, 0, "ERR DB is not an integer or out of range",
     "ERR DB index is out of range"},
};

std::optional<std::string> parse_number_condition(const NumberCondition& condition,
                                                  std::string_view value, ClientFilter& filter) {
  std::int64_t number = 0;
  if (!resp::read_integer(value, number)) {
    return std::string(condition.no_integer_error);
  }
  if (number < condition.least) {
    return std::string(condition.too_small_error);
  }
  filter.*condition.wanted = number;
  return std::nullopt;
}

std::optional<std::string> parse_client_condition(std::string_view name, std::string_view value,
                                                  ClientFilter& filter) {
  for (const TextCondition& condition : kTextConditions) {
    if (is_word(name, condition.name)) {
      filter.*condition.wanted = value;
      return std::nullopt;
    }
  }
  for (const NumberCondition& condition : kNumberConditions) {
    if (is_word(name, condition.name)) {
      return parse_number_condition(condition, value, filter);
    }
  }
  if (is_word(name, "type")) {
    const std::optional<ClientFilter::Type> type = parse_client_type(value);
    if (!type) {
      return fmt::format("ERR Unknown client type '{}'", value);
    }
    filter.type = *type;
  } else if (is_word(name, "skipme") && (is_word(value, "yes") || is_word(value, "no"))) {
    filter.skips_caller = is_word(value, "yes");
  } else {
    return "ERR syntax error";
  }
  return std::nullopt;
}

}  // namespace

bool ClientFilter::matches(const ClientInfo& client_info, std::int64_t now_ms) const {
  const Type card_type = has_subscriptions(client_info) ? Type::PubSub : Type::Normal;
  const ClientInfo::Texts texts = client_info.texts();
  const auto has_text = [this, &texts](const TextCondition& condition) {
    const std::optional<std::string_view>& wanted = this->*condition.wanted;
    return !wanted || *wanted == texts.*condition.text;
  };
  return (type == Type::Any || type == card_type) &&
         (!id || *id == static_cast<std::int64_t>(client_info.id())) &&
         (!database || *database == std::int64_t{client_info.database()}) &&
         (!age_seconds_min || (now_ms - client_info.born_ms()) / 1000 >= *age_seconds_min) &&
         (!idle_seconds_min || (now_ms - client_info.active_ms()) / 1000 >= *idle_seconds_min) &&
         std::ranges::all_of(kTextConditions, has_text);
}

std::optional<std::string> parse_client_filter(std::span<const std::string_view> words,
                                               ClientFilter& filter) {
  if (words.size() % 2 != 0) {
    return "ERR syntax error";
  }
  for (std::size_t i = 0; i < words.size(); i += 2) {
    if (std::optional<std::string> error = parse_client_condition(words[i], words[i + 1], filter)) {
      return error;
    }
  }
  return std::nullopt;
}

// The fields for Redis's per-client buffers are 0, because a worker's clients share their buffers.
std::string client_line(const ClientInfo& client_info, std::int64_t now_ms,
                        std::size_t session_bytes) {
  const ClientInfo::Texts texts = client_info.texts();
  const auto subscriptions = client_info.subscriptions();
  return fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} "
      "multi={} qbuf={} qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl={} oll=0 omem={} "
      "tot-mem={} events={} cmd={} user={} redir={} resp={} lib-name={} lib-ver={}",
      client_info.id(), base::printable(texts.address, " "),
      base::printable(texts.local_address, " "), texts.descriptor, texts.name,
      (now_ms - client_info.born_ms()) / 1000, (now_ms - client_info.active_ms()) / 1000,
      client_flags(client_info, texts), client_info.database(), subscriptions[0], subscriptions[1],
      subscriptions[2], client_info.queued(), client_info.input_bytes(), client_info.output_bytes(),
      client_info.output_bytes(),
      session_bytes + client_info.input_bytes() + client_info.output_bytes(),
      client_info.output_bytes() == 0 ? "r" : "rw", last_command_name(client_info),
      base::printable(texts.user, " "), texts.redirect, client_info.version(), texts.lib_name,
      texts.lib_version);
}

}  // namespace kvferry::front
