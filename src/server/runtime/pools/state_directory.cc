#include "server/runtime/pools/state_directory.h"

#include <cstdlib>
#include <filesystem>
#include <string>
#include <string_view>
#include <system_error>

#include "proxy/backend/deletes/delete_log.h"

namespace kvferry::runtime {
namespace {

constexpr std::string_view kPackageStateDirectory = "/var/lib/kvferry";

/// Returns an empty path if there is none. systemd separates several with colons.
std::filesystem::path find_state_directory() {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the environment never changes.
  if (const char* const variable = std::getenv("STATE_DIRECTORY")) {
    const std::string_view paths = variable;
    return paths.substr(0, paths.find(':'));
  }
  std::error_code error;
  return std::filesystem::is_directory(kPackageStateDirectory, error) ? kPackageStateDirectory : "";
}

}  // namespace

base::Result<void> settle_delete_log(backend::PoolOptions& pool) {
  if (!pool.diversion.is_on() || pool.delete_log.is_on()) {
    return {};
  }
  const std::string advice = "; give the pool a lasting directory, as in 'delete_log: ./deletes'";
  const std::filesystem::path state = find_state_directory();
  if (state.empty()) {
    return base::Error(base::ErrorCode::NotFound,
                       "the pool diverts keys, and must remember them across a restart, but there "
                       "is no state directory" +
                           advice);
  }
  pool.delete_log.directory = state / "deletes";
  if (const auto checked = backend::DeleteLog::check(state / "deletes" / "*"); !checked) {
    return base::Error(base::ErrorCode::Refused, checked.error().text() + advice);
  }
  return {};
}

}  // namespace kvferry::runtime
