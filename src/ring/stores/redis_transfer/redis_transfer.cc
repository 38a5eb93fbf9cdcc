#include "ring/stores/redis_transfer/redis_transfer.h"

#include <algorithm>
#include <deque>
#include <fmt/format.h>
#include <utility>
#include <vector>

#include "core/base/number_text.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "ring/model/audit.h"
#include "ring/model/backup.h"
#include "ring/model/report.h"
#include "ring/model/timeouts.h"
#include "ring/stores/redis/redis_scripts.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/stream_value.h"
#include "ring/stores/values.h"

namespace kvferry::convergence {
namespace {

/// A temporary key, which holds a value that is being sent or received in pieces, expires this long
/// after its last use.
constexpr std::string_view kStagingLifetimeMs = "600000";
constexpr std::string_view kSnapshotPrefix = "kvf:snapshot:";
constexpr std::string_view kStagingPrefix = "kvf:staging:";
/// The name of a placeholder field that keeps a hash in existence while it is being assembled, even
/// if all its real fields expire. A client's hash is very unlikely to have a field with this name,
/// which is also forbidden as the name of a key.
constexpr std::string_view kStagedField = kDatabaseMark;

/// In the server, a collection takes up to this many bytes of memory for each byte of its
/// serialized form. The time to build the collection is scaled by the same factor.
constexpr std::uint64_t kMemoryPerValueByteMax = 8;

/// Lua passes at most about 8,000 arguments to a function, so a script cannot run a longer command.
constexpr std::size_t kScriptCommandWordsMax = 7'000;

/// The indexes of the elements in a reply of lua/load.lua. The reply for a value that fits into one
/// piece ends with kContent.
enum LoadPart : std::uint8_t { kEncoding, kPosition, kContent, kSize, kPerMille, kGrown, kParts };

/// The decoded form of Loaded::cursor, which says where the next piece of a value begins.
struct PieceCursor {
  std::string position{};
  /// The name of a temporary copy of the value, or empty. If the name is set, the pieces are read
  /// from that copy, and the fields below describe the copy.
  std::string snapshot{};
  Version version{};
  Expiry expiry = kAbsent;
  std::uint8_t encoding = 0;

