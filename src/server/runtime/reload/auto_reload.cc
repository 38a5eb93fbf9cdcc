#include "server/runtime/reload/auto_reload.h"

namespace kvferry::runtime {

void AutoReload::configure(const config::ProcessOptions& process) {
  if (!process.watch || paths_.empty()) {
    retired_ = std::move(watch_);
    return;
  }
  if (watch_ != nullptr) {
    return;
  }
  std::vector<std::string> paths = paths_;
  if (process.lua) {
    paths.insert(paths.end(), process.lua->files.begin(), process.lua->files.end());
  }
  auto watch = ConfigWatch::open(*control_.loop, paths,
                                 base::Delegate<void()>::to<&AutoReload::on_changed>(this));
  if (watch) {
    watch_ = std::move(watch).value();
  } else {
    control_.log->write(base::LogLevel::Error, "app",
                        "cannot watch the configuration, reload it by hand",
                        {{"error", watch.error().text()}});
  }
}

}  // namespace kvferry::runtime
