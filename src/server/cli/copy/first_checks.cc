#include "server/cli/copy/first_checks.h"

#include <fmt/format.h>
#include <ranges>
#include <string_view>
#include <vector>

#include "server/cli/backup/transfer_text.h"
#include "server/cli/copy/key_scan.h"
#include "server/cli/copy/key_sizes.h"
#include "server/cli/copy/libraries.h"
#include "server/cli/copy/value_digest.h"
#include "server/cli/copy/value_reader.h"

namespace kvferry::cli {
namespace {

/// The sample has the types of this many keys of each database.
constexpr std::uint64_t kSampleKeys = 10'000;
/// It also reads the values of the first page, up to this size each.
constexpr std::uint64_t kSampleValueBytes = std::uint64_t{16} << 10;

std::string check_target(const Survey& of_source, Side& target, const Survey& of_target,
                         bool may_replace) {
  if (target.bypasses_ring()) {
    return "the target is the store of a ring's node, which would not replicate the copied keys; "
           "give the node's client port, such as 8102";
  }
  if (is_ring_store(target, of_target)) {
    return "the target is the Redis server of a ring's node, which would erase the copied keys; "
           "give the node's client port, such as 8102. If no ring uses the server any more, empty "
           "it with FLUSHALL";
  }
  if (of_target.keys.empty()) {
    return {};
  }
  const std::string keys = contents_text(total_of(of_target.keys), 0);
  if (of_source.keys.empty()) {
    return fmt::format(
        "the source is empty, and the target has {}; the source comes first on the command line. "
        "To empty the target, flush it",
        keys);
  }
  if (has_own_replica(of_source) && !knows_all_histories(target, of_target)) {
    return "cannot tell whether the source and the target are the same data, because the source is "
           "a replica and the target does not show all its servers; give the address of the "
           "replica's primary";
  }
  return may_replace ? ""
                     : fmt::format(
                           "the target has {}; add --replace to make it equal to the source, which "
                           "overwrites or deletes them",
                           keys);
}

std::string check_libraries(const Libraries& wanted, Side& target, bool may_replace) {
  if (!wanted.empty()) {
    if (const std::string reply = target.call(0, {"FUNCTION", "LIST"}); !reply.starts_with('*')) {
      target.reject(library_text(wanted.begin()->first), reply);
    }
  }
  const std::vector<std::string> names = find_displaced_libraries(wanted, target);
  return may_replace || names.empty()
             ? ""
             : fmt::format("the target has {}, and the source has another or none; add --replace",
                           library_text(names.front()));
}

class Sampler {
 public:
  Sampler(Side& source, Side& target, FirstChecks& checks)
      : source_(source), target_(target), checks_(checks) {}

  /// With a server that is too old for streams, it looks at all keys to be sure that there is none.
  void take(std::uint16_t database) {
    target_.select(target_.url().database.value_or(database));
    std::uint64_t count = 0;
    std::vector<std::string> keys;
    for (KeyScan scan(source_, database);
         (count < kSampleKeys || !moves_streams()) && goes_on() && scan.next(keys);
         count += keys.size()) {
      take_page(keys, count == 0);
    }
  }

 private:
  bool goes_on() const { return checks_.refusal.empty() && target_.is_sound(); }
  bool moves_streams() const {
    return source_.traits().reports_streams && target_.traits().builds_streams;
  }

  /// The target is asked for the first key of each type, and for each key of the first page.
  void take_page(const std::vector<std::string>& keys, bool is_first) {
    const std::vector<KeySize> sizes =
        measure_keys(source_, std::vector<std::string_view>(keys.begin(), keys.end()));
    CommandBatch reads;
    std::vector<std::string> small;
    for (std::size_t i = 0; i < keys.size() && source_.is_sound(); ++i) {
      const std::string& type = sizes[i].type;
      if (type == "stream" && !moves_streams()) {
        refuse(keys[i], "is a stream, which needs Redis 6.0 as the source and 6.2 as the target");
      }
      if (type != "none" && checks_.sampled_types[type]++ == 0) {
        const std::string_view command = length_command_of(type);
        reads.add(keys[i],
                  {command, command == "DUMP" ? "kvferry:probe" : std::string_view(keys[i])});
      } else if (is_first) {
        reads.add(keys[i], {"EXISTS", keys[i]});
      }
      if (is_first && sizes[i].bytes.value_or(0) <= kSampleValueBytes) {
        small.push_back(keys[i]);
      }
    }
    if (goes_on()) {
      ask_target(reads);
      read_values(small);
    }
  }

  void ask_target(CommandBatch& reads) {
    target_.exchange(reads);
    for (std::size_t i = 0; i < reads.size(); ++i) {
      const std::string& reply = reads.answer(i).reply;
      if (reply.empty() || reply.starts_with("-ERR") || reply.starts_with("-NOPERM")) {
        target_.reject_key(reads.key(i), reply);
      }
    }
  }

  void read_values(const std::vector<std::string>& keys) {
    reader_.read(keys, [this](const ValuePiece& piece) {
      if (piece.encoding == convergence::Encoding::ExpiringHash &&
          !target_.traits().has_field_expiry && has_expiring_field(piece)) {
        refuse(piece.key, "has fields that expire, which need Redis 7.4 or Valkey 9 as the target");
      }
    });
  }

  static bool has_expiring_field(const ValuePiece& piece) {
    ValueDigest digest;
    digest.add(
        {.expiry = convergence::kPersistent, .encoding = piece.encoding, .bytes = piece.bytes});
    return digest.first_expiry_ms != INT64_MAX;
  }

  void refuse(std::string_view key, std::string_view reason) {
    checks_.refusal = fmt::format("{} {}", key_text(source_.database(), key), reason);
  }

  Side& source_;
  Side& target_;
  FirstChecks& checks_;
  ValueReader reader_{source_};
};

}  // namespace

FirstChecks run_first_checks(Side& source, const Survey& of_source, Side& target,
                             const Survey& of_target, bool may_replace) {
  FirstChecks checks{.refusal = check_target(of_source, target, of_target, may_replace)};
  if (!checks.refusal.empty()) {
    return checks;
  }
  require_databases(of_source, target);
  const Libraries libraries = read_libraries(source);
  checks.libraries = libraries.size();
  checks.refusal = check_libraries(libraries, target, may_replace);
  Sampler sampler(source, target, checks);
  for (const std::uint16_t database : of_source.keys | std::views::keys) {
    sampler.take(database);
  }
  return checks;
}

void require_databases(const Survey& of_source, Side& target) {
  for (const auto& [database, keys] : of_source.keys) {
    const std::uint16_t number = target.url().database.value_or(database);
    if (!target.try_select(number)) {
      target.fail(SideFailure::Permanent,
                  fmt::format("it has no database {}, which would get {}; to copy only one "
                              "database, name it in the source's URL",
                              number, contents_text(keys, 0)));
    }
  }
}

}  // namespace kvferry::cli