  static auto fields(auto& self) {
    return std::tie(self.position, self.snapshot, self.version, self.expiry, self.encoding);
  }
};

struct ValueLoad {
  RedisLink& link;
  RedisReads& reads;
  std::string key;
  PieceCursor cursor{};
  ValueForm form{};
  bool is_urgent = false;
  Store::Done<Loaded> done{};
};

std::string snapshot_name(std::uint64_t id) {
  return std::string(kSnapshotPrefix) + std::to_string(id);
}

/// Fills in the value and the cursor of `loaded` from a reply of lua/load.lua, and leaves the
/// reply's elements in `parts`.
void take_piece(const PieceCursor& asked, std::string_view reply,
                std::vector<std::string_view>& parts, Loaded& loaded) {
  const bool is_later = !asked.snapshot.empty() && !asked.position.empty();
  if (!resp::split_array(reply, parts) ||
      (parts.size() <= kContent && (is_later || !parts.empty()))) {
    loaded = {.outcome = StoreOutcome::Rejected, .item = {.version = loaded.item.version}};
    return;
  }
  if (is_later) {
    loaded.item = {.version = asked.version, .expiry = asked.expiry};
  } else if (parts.empty() || !loaded.item.is_present()) {
    loaded.item.expiry = kAbsent;
    return;
  }
  const std::string_view position = resp::bulk_of(parts[kPosition]).value_or("");
  const std::string_view bytes = resp::bulk_of(parts[kContent]).value_or(parts[kContent]);
  if (bytes.size() > kWholeValueBytesMax) {
    loaded = {.outcome = StoreOutcome::Rejected, .item = {.version = loaded.item.version}};
    return;
  }
  // A collection without elements is a hash whose last field has just expired.
  if (bytes == "*0\r\n" && parts[kContent] == bytes && asked.position.empty()) {
    loaded.item.expiry = kAbsent;
    return;
  }
  const auto encoding =
      is_later ? asked.encoding
               : static_cast<std::uint8_t>(resp::integer_of(parts[kEncoding]).value_or(0));
  loaded.item.value = {.encoding = encoding, .bytes = std::string(bytes)};
  loaded.cursor = position.empty() || position == kSnapshotCursor
                      ? std::string(position)
                      : encode(PieceCursor{std::string(position), asked.snapshot,
                                           loaded.item.version, loaded.item.expiry, encoding});
  if (parts.size() == kParts) {
    loaded.facts = {count_in(parts[kSize]), static_cast<std::uint16_t>(count_in(parts[kPerMille]))};
  }
}

/// Sends the read command that the caller has appended, together with reads of the key's expiry
/// time and version. Then calls `next` with the command's reply, and with a Loaded that has the
/// version and the expiry time.
template <typename Next>
void finish_round(ValueLoad load, base::Millis extra_time, Next next) {
  append_command(load.reads.commands_in(database_of(load.key)),
                 {"PEXPIRETIME", plain_key_of(load.key)});
  RedisReads& reads = load.reads;
  const std::string key = load.key;
  reads.query(
      {&key, 1}, extra_time,
      [held = std::move(load), next](std::span<const Version> versions, Replies replies) mutable {
        if (!held.link.accept_outages(replies)) {
          held.done({});
          return;
        }
        const Expiry expiry = resp::integer_of(replies.all.back()).value_or(kAbsent);
        next(std::move(held), replies.all.front(),
             Loaded{.outcome = StoreOutcome::Done,
                    .item = {.version = versions.front(), .expiry = expiry}});
      });
}

void on_script_reply(ValueLoad load, std::string_view reply, Loaded loaded) {
  std::vector<std::string_view> parts;
  take_piece(load.cursor, reply, parts, loaded);
  if (!load.cursor.snapshot.empty() && load.cursor.position.empty()) {
    load.link.temporary_keys.end_growth(load.cursor.snapshot,
                                        parts.size() == kParts ? count_in(parts[kGrown]) : 0);
    if (parts.size() == 2) {
      loaded.facts.refusal = load.link.transfer_memory.shortage_text(
          load.key, count_in(parts.front()), count_in(parts.back()));
    }
  }
  load.done(std::move(loaded));
}

void load_by_script(ValueLoad load) {
  static const std::string kScript = std::string(kStreamScript) + std::string(kLoadScript);
  RedisLink& link = load.link;
  const TransferMemory& room = link.transfer_memory;
  const bool takes_snapshot = !load.cursor.snapshot.empty() && load.cursor.position.empty();
  if (takes_snapshot) {
    link.temporary_keys.begin_growth(
        load.cursor.snapshot, load.cursor.snapshot,
        std::max(room.used_bytes(), link.temporary_keys.configured_limit()));
  }
  const std::uint32_t database = database_of(load.key);
  append_command(
      load.reads.commands_in(database),
      {"EVAL", kScript, "0", Decimal(link.server_database(database)).text(), link.version_db_text,
       plain_key_of(load.key), load.cursor.snapshot, load.cursor.position,
       Decimal(load.form.budget).text(), load.form.dumps, load.form.takes_field_times ? "1" : "0",
       load.form.takes_streams ? "1" : "0", kStagingLifetimeMs,
       load.is_urgent ? "" : room.ceiling(), Decimal(room.dump_factor()).text()});
  const bool is_bounded = load.form.budget != 0 && !takes_snapshot;
  finish_round(std::move(load), is_bounded ? base::Millis(0) : kSlowWorkTimeMax, on_script_reply);
}

/// Tries to read a key as a short string, and falls back on lua/load.lua for any other value. Most
/// keys are short strings, for which that script would cost the server several times as much.
void load_short_string(ValueLoad load) {
  std::string& out = load.reads.commands_in(database_of(load.key));
  const std::string_view key = plain_key_of(load.key);
  if (load.form.budget == 0) {
    append_value_read(out, key, Encoding::String);
  } else {
    append_command(out, {"EVAL", kShortStringScript, "1", key, Decimal(load.form.budget).text()});
  }
  finish_round(std::move(load), {}, [](ValueLoad held, std::string_view reply, Loaded loaded) {
    const std::optional<std::string_view> bytes = resp::bulk_of(reply.substr(reply.find('\n') + 1));
    if (loaded.item.is_present() &&
        (!bytes ||
         bytes->size() > (held.form.budget == 0 ? kWholeValueBytesMax : held.form.budget))) {
      load_by_script(std::move(held));
      return;
    }
    loaded.item.value.bytes = loaded.item.is_present() ? bytes.value_or("") : "";
    held.done(std::move(loaded));
  });
}

std::string staging_name(std::uint64_t id) {
  return std::string(kStagingPrefix) + std::to_string(id);
}

std::string name_after(const Piece& piece) {
  return staging_name(piece.id) +
         (piece.kind == Piece::Kind::More ? ":" + std::to_string(piece.index) : "");
}

/// The arguments for one call of lua/stage.lua, which adds `elements` to the temporary key
/// `previous` with `command`, and renames the key to `name`.
struct StageStep {
  std::string previous{};
  std::string name{};
  bool is_last = false;
  std::string_view command{};
  std::size_t width = 1;
  std::vector<std::string_view> elements{};
};

void append_stage_step(std::string& out, const RedisLink& link, const std::string& key,
                       StageStep& step) {
  const Decimal database(link.server_database(database_of(key)));
  const Decimal width(step.width);
  step.elements.insert(
      step.elements.begin(),
      {"EVAL", kStageScript, "0", database.text(), link.version_db_text, plain_key_of(key),
       step.previous, step.name, step.is_last ? "1" : "0", step.command, width.text(),
       link.expires_fields ? "1" : "0", kStagingLifetimeMs, kStagedField});
  resp::append_request(step.elements, out);
  step.elements.clear();
}

/// Appends the stream commands that the consecutive `pieces` of `step` stand for. Returns false if
/// a piece is malformed.
bool append_stream_pieces(std::string& out, std::string_view pieces, const StageStep& step) {
  resp::ReplyCursor cursor(pieces);
  for (bool is_first = step.previous.empty();; is_first = false) {
    std::string_view piece;
    StreamPart part;
    const bool is_read = cursor.value(piece);
    const bool is_last = step.is_last && cursor.is_over();
    if (!is_read || !read_stream_piece(piece, is_first, is_last, part)) {
      return false;
    }
    append_stream_build(out, "", part, is_first, is_last);
    if (cursor.is_over()) {
      return true;
    }
  }
}

/// Appends the commands that add a piece of a stream to the temporary key in which the stream is
/// assembled. Returns the number of commands, or 0 for a malformed piece. A Lua script normally
/// adds the entries. An entry with too many fields for Lua is added by a plain XADD between two
/// script calls, and the second call fails unless it finds that entry.
std::size_t append_stream_stage(std::string& out, const RedisLink& link, const std::string& key,
                                StageStep& step, std::string_view bytes) {
  std::string commands;
  if (!append_stream_pieces(commands, bytes, step)) {
    return 0;
  }
  step.command = "STREAM";
  std::size_t count = 1;
  std::deque<std::string> lengths;
  std::vector<std::string_view> words;
  std::string_view command;
  for (resp::ReplyCursor cursor(commands); cursor.value(command);) {
    resp::split_words(command, words);
    if (words.size() > kScriptCommandWordsMax) {
      StageStep before{.name = fmt::format("{}+{}", step.name, count), .command = step.command};
      before.previous = std::exchange(step.previous, before.name);
      before.elements.swap(step.elements);
      const std::string_view id = words[2];
      words[1] = before.name;
      // If an earlier step has failed and deleted the temporary key, this XADD must not create a
      // new stream.
      if (!before.previous.empty() || !before.elements.empty()) {
        words.insert(words.begin() + 2, "NOMKSTREAM");
      }
      append_stage_step(out, link, key, before);
      resp::append_request(words, out);
      count += 2;
      words = {"XRANGE", "", id, id};
    }
    step.elements.emplace_back(lengths.emplace_back(std::to_string(words.size())));
    step.elements.insert(step.elements.end(), words.begin(), words.end());
  }
  append_stage_step(out, link, key, step);
  return count;
}

/// Appends the commands that add a piece of a value to the temporary key in which the value is
/// assembled. Returns the number of commands, or 0 for a malformed piece. The commands rename that
/// key after the piece's number, and the next piece expects this name, so a piece fails if an
/// earlier one is missing.
std::size_t append_stage(std::string& out, const RedisLink& link, const std::string& key,
                         const Piece& piece, const Value& value) {
  const auto encoding = static_cast<Encoding>(value.encoding);
  StageStep step{.previous = piece.index == 0
                                 ? ""
                                 : fmt::format("{}:{}", staging_name(piece.id), piece.index - 1),
                 .name = name_after(piece),
                 .is_last = piece.kind == Piece::Kind::Last,
                 .command = encoding == Encoding::String ? "SET" : "RESTORE",
                 .width = element_width(encoding)};
  if (encoding == Encoding::Stream && !link.copies_streams) {
    return 0;
  }
  if (piece.kind == Piece::Kind::Discard) {
    step.command = "";
  } else if (encoding == Encoding::Stream) {
    return append_stream_stage(out, link, key, step, value.bytes);
  } else if (encoding > Encoding::Dump) {
    step.command = add_command_of(encoding);
    if (step.command.empty() || !split_elements(value.bytes, step.elements) ||
        step.elements.size() % step.width != 0) {
      return 0;
    }
  } else {
    // Several pieces in one argument could exceed the server's `proto-max-bulk-len`.
    for (std::size_t at = 0; at == 0 || at < value.bytes.size(); at += kPieceBytes) {
      step.elements.push_back(std::string_view(value.bytes).substr(at, kPieceBytes));
    }
  }
  append_stage_step(out, link, key, step);
  return 1;
}

/// Appends the call of lua/commit.lua, which moves an assembled value to its real key. The caller
/// must append the last three arguments: the hash, the field and the value that store the key's
/// version.
void append_commit(std::string& out, const RedisLink& link, std::uint32_t database,
                   std::array<std::string_view, 3> key_name_and_expiry) {
  const auto& [key, name, expiry] = key_name_and_expiry;
  constexpr std::size_t kWords = 12;
  const Decimal number(link.server_database(database));
  append_array_header(out, kWords);
  for (const std::string_view word : std::initializer_list<std::string_view>{
           "EVAL", kCommitScript, "0", number.text(), link.version_db_text, key, name, expiry,
           kStagedField}) {
    append_bulk(out, word);
  }
}

/// Sends `count` commands that build the value of `key`. Then calls `on_size(outcome, size)`, where
/// the outcome says whether the last command has succeeded, and `size` is the integer that it has
/// returned.
template <typename OnSize>
void send_staging(RedisLink& link, const std::string& key, std::string_view commands,
                  std::size_t count, base::Millis extra_time, OnSize on_size) {
  link.session.send(commands);
  link.session.expect(
      count, extra_time, [&link, key, finish = std::move(on_size)](Replies replies) mutable {
        if (const bool is_open = link.accept_outages(replies); !is_open || replies.all.empty()) {
          finish(is_open ? StoreOutcome::Rejected : StoreOutcome::Failed, 0);
          return;
        }
        if (const std::optional<std::string_view> error = resp::bulk_of(replies.all.front())) {
          link.refused_dump = {key, std::string(*error)};
        } else if (link.refused_dump.first == key &&
                   (replies.all.front() == ":0\r\n" || replies.all.back() == "+OK\r\n")) {
          // Forget the error with which the server refused an earlier copy of this key. The server
          // has now either accepted the value, or failed only for lack of memory.
          link.refused_dump = {};
        }
        const std::uint64_t size = count_in(replies.all.back());
        const bool is_done = size != 0 || replies.all.back() == "+OK\r\n";
        finish(is_done ? StoreOutcome::Done : StoreOutcome::Rejected, size);
      });
}

}  // namespace

ValueForm ValueForm::of(const RedisLink& link, const LoadOptions& load_options,
                        std::string_view own_format) {
  const bool is_in_pieces = load_options.cursor && link.copies_pieces;
  const std::string_view otherwise =
      load_options.format == kBackupValueFormat && !is_in_pieces ? "expiring" : "";
  return {.budget = is_in_pieces ? kPieceBytes : 0,
          .dumps = load_options.format == own_format ? "all" : otherwise,
          .takes_field_times = is_in_pieces && link.expires_fields,
          .takes_streams = is_in_pieces && load_options.takes_streams && link.copies_streams};
}

void append_wave_load(std::string& out, const RedisLink& link, const ValueForm& form,
                      std::span<const std::string> keys, std::size_t room) {
  KVF_AUDIT(are_in_one_database(keys));
  const std::string script = std::string(kStreamScript) + "local function load(ARGV)" +
                             std::string(kLoadScript) + " end" + std::string(kLoadWaveScript);
  const Decimal database(link.server_database(database_of(keys.front())));
  const Decimal budget(form.budget);
  const Decimal room_text(room);
  std::vector<std::string_view> words = {"EVAL", script, "0", database.text(),
                                         link.version_db_text};
  words.insert(words.end(),
               {"", "", "", budget.text(), form.dumps, form.takes_field_times ? "1" : "0",
                form.takes_streams ? "1" : "0", "", room_text.text()});
  for (const std::string& key : keys) {
    words.push_back(plain_key_of(key));
  }
  resp::append_request(words, out);
}

void take_first_piece(std::string_view reply, Loaded& loaded) {
  std::vector<std::string_view> parts;
  take_piece({}, reply, parts, loaded);
}

void load_redis_item(RedisLink& link, RedisReads& reads, const std::string& key,
                     const LoadOptions& load_options, std::string_view own_format,
                     Store::Done<Loaded> done) {
  ValueLoad load{.link = link,
                 .reads = reads,
                 .key = key,
                 .form = ValueForm::of(link, load_options, own_format),
                 .is_urgent = load_options.is_urgent,
                 .done = std::move(done)};
  const std::string_view cursor = load.form.budget == 0 ? "" : load_options.cursor.value_or("");
  if (cursor == kSnapshotCursor) {
    load.cursor.snapshot =
        snapshot_name(hash_bytes(key, static_cast<std::uint64_t>(link.context.ring_unix_ms())) +
                      ++link.snapshots);
  } else if (cursor.empty()) {
    load_short_string(std::move(load));
    return;
  } else if (!decode(cursor, load.cursor) || load.cursor.position.empty() ||
             !(load.cursor.snapshot.empty() || load.cursor.snapshot.starts_with(kSnapshotPrefix))) {
    // For an invalid cursor, name a snapshot key that does not exist, so that the load is rejected.
    load.cursor = {.position = "0", .snapshot = snapshot_name(0)};
  }
  load_by_script(std::move(load));
}

void release_redis_snapshot(RedisLink& link, RedisReads& reads, std::string_view cursor) {
  if (PieceCursor named; decode(cursor, named) && named.snapshot.starts_with(kSnapshotPrefix)) {
    reads.flush();
    std::string command;
    append_command(command, {"UNLINK", named.snapshot});
    link.session.send(command);
    link.session.expect(1, {}, [](Replies /*replies*/) {});
  }
}

std::string dump_rejection_of(const RedisLink& link, const std::string& key,
                              std::string_view own_format) {
  const auto& [name, error] = link.refused_dump;
  return error.empty() || name != key
             ? ""
             : fmt::format(
                   "cannot restore the key {}, because its server, {}, answers {}. A module's "
                   "value, and a stream that cannot be copied in parts, travel in the DUMP format "
                   "of their server, so give all nodes the same product, version and modules",
                   shown_key(key), own_format, quote_reply(error));
}

void stage_redis_piece(RedisLink& link, const std::string& key, const Piece& piece,
                       Store::Done<StoreOutcome> done) {
  std::string command;
  const std::size_t count = append_stage(command, link, key, piece, piece.value);
  const std::string id = piece.kind == Piece::Kind::Discard ? "" : staging_name(piece.id);
  const std::size_t added = piece.value.bytes.size();
  if (!id.empty()) {
    // Adding this piece may take as much further memory as all earlier pieces together, because it
    // may make a hash table double in size, or may be the last piece of a DUMP, which is then
    // decompressed.
    const std::uint64_t earlier = link.temporary_keys.bytes_of(id);
    link.temporary_keys.begin_growth(id, name_after(piece),
                                     earlier + (kMemoryPerValueByteMax * added));
  }
  // Several pieces get a longer timeout, and so does a piece of a stream. Redis 8.8 sorts a
  // stream's pending entries by time, and may walk all of them to insert one.
  const bool may_be_slow =
      piece.kind == Piece::Kind::Last || piece.value.encoding == kStreamEncoding;
  send_staging(link, key, command, count,
               may_be_slow || added > 2 * kPieceBytes ? kSlowWorkTimeMax : base::Millis(0),
               [&link, id, added, finish = std::move(done)](StoreOutcome outcome,
                                                            std::uint64_t size) mutable {
                 link.temporary_keys.end_growth(id, size, size == 0 ? 0 : added);
                 finish(StoreOutcome{outcome});
               });
}

void install_by_staging(RedisLink& link, const std::string& key, const Item& item,
                        Store::Done<StoreOutcome> done) {
  auto finish = [next = std::move(done)](StoreOutcome outcome, std::uint64_t /*size*/) mutable {
    next(StoreOutcome{outcome});
  };
  Piece whole{.id = hash_bytes(key), .kind = Piece::Kind::Last};
  std::string commands;
  const bool is_staged = item.value.encoding == kStagedEncoding;
  const std::size_t count = is_staged ? 0 : append_stage(commands, link, key, whole, item.value);
  if (is_staged ? !decode(item.value.bytes, whole.id) : count == 0) {
    send_staging(link, key, {}, 0, {}, std::move(finish));
    return;
  }
  const std::array<char, kVersionBytes> record = pack_version(item.version);
  append_commit(commands, link, database_of(key),
                {plain_key_of(key), staging_name(whole.id),
                 Decimal(item.expiry == 0 ? 1 : item.expiry).text()});
  append_segment_name(commands, segment_of(key));
  append_bulk(commands, key);
  append_bulk(commands, {record.data(), item.version.is_zero() ? 0 : record.size()});
  send_staging(link, key, commands, count + 1,
               backend::time_for_bytes(kMemoryPerValueByteMax * commands.size()),
               std::move(finish));
}

void append_staged_restore(std::string& out, std::string_view key, std::uint64_t id,
                           Expiry expiry) {
  append_command(out, {"RESTORE", key, Decimal(std::max<Expiry>(expiry, 0)).text(),
                       staging_name(id), "REPLACE", "ABSTTL"});
}

std::string staged_restore_command(const RedisLink& link, std::uint32_t database,
                                   std::span<const std::string_view> words) {
  constexpr std::size_t kWords = 6;
  std::string out;
  std::uint64_t number = 0;
  const bool restores_staged_value =
      words.size() == kWords && words[0] == "RESTORE" && words[3].starts_with(kStagingPrefix);
  if (restores_staged_value && base::read_number(words[3].substr(kStagingPrefix.size()), number) &&
      base::read_number(words[2], number)) {
    append_commit(out, link, database, {words[1], words[3], words[2]});
    out += "$0\r\n\r\n$0\r\n\r\n$0\r\n\r\n";
  }
  return out;
}

}  // namespace kvferry::convergence
