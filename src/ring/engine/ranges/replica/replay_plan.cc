#include "ring/engine/ranges/replica/replay_plan.h"

#include <algorithm>

namespace kvferry::convergence {

namespace {

/// Returns whether `version` comes from a read-modify-write, such as INCR, that bypassed the log.
/// Unlike an overwrite, such a write depends on the old value, and may have read that value before
/// an earlier log entry had changed it.
bool is_unordered_update(const Version& version) {
  return !version.is_logged() && version.count != 0;
}

class ReplayPlanner {
 public:
  ReplayPlanner(const FactsByKey& facts, const ReplayRules& rules, const Settings& settings)
      : facts_(facts), rules_(rules), settings_(settings) {}

  void add(const log::Entry& entry) {
    sequence_ = entry.position.sequence;
    version_ = version_of(rules_.ballot, entry);
    plan_.effects.emplace_back();
    for_each_in(entry.effects, effect_, [this] {
      if (can_run()) {
        run();
      } else {
        skip();
      }
    });
  }

  ReplayPlan finish() && { return std::move(plan_); }

 private:
  Version local_version(const EffectKey& key) const {
    const auto written = written_.find(key.name);
    const auto known = facts_.find(key.name);
    if (written != written_.end()) {
      return written->second;
    }
    return known == facts_.end() ? key.version : known->second.version;
  }

  /// Returns whether the follower's value of `key` already includes the logged change that is being
  /// planned (`effect_`). The result is also true if the value comes from a later write that
  /// bypassed the log, because that write supersedes the change on every replica.
  bool contains(const EffectKey& key) const {
    const auto known = facts_.find(key.name);
    if (known == facts_.end() || written_.contains(key.name)) {
      return false;
    }
    const auto& [version, covers] = known->second;
    const bool is_valid = version.is_logged()
                              ? version.stamp.origin == version_.stamp.origin ||
                                    version.stamp.origin == origin_of(rules_.ballot, rules_.term)
                              : version != key.version;
    return sequence_ <= covers ||
           (is_valid && version >= version_ && settings_.has(Safeguard::SkipContained));
  }

  bool can_run() const {
    const auto is_equal = [this](const EffectKey& key) {
      return local_version(key) == key.version || (key.expiry == kAbsent && key.is_written);
    };
    if (std::ranges::any_of(effect_.keys, [this](const EffectKey& key) { return contains(key); })) {
      return false;
    }
    return effect_.kind == Effect::Kind::Overwrite ||
           (!is_unrepeatable(effect_, rules_.soon) &&
            (std::ranges::all_of(effect_.keys, is_equal) ||
             !settings_.has(Safeguard::FetchOnMismatch)));
  }

  void run() {
    for (EffectKey& key : effect_.keys) {
      key.version = local_version(key);
      // The leader found the key absent, but the follower's store may still have a value for it if
      // the store has lost its version records. Before it replays a write, the store deletes such a
      // value only if the write names a nonzero previous version of the key, so name one.
      if (key.expiry == kAbsent && key.version.is_zero() && facts_.contains(key.name)) {
        key.version = version_;
      }
      if (key.is_written && facts_.contains(key.name)) {
        written_[key.name] = version_;
      }
    }
    Encoder(plan_.effects.back()).put(effect_);
  }

  void skip() {
    const auto is_missing = [this](const EffectKey& key) {
      return key.is_written && !contains(key);
    };
    const bool links = std::ranges::count(effect_.keys, true, &EffectKey::is_written) > 1 &&
                       std::ranges::any_of(effect_.keys, is_missing);
    for (const EffectKey& key : effect_.keys) {
      if (links && key.is_written) {
        plan_.linked.emplace(key.name);
      }
      if (is_missing(key)) {
        plan_.missing.emplace(key.name);
      } else if (const Version local = local_version(key); key.is_written && !local.is_logged()) {
        plan_.conflicts += local.is_zero() ? 0U : 1U;
        plan_.discarded = is_unordered_update(local) ? sequence_ : plan_.discarded;
      }
    }
  }

