#include "ring/stores/strings/execution.h"

#include <algorithm>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "ring/stores/strings/peer_limit.h"
#include "store/local/redis/store_commands.h"

namespace kvferry::convergence {
namespace {

/// Whether the command can run even if the store cannot hold the request's key. That is true for a
/// read without keys, whose request carries only a placeholder key, and for a script, whose keys
/// the store checks itself.
bool needs_no_key(std::string_view text) {
  std::vector<std::string_view> words;
  if (!resp::split_words(text, words) || words.empty()) {
    return false;
  }
  const redis::Command& command = *redis::resolve(words).command;
  return command.key_rule == redis::KeyRule::Script ||
         (command.key_rule == redis::KeyRule::None && !command.is_write());
}

/// Whether a store that has refused a command with `reply` has deleted the command's keys.
bool has_dropped_keys(StringExecution::StoreKind kind, const CommandPlan& plan,
                      const LogRequest& request, std::string_view reply) {
  if (kind != StringExecution::StoreKind::Cache || !plan.replaces) {
    return false;
  }
  return reply.starts_with("SERVER_ERROR object too large") ||
         (reply.starts_with('-') && reply.substr(1).starts_with(local::kValueSizeErrorHead)) ||
         (request.keys.size() == 1 && reports_full_store(reply));
}

}  // namespace

StringExecution::StringExecution(const LogWork& work, bool is_redis, std::int64_t now_ms,
                                 Refusals refusals, ScriptSetting scripts, StoreKind kind)
    : work_(work),
      restates_before_(work.restated_life.count() == 0 ? 0 : now_ms + work.restated_life.count()),
      refusals_(std::move(refusals)),
      kind_(kind),
      scripts_(std::move(scripts)),
      planner_(is_redis, now_ms) {
  result_.steps.resize(work.steps.size());
}

CommandPlan StringExecution::plan(const Cursor& at, Items& items) {
  scripts_.is_transaction_stopped = scripts_.is_transaction_stopped && at.element().is_joined;
  if (const auto refusal = refusals_.find(at.number()); refusal != refusals_.end()) {
    return plan_refusal(at.element(), refusal->second, items);
  }
  const CommandPlan plan = plan_command(at.element(), items);
  if (plan.change == CommandPlan::Change::Scripted) [[unlikely]] {
    if (const std::string_view refusal = scripts_.admit(); !refusal.empty()) {
      return {.error = refusal};
    }
    const bool is_read = at.element().kind == LogRequest::Kind::Read;
    planner_.append_word(scripts_.script_options(work_, is_read));
  }
  return plan;
}

CommandPlan StringExecution::plan_command(const LogRequest& request, Items& items) {
  const Dialect& dialect = planner_.dialect();
  const bool is_write = request.kind != LogRequest::Kind::Read;
  const auto is_storable = [&](std::string_view key) { return dialect.can_store(key); };
  if (request.keys.empty() || !std::ranges::all_of(request.keys, is_storable)) {
    const bool has_database = base::database_of(first_key_of(request)) < base::kStoreDatabases;
    if (planner_.is_redis() && has_database && needs_no_key(request.command)) {
      return planner_.plan(request.command, std::nullopt, false);
    }
    return {.error = dialect.error_of(Refusal::BadKey)};
  }
  std::optional<std::uint64_t> cas;
  if (request.kind == LogRequest::Kind::Update && !planner_.is_redis()) {
    cas = items.find_record(request.keys.front()).value_or(TableEntry{}).cas;
  }
  return planner_.plan(request.command, cas, is_write);
}

/// If a new value is too large for another node's cache, a deletion of its keys runs instead.
CommandPlan StringExecution::plan_refusal(const LogRequest& request, std::string_view error,
                                          Items& items) {
  if (kind_ != StoreKind::Cache || request.is_joined ||
      peer_limit_error(request, work_.peer_item_bytes_max, planner_.is_redis()).empty() ||
      !plan_command(request, items).replaces) {
    return {.error = error};
  }
  deletion_.clear();
  if (planner_.is_redis()) {
    std::vector<std::string_view> words = {"DEL"};
    for (const std::string_view key : request.keys) {
      words.push_back(base::plain_key_of(key));
    }
    resp::append_request(words, deletion_);
  } else {
    planner_.dialect().append_delete(deletion_, request.keys.front());
  }
  CommandPlan plan = planner_.plan(deletion_, std::nullopt, true);
  plan.refusal = error;
  return plan;
}

/// Replicates the deletion of the keys whose new values the leader's cache has refused.
void StringExecution::record_dropped_keys(const Cursor& at, Items& items) {
  const LogRequest& request = at.element();
  effect_.keys.resize(1);
  for (const std::string_view key : request.keys) {
    text_.clear();
    planner_.dialect().append_delete(text_, key);
    effect_.kind = Effect::Kind::Overwrite;
    effect_.keys.front() = {.name = key};
    effect_.command = text_;
    record_change(at, {at.version(), kInitialCas, expiry_seconds_of(kAbsent)},
                  request.is_joined || request.keys.size() > 1, items);
  }
}

bool StringExecution::needs_value(const CommandPlan& plan) const {
  return plan.change == CommandPlan::Change::Computes ||
         (restates_before_ != 0 && plan.change == CommandPlan::Change::Touches);
}

void StringExecution::rehearse(const LogRequest& request, const CommandPlan& plan,
                               Items& items) const {
  if (!plan.error.empty()) {
    return;
  }
  if (plan.probes_before()) {
    items.probe(request.keys.front(), false, kAbsent);
  }
  items.run(planner_.command(first_key_of(request)));
  for (const std::string_view key : request.keys) {
    if (plan.probes_after() && plan.writes(key)) {
      items.probe(key, needs_value(plan), plan.expiry);
    }
  }
}

void StringExecution::run(const Cursor& at, const CommandPlan& plan, Items& items) {
  const Dialect& dialect = planner_.dialect();
  const LogRequest& request = at.element();
  Encoder replies(result_.steps[at.step()].replies);
  if (!plan.error.empty()) {
    result_.is_full = result_.is_full || reports_full_store(plan.error) ||
                      plan.error.find(": OOM ") != std::string_view::npos;
    replies.put(plan.error);
    return;
  }
  const Expiry before =
      plan.probes_before() ? items.probe(request.keys.front(), false, kAbsent).expiry : kPersistent;
  const std::string_view reply = items.run(planner_.command(first_key_of(request)));
  if (plan.change == CommandPlan::Change::Scripted) [[unlikely]] {
    record_script(at, reply, items);
    return;
  }
  std::uint64_t cas = kInitialCas;
  if (!plan.refusal.empty()) [[unlikely]] {
    replies.put(plan.refusal);
  } else if (planner_.is_redis()) {
    replies.put(reply);
  } else {
    if (dialect.has_changed_item(plan.notes, reply)) {
      cas = cas_after(at.version(), at.number());
    } else if (plan.notes.returns_cas || plan.change == CommandPlan::Change::Touches) {
      cas = items.find_record(request.keys.front()).value_or(TableEntry{}).cas;
    }
    replies.put(memcached_client_reply(plan.notes, reply, cas, text_));
  }
  if (plan.change == CommandPlan::Change::None) {
    return;
  }
  if (!planner_.proves_change(plan, reply)) {
    result_.is_full = result_.is_full || reports_full_store(reply);
    if (has_dropped_keys(kind_, plan, request, reply)) {
      record_dropped_keys(at, items);
    }
    return;
  }
  effect_.keys.resize(1);
  for (const std::string_view key : request.keys) {
    if (!plan.writes(key)) {
      continue;
    }
    const Probed after = plan.probes_after() ? items.probe(key, needs_value(plan), plan.expiry)
                                             : Probed{.expiry = plan.expiry};
    effect_.kind = Effect::Kind::Overwrite;
    effect_.keys.front() = {.name = key, .expiry = before};
    effect_.command = request.command;
    if (plan.change == CommandPlan::Change::Repeats || describe_change(plan, after, reply)) {
      record_change(at, {at.version(), cas, expiry_seconds_of(after.expiry)},
                    request.is_joined || request.keys.size() > 1, items);
    }
  }
}

/// Records a script's reply, and replicates each key that the script has changed as one SET or DEL
/// with the key's final value.
void StringExecution::record_script(const Cursor& at, std::string_view report, Items& items) {
  const Dialect& dialect = planner_.dialect();
  const auto [reply, is_stopped] = script::read_report(report, changes_);
  Encoder(result_.steps[at.step()].replies).put(reply);
  scripts_.is_transaction_stopped = is_stopped;
  effect_.keys.resize(1);
  for (const auto& [key, item] : changes_) {
    Expiry expiry = kAbsent;
    text_.clear();
    if (item) {
      expiry = item->expiry_ms == 0 ? kPersistent : item->expiry_ms;
      dialect.append_set(text_, key, {.expiry = expiry, .bytes = item->value});
    } else {
      dialect.append_delete(text_, key);
    }
    effect_.kind = Effect::Kind::Overwrite;
    effect_.keys.front() = {.name = key};
    effect_.command = text_;
    record_change(at, {at.version(), kInitialCas, expiry_seconds_of(expiry)},
                  at.element().is_joined || changes_.size() > 1, items);
  }
}

bool StringExecution::describe_change(const CommandPlan& plan, const Probed& after,
                                      std::string_view reply) {
  using enum CommandPlan::Change;
  const Dialect& dialect = planner_.dialect();
  const EffectKey& key = effect_.keys.front();
  const bool has_won = plan.change == Touches && !planner_.is_redis() && has_won_lease(reply);
  const bool is_idle_edit = plan.change == Edits && plan.value.empty() && planner_.is_redis();
  if (after.expiry == key.expiry && (is_idle_edit || (plan.change == Touches && !has_won))) {
    return false;
  }
  // A command that extends the life of a key that expires soon is replicated with the whole value,
  // because the key may have expired on a follower. An empty memcached item is exempt: it may be
  // the placeholder that the flag N creates while one client fetches the value, and a `set` would
  // turn it into an ordinary item.
  const bool restates = plan.change == Touches && !has_won && key.expiry >= 0 &&
                        key.expiry < restates_before_ && after.bytes.size() <= kRestatedBytesMax &&
                        (planner_.is_redis() || !after.bytes.empty());
  text_.clear();
  if (plan.change == Deletes || after.expiry == kAbsent) {
    dialect.append_delete(text_, key.name);
  } else if (plan.change == Computes || restates) {
    dialect.append_set(text_, key.name, after);
  } else if (plan.change == Stores) {
    dialect.append_set(text_, key.name,
                       {.expiry = after.expiry, .flags = plan.flags, .bytes = plan.value});
  } else if (plan.change == Edits) {
    describe_edit(plan, after, reply);
  } else if (has_won) {
    effect_.kind = Effect::Kind::Update;
    append_memcached_lease(text_, key.name, key.expiry == kAbsent, after.expiry);
  } else {
    effect_.kind = Effect::Kind::Update;
    dialect.append_expiry(text_, key.name, after.expiry);
  }
  effect_.command = text_;
  return true;
}

void StringExecution::describe_edit(const CommandPlan& plan, const Probed& after,
                                    std::string_view reply) {
  EffectKey& key = effect_.keys.front();
  // A partial write such as APPEND keeps the expiry time. A different expiry time therefore shows
  // that the old item expired just before the write.
  if (key.expiry != after.expiry && (planner_.is_redis() || plan.notes.may_create_item)) {
    key.expiry = kAbsent;
  }
  // If APPEND on an existing key returns just the length of the appended bytes, the old item was
  // evicted to make room for the write, and so counts as absent.
  if (plan.appends && after.expiry == kPersistent &&
      resp::integer_of(reply) == std::ssize(plan.value)) {
    key.expiry = kAbsent;
  }
  if (planner_.is_redis()) {
    effect_.kind = key.expiry == kAbsent ? Effect::Kind::Update : Effect::Kind::KeepsExpiry;
    text_ = effect_.command;
  } else if (key.expiry == kAbsent) {
    planner_.dialect().append_set(
        text_, key.name, {.expiry = after.expiry, .flags = plan.flags, .bytes = plan.value});
  } else {
    effect_.kind = Effect::Kind::KeepsExpiry;
    append_memcached_join(text_, key.name, plan.value, plan.prepends);
  }
}

void StringExecution::record_change(const Cursor& at, const TableEntry& entry, bool is_joined,
                                    Items& items) {
  EffectKey& key = effect_.keys.front();
  key.version = items.swap_record(key.name, entry).value_or(TableEntry{}).version;
  if (!planner_.is_redis()) {
    effect_.note = {reinterpret_cast<const char*>(&entry.cas), sizeof(entry.cas)};
  } else {
    effect_.note = is_joined ? kJoinedNote : "";
  }
  Encoder(result_.steps[at.step()].effects).put(effect_);
}

}  // namespace kvferry::convergence
