#include "front/redis/client_list.h"

#include <array>
#include <fmt/format.h>

#include "front/service.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/integer.h"
#include "protocol/resp/words.h"

namespace kvferry::front {

using resp::is_word;

namespace {

bool has_subscriptions(const ClientCard& card) {
  return card.subscriptions() != std::array<std::uint32_t, 3>{};
}

std::optional<ClientFilter::Type> parse_client_type(std::string_view word) {
  if (is_word(word, "normal")) {
    return ClientFilter::Type::Normal;
  }
  if (is_word(word, "pubsub")) {
    return ClientFilter::Type::PubSub;
  }
  if (is_word(word, "master") || is_word(word, "replica") || is_word(word, "slave")) {
    return ClientFilter::Type::Replication;
  }
  return std::nullopt;
}

/// Returns a name such as "client|list", or "NULL" for a command that the table does not have.
std::string_view last_command_name(const ClientCard& card) {
  const redis::CommandId id = card.command();
  return id < redis::command_count() ? redis::command(id).name : std::string_view("NULL");
}

std::string client_flags(const ClientCard& card) {
  std::string flags;
  flags.append(card.is_monitor() ? "O" : "").append(has_subscriptions(card) ? "P" : "");
  flags.append(card.queued() >= 0 ? "x" : "").append(card.is_waiting() ? "b" : "");
  return flags.empty() ? "N" : flags;
}

}  // namespace

bool ClientFilter::matches(const ClientCard& card) const {
  const Type card_type = has_subscriptions(card) ? Type::PubSub : Type::Normal;
  const ClientCard::Texts texts = card.texts();
  return (type == Type::Any || type == card_type) && (id == 0 || id == card.id()) &&
         (address.empty() || address == texts.address) &&
         (local_address.empty() || local_address == texts.local_address) &&
         (user.empty() || user == texts.user);
}

std::optional<std::string> parse_client_filter(std::span<const std::string_view> words,
                                               ClientFilter& filter) {
  if (words.size() % 2 != 0) {
    return "ERR syntax error";
  }
  for (std::size_t i = 0; i < words.size(); i += 2) {
    const std::string_view value = words[i + 1];
    if (is_word(words[i], "id")) {
      std::int64_t id = 0;
      if (!resp::read_integer(value, id) || id <= 0) {
        return "ERR client-id should be greater than 0";
      }
      filter.id = static_cast<std::uint64_t>(id);
    } else if (is_word(words[i], "addr")) {
      filter.address = value;
    } else if (is_word(words[i], "laddr")) {
      filter.local_address = value;
    } else if (is_word(words[i], "user")) {
      filter.user = value;
    } else if (is_word(words[i], "type")) {
      const std::optional<ClientFilter::Type> type = parse_client_type(value);
      if (!type) {
        return fmt::format("ERR Unknown client type '{}'", value);
      }
      filter.type = *type;
    } else if (is_word(words[i], "skipme") && (is_word(value, "yes") || is_word(value, "no"))) {
      filter.skips_caller = is_word(value, "yes");
    } else {
      return "ERR syntax error";
    }
  }
  return std::nullopt;
}

// The fields for Redis's per-client buffers are 0, because a worker's clients share their buffers.
std::string client_line(const ClientCard& card, std::int64_t now_ms) {
  const ClientCard::Texts texts = card.texts();
  const auto subscriptions = card.subscriptions();
  return fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} "
      "multi={} qbuf={} qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl={} oll=0 omem={} "
      "tot-mem={} events={} cmd={} user={} redir=-1 resp={} lib-name={} lib-ver={}",
      card.id(), texts.address, texts.local_address, texts.descriptor, texts.name,
      (now_ms - card.born_ms()) / 1000, (now_ms - card.active_ms()) / 1000, client_flags(card),
      card.database(), subscriptions[0], subscriptions[1], subscriptions[2], card.queued(),
      card.input_bytes(), card.output_bytes(), card.output_bytes(),
      session_bytes() + card.input_bytes() + card.output_bytes(),
      card.output_bytes() == 0 ? "r" : "rw", last_command_name(card), texts.user, card.version(),
      texts.lib_name, texts.lib_version);
}

}  // namespace kvferry::front
