#include "store/durable/backups.h"

#include <chrono>
#include <cstddef>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>

namespace kvferry::durable {
namespace {

/// A verification reads each block once, so it needs no cache and few open files.
constexpr std::size_t kVerificationBufferBytes = std::size_t{1} << 20;
constexpr std::size_t kVerificationFilesMax = 20;

base::Error explain_backup_failure(Shared& shared, const base::Error& error) {
  if (!is_damage(error.text())) {
    return error;
  }
  note_damage(shared, error.text());
  return {error.code(),
          "the store's data is damaged (" + error.text() + "); " +
              (shared.options.is_replica ? shared.damage_remedy() : "restore an earlier backup")};
}

}  // namespace

Backups::~Backups() {
  should_stop_ = true;
  verifications_.clear();
}

void Backups::start(const Storage& storage, BackupPromise outcome) {
  std::erase_if(verifications_, [](const std::future<void>& verification) {
    return verification.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  });
  base::Result<std::string> copy =
      storage.directory().back_up(*storage.engine(), shared_.options.now_ms());
  if (!copy) {
    outcome.set_value(explain_backup_failure(shared_, copy.error()));
    return;
  }
  verifications_.push_back(
      std::async(std::launch::async, [this, path = *copy, promise = std::move(outcome)]() mutable {
        promise.set_value(verify(path));
      }));
}

base::Result<void> Backups::read_all(const std::string& path) const {
  auto engine = Engine::open({.path = Directory::data_path_of(path),
                              .mode = Engine::Mode::ReadOnly,
                              .write_buffer_bytes = kVerificationBufferBytes,
                              .block_cache_bytes = kVerificationBufferBytes,
                              .open_files_max = kVerificationFilesMax});
  if (!engine) {
    return std::move(engine).error();
  }
  bool is_whole = true;
  // This range covers all keys, because each begins with a letter.
  base::Result<void> scanned =
      (*engine)->scan({.end = "\xff"}, [&](std::string_view /*key*/, std::string_view /*value*/) {
        is_whole = !should_stop_;
        return is_whole;
      });
  if (!is_whole) {
    return base::Error(base::ErrorCode::Refused, "the store closed before the copy was verified");
  }
  return scanned;
}

base::Result<std::string> Backups::verify(const std::string& path) const {
  const base::Result<void> read = read_all(path);
  if (read) {
    return path;
  }
  std::error_code ignored;
  std::filesystem::remove_all(path, ignored);
  return explain_backup_failure(shared_, read.error());
}

}  // namespace kvferry::durable
