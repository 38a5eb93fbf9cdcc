#include "convergence/log/copier.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "convergence/log/replay_plan.h"

namespace kvferry::convergence::log {

Copier::Copier(Context& context, Seat leader, Lineage lineage)
    : context_(context), leader_(leader), lineage_(std::move(lineage)) {
  Marks& marks = context_.journal.edit();
  marks.standing = std::max(marks.standing, Standing::Copying);
  // A position that stays too high is safe. It only refuses more candidates.
  const std::optional<Position> common = marks.lineage.last_common(marks.position, lineage_);
  if (common && *common != marks.position) {
    ++context_.counters.rollbacks;
    marks.position = *common;
    marks.lineage.cut(*common);
  }
  context_.journal.save();
  start_over();
}

void Copier::start_over() {
  context_.journal.restart_tail(context_.marks().position);
  has_copied_all_ = false;
  arrived_.clear();
  inspected_.clear();
  keys_.clear();
  ask_position(Stage::Noting);
}

void Copier::ask_position(Stage stage) {
  stage_ = stage;
  request_id_ = (std::uint64_t{context_.draw()} << 32U) | context_.draw();
  repeat_at_ = {};
}

std::optional<Position> Copier::received() const {
  if (!has_copied_all_) {
    return std::nullopt;
  }
  const std::vector<Entry>& latest = arrived_.empty() ? inspected_ : arrived_;
  return latest.empty() ? context_.journal.tail().last() : latest.back().position;
}

void Copier::on_heartbeat(Sequence oldest) {
  const std::optional<Position> last = received();
  if (last && last->sequence < oldest && stage_ == Stage::Replaying) {
    ++fetches_;
    start_over();
  }
}

void Copier::on_entries(std::vector<Entry> entries) {
  std::ranges::move(entries, std::back_inserter(arrived_));
}

void Copier::on_position(const PositionReply& reply) {
  if (reply.id != request_id_ || !lineage_.contains(reply.executed)) {
    return;
  }
  if (stage_ == Stage::Noting) {
    context_.journal.restart_tail(reply.executed);
    stage_ = Stage::Preparing;
  } else if (stage_ == Stage::Locating) {
    // The leader has kept its term throughout the copy, so every key is from its log.
    has_copied_all_ = true;
    end_ = context_.tuning.has(Safeguard::ReplayToEnd) ? reply.assigned : 0;
    time_ = reply.time;
    stage_ = Stage::Replaying;
  }
}

void Copier::on_copied(bool is_done) {
  if (stage_ != Stage::Copying) {
    return;  // An earlier Copier started it.
  }
  if (is_done) {
    ask_position(Stage::Locating);
  } else {
    start_over();
    repeat_at_ = context_.now.steady + context_.tuning.repeat_interval;
  }
}

void Copier::inspect() {
  inspected_ = std::exchange(arrived_, {});
  std::optional<std::vector<std::string>> keys = keys_of(inspected_);
  if (!keys) {
    start_over();
    return;
  }
  keys_ = std::move(*keys);
  inspection_ = context_.journal.inspect(keys_);
  stage_ = Stage::Inspecting;
}

void Copier::on_stored(Ticket ticket, const StorageResult& result) {
  if (stage_ == Stage::Inspecting && ticket == inspection_) {
    replay(result.versions);
  }
}

void Copier::replay(const std::vector<Version>& versions) {
  ReplayPlan plan = plan_replay(inspected_, keys_, versions, context_.tuning);
  context_.journal.replay(plan.entries);
  for (Entry& entry : std::exchange(inspected_, {})) {
    context_.journal.tail().append(std::move(entry));
  }
  keys_ = std::move(plan.missing);
  stage_ = keys_.empty() ? Stage::Replaying : Stage::Preparing;
  fetches_ += keys_.empty() ? 0U : 1U;
  context_.counters.copy_fetches += keys_.empty() ? 0U : 1U;
}

void Copier::finish() {
  const Tail& tail = context_.journal.tail();
  Marks& marks = context_.journal.edit();
  marks.standing = Standing::Current;
  marks.position = tail.last();
  marks.time = std::max(marks.time, time_);
  if (tail.last() != tail.base()) {
    marks.time = std::max(marks.time, tail.at(tail.last().sequence).time);
  }
  marks.lineage = lineage_;
  marks.lineage.cut(marks.position);
  ++context_.counters.copies;
}

bool Copier::step() {
  const bool is_asking = stage_ == Stage::Noting || stage_ == Stage::Locating;
  if (is_asking && context_.now.steady >= repeat_at_) {
    repeat_at_ = context_.now.steady + context_.tuning.repeat_interval;
    // Entries with several keys can call for new fetches forever, unless the writes stop.
    const bool wants_pause = fetches_ >= context_.tuning.fetches_before_pause;
    context_.send(
        leader_, PositionRequest{
                     .term = context_.marks().term, .id = request_id_, .wants_pause = wants_pause});
  } else if (stage_ == Stage::Preparing && context_.journal.is_idle()) {
    stage_ = Stage::Copying;
    context_.journal.copy(context_.group.members[leader_].id, keys_);
  } else if (stage_ == Stage::Replaying && replayed() >= end_ &&
             lineage_.contains(context_.journal.tail().last())) {
    finish();
    return true;
  } else if (stage_ == Stage::Replaying && !arrived_.empty()) {
    inspect();
  }
  return false;
}

}  // namespace kvferry::convergence::log
