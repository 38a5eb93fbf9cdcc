#include "server/runtime/stores/cache_use.h"

#include <string>

#include "config/advice/idle_keys.h"

namespace kvferry::runtime {

void warn_of_unused_cache(const config::Model& model, base::Log& log) {
  for (const std::string& sentence : config::find_idle_store_keys(model)) {
    log.write(base::LogLevel::Warning, "store", sentence);
  }
}

}  // namespace kvferry::runtime
