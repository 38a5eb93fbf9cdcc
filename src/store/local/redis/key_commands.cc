// Commands on keys and on the whole key space.
#include <algorithm>
#include <string>
#include <vector>

#include "core/base/number_text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/store_errors.h"
#include "core/protocol/resp/glob.h"
#include "core/protocol/resp/integer.h"
#include "store/cache/store_hold.h"
#include "store/local/redis/scan_options.h"
#include "store/local/redis/store_commands.h"

namespace kvferry::local {

namespace {

/// A cursor of SCAN has the shard in its low bits. That keeps it far below 2^53, as JavaScript
/// clients need. A walk begins at cursor 0, and no later place has that cursor.
std::uint64_t cursor_of(const store::WalkPlace& place) {
  return place.bucket * store::kShardsMax + place.shard;
}

store::WalkPlace place_of(std::uint64_t cursor, std::uint32_t database) {
  return {.shard = cursor % store::kShardsMax,
          .bucket = cursor / store::kShardsMax,
          .database = database};
}

struct KeyCollector {
  const ScanOptions& options;
  std::vector<std::string> keys;
  std::int64_t seen = 0;
  std::size_t key_bytes = 0;

  void on_item(const store::ItemView& item) {
    ++seen;
    const std::string_view key = base::plain_key_of(item.key);
    if (options.has_strings && resp::matches_glob(options.pattern, key)) {
      keys.emplace_back(key);
      key_bytes += sizeof(std::string) + key.size();
    }
  }
};

/// Collects a consistent snapshot of all keys. Returns false if they exceed kKeysBytesMax.
bool collect_all_keys(store::Store& store, std::uint32_t database, base::Instant now,
                      KeyCollector& found) {
  const store::StoreHold hold(store);
  store::WalkPlace place{.database = database};
  for (bool goes_on = true; goes_on && found.key_bytes <= kKeysBytesMax;) {
    goes_on = store.walk(place, now, store::ItemVisitor::to<&KeyCollector::on_item>(&found));
  }
  return found.key_bytes <= kKeysBytesMax;
}

/// Parses the options of COPY. Returns the error, or an empty text.
std::string_view read_copy_options(std::span<const std::string_view> words, std::uint32_t selected,
                                   bool& may_replace) {
  for (std::size_t i = 0; i < words.size(); ++i) {
    std::int64_t database = 0;
    if (is_word(words[i], "replace")) {
      may_replace = true;
    } else if (!is_word(words[i], "db") || i + 1 == words.size()) {
      return kSyntaxError;
    } else if (!resp::read_integer(words[++i], database)) {
      return kNoIntegerError;
    } else if (database < 0 || database >= base::kStoreDatabases) {
      return base::kNoDatabaseError;
    } else if (database != selected) {
      return "ERR kvferry: the store cannot copy a key between databases; use GET and SET";
    }
  }
  return {};
}

/// Chooses uniformly at random among the items that it visits.
struct KeyChooser {
  std::uint64_t random;
  std::string key;
  std::uint64_t count = 0;

