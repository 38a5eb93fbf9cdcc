#include "ring/engine/ranges/founding/failover.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <ranges>
#include <utility>

#include "ring/engine/ranges/founding/ordering_fence.h"
#include "ring/engine/repair/anti_entropy.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {

namespace {

bool names_datacenter(const std::string& ordering_datacenter) {
  return !ordering_datacenter.empty() && ordering_datacenter != ring::kLocalOrdering;
}

base::Error failover_refusal(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

/// Whether a node in the datacenter `own` must discard its replicated logs when it learns of the
/// datacenter failover `next`. `stored` is the last failover that the node knew of. The node must
/// discard them if a forced failover may have gone ahead without it, because its logs may then hold
/// entries that the new leaders never received.
bool has_abandoned_logs(const Ordering& stored, const Ordering& next, const std::string& own) {
  if (stored.stamp == next.stamp) {
    return false;
  }
  return next.abandons(own) || next.generation > stored.generation + 1 ||
         (!next.abandoned.empty() && next.stage != Ordering::Stage::Moving);
}

}  // namespace

Failover::Failover(NodeContext& node, LogDirectory& directory, const OrderingFence& fence,
                   const AntiEntropy& anti_entropy, std::uint64_t other_rules_hash)
    : node_(node),
      directory_(directory),
      fence_(fence),
      anti_entropy_(anti_entropy),
      other_rules_hash_(
          names_datacenter(node.settings.options.ordering_datacenter) ? other_rules_hash : 0),
      adopted_at_(node.environment.now()) {}

bool Failover::has_ordering(NodeId id) const {
  const NodeStatus* const status = node_.peers.status(id);
  return node_.peers.is_responsive(id) &&
         (status == nullptr ||
          (status->log && status->log->failover.ordering.stamp == ordering().stamp));
}

std::vector<std::string> Failover::find_unreached() const {
  const Layout& layout = node_.layout();
  std::vector<std::string> names;
  for (std::uint32_t index = 0; index < layout.datacenters().size(); ++index) {
    const auto counts = [&](const Owner& owner) {
      return owner.datacenter == index && has_ordering(owner.id);
    };
    const auto has_majority = [&](const Range& range) {
      return 2 * std::ranges::count_if(range.owners, counts) > layout.rack_count(index);
    };
    if (!std::ranges::all_of(layout.ranges(), has_majority)) {
      names.push_back(layout.datacenters()[index].name);
    }
  }
  return names;
}

std::vector<std::string> Failover::find_awaited() const {
  std::vector<std::string> names = find_unreached();
  std::erase_if(names, [this](const std::string& name) { return ordering().omits(name); });
  return names;
}

base::Result<Ordering> Failover::plan(const std::string& datacenter) const {
  std::vector<std::string> names;
  std::ranges::transform(node_.layout().datacenters(), std::back_inserter(names),
                         &ring::Ring::Datacenter::name);
  if (!names_datacenter(datacenter) || std::ranges::count(names, datacenter) == 0) {
    return failover_refusal(
        fmt::format("the ring has no such datacenter; it has {}", fmt::join(names, ", ")));
  }
  if (other_rules_hash_ == 0) {
    return failover_refusal("a failover needs files whose ordering_datacenter names a datacenter");
  }
  if (node_.state.get().log.phase != LogPhase::On) {
    return failover_refusal(
        "a failover needs a ring with logs; `kvferry ring status` shows what it is waiting for");
  }
  Ordering next{.generation = ordering().generation + 1,
                .stamp = node_.clock.next(),
                .stage = Ordering::Stage::Moving,
                .datacenter = datacenter,
                .abandoned = find_unreached()};
  if (next.abandons(datacenter)) {
    return failover_refusal(
        fmt::format("this node reaches no majority of some range in {}; start its nodes, or remove "
                    "the lost ones",
                    datacenter));
  }
  return next;
}

base::Result<void> Failover::start(const std::string& datacenter, bool is_forced) {
  base::Result<Ordering> next = plan(datacenter);
  if (!next) {
    return next.error();
  }
  if (datacenter == ordering().datacenter && find_awaited().empty()) {
    is_forced_ = is_forced_ || is_forced;
    return {};
  }
  if (!next->abandoned.empty() && !is_forced) {
    return failover_refusal(fmt::format(
        "this node reaches no majority in {0}; bring it back, or stop its nodes and add --force, "
        "which loses the writes that {0} has ordered and not yet sent here",
        fmt::join(next->abandoned, " and ")));
  }
  if (next->abandoned.empty() && ordering().stage == Ordering::Stage::Moving) {
    return failover_refusal("the failover to " + ordering().datacenter +
                            " is still running; wait for it");
  }
  next->is_commanded = true;
  adopt(std::move(*next));
  is_forced_ = is_forced;
  return {};
}

/// Completes the operator's `failover --force`. A datacenter that stopped just before that command
/// still looked reachable, so the failover included it and is now waiting for it. If a datacenter
/// has not learned of the failover within three status intervals, this starts a new failover that
/// goes ahead without that datacenter. The delay lets a datacenter that is in fact running take
/// part, so that its writes are not lost.
void Failover::uphold_force() {
  constexpr int kIntervalsToLearn = 3;
  if (node_.environment.now() - adopted_at_ >= node_.settings.status_interval * kIntervalsToLearn &&
      !find_awaited().empty()) {
    // An error can be ignored, because the next step() tries again.
    static_cast<void>(start(std::string(ordering().datacenter), true));
  }
}

void Failover::on_store_opened() {
  const NodeState& state = node_.state.get();
  const std::string& in_file = node_.settings.options.ordering_datacenter;
  // In a ring without replicated logs, ignore the leaders' datacenter that the store has saved.
  // Such a ring cannot fail over, so editing `ordering_datacenter` in the configuration files is
  // the only way to correct a wrong name.
  const bool is_decided =
      state.log.phase != LogPhase::Off && names_datacenter(state.ordering.datacenter);
  // When this process opens the store for the second time or later, the failover state in the store
  // must equal the one in memory. A newer state in the store would have been written by another
  // process, and is ignored.
  const bool is_valid = std::exchange(has_read_store_, true)
                            ? state.ordering.rank() == ordering().rank()
                            : state.ordering.rank() >= ordering().rank();
  if (other_rules_hash_ != 0 && is_decided && is_valid) {
    directory_.set_ordering(state.ordering);
    follows_file_ = !ordering().is_commanded && in_file != state.ordering_in_file &&
                    in_file != ordering().datacenter;
  }
  store();
}

OrderingStatus Failover::status() const {
  return {.ordering = ordering(),
          .other_rules_hash = other_rules_hash_,
          .overrides_file = overrides_file(),
          .is_confirmed = fence_.is_confirmed(),
          .awaits_unordered = awaits_unordered_};
}

bool Failover::tolerates(const NodeStatus& peer) const {
  if (other_rules_hash_ == 0 || !peer.log) {
    return false;  // This node or the peer cannot take part in a failover.
  }
  const OrderingStatus& theirs = peer.log->failover;
  return theirs.other_rules_hash == other_rules_hash_ &&
         (overrides_file() || theirs.overrides_file);
}

void Failover::absorb(const Ordering& theirs) {
  if (theirs.rank() > ordering().rank() && theirs.stage <= Ordering::Stage::Complete &&
      other_rules_hash_ != 0 && names_datacenter(theirs.datacenter)) {
    adopt(theirs);
  }
}

void Failover::adopt(Ordering next) {
  if (next.stamp != ordering().stamp) {
    adopted_at_ = node_.environment.now();
    known_since_.reset();
    follows_file_ = false;
    is_forced_ = false;
    awaits_unordered_ = true;
    node_.log(next.abandoned.empty() ? base::LogLevel::Notice : base::LogLevel::Warning,
              "a failover has chosen the ordering datacenter",
              {{"datacenter", next.datacenter},
               {"without", fmt::format("{}", fmt::join(next.abandoned, ","))}});
  }
  directory_.set_ordering(std::move(next));
  store();
  node_.announce();
}

void Failover::forget() {
  directory_.set_ordering({.datacenter = node_.settings.options.ordering_datacenter});
  store();
}

void Failover::store() {
  NodeState& state = node_.state.edit();
  if ((!state.log.replicas.empty() || !state.log.promises.empty()) &&
      has_abandoned_logs(state.ordering, ordering(), node_.roster.own().entry.datacenter)) {
    node_.log(
        base::LogLevel::Warning,
        "this node has missed a failover, so it replaces its keys by those of the new leaders");
    node_.state.discard_logs();
  }
  state.ordering = ordering();
  if (!follows_file_) {
    state.ordering_in_file = node_.settings.options.ordering_datacenter;
  }
}

void Failover::step() {
  if (follows_file_ && !node_.peers.is_settling() && do_files_agree()) {
    follow_file();
  }
  if (is_forced_ && ordering().stage == Ordering::Stage::Moving) {
    uphold_force();
  }
  if (ordering().stage != Ordering::Stage::Complete && directory_.is_on()) {
    advance();
  }
  if (std::exchange(awaits_unordered_, awaits_unordered()) != awaits_unordered_) {
    node_.announce();
  }
}

/// Whether enough nodes' configuration files have the same `ordering_datacenter` as this node's
/// file to start a failover to the datacenter that it names. One edited file may be a mistake. All
/// reachable nodes of the named datacenter must therefore have the same value, and must be a
/// majority of its nodes. Some other node must also report that its file was edited to this value,
/// because an unedited file may only be left over from before an earlier failover.
bool Failover::do_files_agree() const {
  const std::string& name = node_.settings.options.ordering_datacenter;
  std::size_t members = 0;
  std::size_t agreeing = 0;
  bool is_seconded = false;
  for (const auto& [id, member] : node_.roster.all()) {
    // A peer that is up has the same shared settings as this node, except perhaps
    // `ordering_datacenter`. An equal hash of those settings therefore means that the peer's
    // configuration file names the same datacenter.
    const NodeStatus* const status = node_.peers.status(id);
    const bool has_name =
        id == node_.self() || (status != nullptr && status->rules_hash == node_.rules_hash);
    const members::Profile* const profile =
        status == nullptr ? nullptr : node_.members.profile_of(id);
    is_seconded = is_seconded || (has_name && profile != nullptr && profile->proposes_failover);
    if (member.entry.datacenter != name || member.entry.member_state == MemberState::Left) {
      continue;
    }
    if (status != nullptr && !has_name) {
      return false;
    }
    ++members;
    agreeing += has_name ? 1U : 0U;
  }
  return is_seconded && 2 * agreeing > members;
}

/// Starts a failover to the datacenter that `ordering_datacenter` names in the edited configuration
/// files, once every datacenter can take part. To go on without one loses its last writes, so only
/// the operator's `failover --force` does that.
void Failover::follow_file() {
  base::Result<Ordering> next = plan(node_.settings.options.ordering_datacenter);
  if (next && next->abandoned.empty()) {
    adopt(std::move(*next));
  }
}

void Failover::advance() {
  if (!known_since_ && find_awaited().empty()) {
    known_since_ = node_.environment.now();
  }
  Ordering next = ordering();
  if (next.stage == Ordering::Stage::Moving && directory_.has_all_leaders()) {
    next.stage = Ordering::Stage::Moved;
  }
  if (next.stage == Ordering::Stage::Moved &&
      (next.abandoned.empty() || find_unreached().empty())) {
    next.stage = Ordering::Stage::Complete;
  }
  absorb(next);
}

bool Failover::allows_founding() const {
  if (ordering().stage != Ordering::Stage::Moving) {
    return true;
  }
  // A datacenter that a forced failover has left out may keep acknowledging writes until its lease
  // (see OrderingFence) expires, so wait for that long. One more status interval covers clocks that
  // run at different rates.
  const base::Millis delay = fence_.period() + node_.settings.status_interval;
  return known_since_ &&
         (ordering().abandoned.empty() || node_.environment.now() - *known_since_ >= delay);
}

/// Whether a failover has moved the leaders to this node's datacenter, and this node may still lack
/// writes such as SET that the datacenter had acknowledged earlier by a local quorum, without a
/// log. The node has all such writes once it has run anti-entropy with the other replicas in its
/// datacenter, in rounds that began after the last such write had ended.
bool Failover::awaits_unordered() const {
  const Settings& settings = node_.settings;
  const auto is_awaited = [&](NodeId id) {
    return node_.peers.at(id).is_local && node_.peers.is_up(id) &&
           anti_entropy_.synced_at(id) < adopted_at_ + settings.local_timeout;
  };
  return ordering().generation != 0 && node_.settled() < ordering().stamp &&
         ordering().datacenter == node_.roster.own().entry.datacenter &&
         std::ranges::any_of(node_.layout().partners(), is_awaited);
}

bool Failover::may_lack_unordered_writes(const LogRange& range) const {
  const auto awaits = [this](NodeId id) {
    const NodeStatus* const status = node_.peers.status(id);
    if (status == nullptr || !status->log) {
      return id == node_.self() && awaits_unordered_;
    }
    const OrderingStatus& theirs = status->log->failover;
    return theirs.awaits_unordered || theirs.ordering.stamp != ordering().stamp;
  };
  return ordering().generation != 0 && std::ranges::any_of(range.voters, awaits);
}

std::string Failover::obstacle() const {
  if (follows_file_ && do_files_agree()) {
    const base::Result<Ordering> next = plan(node_.settings.options.ordering_datacenter);
    const std::string text = "the files name another ordering_datacenter than before";
    if (next && !next->abandoned.empty()) {
      return fmt::format(
          "{0}, but this node reaches no majority in {1}; bring it back, or stop its nodes and run "
          "`kvferry ring failover --force ADDRESS {2}`, which loses the writes that only {1} has",
          text, fmt::join(next->abandoned, " and "), next->datacenter);
    }
    return text + (next ? "; wait for the failover" : ", but " + next.error().text());
  }
  if (ordering().stage != Ordering::Stage::Moving) {
    return {};
  }
  const std::vector<std::string> awaited = find_awaited();
  const bool will_abandon = is_forced_ && std::ranges::count(awaited, ordering().datacenter) == 0;
  if (awaited.empty() || will_abandon ||
      node_.environment.now() - adopted_at_ < node_.settings.status_interval) {
    return {};
  }
  return fmt::format(
      "the failover to {} needs a majority in {}; bring it back, or run `failover` with --force",
      ordering().datacenter, fmt::join(awaited, " and "));
}

}  // namespace kvferry::convergence
