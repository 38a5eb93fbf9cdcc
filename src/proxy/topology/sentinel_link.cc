#include "proxy/topology/sentinel_link.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "proxy/topology/node_rules.h"

namespace kvferry::topology {
namespace {

constexpr std::string_view kSwitchChannel = "+switch-master";
/// The Sentinel that leads a failover reports the new primary from +promoted-slave on.
constexpr std::array<std::string_view, 9> kSentinelChannels = {
    kSwitchChannel, "+promoted-slave", "+sdown",  "-sdown",           "+odown",
    "-odown",       "+slave",          "+reboot", "+convert-to-slave"};

}  // namespace

SentinelLink::SentinelLink(const SourceContext& context, const placement::ServerOptions& server,
                           Warnings& warnings, std::function<void()> on_change)
    : context_(context),
      warnings_(warnings),
      on_change_(std::move(on_change)),
      label_(address_label(server.host, server.port)),
      queries_(context, server, NodeKind::Sentinel),
      events_(context, server, NodeKind::Sentinel),
      masters_(context.options.topology.masters.size()) {
  events_.on_message(
      [this](std::string_view channel, std::string_view payload) { on_event(channel, payload); });
}

const MasterReport* SentinelLink::report(std::size_t master) const {
  const std::optional<MasterReport>& report = masters_[master].report;
  return report ? &*report : nullptr;
}

void SentinelLink::poll() {
  if (!events_.is_busy()) {
    subscribe();
  }
  if (!queries_.is_busy()) {
    query();
  }
}

void SentinelLink::subscribe() {
  if (events_.is_open()) {
    // A connection that has silently died fails here, and the next poll replaces it.
    events_.ask({{"PING"}}, [](const NodeConnection::Answer& /*answer*/) {});
    return;
  }
  std::vector<NodeConnection::Command> commands;
  commands.reserve(kSentinelChannels.size());
  for (const std::string_view channel : kSentinelChannels) {
    commands.push_back({"SUBSCRIBE", channel});
  }
  events_.ask(commands, [this](const NodeConnection::Answer& answer) {
    if (answer && answer->front().is_error()) {
      warnings_.write("cannot subscribe to a Sentinel, so only polling finds a failover",
                      label_ + ": " + excerpt(answer->front().text));
    }
  });
}

void SentinelLink::query() {
  if (queries_.is_busy()) {
    is_outdated_ = true;
    return;
  }
  is_outdated_ = false;
  std::vector<NodeConnection::Command> commands;
  for (std::size_t index = 0; index < masters_.size(); ++index) {
    masters_[index].has_switched = false;
    const auto more = master_commands(context_.options.topology.masters[index].name);
    commands.insert(commands.end(), more.begin(), more.end());
  }
  commands.push_back({"SENTINEL", "MYID"});
  queries_.ask(commands, [this](const NodeConnection::Answer& answer) { on_answer(answer); });
}

void SentinelLink::on_answer(const NodeConnection::Answer& answer) {
  was_asked_ = true;
  for (std::size_t index = 0; index < masters_.size(); ++index) {
    Master& master = masters_[index];
    if (master.has_switched) {
      continue;
    }
    auto report = answer ? parse_master_report(std::span(*answer)
                                                   .subspan(index * kMasterCommandCount)
                                                   .first<kMasterCommandCount>())
                         : answer.error();
    master.problem = report ? "" : report.error().text();
    if (report) {
      master.report = std::move(*report);
    } else if (report.error().code() == base::ErrorCode::NotFound) {
      master.report.reset();
    } else if (report.error().code() != base::ErrorCode::System) {
      warnings_.write("ignoring the answer of a Sentinel", label_ + ": " + master.problem);
    }
  }
  if (answer && answer->back().is_text()) {
    id_ = answer->back().text;
  }
  if (is_outdated_) {
    query();
  }
  // Call a copy, because the callback may destroy this object.
  const std::function<void()> notify = on_change_;
  notify();
}

void SentinelLink::on_event(std::string_view channel, std::string_view payload) {
  const auto change = channel == kSwitchChannel ? parse_master_switch(payload) : std::nullopt;
  const std::vector<backend::ServerGroup>& names = context_.options.topology.masters;
  const auto named =
      std::ranges::find(names, change ? std::string_view(change->name) : master_of_event(payload),
                        &backend::ServerGroup::name);
  if (named == names.end()) {
    return;
  }
  Master& master = masters_[static_cast<std::size_t>(named - names.begin())];
  if (!change || !master.report || master.report->primary != change->from) {
    query();
    return;
  }
  // The event has no epoch, but a failover raises it by at least one. Adding one is enough to leave
  // the old primary at once, and too little for a lagging Sentinel's late event to move the pool.
  master.report->primary = change->to;
  ++master.report->epoch;
  master.has_switched = true;
  query();
  // Call a copy, because the callback may destroy this object.
  const std::function<void()> notify = on_change_;
  notify();
}

}  // namespace kvferry::topology
