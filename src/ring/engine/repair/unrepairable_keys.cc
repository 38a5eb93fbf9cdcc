#include "ring/engine/repair/unrepairable_keys.h"

#include "ring/engine/state/node_runtime.h"

namespace kvferry::convergence {

bool UnrepairableKeys::is_too_large(const Record& record) const {
  const auto known = keys_.find(record.key);
  return known != keys_.end() && known->second.is_too_large &&
         known->second.version == record.version;
}

void UnrepairableKeys::note(const Record& record, bool is_too_large) {
  if (keys_.size() < kUnrepairableKeysMax || keys_.contains(record.key)) {
    keys_[record.key] = {.version = record.version, .is_too_large = is_too_large};
  }
  if (throttle_.allows(node_.environment.now())) {
    node_.log(base::LogLevel::Warning,
              is_too_large ? "a value above 512 MiB cannot be copied whole; let all stores "
                             "run the commands that copy in pieces"
                           : "the store rejected a copied value; check its memory limit, and that "
                             "all stores have the same server version",
              {{"key", base::ClientData{record.key}},
               {"suppressed", std::to_string(throttle_.suppressed())}});
  }
}

void UnrepairableKeys::on_synced(const Stamp& synced) {
  std::erase_if(keys_, [&](const auto& one) { return one.second.version.stamp < synced; });
}

void UnrepairableKeys::on_written(const std::string& key, const Version& version) {
  const auto known = keys_.find(key);
  if (known != keys_.end() && (version >= known->second.version || version.is_zero())) {
    keys_.erase(known);
  }
}

}  // namespace kvferry::convergence
