#include "server/cli/backup/ring_restore.h"

#include <algorithm>
#include <cerrno>
#include <sys/stat.h>
#include <thread>
#include <utility>

#include "core/base/printable.h"
#include "core/base/text.h"
#include "ring/model/batch.h"
#include "ring/stores/values.h"
#include "server/cli/backup/backup_file.h"
#include "server/cli/backup/restore_check.h"
#include "server/cli/backup/staged_file.h"
#include "server/cli/backup/transfer_text.h"
#include "server/cli/backup/value_pieces.h"

namespace kvferry::cli {
namespace {

/// The largest value that a node of any release takes in one import.
constexpr std::uint64_t kWholeImportBytesMax = std::uint64_t{256} << 20;
/// Nodes measure their stores about once a second.
constexpr base::Millis kStoreStatsAgeMax{1'500};

base::Result<void> unless_refused(std::string refusal) {
  if (refusal.empty()) {
    return {};
  }
  return base::Error(base::ErrorCode::Refused, std::move(refusal));
}

class RingRestore {
 public:
  RingRestore(RingClient& client, const convergence::RingProfile& ring,
              const RestoreOptions& options, ProgressLine& line)
      : client_(client),
        ring_(ring),
        options_(options),
        line_(line),
        check_(ring, client.random_id()) {}

  base::Result<void> run(const std::string& ring_id) {
    if (const auto checked = check(); !checked) {
      return base::Error(checked.error().code(),
                         checked.error().text() + ". Nothing was restored.");
    }
    warn_of_other_ring(ring_id);
    if (options_.only_checks) {
      line_.print("restore: the source is intact, and the ring accepts its " +
                  contents_text(keys_, libraries_));
      return {};
    }
    if (const auto written = pass("restore", &RingRestore::write_frame); !written) {
      return base::Error(written.error().code(),
                         written.error().text() +
                             ". The ring may hold a part of the data; remove the cause, and "
                             "restore again with --replace.");
    }
    line_.print("restore: wrote " + contents_text(keys_ - expired_keys_, libraries_) +
                (expired_keys_ == 0
                     ? ""
                     : fmt::format("; {} had expired", contents_text(expired_keys_, 0))));
    warn_of_deleted_libraries();
    return check_evictions();
  }

 private:
  using Kind = convergence::Import::Kind;
  using Visit = base::Result<void> (RingRestore::*)(Kind, std::string_view);

  base::Result<void> check() {
    if (auto fit =
            unless_refused(check_.check_members(options_.may_replace || options_.only_checks));
        !fit) {
      return fit;
    }
    if (auto opened = open_file(); !opened) {
      return opened;
    }
    if (auto checked = pass("check", &RingRestore::check_frame); !checked) {
      return checked;
    }
    if (auto fit = unless_refused(check_.check_capacity()); !fit) {
      return fit;
    }
    for (const auto& [kind, trial] : check_.trials()) {
      if (const auto tried = write_keys(Kind::Trial, trial.chunk); !tried) {
        return unless_refused("the ring does not take " + trial.subject + ": " +
                              tried.error().text());
      }
    }
    return {};
  }

  /// A backup may go to any ring, but one that overwrites another ring's keys may be the wrong
  /// file.
  void warn_of_other_ring(const std::string& ring_id) {
    const std::string source = header_.ring_id.value_or(ring_id);
    if (source != ring_id && (options_.may_replace || options_.only_checks)) {
      line_.print(
          fmt::format("warning: {} is a backup of another ring, {}; this ring {}", name_,
                      base::terminal_safe(source),
                      ring_id.empty() ? "has no id" : "is " + base::terminal_safe(ring_id)));
    }
  }

  void warn_of_deleted_libraries() {
    const auto name_of = [](std::string_view code) {
      base::take_until(code, "name=");
      return std::string(code.substr(0, code.find_first_of(" \t\r\n")));
    };
    const auto after =
        libraries_ == 0 ? base::Result<convergence::RingProfile>(ring_) : client_.profile();
    for (const std::string& code : ring_.libraries) {
      if (after && std::ranges::count(after->libraries, name_of(code), name_of) == 0) {
        line_.print(
            fmt::format("warning: the function library '{}' was deleted, because a library of "
                        "the backup has one of its functions",
                        base::terminal_safe(name_of(code))));
      }
    }
  }

  base::Result<void> open_file() {
    struct stat facts{};
    if (stat(name_.c_str(), &facts) == 0 && !S_ISREG(facts.st_mode)) {
      return unless_refused(name_ +
                            " is not a regular file, which a restore needs to read it twice");
    }
    // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): FilePtr is the owner
    file_.reset(std::fopen(name_.c_str(), "re"));
    if (file_ == nullptr || fstat(fileno(file_.get()), &facts) != 0) {
      return base::Error::from_errno("cannot open " + name_, errno);
    }
    size_bytes_ = static_cast<std::uint64_t>(facts.st_size);
    return {};
  }

  /// Reads the whole file, and counts its content.
  base::Result<void> pass(std::string_view step, Visit visit) {
    keys_ = 0;
    open_ = {};
    libraries_ = 0;
    convergence::BackupKey key;
    for (BackupReader reader(file_.get(), size_bytes_);;) {
      const auto frame = reader.next();
      if (!frame) {
        return unless_refused(name_ + " " + frame.error().text());
      }
      base::Result<void> visited;
      if (*frame == BackupFrame::Keys) {
        convergence::for_each_in(reader.payload(), key,
                                 [&] { keys_ += ends_value(key) ? 1U : 0U; });
        visited = (this->*visit)(Kind::Keys, reader.payload());
        show_transfer(line_, step, reader.offset_bytes(), size_bytes_, keys_);
      } else if (*frame == BackupFrame::Library) {
        ++libraries_;
        visited = (this->*visit)(Kind::Library, reader.payload());
      } else if (*frame == BackupFrame::Header) {
        convergence::decode(reader.payload(), header_);
      }
      if (!visited || *frame == BackupFrame::End) {
        return visited;
      }
    }
  }

  base::Result<void> check_frame(Kind kind, std::string_view payload) {
    if (kind == Kind::Library) {
      return unless_refused(check_.check_library(payload));
    }
    std::string refusal;
    convergence::BackupKey key;
    for (convergence::Decoder keys(payload); refusal.empty() && keys.get(key);) {
      refusal = is_piece(key) ? check_piece(key) : check_.add_key(key);
    }
    return unless_refused(refusal);
  }

  /// Checks one piece of a large value. The pieces are joined first if the value is a DUMP, which a
  /// store can validate only as a whole, or if the ring does not accept pieces.
  std::string check_piece(convergence::BackupKey piece) {
    const auto encoding =
        static_cast<std::uint8_t>(piece.encoding & ~unsigned{convergence::kPieceMarks});
    const bool is_joined =
        !takes_pieces() || encoding == static_cast<std::uint8_t>(convergence::Encoding::Dump);
    const OpenValues::Value* const value = open_.add(piece, is_joined);
    if (value == nullptr) {
      return name_ + " lacks the beginning of " + key_text(piece.database, piece.key);
    }
    if (!takes_pieces() && value->bytes > kWholeImportBytesMax) {
      return key_text(piece.database, piece.key) +
             " is above 256 MiB, and needs a ring that copies values in pieces; use Redis or "
             "Valkey servers";
    }
    if (!is_joined) {
      piece.encoding = encoding;
      return check_.add_key(piece);
    }
    const std::string whole = ends_value(piece) ? open_.joined(piece) : "";
    return !whole.empty() && convergence::decode(whole, piece) ? check_.add_key(piece) : "";
  }

  bool takes_pieces() const { return ring_.takes_pieces == true; }

  base::Result<void> write_frame(Kind kind, std::string_view payload) {
    if (kind == Kind::Keys) {
      return write_keys(kind, payload);
    }
    const auto written = send(kind, payload);
    return written ? written
                   : unless_refused("cannot load a function library: " + written.error().text());
  }

  /// Sends the small keys of a chunk together, and each large one by itself, all in their order.
  base::Result<void> write_keys(Kind kind, std::string_view chunk) {
    std::string small;
    base::Result<void> written;
    convergence::BackupKey key;
    for (convergence::Decoder keys(chunk); written && keys.get(key);) {
      if (takes_pieces() ? !is_large_value(key) : !is_piece(key)) {
        convergence::Encoder(small).put(key);
        continue;
      }
      written = send(kind, std::exchange(small, {}));
      for (const std::string& piece : pieces_of(key)) {
        written = written ? write_piece(kind, piece) : written;
      }
    }
    return written ? send(kind, small) : written;
  }

  base::Result<void> write_piece(Kind kind, std::string_view encoded) {
    convergence::BackupKey piece;
    convergence::decode(encoded, piece);
    const OpenValues::Value* const value = open_.add(piece, !takes_pieces());
    if (value == nullptr) {
      return unless_refused(name_ + " has changed since it was checked");
    }
    if (!takes_pieces()) {
      return send(kind, ends_value(piece) ? open_.joined(piece) : "");
    }
    return send(Kind::Piece,
                convergence::encode(convergence::ImportedPiece{
                    first_id_ + value->number, value->index, kind == Kind::Trial, piece}));
  }

  base::Result<void> send(Kind kind, std::string_view bytes) {
    const auto expired =
        bytes.empty() ? base::Result<std::uint64_t>(0) : client_.write(kind, bytes);
    expired_keys_ += expired ? *expired : 0;
    return unless_refused(expired ? "" : expired.error().text());
  }

  /// Fails if a store has evicted keys. Such a store accepts every write, so only its counter shows
  /// that the keys did not fit.
  base::Result<void> check_evictions() {
    using Member = convergence::MemberProfile;
    if (std::ranges::none_of(ring_.members, &Member::evicts)) {
      return {};
    }
    std::this_thread::sleep_for(kStoreStatsAgeMax);
    const auto after = client_.profile();
    if (!after) {
      return unless_refused("cannot check for evictions: " + after.error().text());
    }
    for (const Member& member : after->members) {
      const auto before = std::ranges::find(ring_.members, member.id, &Member::id);
      if (before != ring_.members.end() && member.evictions > before->evictions) {
        return unless_refused(
            fmt::format("the store of {} has evicted {} meanwhile; give it more memory, and "
                        "restore again with --replace",
                        member.name, contents_text(member.evictions - before->evictions, 0)));
      }
    }
    return {};
  }

  RingClient& client_;
  const convergence::RingProfile& ring_;
  const RestoreOptions& options_;
  ProgressLine& line_;
  RestoreCheck check_;

  OpenValues open_;
  std::uint64_t first_id_ = client_.random_id();
  FilePtr file_;
  const std::string& name_ = options_.path;
  BackupHeader header_;
  std::uint64_t size_bytes_ = 0;

  std::uint64_t keys_ = 0;
  std::uint64_t libraries_ = 0;
  std::uint64_t expired_keys_ = 0;
};

}  // namespace

base::Result<void> restore_ring(RingClient& client, const RestoreOptions& options,
                                const std::string& ring_id, ProgressLine& line) {
  auto ring = client.profile();
  // Wait for new figures, because a ring that has just been emptied may still report its keys.
  if (ring && !options.may_replace && !options.only_checks &&
      std::ranges::any_of(ring->members, &convergence::MemberProfile::has_keys)) {
    std::this_thread::sleep_for(kStoreStatsAgeMax);
    ring = client.profile();
  }
  if (!ring) {
    return ring.error();
  }
  return RingRestore(client, *ring, options, line).run(ring_id);
}

}  // namespace kvferry::cli
