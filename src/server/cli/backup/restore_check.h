// RestoreCheck: decides whether a ring can hold the content of a backup.
//
// Each function that returns a text returns the reason for a refusal, or an empty text.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "ring/model/backup.h"
#include "ring/topology/bucket_types.h"

namespace kvferry::cli {

class RestoreCheck {
 public:
  /// A value that only a store can validate, so it is written under a key that no client uses.
  struct Trial {
    std::string subject{};  // The key that it stands for, as text for the operator.
    std::size_t bytes = 0;
    std::string chunk{};
  };

  /// `trial_id` is random. `ring` must outlive the check.
  RestoreCheck(const convergence::RingProfile& ring, std::uint64_t trial_id);

  std::string check_members(bool may_replace) const;
  std::string check_library(std::string_view code) const;
  /// `key` has passed the BackupReader.
  std::string add_key(const convergence::BackupKey& key);
  /// Refuses if the added keys exceed a rack's capacity even without any overhead.
  std::string check_capacity() const;
  /// Returns the largest string, a small DUMP for each type and version, and an expiring field.
  const std::map<std::string, Trial>& trials() const noexcept { return trials_; }

 private:
  std::string find_misfit(const convergence::BackupKey& key) const;
  void consider_for_trial(const convergence::BackupKey& key);

  const convergence::RingProfile& ring_;
  ring::BucketTypes buckets_;
  std::string trial_key_;
  std::string string_store_;  // Names a store that holds only strings, if there is one.
  std::uint64_t bytes_min_ = 0;
  std::map<std::string, Trial> trials_;
};

}  // namespace kvferry::cli
