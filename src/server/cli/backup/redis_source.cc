#include "server/cli/backup/redis_source.h"

#include <fmt/format.h>
#include <iterator>
#include <ranges>
#include <utility>
#include <vector>

#include "ring/model/backup.h"
#include "ring/model/codec.h"
#include "ring/stores/values.h"
#include "server/cli/backup/transfer_text.h"
#include "server/cli/backup/value_pieces.h"
#include "server/cli/copy/key_scan.h"
#include "server/cli/copy/libraries.h"
#include "server/cli/copy/survey.h"
#include "server/cli/copy/value_reader.h"
#include "server/cli/copy/value_reads.h"

namespace kvferry::cli {
namespace {

class RedisSpool {
 public:
  RedisSpool(const RedisUrl& url, BackupWriter& writer, ProgressLine& line)
      : server_({.url = url, .needs_all_keys = false}), writer_(writer), line_(line) {}

  base::Result<void> run() {
    server_.connect();
    const Survey before = survey_side(server_);
    expected_keys_ = total_of(before.keys);
    if (server_.is_cluster_node()) {
      line_.print(
          "warning: this node of a Redis Cluster has only its own slots; restore from each "
          "primary with --replace, or use `kvferry copy`");
    }
    for (const auto& [name, code] : read_libraries(server_)) {
      writer_.add(BackupFrame::Library, code);
    }
    // The format of a backup holds a stream only as the payload of DUMP.
    ValueReader reader(server_, StreamForm::Dump);
    std::vector<std::string> keys;
    for (const std::uint16_t database : before.keys | std::views::keys) {
      for (KeyScan scan(server_, database); writer_.status() && scan.next(keys);) {
        reader.read(keys, [this](const ValuePiece& piece) { take(piece); });
      }
    }
    const SurveyedServers after = survey_servers(server_);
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
  /// Holds the pieces of a value back until it is known to be large. The last piece always stays,
  /// because the file must mark it, and the reader's own last piece may be empty.
  void take(const ValuePiece& piece) {
    if (piece.is_absent()) {
      return;
    }
    convergence::BackupKey key{.database = server_.database(),
                               .key = piece.key,
                               .expiry = piece.expiry,
                               .encoding = static_cast<std::uint8_t>(piece.encoding),
                               .value = piece.bytes};
    keys_ += piece.is_last ? 1U : 0U;
    if (piece.is_first && piece.is_last && !has_no_elements(piece.encoding, piece.bytes)) {
      add_whole(key);
      return;
    }
    if (piece.is_first) {
      held_ = {};
    }
    if (!has_no_elements(piece.encoding, piece.bytes)) {
      std::ranges::move(convergence::split_value(piece.encoding, piece.bytes),
                        std::back_inserter(held_.pieces));
      held_.bytes += piece.bytes.size();
    }
    if (held_.bytes > 2 * convergence::kPieceBytes) {
      add_held(key, piece.is_last);
    } else if (piece.is_last && !held_.pieces.empty()) {
      const std::string whole = convergence::join_pieces(piece.encoding, held_.pieces);
      key.value = whole;
      add_whole(key);
    }
  }

  void add_held(convergence::BackupKey key, bool ends_value) {
    const std::uint8_t encoding = key.encoding;
    std::vector<std::string>& pieces = held_.pieces;
    const std::size_t count = pieces.size() - (ends_value ? 0 : 1);
    for (std::size_t i = 0; i < count; ++i) {
      const bool continues = std::exchange(held_.has_begun, true);
      key.encoding =
          static_cast<std::uint8_t>(encoding | (continues ? convergence::kContinuesValue : 0U) |
                                    (i + 1 == pieces.size() ? 0U : convergence::kValueGoesOn));
      key.value = pieces[i];
      add_record(convergence::encode(key));
    }
    pieces.erase(pieces.begin(), pieces.begin() + static_cast<std::ptrdiff_t>(count));
  }

  void add_whole(const convergence::BackupKey& key) {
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

  struct HeldValue {
    std::vector<std::string> pieces{};
    std::size_t bytes = 0;   // Of all its pieces so far.
    bool has_begun = false;  // The file has its first piece.
  };

  Side server_;
  BackupWriter& writer_;
  ProgressLine& line_;
  HeldValue held_;
  std::string chunk_;
  std::uint64_t keys_ = 0;
  std::uint64_t expected_keys_ = 0;
};

}  // namespace

base::Result<void> copy_redis(const RedisUrl& url, BackupWriter& writer, ProgressLine& line) {
  return RedisSpool(url, writer, line).run();
}

}  // namespace kvferry::cli
