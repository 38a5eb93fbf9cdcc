#include "ring/engine/ranges/replica/apply_plan.h"

#include "ring/model/messages.h"
#include "ring/model/wave.h"

namespace kvferry::convergence {

ApplyStep plan_apply(const ApplyFacts& facts) noexcept {
  using enum log::StoreOperation::Outcome;
  // A follower that cannot apply its entries either waits, or gives up its exact log position and
  // resynchronizes from the leader. One that is already resynchronizing has no such position to
  // give up, so it always waits.
  const bool must_wait = !facts.is_current || facts.must_stay_current;
  if (facts.lacks_keys) {
    const bool waits = must_wait || facts.fetches <= kFetchesWhileCurrentMax;
    return {ApplyStep::Action::Fetch, waits ? Later : Ahead};
  }
  // A fetched value may already contain the writes of later log entries. Installing it now would
  // put the follower's data ahead of its log position.
  if (facts.is_current && facts.has_value_ahead) {
    const bool waits = must_wait || facts.is_fetch_recent;
    return {ApplyStep::Action::AwaitEntries, waits ? Later : Ahead};
  }
  // If a busy key needs a fetch for each group of entries, as a large value with a short lifetime
  // may, a copy ends only if one such group includes all entries that the fetched value reflects.
  if (facts.has_value_ahead && facts.seeks_position() && facts.is_fetch_recent) {
    return {ApplyStep::Action::AwaitEntries, Later};
  }
  return {};
}

FetchChooser::Choice FetchChooser::choose(const Need& need) {
  if (fetched_linked_.size() > kRepairBatchMax) {
    fetched_linked_.clear();
  }
  bool is_repeated = false;
  for (const std::string& key : need.unfetched_linked) {
    is_repeated = !fetched_linked_.insert(key).second || is_repeated;
  }
  // The follower asks the leader to read all keys of a multi-key command at one instant only if
  // fetching them separately has not been enough, so that one of them is needed again. A key that
  // is needed again only because the last fetch has failed is no reason to do so.
  if (!is_repeated || need.has_failed_fetch || need.linked.size() > kBlindLoadsMax) {
    return {.keys = need.missing};
  }
  joint_.insert(need.linked.begin(), need.linked.end());
  if (joint_.size() > kBlindLoadsMax) {
    joint_ = need.linked;
  }
  return {.keys = joint_, .is_joint = true};
}

void FetchChooser::reset() noexcept {
  fetched_linked_.clear();
  joint_.clear();
}

}  // namespace kvferry::convergence
