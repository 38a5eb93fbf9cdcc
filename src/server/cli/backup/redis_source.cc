#include "server/cli/backup/redis_source.h"

#include <fmt/format.h>
#include <ranges>
#include <vector>

#include "ring/model/backup.h"
#include "server/cli/backup/transfer_text.h"
#include "server/cli/backup/value_pieces.h"
#include "server/cli/copy/eviction_guard.h"
#include "server/cli/copy/key_scan.h"
#include "server/cli/copy/libraries.h"
#include "server/cli/copy/survey.h"
#include "server/cli/copy/value_reader.h"

namespace kvferry::cli {
namespace {

class RedisSpool {
 public:
  RedisSpool(const RedisUrl& url, BackupWriter& writer, ProgressLine& line)
      : server_({.url = url, .needs_all_keys = false, .is_source = true}),
        writer_(writer),
        line_(line) {}

  base::Result<void> run() {
    server_.connect();
    const Survey before = survey_side(server_);
    expected_keys_ = total_of(before.keys);
    EvictionGuard evictions;
    evictions.check(server_, before.servers);
    for (const std::string& warning : {left_out_text(server_, before), evictions.warning()}) {
      if (!warning.empty()) {
        line_.print(warning);
      }
    }
    if (server_.is_cluster_node()) {
      line_.print(
          "warning: this node of a Redis Cluster has only its own slots; restore from each "
          "primary with --replace, or use `kvferry copy`");
    }
    for (const auto& [name, code] : read_libraries(server_)) {
      writer_.add(BackupFrame::Library, code);
    }
    // A restore reads each key only once, so nothing would correct a torn value.
    ValueReader reader(server_, ValueForm::Whole);
    std::vector<std::string> keys;
    for (const std::uint16_t database : before.keys | std::views::keys) {
      for (KeyScan scan(server_, database); writer_.status() && scan.next(keys);) {
        reader.read(keys, [this](const ValuePiece& piece) { take(piece); });
      }
    }
    const SurveyedServers after = survey_servers(server_);
    evictions.check(server_, after);
    if (!server_.is_sound()) {
      return base::Error(base::ErrorCode::Refused,
                         fmt::format("cannot read the server at {}: {}",
                                     host_and_port(server_.url()), server_.error()));
    }
    if (!server_.is_kvferry() && !is_unwritten(server_, before.servers, after)) {
      line_.print(
          "warning: the server was written or saved while it was read, so the ring may lack "
          "changes; `kvferry copy --follow` moves a server that is in use");
    }
    writer_.add(BackupFrame::Keys, chunk_);
    return writer_.finish();
  }

 private:
  void take(const ValuePiece& piece) {
    if (piece.is_absent()) {
      return;
    }
    ++keys_;
    const convergence::BackupKey key{.database = server_.database(),
                                     .key = piece.key,
                                     .expiry = piece.expiry,
                                     .encoding = static_cast<std::uint8_t>(piece.encoding),
                                     .value = piece.bytes};
    for (const std::string& record : pieces_of(key)) {
      add_record(record);
    }
  }

  void add_record(const std::string& record) {
    chunk_ += record;
    if (chunk_.size() >= convergence::kBackupChunkBytes) {
      writer_.add(BackupFrame::Keys, chunk_);
      chunk_.clear();
      show_transfer(line_, "read", keys_, expected_keys_, keys_);
    }
  }

  Side server_;
  BackupWriter& writer_;
  ProgressLine& line_;
  std::string chunk_;
  std::uint64_t keys_ = 0;
  std::uint64_t expected_keys_ = 0;
};

}  // namespace

base::Result<void> copy_redis(const RedisUrl& url, BackupWriter& writer, ProgressLine& line) {
  return RedisSpool(url, writer, line).run();
}

}  // namespace kvferry::cli
