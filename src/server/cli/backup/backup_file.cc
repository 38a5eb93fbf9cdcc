#include "server/cli/backup/backup_file.h"

#include <algorithm>
#include <cerrno>
#include <fmt/format.h>
#include <unistd.h>
#include <utility>

#include "ring/model/backup.h"
#include "ring/model/batch.h"
#include "ring/stores/stream_value.h"
#include "ring/stores/values.h"

namespace kvferry::cli {
namespace {

constexpr std::string_view kBackupMagic = "KVFRINGB";
constexpr std::uint32_t kFirstFormatWithId = 3;
constexpr std::uint32_t kFirstFormatWithStreams = 4;

struct BackupFrameHead {
  static constexpr std::size_t kBytes = 13;

  BackupFrame kind = BackupFrame::End;
  std::uint32_t payload_bytes = 0;
  std::uint64_t checksum = 0;

  static auto fields(auto& self) { return std::tie(self.kind, self.payload_bytes, self.checksum); }
};

std::uint64_t chained_checksum(const BackupMark& before, BackupFrame kind,
                               std::string_view payload) {
  return convergence::hash_bytes(payload, before.checksum + static_cast<std::uint8_t>(kind));
}

bool is_sound_backup_key(const convergence::BackupKey& key, std::uint32_t format) {
  using convergence::Encoding;
  const auto encoding = static_cast<Encoding>(key.encoding & ~unsigned{convergence::kPieceMarks});
  const bool is_later = (key.encoding & convergence::kContinuesValue) != 0;
  const bool is_empty =
      is_later && key.value == "*0\r\n" && !convergence::add_command_of(encoding).empty();
  const bool is_last = (key.encoding & convergence::kValueGoesOn) == 0;
  convergence::StreamPart part;
  const bool is_stream = encoding == Encoding::Stream && format >= kFirstFormatWithStreams &&
                         convergence::read_stream_piece(key.value, !is_later, is_last, part);
  return key.expiry >= convergence::kPersistent &&
         (encoding == Encoding::String || is_empty || is_stream ||
          (encoding == Encoding::Dump &&
           (is_later || key.value.size() > convergence::kDumpFooterBytes)) ||
          convergence::collection_digest(encoding, key.value).has_value());
}

bool is_sound_backup_frame(BackupFrame kind, std::string_view payload, std::uint32_t format) {
  convergence::BackupKey key;
  BackupHeader header;
  BackedUpRange range;
  bool are_sound = true;
  switch (kind) {
    case BackupFrame::Header:
      return convergence::decode(payload, header) &&
             (format >= kFirstFormatWithId || !header.ring_id);
    case BackupFrame::Library:
      return !payload.empty();
    case BackupFrame::Keys:
      return convergence::for_each_in(
                 payload, key,
                 [&] { are_sound = are_sound && is_sound_backup_key(key, format); }) &&
             are_sound;
    case BackupFrame::Range:
      return convergence::decode(payload, range);
    case BackupFrame::End:
      return payload.empty();
  }
  return false;
}

/// Returns errno, or EIO after a short write that has not set it.
int write_errno() {
  return errno == 0 ? EIO : errno;
}

base::Error backup_damage(std::uint64_t offset, std::string_view what) {
  return {base::ErrorCode::InvalidInput,
          fmt::format("is damaged at byte {}: {}; use another copy", offset, what)};
}

}  // namespace

BackupWriter::BackupWriter(std::FILE* file, std::string name, const BackupHeader& header)
    : file_(file), name_(std::move(name)) {
  write(kBackupMagic);
  write(convergence::encode(kBackupFormat));
  add(BackupFrame::Header, convergence::encode(header));
}

void BackupWriter::write(std::string_view bytes) {
  if (errno_ == 0 && !bytes.empty() &&
      std::fwrite(bytes.data(), 1, bytes.size(), file_) != bytes.size()) {
    errno_ = write_errno();
  }
  mark_.bytes += bytes.size();
}

void BackupWriter::add(BackupFrame kind, std::string_view payload) {
  if (payload.size() > convergence::kBackupMessageBytesMax) {
    errno_ = EMSGSIZE;
  }
  mark_.checksum = chained_checksum(mark_, kind, payload);
  write(convergence::encode(
      BackupFrameHead{kind, static_cast<std::uint32_t>(payload.size()), mark_.checksum}));
  write(payload);
}

void BackupWriter::cut(const BackupMark& mark) {
  const auto offset = static_cast<off_t>(mark.bytes);
  if (errno_ == 0 && (std::fflush(file_) != 0 || fseeko(file_, offset, SEEK_SET) != 0 ||
                      ftruncate(fileno(file_), offset) != 0)) {
    errno_ = write_errno();
  }
  mark_ = mark;
}

base::Result<void> BackupWriter::status() const {
  if (errno_ != 0) {
    return base::Error::from_errno("cannot write " + name_, errno_);
  }
  return {};
}

base::Result<void> BackupWriter::finish() {
  add(BackupFrame::End, {});
  if (errno_ == 0 && std::fflush(file_) != 0) {
    errno_ = write_errno();
  }
  return status();
}

base::Result<void> BackupReader::read(std::uint64_t bytes) {
  const bool is_within = bytes <= size_bytes_ - mark_.bytes;
  payload_.resize(is_within ? bytes : 0);
  if (is_within && std::fread(payload_.data(), 1, bytes, file_) == bytes) {
    mark_.bytes += bytes;
    return {};
  }
  if (std::ferror(file_) != 0) {
    return base::Error::from_errno("cannot be read", errno);
  }
  return base::Error(base::ErrorCode::InvalidInput,
                     fmt::format("is cut short or damaged: it ends after {} bytes, before its last "
                                 "frame; use another copy",
                                 size_bytes_));
}

base::Result<void> BackupReader::read_preamble() {
  if (fseeko(file_, 0, SEEK_SET) != 0) {
    return base::Error::from_errno("cannot be read", errno);
  }
  if (auto got = read(std::min<std::uint64_t>(size_bytes_, kBackupMagic.size())); !got) {
    return got;
  }
  if (!kBackupMagic.starts_with(payload_)) {
    const bool is_rdb = payload_.starts_with("REDIS") || payload_.starts_with("VALKEY");
    return base::Error(
        base::ErrorCode::InvalidInput,
        is_rdb ? "is an RDB file; load it into a server, and move its keys with `kvferry copy`"
               : "was not written by `kvferry ring backup`");
  }
  if (auto got = read(sizeof(format_)); !got) {
    return got;
  }
  if (!convergence::decode(payload_, format_) || format_ == 0 || format_ > kBackupFormat) {
    return base::Error(
        base::ErrorCode::Unsupported,
        fmt::format(
            "has format {}, and this program reads up to format {}; use the release that wrote it",
            format_, kBackupFormat));
  }
  return {};
}

base::Result<BackupFrame> BackupReader::next() {
  const bool is_first = mark_.bytes == 0;
  if (auto got = is_first ? read_preamble() : base::Result<void>(); !got) {
    return std::move(got).error();
  }
  const BackupMark before = mark_;
  if (auto got = read(BackupFrameHead::kBytes); !got) {
    return std::move(got).error();
  }
  BackupFrameHead head;
  if (!convergence::decode(payload_, head) ||
      head.payload_bytes > convergence::kBackupMessageBytesMax) {
    return backup_damage(before.bytes, "a frame is too long");
  }
  if (auto got = read(head.payload_bytes); !got) {
    return std::move(got).error();
  }
  mark_.checksum = chained_checksum(before, head.kind, payload_);
  if (mark_.checksum != head.checksum) {
    return backup_damage(before.bytes, "a frame has the wrong checksum");
  }
  if (is_first != (head.kind == BackupFrame::Header) ||
      !is_sound_backup_frame(head.kind, payload_, format_)) {
    return backup_damage(before.bytes, "a frame is malformed");
  }
  if (head.kind == BackupFrame::End && mark_.bytes != size_bytes_) {
    return backup_damage(mark_.bytes, "bytes follow the last frame");
  }
  return head.kind;
}

}  // namespace kvferry::cli
