#include "ring/engine/ranges/replica/leader_fetch.h"

#include "core/base/check.h"
#include "ring/engine/repair/fetcher.h"
#include "ring/engine/repair/unrepairable_keys.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

void LeaderFetch::start(const ReplayPlan& plan, const Source& source) {
  // Only one fetch may run. The replies of two would overwrite each other's values, and leak the
  // large values that the store has staged (built under a temporary name).
  KVF_CHECK(!running_);
  std::set<std::string> unfetched_linked;
  for (const std::string& key : plan.linked) {
    if (plan.missing.contains(key) && !values_.contains(key)) {
      unfetched_linked.insert(key);
    }
  }
  running_ = chooser_.choose({.missing = plan.missing,
                              .linked = plan.linked,
                              .unfetched_linked = unfetched_linked,
                              .has_failed_fetch = has_failed_});
  // The new values may reflect later writes to the keys that were fetched before. Busy keys would
  // outdate each other in turn, so the leader reads them again in the same wave.
  if (!running_->is_joint && running_->keys.size() + values_.size() <= kWaveKeysMax) {
    for (const auto& [key, fetched] : values_) {
      if (fetched.item.value.encoding != kStagedEncoding) {
        running_->keys.insert(key);
      }
    }
  }
  fetch_batch(source);
}

void LeaderFetch::forget() {
  for (const auto& [key, fetched] : std::exchange(values_, {})) {
    discard_staged(node_, key, fetched.item);
  }
  running_.reset();
  ++id_;
  has_failed_ = false;
  count_ = 0;
  retry_.reset();
}

void LeaderFetch::fetch_batch(const Source& source) {
  KVF_CHECK(running_.has_value());
  auto& [keys, is_joint] = *running_;
  Fetch request{.format = node_.state.opening().format, .leader = source.term};
  while (!keys.empty() && request.wanted.size() < kRepairBatchMax) {
    request.wanted.push_back({.key = std::move(keys.extract(keys.begin()).value())});
    const std::string& key = request.wanted.back().key;
    // A node receives only one large value for each key at a time, and that transfer stays open
    // until the value is installed or discarded. Discard an earlier fetched value of this key, or
    // the new transfer would wait for it.
    if (const auto earlier = values_.find(key);
        earlier != values_.end() && earlier->second.item.value.encoding == kStagedEncoding) {
      discard_staged(node_, key, earlier->second.item);
      values_.erase(earlier);
    }
  }
  FetchOptions options{.is_joint = is_joint};
  options.is_cancelled = [this, id = id_](const std::string&) { return id != id_; };
  fetch_items(node_, source.leader, request, std::move(options),
              [this, request, id = id_, source](FetchReply* reply) {
                if (id == id_) {
                  on_reply(request, reply, source);
                  return;
                }
                for (std::size_t i = 0; reply != nullptr && i < request.wanted.size(); ++i) {
                  discard_staged(node_, request.wanted[i].key, reply->items[i].item);
                }
              });
}

void LeaderFetch::on_reply(const Fetch& request, FetchReply* reply, const Source& source) {
  KVF_AUDIT(running_.has_value());
  KVF_AUDIT(reply == nullptr || reply->items.size() == request.wanted.size());
  last_reply_at_ = node_.environment.now();
  has_failed_ = reply == nullptr;
  for (std::size_t i = 0; reply != nullptr && i < request.wanted.size(); ++i) {
    Fetched& fetched = reply->items[i];
    if (fetched.outcome == Fetched::Outcome::Found) {
      values_[request.wanted[i].key] = {std::move(fetched.item), source.covers};
    } else if (fetched.outcome == Fetched::Outcome::TooLarge) {
      unrepairable_.note({request.wanted[i].key, fetched.item.version}, true);
    }
    has_failed_ = has_failed_ || (fetched.outcome != Fetched::Outcome::Found &&
                                  fetched.outcome != Fetched::Outcome::Deferred);
  }
  if (!has_failed_ && running_ && !running_->keys.empty()) {
    // Fetch all batches before notifying the Applier, because each notification makes the Applier
    // inspect all keys of its entries again.
    fetch_batch(source);
    return;
  }
  running_.reset();
  if (has_failed_) {
    retry_.on_failure(last_reply_at_);
  } else {
    ++count_;
    on_fetched_();
  }
}

}  // namespace kvferry::convergence
