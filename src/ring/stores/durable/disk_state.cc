#include "ring/stores/durable/disk_state.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <utility>

#include "core/base/text_file.h"
#include "ring/stores/durable/record_format.h"
#include "ring/stores/saved_state.h"

namespace kvferry::convergence {
namespace {

constexpr std::size_t kBootIdBytesMax = 64;
/// STATX_MNT_ID_UNIQUE. Kernels before 6.8 ignore it, and report an id that they may reuse.
constexpr unsigned kStatxUniqueMountId = 0x4000;

/// Returns an id that changes when the database may have lost writes. RocksDB never writes to its
/// lock file and leaves it out of backups, so only a copy or a restore changes that file. An
/// operator deletes LAST_COMMIT to open a database that has lost writes.
std::uint64_t directory_id_of(const std::string& path) {
  struct statx lock{};
  struct statx last_commit{};
  if (::statx(AT_FDCWD, (path + "/data/LOCK").c_str(), 0, STATX_INO | STATX_CTIME, &lock) != 0 ||
      ::statx(AT_FDCWD, (path + "/LAST_COMMIT").c_str(), 0, STATX_INO | STATX_BTIME,
              &last_commit) != 0) {
    return 0;
  }
  const statx_timestamp born =
      (last_commit.stx_mask & STATX_BTIME) != 0 ? last_commit.stx_btime : statx_timestamp{};
  return hash_bytes(encode(lock.stx_ino) + encode(lock.stx_ctime.tv_sec) +
                    encode(lock.stx_ctime.tv_nsec) + encode(last_commit.stx_ino) +
                    encode(born.tv_sec) + encode(born.tv_nsec));
}

/// Returns an id that changes when the machine restarts or the file system is unmounted. Writes
/// that were not synced may be lost then.
std::uint64_t mount_id_of(const std::string& path) {
  const auto boot_id = base::read_text_file("/proc/sys/kernel/random/boot_id", kBootIdBytesMax);
  struct statx directory{};
  if (!boot_id ||
      ::statx(AT_FDCWD, path.c_str(), 0, STATX_MNT_ID | kStatxUniqueMountId, &directory) != 0) {
    return 0;
  }
  return hash_bytes(*boot_id, directory.stx_mnt_id);
}

DiskHeader present_surroundings(const std::string& path) {
  return {.directory_id = directory_id_of(path), .mount_id = mount_id_of(path)};
}

bool has_all_writes(const DiskHeader& saved, const DiskHeader& now) {
  const bool is_same_directory = now.directory_id != 0 && now.directory_id == saved.directory_id;
  const bool is_same_mount = now.mount_id != 0 && now.mount_id == saved.mount_id;
  return is_same_directory && (!saved.skips_fsync || is_same_mount);
}

bool has_version_records(durable::Transaction& transaction) {
  bool is_found = false;
  transaction.scan_versions(0, (1U << kSegmentBits) - 1, [&](std::string_view, std::string_view) {
    is_found = true;
    return false;
  });
  return is_found;
}

std::vector<StoredHardState> read_disk_hard_states(durable::Transaction& transaction) {
  std::vector<StoredHardState> hard_states;
  transaction.scan_records(
      kHardStateRecordPrefix, {}, [&](std::string_view key, std::string_view bytes) {
        if (std::uint64_t slot = 0; decode(key.substr(kHardStateRecordPrefix.size()), slot)) {
          hard_states.push_back({slot, std::string(bytes)});
        }
        return true;
      });
  return hard_states;
}

}  // namespace

std::optional<StoreOpening> open_disk_state(durable::Transaction& transaction,
                                            const std::string& path) {
  const std::optional<std::string_view> stored = transaction.find_record(kHeaderRecordKey);
  std::optional<DiskHeader> header = stored ? unwrap_state<DiskHeader>(*stored) : DiskHeader{};
  if (!header) {
    return std::nullopt;
  }
  const bool is_trusted = is_disk_trusted(transaction);
  const bool was_bypassed = !is_trusted && header->is_intact;
  if (!is_trusted) {
    header->is_intact = false;
    transaction.put_record(kHeaderRecordKey, wrap_state(*header));
    transaction.put_record(kTrustRecordKey, {});
  }
  const bool is_intact = header->is_intact && has_all_writes(*header, present_surroundings(path));
  return StoreOpening{.state = std::move(header->state),
                      .is_intact = is_intact,
                      .has_records = has_version_records(transaction),
                      .has_data = transaction.item_count() != 0,
                      .format = std::string(kDurableFormat),
                      .hard_states = read_disk_hard_states(transaction),
                      .was_bypassed = was_bypassed};
}

void save_disk_state(durable::Transaction& transaction, const std::string& path, std::string state,
                     bool skips_fsync) {
  DiskHeader header = present_surroundings(path);
  header.is_intact = true;
  header.skips_fsync = skips_fsync;
  header.state = std::move(state);
  transaction.put_record(kHeaderRecordKey, wrap_state(header));
  transaction.put_record(kTrustRecordKey, {});
}

bool is_disk_trusted(durable::Transaction& transaction) {
  return transaction.find_record(kTrustRecordKey).has_value();
}

void forget_disk_version(durable::Transaction& transaction, std::string_view key) {
  if (key.empty()) {
    const std::optional<std::string> header(transaction.find_record(kHeaderRecordKey));
    transaction.clear_records();
    if (header) {
      transaction.put_record(kHeaderRecordKey, *header);
    }
    return;
  }
  if (transaction.find_version(key)) {
    transaction.set_version(key, {});
    transaction.remove_record(kTrustRecordKey);
  }
}

}  // namespace kvferry::convergence
