#include "server/runtime/stores/flash_tier.h"

#include <chrono>
#include <filesystem>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>

#include "config/keys/flash_keys.h"
#include "core/takeover/channel.h"
#include "store/flash/page_table.h"
#include "store/local/snapshot_file.h"

namespace kvferry::runtime {
namespace {

static_assert(config::kFlashCompactedPagesMin == flash::kCompactedPagesMin);

constexpr std::string_view kFlashFileName = "kvferry.flash";
/// A warm restart waits this long for the previous process, or longer while that writes a snapshot.
constexpr base::Millis kFlashLockWait{2000};
constexpr base::Millis kFlashLockPoll{10};

flash::FileOptions flash_file_of(const std::string& path, std::uint64_t bytes) {
  return {.path = flash_file_path(path), .bytes = bytes};
}

bool has_predecessor(const config::ProcessOptions& process) {
  if (process.takeover_socket.empty()) {
    return false;
  }
  const auto channel =
      takeover::Channel::connect(process.takeover_socket, process.takeover_timeout);
  return channel && channel->is_open();
}

flash::LogOptions flash_log_options_of(const config::ProcessOptions& process, base::Log& log) {
  const config::FlashOptions& flash = process.store.flash;
  flash::LogOptions options{.files = {flash_file_of(flash.path, flash.bytes)},
                            .page_bytes = flash.page_bytes,
                            .write_buffer_bytes = flash.write_buffer_bytes,
                            .read_threads = flash.threads,
                            .tuning = flash_tuning_of(flash),
                            .waits_for_lock = has_predecessor(process),
                            .overwrites_other_files = process.memcached.has_value(),
                            .on_notice = [&log](flash::Severity severity, std::string_view text) {
                              log.write(severity == flash::Severity::Error ? base::LogLevel::Error
                                        : severity == flash::Severity::Warning
                                            ? base::LogLevel::Warning
                                            : base::LogLevel::Notice,
                                        "flash", text);
                            }};
  options.files.reserve(1 + flash.more_files.size());
  for (const config::FlashFile& file : flash.more_files) {
    options.files.push_back(flash_file_of(file.path, file.bytes));
  }
  return options;
}

}  // namespace

std::string flash_file_path(const std::string& path) {
  std::error_code error;
  return std::filesystem::is_directory(path, error)
             ? (std::filesystem::path(path) / kFlashFileName).string()
             : path;
}

flash::Tuning flash_tuning_of(const config::FlashOptions& options) {
  flash::Tuning tuning{.value_bytes_min = options.item_bytes_min,
                       .low_ttl = std::chrono::ceil<base::Seconds>(options.low_ttl),
                       .recache_rate = options.recache_rate,
                       .max_fragmentation = options.max_fragmentation,
                       .compact_under = options.compact_under,
                       .drop_under = options.drop_under,
                       .max_sleep = options.max_sleep,
                       .drops_unread = options.drops_unread};
  if (options.item_age) {
    tuning.item_age = std::chrono::ceil<base::Seconds>(*options.item_age);
  }
  return tuning;
}

base::Result<std::unique_ptr<flash::Log>> open_flash_tier(
    const config::Model& model, base::Log& log, const std::function<bool()>& is_interrupted) {
  const config::ProcessOptions& process = model.process;
  const config::StoreOptions& store = process.store;
  if (!store.flash.is_on()) {
    return std::unique_ptr<flash::Log>();
  }
  const flash::LogOptions options = flash_log_options_of(process, log);
  const base::SteadyTime begin = std::chrono::steady_clock::now();
  base::SteadyTime end = store.snapshot.empty() ? begin : begin + kFlashLockWait;
  for (;;) {
    auto opened = flash::Log::open(options);
    const base::SteadyTime now = std::chrono::steady_clock::now();
    if (opened || opened.error().code() != base::ErrorCode::Refused || now >= end ||
        is_interrupted()) {
      return opened;
    }
    if (now < begin + store.snapshot_timeout && local::is_snapshot_being_written(store.snapshot)) {
      end = now + kFlashLockWait;
    }
    std::this_thread::sleep_for(kFlashLockPoll);
  }
}

}  // namespace kvferry::runtime
