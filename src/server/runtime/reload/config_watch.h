// ConfigWatch: uses inotify to report that a configuration file has changed (`watch: true`).
//
// It watches folders, because editors and deployments replace files by renaming. It also watches
// the folder of each symbolic link in a path, because deployments swap links (`current ->
// releases/42`, Kubernetes' `..data`). It collects events for a moment, so a file that is written
// in several steps is reported once.
//
// Threads: Only the loop's thread may use it.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/delegate.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "core/net/timer.h"

namespace kvferry::runtime {

class ConfigWatch {
 public:
  /// Watches the files at `paths` (files, or folders of files), and the links on the way to them.
  /// `on_changed` runs from `loop`. The loop and the delegate's object must outlive the watch.
  static base::Result<std::unique_ptr<ConfigWatch>> open(net::Loop& loop,
                                                         const std::vector<std::string>& paths,
                                                         base::Delegate<void()> on_changed);
  ~ConfigWatch();
  ConfigWatch(const ConfigWatch&) = delete;
  ConfigWatch& operator=(const ConfigWatch&) = delete;

 private:
  /// A folder that is watched, and which of its entries matter.
  struct Folder {
    int id = -1;  // The inotify watch descriptor.
    bool is_whole = false;
    std::vector<std::string> names;  // Unused if `is_whole`.
  };

  ConfigWatch(net::Loop& loop, int fd, const std::vector<std::string>& paths,
              base::Delegate<void()> on_changed);
  /// Determines again which folders to watch.
  void look();
  void follow(const std::filesystem::path& path);
  void add_files_of(const std::filesystem::path& folder);
  /// Returns null if the folder cannot be watched.
  Folder* watch(const std::filesystem::path& folder);
  void watch_entry(const std::filesystem::path& folder, const std::string& name);
  bool matters(int id, std::string_view name) const;
  void on_readable(unsigned events);
  void on_settled() { on_changed_(); }

  net::Loop& loop_;
  int fd_;
  std::vector<std::string> paths_;
  base::Delegate<void()> on_changed_;
  net::Timer settle_timer_;
  std::unique_ptr<net::FdWatch> watch_;
  std::vector<Folder> folders_;
};

}  // namespace kvferry::runtime
