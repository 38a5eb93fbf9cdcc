// RingFiles composes all files of one run of `kvferry ring init` in memory, and then writes them.
//
// Threads: the main thread.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/base/result.h"
#include "server/cli/ring/init/new_directory.h"
#include "server/cli/ring/init/ring_secrets.h"
#include "server/cli/ring/init/ring_setup.h"
#include "server/cli/ring/init/shared_settings.h"

namespace kvferry::cli {

struct InitRequest {
  RingSetup setup{};  // It has no nodes yet.
  std::string out{};
  std::string from{};
  std::vector<std::string> added{};
  std::vector<std::string> removed{};
  bool is_update = false;  // `from` and `out` are one directory, which is changed in place.
  bool is_open = false;    // The operator accepts that any host may read and write the keys.
  bool renews_certificates = false;
  bool replaces_authority = false;
};

class RingFiles {
 public:
  /// `request` must outlive the object.
  explicit RingFiles(const InitRequest& request) : request_(request), setup_(request.setup) {}

  base::Result<void> write();

  // These are valid after write() has succeeded.
  const RingSetup& setup() const { return setup_; }
  const ring::Ring& layout() const { return *ring_; }
  bool orders_remote_writes() const { return orders_remote_writes_; }
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  base::Result<std::string> read_earlier(const std::string& name) const;
  base::Result<void> inherit();
  base::Result<void> inherit_protection();
  base::Result<void> apply_defaults();
  base::Result<void> read_earlier_files();
  base::Result<void> plan();
  base::Result<void> add_configurations();
  base::Result<CertifiedKey> find_authority() const;
  base::Result<void> add_certificates();
  base::Result<void> add_passwords();
  base::Result<void> add_named_files();
  void add_named_file(const ring::RingNode& node, const std::string& name);
  base::Result<void> record_copies();
  base::Result<void> check_copies_of(const NewFile& file, const std::string& record) const;
  base::Result<void> keep_deployments();
  /// Adds the file to the output directory itself, and to that of each node.
  void add_everywhere(const NewFile& file);
  bool has_file(const std::string& name) const;
  base::Result<void> write_in_place() const;

  const InitRequest& request_;
  EarlierFiles earlier_;
  RingSetup setup_;
  std::shared_ptr<const ring::Ring> ring_;
  std::string shared_text_;
  std::vector<NewFile> files_;
  std::vector<std::string> warnings_;
  bool orders_remote_writes_ = true;
};

}  // namespace kvferry::cli
