// How FakeStore runs the batches of a range's log.
#include <algorithm>
#include <ranges>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/ranges/founding/stored_replicas.h"
#include "ring/engine/ranges/replica/replay_plan.h"
#include "ring/model/node_state.h"
#include "tests/sim/convergence/describe.h"
#include "tests/sim/convergence/fake_store.h"

namespace kvferry::convergence::sim {
namespace {

Effect::Kind effect_kind_of(const Command& command) {
  if (command.is_overwrite()) {
    return Effect::Kind::Overwrite;
  }
  if (command.kind == Command::Kind::AppendOpaque) {
    return Effect::Kind::Opaque;
  }
  const bool keeps_expiry = command.keys.size() == 1 && command.expiry == Command::kKeepExpiry;
  return keeps_expiry ? Effect::Kind::KeepsExpiry : Effect::Kind::Update;
}

void append_effect(std::string& effects, Command command, const Execution& execution,
                   std::string_view note) {
  Effect effect{.kind = effect_kind_of(command), .note = note};
  for (std::size_t i = 0; i < command.keys.size(); ++i) {
    const Entry& before = execution.before[i];
    effect.keys.push_back({.name = command.keys[i],
                           .version = before.version,
                           .expiry = command.is_overwrite() ? kPersistent : before.expiry,
                           .is_written = command.writes(i)});
  }
  command.kind = command.is_append() ? Command::Kind::Append : command.kind;
  const std::string bytes = effect.kind == Effect::Kind::Opaque ? "" : encode(command);
  effect.command = bytes;
  Encoder(effects).put(effect);
}

/// Describes a move between two keys as a pop from the first and an append to the second.
void append_split_effects(std::string& effects, const Command& move, const Execution& execution,
                          std::string_view note) {
  append_effect(effects, {.kind = Command::Kind::Pop, .keys = {move.keys.front()}},
                {.before = {execution.before.front()}}, "");
  Command push = move;
  push.kind = Command::Kind::Append;
  push.keys = {move.keys.back()};
  push.element = execution.after.back().content.elements.back();
  append_effect(effects, push, {.before = {execution.before.back()}}, note);
}

/// A request that is no part of a transaction forms one by itself.
std::vector<std::vector<LogRequest>> transactions_in(std::string_view requests) {
  std::vector<std::vector<LogRequest>> transactions;
  LogRequest request;
  KVF_CHECK(for_each_in(requests, request, [&] {
    KVF_CHECK(request.kind <= LogRequest::Kind::Update &&
              !(request.is_joined && transactions.empty()));
    (request.is_joined ? transactions.back() : transactions.emplace_back()).push_back(request);
  }));
  return transactions;
}

bool needs_memory(const LogRequest& request) {
  Command command;
  return decode(request.command, command) && command.needs_memory();
}

}  // namespace

void StoreImage::use_earlier_format(bool has_ring_id) {
  NodeState earlier = parse_node_state(state).value();
  earlier.trace.reset();
  earlier.members = has_ring_id ? earlier.members : ListState();
  state = serialize(earlier);
  committed.clear();
  for (auto& [slot, bytes] : hard_state) {
    if (log::HardState saved; slot != kFlushStampsSlot && decode(bytes, saved)) {
      saved.provenance.reset();
      bytes = encode(saved);
    }
  }
}

FlushStamps StoreImage::flushes() const {
  const auto stored = hard_state.find(kFlushStampsSlot);
  return FlushStamps::parse(stored == hard_state.end() ? "" : stored->second)
      .value_or(FlushStamps());
}

Stamp StoreImage::last_flush() const {
  const base::Result<NodeState> saved = parse_node_state(state);
  return std::max(saved ? saved->epoch : Stamp(), {.time = flushes().latest()});
}

void FakeStore::store_flush_stamps(std::string_view bytes) {
  server_.image.hard_state[kFlushStampsSlot] = bytes;
  const FlushStamps stamps = server_.image.flushes();
  run_.trace(server_.name + " has FLUSHED up to " + describe(Version{{.time = stamps.latest()}}));
  for (const auto& [key, entry] : server_.image.entries) {
    if (find(key).is_present() && stamps.covers(key, entry.version.stamp)) {
      run_.fail(key + " survives a flush on " + server_.name);
    }
  }
  observer_.on_flushed(stamps);
}

bool StoreImage::knows_committed(const Version& version) const {
  const auto until = committed.find(version.stamp.origin);
  return version.is_logged() && until != committed.end() && version.stamp.time <= until->second;
}

void StoreImage::set_hard_state(std::uint64_t slot, std::string_view bytes) {
  hard_state[slot] = bytes;
  const log::HardState saved = parse_hard_state(bytes);
  const log::Span known = saved.provenance ? saved.provenance->committed : log::Span();
  // A later log uses the same positions again, while the committed span is still that of this one.
  const bool is_of_this_log =
      saved.provenance && saved.provenance->history.find_latest(known.name) != nullptr;
  if (saved.data_state == log::DataState::Current && known.last != 0 && is_of_this_log &&
      saved.position == log::Position{known.name.term, known.last}) {
    committed[origin_of(known.name.ballot, known.name.term)] = saved.time;
  }
}

bool FakeStore::may_read_other_keys(std::string_view command) const {
  Command decoded;
  if (!decode(command, decoded)) {
    return true;
  }
  run_.count("reads beside uncommitted entries");
  return false;
}

std::optional<std::int64_t> FakeStore::added_elements(std::string_view command) const {
  Command decoded;
  if (!decode(command, decoded)) {
    return std::nullopt;
  }
  if (decoded.is_append()) {
    return 1;
  }
  // The effect of a pop from several keys does not show which one has lost an element.
  const bool pops_one_key = decoded.kind == Command::Kind::Pop && decoded.keys.size() == 1;
  return pops_one_key ? std::optional<std::int64_t>(-1) : std::nullopt;
}

std::uint64_t FakeStore::fingerprint_of(std::string_view command) const {
  Command decoded;
  KVF_CHECK(decode(command, decoded));
  decoded.element = 0;  // It only names the request.
  return hash_bytes(encode(decoded));
}

bool FakeStore::changes_keys(const LogWork& work) {
  return std::ranges::any_of(work.steps, [](const LogStep& step) {
    return !step.version.is_zero() && !step.bytes.empty();
  });
}

LogExecuted FakeStore::execute_now(const LogWork& work) {
  if (is_full() && !work.is_forced && changes_keys(work)) {
    return {.outcome = StoreOutcome::Rejected, .is_full = true};
  }
  LogExecuted executed{.outcome = StoreOutcome::Done};
  for (const LogStep& step : work.steps) {
    executed.steps.emplace_back();
    for (const std::vector<LogRequest>& parts : transactions_in(step.bytes)) {
      const bool is_refused = std::ranges::any_of(parts, [&](const LogRequest& part) {
        return needs_memory(part) && (is_full() || is_too_large(part.command, work));
      });
      for (const LogRequest& request : parts) {
        KVF_CHECK(request.kind == LogRequest::Kind::Read ||
                  (!step.version.is_zero() && !work.hard_state.empty()));
        execute_request(request, step.version, is_refused, executed);
      }
    }
    store_staged();
  }
  if (!work.hard_state.empty()) {
    server_.image.set_hard_state(work.slot, work.hard_state);
  }
  return executed;
}

void FakeStore::execute_request(const LogRequest& request, const Version& version, bool is_refused,
                                LogExecuted& executed) {
  LogExecuted::Step& step = executed.steps.back();
  Command command;
  if (!decode(request.command, command) ||
      !std::ranges::equal(command.keys | std::views::take(request.keys.size()), request.keys) ||
      command.is_read() != (request.kind == LogRequest::Kind::Read) || is_refused) {
    executed.is_full = is_full();
    Encoder(step.replies).put(kErrorReply);
    return;
  }
  const Execution execution = run_for_client(command, true);
  Encoder(step.replies).put(execution.reply);
  if (!execution.has_changed() && !command.is_overwrite()) {
    run_.count(command.is_read() ? "logged reads" : "updates without an effect");
    return;
  }
  const auto has_effects = [](const LogExecuted::Step& one) { return !one.effects.empty(); };
  if (command.is_blocking() && std::ranges::any_of(executed.steps, has_effects)) {
    run_.count("pops in the batch of another write");
  }
  const std::string note(server_.note_bytes, '.');
  if (command.kind == Command::Kind::Move && command.keys.size() == 2 &&
      run_.chance(server_.split_chance)) {
    run_.count("moves with one effect for each key");
    append_split_effects(step.effects, command, execution, note);
  } else {
    append_effect(step.effects, command, execution, note);
  }
  for (std::size_t i = 0; i < command.keys.size(); ++i) {
    if (command.writes(i)) {
      staged(command.keys[i]).version = version;
    }
  }
}

LogApplied FakeStore::apply_now(const LogWork& work) {
  if (work.slot == kFlushStampsSlot) {
    run_.count("databases erased key by key");
    store_flush_stamps(work.hard_state);
    return {.outcome = StoreOutcome::Done};
  }
  if (work.hard_state.empty()) {
    KVF_CHECK(work.steps.empty());
    server_.image.hard_state.erase(work.slot);
    return {.outcome = StoreOutcome::Done};
  }
  if (is_full() && changes_keys(work) && !(work.is_forced && server_.can_exceed_limit)) {
    return {.outcome = StoreOutcome::Rejected};
  }
  // Not every kind of store keeps the deadline.
  if (work.deadline >= 0 && work.deadline <= run_.unix_ms() + server_.clock_offset_ms &&
      server_.reorders) {
    run_.count("entries too late for their keys");
    return {.outcome = StoreOutcome::Rejected, .is_late = true};
  }
  LogApplied applied{.outcome = StoreOutcome::Done};
  Effect effect;
  std::size_t number = 0;
  for (const LogStep& step : work.steps) {
    KVF_CHECK(for_each_in(step.bytes, effect, [&] {
      if (is_too_large(effect.command, work) || !apply_effect(effect)) {
        run_.count("effects that missed a key");
        applied.missed.push_back(number);
      }
      ++number;
      for (const EffectKey& key : effect.keys) {
        if (key.is_written) {
          Version& version = staged(std::string(key.name)).version;
          applied.had_record.push_back(!std::exchange(version, step.version).is_zero());
        }
      }
    }));
    store_staged();
  }
  if (applied.missed.empty()) {
    server_.image.set_hard_state(work.slot, work.hard_state);
  } else {
    // The replica confirms none of these entries, and returns to its earlier hard state. They are
    // therefore not committed, whatever this one says.
    server_.image.hard_state[work.slot] = work.hard_state;
  }
  return applied;
}

bool FakeStore::apply_effect(const Effect& effect) {
  KVF_CHECK(effect.kind < Effect::Kind::Opaque && !effect.keys.empty());
  bool has_all_keys = true;
  for (const EffectKey& key : effect.keys) {
    Entry& entry = staged(std::string(key.name));
    if (effect.kind != Effect::Kind::Overwrite && key.expiry != kAbsent) {
      has_all_keys = has_all_keys && entry.is_present();
    } else if (effect.kind != Effect::Kind::Overwrite && !key.version.is_zero()) {
      entry = {.version = entry.version};
    }
  }
  if (effect.command.empty()) {
    return has_all_keys;
  }
  Command command;
  if (!decode(effect.command, command) || command.keys.empty()) {
    return false;
  }
  run_staged(command);
  const EffectKey& key = effect.keys.front();
  if (Entry& entry = staged(std::string(key.name));
      effect.kind == Effect::Kind::KeepsExpiry && key.expiry >= 0 && entry.is_present()) {
    entry.expiry = key.expiry;
  }
  return has_all_keys;
}

}  // namespace kvferry::convergence::sim
