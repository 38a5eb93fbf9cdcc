#include "store/durable/exchange.h"

#include <algorithm>
#include <string_view>

#include "store/durable/workspace.h"

namespace kvferry::durable {
namespace {

bool has_watch_changed(const Watches& watches, Workspace& workspace) {
  return watches.has_failed || std::ranges::any_of(watches.by_command, [&](const auto& keys) {
           return std::ranges::any_of(
               keys, [&](const WatchedKey& key) { return workspace.has_changed(key); });
         });
}

void run_watch(Exchange& exchange, Workspace& workspace) {
  Watches& watches = *exchange.watches;
  watches.by_command.resize(std::max(watches.by_command.size(), exchange.watch_index + 1));
  watches.by_command[exchange.watch_index] =
      workspace.watch_keys(exchange.request, exchange.database);
  watches.has_failed = watches.has_failed || workspace.has_fault();
  exchange.reply = "+OK\r\n";
}

script::Caller begin_scripts(Exchange& exchange, script::TransactionBudget& budget) {
  Exchange::Scripts* const scripts = exchange.scripts.get();
  if (scripts == nullptr) {
    return {.database = exchange.database, .version = exchange.version};
  }
  scripts->messages.clear();
  return {.database = exchange.database,
          .version = exchange.version,
          .rules = scripts->rules,
          .subscriptions = scripts->subscriptions.get(),
          .messages = &scripts->messages,
          .transaction = exchange.kind == Exchange::Kind::Transaction ? &budget : nullptr};
}

void run_commands(Exchange& exchange, Workspace& workspace) {
  resp::ReplyWriter reply(exchange.version, exchange.reply);
  reply.set_limit(exchange.reply_bytes_max);
  if (exchange.watches != nullptr && has_watch_changed(*exchange.watches, workspace)) {
    exchange.is_aborted = true;
    reply.null_array();
    return;
  }
  const bool is_transaction = exchange.kind == Exchange::Kind::Transaction;
  if (is_transaction) {
    reply.array(exchange.command_count);
  }
  script::TransactionBudget budget;
  script::Caller caller = begin_scripts(exchange, budget);
  auto publication = exchange.publications.begin();
  bool is_refused = false;
  std::size_t at = 0;
  for (std::size_t i = 0; i < exchange.command_count && !workspace.has_fault(); ++i) {
    if (exchange.reply.size() > exchange.reply_bytes_max && exchange.scripts != nullptr) {
      reply.bulk({});  // This marks the reply as cut, which a script's own reply does not.
      break;
    }
    if (publication != exchange.publications.end() && publication->request_at == at) {
      publication->reply_at = exchange.reply.size();
      publication->earlier_message_bytes = caller.messages == nullptr ? 0 : caller.messages->size();
      at += publication->request_bytes;
      ++publication;
    } else {
      at += workspace.run_first(std::string_view(exchange.request).substr(at), caller, reply,
                                exchange.reply, is_refused);
    }
  }
  if (reply.is_cut()) {
    workspace.roll_back();
    exchange.is_aborted = true;
    exchange.failure = call::not_sent(call::FailureKind::Overload);
    exchange.reply =
        "-OVERLOAD kvferry: the command was undone, because its reply is larger than " +
        std::to_string(exchange.reply_bytes_max) +
        " bytes (a quarter of memory_limit, and 256 MiB at most); ask for fewer values at once\r\n";
  } else if (is_refused && !is_transaction) {
    exchange.failure = call::not_sent(call::FailureKind::Rejected);
  }
}

}  // namespace

void run_exchange(Exchange& exchange, Workspace& workspace) {
  exchange.reply.clear();
  exchange.failure = {};
  exchange.is_aborted = false;
  workspace.report_changes(workspace.policy().on_command_change);
  workspace.skip_lookups(true);
  switch (exchange.kind) {
    case Exchange::Kind::Memcached:
      exchange.next_cursor = exchange.cursor;
      exchange.code = workspace.run_request(exchange.request, exchange.next_cursor,
                                            exchange.reply_bytes_max, exchange.reply);
      break;
    case Exchange::Kind::Watch:
      run_watch(exchange, workspace);
      break;
    case Exchange::Kind::Command:
    case Exchange::Kind::Transaction:
      run_commands(exchange, workspace);
      break;
  }
}

}  // namespace kvferry::durable
