#include "proxy/topology/sentinel_source.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

namespace kvferry::topology {

SentinelSource::SentinelSource(SourceContext context)
    : context_(std::move(context)),
      rules_(context_.options.topology),
      warnings_(context_),
      schedule_(context_.loop, context_.options.topology,
                net::Timer::Callback::to<&SentinelSource::begin_round>(this)),
      slow_timer_(net::Timer::Callback::to<&SentinelSource::on_slow>(this)) {
  for (const placement::ServerOptions& server : context_.options.topology.sentinels) {
    add_link(server);
  }
  for (const placement::ServerOptions& server : context_.memory.sentinels) {
    if (links_.size() < kSentinelsMax && rules_.allows(server) &&
        std::ranges::find(links_, server.label, &SentinelLink::label) == links_.end()) {
      add_link(server);
    }
  }
  masters_.reserve(context_.options.topology.masters.size());
  for (const backend::ServerGroup& group : context_.options.topology.masters) {
    masters_.push_back(std::make_unique<SentinelMaster>(context_, rules_, warnings_, group,
                                                        [this] { on_change(); }));
  }
}

SourceMemory SentinelSource::memory() const {
  SourceMemory memory;
  memory.sentinels.reserve(links_.size());
  for (std::size_t index = context_.options.topology.sentinels.size(); index < links_.size();
       ++index) {
    memory.sentinels.push_back(links_[index]->server());
  }
  return memory;
}

SentinelCount SentinelSource::sentinels() const {
  SentinelCount count{.known = links_.size()};
  for (const auto& link : links_) {
    bool has_report = false;
    for (std::size_t master = 0; master < masters_.size(); ++master) {
      has_report = has_report || link->problem(master).empty();
    }
    count.down += has_report ? 0 : 1;
  }
  return count;
}

void SentinelSource::add_link(const placement::ServerOptions& server) {
  links_.push_back(
      std::make_unique<SentinelLink>(context_, server, warnings_, [this] { on_change(); }));
}

void SentinelSource::begin_round() {
  is_overdue_ = false;
  context_.loop.timers().arm(slow_timer_, context_.loop.now() + kSlowServerWait);
  for (const auto& link : links_) {
    link->poll();
  }
  for (const auto& master : masters_) {
    master->check();
  }
}

void SentinelSource::on_slow() {
  is_overdue_ = true;
  on_change();
}

void SentinelSource::on_change() {
  track_sentinels();
  // Wait for all Sentinels, because the first answer may come from a lagging one. Only a pool's
  // first start stops waiting when it is overdue; after a reload the pool is already serving.
  is_following_ = is_following_ || (is_overdue_ && context_.before == nullptr) ||
                  std::ranges::all_of(links_, &SentinelLink::was_asked);
  if (!is_following_) {
    return;
  }
  follow_reports();
  // The first layout waits for the running checks, so that it has every primary that is up.
  const bool has_news =
      reported_ ? layout() != *reported_
                : std::ranges::any_of(masters_, &SentinelMaster::can_serve) &&
                      (is_overdue_ || std::ranges::none_of(masters_, &SentinelMaster::is_checking));
  if (has_news) {
    context_.on_layout(reported_.emplace(layout()));
  }
  if (schedule_.is_refreshing()) {
    if (!is_waiting()) {
      end_round();
    }
  } else if (!std::ranges::all_of(masters_, &SentinelMaster::has_primary)) {
    schedule_.request();
  }
}

SentinelSource::Support SentinelSource::support_for(std::size_t master,
                                                    const MasterReport& report) const {
  Support support;
  for (const auto& link : links_) {
    const MasterReport* const other = link->report(master);
    if (other != nullptr && other->epoch == report.epoch && other->primary == report.primary) {
      ++support.votes;
      support.is_up = support.is_up || !other->is_failing;
    }
  }
  return support;
}

const MasterReport* SentinelSource::best_report(std::size_t master) const {
  const auto rank = [&](const SentinelLink& link, const MasterReport& report) {
    const Support support = support_for(master, report);
    const bool is_followed = report.primary == masters_[master]->reported();
    // A primary in use that fails is replaced by a failover, not by a lone Sentinel's other one.
    const bool is_in_use = is_followed && masters_[master]->has_primary();
    return std::tuple(report.epoch, support.votes, is_in_use, support.is_up, is_followed,
                      link.problem(master).empty());
  };
  const SentinelLink* best_link = nullptr;
  const MasterReport* best = nullptr;
  for (const auto& link : links_) {
    const MasterReport* const report = link->report(master);
    if (report != nullptr && (best == nullptr || rank(*link, *report) > rank(*best_link, *best))) {
      best_link = link.get();
      best = report;
    }
  }
  return best;
}

bool SentinelSource::is_disputed(std::size_t master) const {
  bool has_other = false;
  for (const auto& link : links_) {
    const MasterReport* const report = link->report(master);
    if (report != nullptr && link->problem(master).empty()) {
      if (report->primary == masters_[master]->reported()) {
        return false;
      }
      has_other = true;
    }
  }
  return has_other;
}

void SentinelSource::follow_reports() {
  for (std::size_t index = 0; index < masters_.size(); ++index) {
    SentinelMaster& master = *masters_[index];
    // An unreachable Sentinel's last report counts until the primary that it names is demoted, or
    // stays silent while the other Sentinels name another.
    const base::SteadyTime now = context_.loop.now();
    const bool is_gone =
        now - master.silent_since().value_or(now) >= kSilentPrimaryPeriod && is_disputed(index);
    for (const auto& link : links_) {
      const MasterReport* const report = link->report(index);
      if ((master.is_demoted() || is_gone) && report != nullptr &&
          report->primary == master.reported() && !link->problem(index).empty()) {
        link->forget(index);
      }
    }
    if (const MasterReport* const report = best_report(index)) {
      master.follow(*report);
    }
  }
}

void SentinelSource::track_sentinels() {
  const std::size_t configured = context_.options.topology.sentinels.size();
  std::set<std::string> configured_ids;  // A configured name may stand for a listed address.
  for (std::size_t index = 0; index < configured; ++index) {
    configured_ids.insert(links_[index]->id());
  }
  std::map<std::string, placement::ServerOptions> listed;
  std::set<std::string> answering;
  const auto list = [&](const ReportedSentinel& peer) {
    const auto server = rules_.locate(peer.address.host, peer.address.port);
    if (!server) {
      warnings_.write("leaving out a Sentinel", server.error().text());
    } else if (peer.id.empty() || !configured_ids.contains(peer.id)) {
      listed.emplace(server->label, *server);
    }
  };
  for (const auto& link : links_) {
    for (std::size_t index = 0; index < masters_.size(); ++index) {
      if (link->report(index) != nullptr && link->problem(index).empty()) {
        answering.insert(link->label());
        std::ranges::for_each(link->report(index)->sentinels, list);
      }
    }
  }
  if (answering.empty()) {
    return;
  }
  const auto is_gone = [&](const std::unique_ptr<SentinelLink>& link) {
    const bool is_duplicate = !link->id().empty() && configured_ids.contains(link->id());
    return !listed.contains(link->label()) && (is_duplicate || !answering.contains(link->label()));
  };
  const auto discovered = links_.begin() + static_cast<std::ptrdiff_t>(configured);
  links_.erase(std::remove_if(discovered, links_.end(), is_gone), links_.end());
  for (const auto& link : links_) {
    listed.erase(link->label());
  }
  for (const auto& [label, server] : listed) {
    if (links_.size() < kSentinelsMax) {
      add_link(server);
      links_.back()->poll();
    }
  }
}

bool SentinelSource::is_waiting() const {
  const bool is_asking = std::ranges::any_of(links_, &SentinelLink::is_asking);
  if (!is_overdue_) {
    return is_asking || std::ranges::any_of(masters_, &SentinelMaster::is_checking);
  }
  return is_asking && std::ranges::none_of(links_, &SentinelLink::was_asked);
}

std::string SentinelSource::problem_of(std::size_t master) const {
  const std::string subject = "master " + excerpt(masters_[master]->shard().name);
  std::vector<std::string> reasons;
  for (const auto& link : links_) {
    if (!link->problem(master).empty()) {
      reasons.push_back(link->label() + ": " + link->problem(master));
    }
  }
  if (reasons.size() == links_.size()) {
    return "no Sentinel reports " + subject + list_reasons(reasons);
  }
  const std::string& problem = masters_[master]->problem();
  if (problem.empty() && masters_[master]->silent_since() && is_disputed(master)) {
    return "the primary of " + subject +
           " does not answer, and the reachable Sentinels report another one with a lower epoch";
  }
  return problem.empty() ? "" : "the reported primary of " + subject + " is not usable: " + problem;
}

void SentinelSource::end_round() {
  slow_timer_.cancel();
  for (std::size_t index = 0; index < masters_.size(); ++index) {
    if (std::string problem = problem_of(index); !problem.empty()) {
      schedule_.finish(RefreshOutcome::Failed);
      context_.on_failure(std::move(problem));
      return;
    }
  }
  const bool is_settled = std::ranges::all_of(masters_, &SentinelMaster::is_settled);
  schedule_.finish(is_settled ? RefreshOutcome::Settled : RefreshOutcome::Unsettled);
  if (reported_) {
    context_.on_success();
  }
}

Layout SentinelSource::layout() const {
  Layout layout;
  layout.shards.reserve(masters_.size());
  for (const auto& master : masters_) {
    layout.shards.push_back(master->shard());
  }
  return layout;
}

}  // namespace kvferry::topology
