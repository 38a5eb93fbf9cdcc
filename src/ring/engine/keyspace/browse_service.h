// BrowseService: a replica's side of a scan. It makes sure that it lacks no key, and reads a page
// from its store.
//
// Threads: one.
#pragma once

#include "ring/engine/state/join.h"
#include "ring/engine/state/messenger.h"

namespace kvferry::convergence {

class AntiEntropy;
class LocalReplica;
class LogDirectory;
class RangeLogs;
class Routes;
struct NodeContext;

class BrowseService {
 public:
  BrowseService(NodeContext& node, LocalReplica& replica, const AntiEntropy& anti_entropy,
                const LogDirectory& directory, const RangeLogs& logs, Routes& routes)
      : node_(node),
        replica_(replica),
        anti_entropy_(anti_entropy),
        directory_(directory),
        logs_(logs),
        routes_(routes) {}

  /// Waits until this node has all writes to `places`, which are whole ranges, that were
  /// acknowledged before the call. `done` receives false if that is not certain, and may run before
  /// this returns.
  void await_completeness(const PlaceSet& places, StepDone done);

  /// Count and Random fall back on a scan if the store has keys outside the requested places. Flush
  /// removes the page's unversioned keys from this store, and returns the others.
  void serve(Browse request, Respond<BrowseReply> respond);

 private:
  class LogWait;
  class PageReading;

  bool may_lack_unordered_writes(const Range& range) const;

  NodeContext& node_;
  LocalReplica& replica_;
  const AntiEntropy& anti_entropy_;
  const LogDirectory& directory_;
  const RangeLogs& logs_;
  Routes& routes_;
};

}  // namespace kvferry::convergence