  const FactsByKey& facts_;
  const ReplayRules& rules_;
  const Settings& settings_;
  std::map<std::string_view, Version> written_;
  ReplayPlan plan_;
  // The members below describe the entry and the effect that are being planned.
  log::Sequence sequence_ = 0;
  Version version_;
  Effect effect_;
};

void add_written_keys(Damage& damage, const Effect& effect, const Version& version) {
  for (const EffectKey& key : effect.keys) {
    if (key.is_written) {
      damage.keys[std::string(key.name)] = version;
    }
  }
}

bool expires_before(const EffectKey& key, Expiry time) {
  return key.expiry >= 0 && key.expiry < time;
}

}  // namespace

bool is_unrepeatable(const Effect& effect, Expiry soon) {
  const auto is_unreliable = [&](const EffectKey& key) {
    const bool is_unversioned = key.version.is_zero() && key.expiry != kAbsent;
    return is_unversioned || (effect.kind == Effect::Kind::Update && expires_before(key, soon));
  };
  return effect.kind == Effect::Kind::Opaque || (effect.kind != Effect::Kind::Overwrite &&
                                                 std::ranges::any_of(effect.keys, is_unreliable));
}

bool may_feign_end(const Effect& previous, const Effect& effect, Expiry soon) {
  const auto replaces_key = [](const Effect& one, Expiry time) {
    return one.kind == Effect::Kind::Overwrite && !one.keys.empty() &&
           expires_before(one.keys.front(), time);
  };
  const EffectKey& key = effect.keys.front();
  return replaces_key(effect, soon) ||
         (replaces_key(previous, soon + kRestatedLifeMin.count()) && key.expiry == kAbsent &&
          key.name == previous.keys.front().name);
}

ReplayPlan plan_replay(std::span<const log::Entry> entries, const FactsByKey& facts,
                       const ReplayRules& rules, const Settings& settings) {
  ReplayPlanner planner(facts, rules, settings);
  for (const log::Entry& entry : entries) {
    planner.add(entry);
  }
  return std::move(planner).finish();
}

Damage assess_damage(std::span<const LogStep> steps, std::span<const std::size_t> missed,
                     const StoreOpening& store, Expiry expired) {
  Damage damage;
  Effect effect;
  std::size_t index = 0;
  const auto is_damaged = [&](const EffectKey& key) {
    return damage.keys.contains(std::string(key.name));
  };
  const auto follow = [&](const Version& version) {
    const bool keeps_expiry = effect.kind == Effect::Kind::KeepsExpiry;
    const bool is_missed =
        std::ranges::count(missed, index++) != 0 &&
        !(keeps_expiry && !store.evicts && expires_before(effect.keys.front(), expired));
    if (!is_missed && effect.kind == Effect::Kind::Overwrite) {
      damage.keys.erase(std::string(effect.keys.front().name));
    } else if (is_missed || std::ranges::any_of(effect.keys, is_damaged)) {
      // Decide whether eviction can explain why the follower's store lacked the key. It can if the
      // replayed write leaves the key's expiry time unchanged. For any other write eviction is not
      // assumed, because a Redis server may be set to evict only the keys that have an expiry time.
      // The exception is a key without an expiry time in a store whose key versions exist only in
      // this node's memory (StoreOpening::is_volatile), as with a cache.
      const bool is_evictable =
          keeps_expiry || (store.is_volatile && effect.keys.front().expiry < 0);
      damage.is_eviction =
          damage.is_eviction && store.evicts && is_evictable && effect.keys.size() == 1;
      add_written_keys(damage, effect, version);
    }
  };
  for (const LogStep& step : steps) {
    for_each_in(step.bytes, effect, [&] { follow(step.version); });
  }
  return damage;
}

}  // namespace kvferry::convergence
