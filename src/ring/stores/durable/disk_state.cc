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
/// The value of STATX_MNT_ID_UNIQUE. Kernels before 6.8 ignore this flag, and report a mount id
/// that they may reuse.
constexpr unsigned kStatxUniqueMountId = 0x4000;

/// Which timestamp of RocksDB's LOCK file goes into directory_id_of().
enum class LockTime : std::uint8_t {
  Birth,   // The creation time. A file system without creation times uses Change instead.
  Change,  // The ctime, which chmod and chown alter. Releases up to 0.4.0 store this form.
};

/// Returns an id of the data directory, which changes when the database may have lost writes. The
/// id covers two files. RocksDB never replaces LOCK and leaves it out of backups, so only a copy or
/// a restore makes a new one. LAST_COMMIT is new after an operator has deleted it, to open a
/// database that has lost writes.
std::uint64_t directory_id_of(const std::string& path, LockTime time) {
  constexpr unsigned kWanted = STATX_INO | STATX_BTIME | STATX_CTIME;
  struct statx lock{};
  struct statx last_commit{};
  if (::statx(AT_FDCWD, (path + "/data/LOCK").c_str(), 0, kWanted, &lock) != 0 ||
      ::statx(AT_FDCWD, (path + "/LAST_COMMIT").c_str(), 0, kWanted, &last_commit) != 0) {
    return 0;
  }
  const bool uses_birth = time == LockTime::Birth && (lock.stx_mask & STATX_BTIME) != 0;
  const statx_timestamp made = uses_birth ? lock.stx_btime : lock.stx_ctime;
  const statx_timestamp born =
      (last_commit.stx_mask & STATX_BTIME) != 0 ? last_commit.stx_btime : statx_timestamp{};
  return hash_bytes(encode(lock.stx_ino) + encode(made.tv_sec) + encode(made.tv_nsec) +
                    encode(last_commit.stx_ino) + encode(born.tv_sec) + encode(born.tv_nsec));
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

bool has_all_writes(const DiskHeader& saved, const std::string& path) {
  const bool is_same_directory =
      saved.directory_id != 0 && (saved.directory_id == directory_id_of(path, LockTime::Birth) ||
                                  saved.directory_id == directory_id_of(path, LockTime::Change));
  const bool is_same_mount = saved.mount_id != 0 && saved.mount_id == mount_id_of(path);
  return saved.is_intact && is_same_directory && (!saved.skips_fsync || is_same_mount);
}

/// Returns nothing if the header has an unknown format.
std::optional<DiskHeader> read_disk_header(durable::Transaction& transaction) {
  const std::optional<std::string_view> stored = transaction.find_record(kHeaderRecordKey);
  return stored ? unwrap_state<DiskHeader>(*stored) : DiskHeader{};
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
  std::optional<DiskHeader> header = read_disk_header(transaction);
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
  const bool is_intact = has_all_writes(*header, path);
  const bool has_data = transaction.item_count(std::nullopt) != 0;
  const bool has_unclaimed_keys = has_data && header->state.empty();
  return StoreOpening{.state = std::move(header->state),
                      .is_intact = is_intact,
                      .has_records = has_version_records(transaction),
                      .has_data = has_data,
                      .format = std::string(kDurableFormat),
                      .hard_states = read_disk_hard_states(transaction),
                      // `has_reloaded` reports consistent data that may lack the latest writes.
                      // That describes even an old copy of the directory, because each commit
                      // stores the data and the log positions atomically.
                      .has_reloaded = header->is_intact && !is_intact,
                      .was_bypassed = was_bypassed,
                      .has_unclaimed_keys = has_unclaimed_keys};
}

void save_disk_state(durable::Transaction& transaction, const std::string& path, std::string state,
                     bool skips_fsync) {
  const DiskHeader header{.is_intact = true,
                          .directory_id = directory_id_of(path, LockTime::Birth),
                          .skips_fsync = skips_fsync,
                          .mount_id = mount_id_of(path),
                          .state = std::move(state)};
  transaction.put_record(kHeaderRecordKey, wrap_state(header));
  transaction.put_record(kTrustRecordKey, {});
}

void sync_disk_state(durable::Transaction& transaction, const std::string& path) {
  std::optional<DiskHeader> header = read_disk_header(transaction);
  // The header stays unchanged if the store may already have lost writes, so that the next
  // Store::open() still detects that loss.
  if (header && has_all_writes(*header, path)) {
    header->skips_fsync = false;
    transaction.put_record(kHeaderRecordKey, wrap_state(*header));
    transaction.require_fsync();
  }
}

bool is_disk_trusted(durable::Transaction& transaction) {
  return transaction.find_record(kTrustRecordKey).has_value();
}

void forget_disk_version(durable::Transaction& transaction, std::optional<std::string_view> key) {
  if (!key) {
    const std::optional<std::string> header(transaction.find_record(kHeaderRecordKey));
    transaction.clear_records();
    if (header) {
      transaction.put_record(kHeaderRecordKey, *header);
    }
    return;
  }
  if (transaction.find_version(*key)) {
    transaction.set_version(*key, {});
    transaction.remove_record(kTrustRecordKey);
  }
}

}  // namespace kvferry::convergence