  void on_item(const store::ItemView& item) {
    ++count;
    random = random * 6364136223846793005ULL + 1442695040888963407ULL;
    if ((random >> 33) % count == 0) {
      key.assign(base::plain_key_of(item.key));
    }
  }
};

}  // namespace

StoreCommands::Look StoreCommands::look_at(Request& request, std::string_view key, Access access) {
  struct Visit {
    Look look{};
    void on_item(const store::ItemView& item) {
      look = {.is_found = true,
              .value_bytes = item.value_bytes,
              .exptime = item.exptime,
              .client_flags = item.client_flags};
    }
  };
  Visit visit;
  store_.read(store::Key(key),
              store::ReadOptions{.is_use = access == Access::Counts, .needs_value = false},
              request.now, store::ItemVisitor::to<&Visit::on_item>(&visit));
  return visit.look;
}

void StoreCommands::remove(Request& request) {
  std::int64_t count = 0;
  for (const std::string_view key : request.args.subspan(1)) {
    const store::DeleteResult result = store_.remove(store::Key(key), {}, request.now);
    count += result.status == store::DeleteStatus::Done ? 1 : 0;
  }
  request.reply.integer(count);
}

void StoreCommands::count_existing(Request& request) {
  const Access access = request.command.id == redis::Id::Touch ? Access::Counts : Access::DoesNot;
  std::int64_t count = 0;
  for (const std::string_view key : request.args.subspan(1)) {
    count += look_at(request, key, access).is_found ? 1 : 0;
  }
  request.reply.integer(count);
}

void StoreCommands::type(Request& request) {
  const bool is_found = look_at(request, request.args[1], Access::DoesNot).is_found;
  request.reply.simple(is_found ? "string" : "none");
}

void StoreCommands::encoding(Request& request) {
  const Look look = look_at(request, request.args[2], Access::DoesNot);
  if (look.is_found) {
    request.reply.bulk(look.client_flags == 0 ? "raw" : redis::kFlaggedEncoding);
  } else {
    request.reply.null();
  }
}

StoreCommands::Duplication StoreCommands::duplicate(Request& request, bool may_replace) {
  store_.copy(store::Key(request.args[1]), request.now, copy_);
  if (!copy_.is_found) {
    return Duplication::NoSource;
  }
  if (!may_replace && look_at(request, request.args[2], Access::DoesNot).is_found) {
    return Duplication::TargetExists;
  }
  if (request.args[1] == request.args[2]) {
    return Duplication::Done;
  }
  load_value(copy_);
  const store::EditOptions options{.client_flags = copy_.client_flags, .exptime = copy_.exptime};
  return replace_value(request, request.args[2], value_, options) ? Duplication::Done
                                                                  : Duplication::Failed;
}

void StoreCommands::rename(Request& request) {
  const bool may_replace = request.command.id == redis::Id::Rename;
  const Duplication result = duplicate(request, may_replace);
  if (result == Duplication::Done && request.args[1] != request.args[2]) {
    store_.remove(store::Key(request.args[1]), {}, request.now);
  }
  if (result == Duplication::Failed) {
    return;
  }
  if (result == Duplication::NoSource) {
    request.reply.error("ERR no such key");
  } else if (may_replace) {
    request.reply.simple("OK");
  } else {
    request.reply.integer(result == Duplication::Done ? 1 : 0);
  }
}

void StoreCommands::copy(Request& request) {
  bool may_replace = false;
  if (const std::string_view error =
          read_copy_options(request.args.subspan(3), request.database, may_replace);
      !error.empty()) {
    request.reply.error(error);
  } else if (request.args[1] == request.args[2]) {
    request.reply.error("ERR source and destination objects are the same");
  } else if (const Duplication result = duplicate(request, may_replace);
             result != Duplication::Failed) {
    request.reply.integer(result == Duplication::Done ? 1 : 0);
  }
}

void StoreCommands::keys(Request& request) {
  const ScanOptions options{.pattern = request.args[1]};
  KeyCollector found{.options = options, .keys = {}};
  if (!collect_all_keys(store_, request.database, request.now, found)) {
    request.reply.error("ERR kvferry: too many keys match for one reply; use SCAN");
    request.outcome = Outcome::Refused;
    return;
  }
  std::ranges::sort(found.keys);
  request.reply.array(found.keys.size());
  for (const std::string& key : found.keys) {
    request.reply.bulk(key);
  }
}

void StoreCommands::scan(Request& request) {
  std::uint64_t cursor = 0;
  if (!base::read_number(request.args[1], cursor)) {
    request.reply.error("ERR invalid cursor");
    return;
  }
  ScanOptions options;
  if (const std::string_view error = read_scan_options(request.args.subspan(2), options);
      !error.empty()) {
    request.reply.error(error);
    return;
  }
  store::WalkPlace place = place_of(cursor, request.database);
  KeyCollector found{.options = options, .keys = {}};
  bool goes_on = true;
  const std::int64_t places_max = options.count > kScanPlacesMax / kScanPlacesPerItem
                                      ? kScanPlacesMax
                                      : options.count * kScanPlacesPerItem;
  for (std::int64_t i = 0; i < places_max && found.seen < options.count && goes_on; ++i) {
    goes_on =
        store_.walk(place, request.now, store::ItemVisitor::to<&KeyCollector::on_item>(&found));
  }
  request.reply.array(2);
  request.reply.bulk(std::to_string(goes_on ? cursor_of(place) : 0));
  request.reply.array(found.keys.size());
  for (const std::string& key : found.keys) {
    request.reply.bulk(key);
  }
}

void StoreCommands::count_all(Request& request) {
  const store::StoreHold hold(store_);
  request.reply.integer(
      static_cast<std::int64_t>(store_.snapshot().databases[request.database].items));
}

void StoreCommands::random_key(Request& request) {
  random_state_ = random_state_ * 6364136223846793005ULL + 1442695040888963407ULL;
  KeyChooser chooser{.random = random_state_, .key = {}};
  const store::StoreHold hold(store_);
  if (store_.visit_any(random_state_ >> 16, request.database, request.now,
                       store::ItemVisitor::to<&KeyChooser::on_item>(&chooser))) {
    request.reply.bulk(chooser.key);
  } else {
    request.reply.null();
  }
}

void StoreCommands::flush(Request& request) {
  const std::span<const std::string_view> words = request.args.subspan(1);
  if (words.size() > 1 ||
      (!words.empty() && !is_word(words.front(), "async") && !is_word(words.front(), "sync"))) {
    request.reply.error(kSyntaxError);
    return;
  }
  const bool is_for_all = request.command.id == redis::Id::Flushall;
  store_.clear(is_for_all ? std::nullopt : std::optional(request.database), request.now);
  request.reply.simple("OK");
}

}  // namespace kvferry::local
