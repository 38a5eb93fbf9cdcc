// FoundingPlan: the data with which a new log of a range begins, given a survey of the replicas.
//
// At each place, that is the data of the highest position in the latest earlier log. Enough of that
// log's voters must have answered, so that one of them has every committed entry, and the rest can
// commit no more. If too many stores have restarted from their files for that, it is the highest
// position of all replicas. If one has keys of its own but no position, the founder merges the
// highest version of each key. That loses nothing, but may revive part of a failed write.
//
// Wrong or unreadable values make a replica an unfit source. It is used only if it may be the last
// one with some write.
//
// Threads: pure functions.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "ring/log/entry.h"
#include "ring/log/history.h"
#include "ring/model/messages.h"
#include "ring/model/settings.h"

namespace kvferry::convergence {

struct SurveyResult {
  NodeId founder = 0;
  PlaceSet places{};
  std::vector<NodeId> voters{};  // Of the new log.
  std::map<NodeId, SurveyReply> replies{};
  /// The members that may have voted in a log, have not answered, and may return with data.
  std::set<NodeId> absent{};
  /// The absent members that are running, but whose data is of no use until they have refilled it.
  std::set<NodeId> damaged{};
  /// The nodes that were removed without `force`. They may be alive, with writes that others lack.
  std::set<NodeId> removed{};
  std::map<NodeId, Stamp> incarnations{};  // Of the voters.
  // These are empty except during a failover.
  /// By datacenter, the owners that may be running a log of which no other datacenter knows.
  std::map<std::uint32_t, std::vector<NodeId>> former_voters{};
  std::set<NodeId> abandoned{};  // The entries that only these members have are given up.
  /// An operator has chosen one history, and the replies show no replica of another.
  bool is_chosen = false;
};

struct FoundingPlan {
  struct Source {
    NodeId node = 0;
    PlaceSet places{};
    bool is_exact = false;  // The founder takes its versions even where they are lower.
  };

  NodeId awaited = 0;  // If set, the log cannot be founded without this node.
  std::vector<Source> sources{};
  std::vector<NodeId> heirs{};
  bool is_merged = false;
  /// That of the data. It is unknown if the log may go without committed entries by design, so that
  /// no replica refuses it.
  log::History history{};
  /// That of the data, as in log::HardState. A merge drops it, because a merge waits for every
  /// voter, so none has entered the flush's epoch.
  log::PendingFlush flush{};
};

FoundingPlan plan_founding(const SurveyResult& result, const Settings& settings);

}  // namespace kvferry::convergence
