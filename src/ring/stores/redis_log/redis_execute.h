// RedisExecute: implements Store::execute(), which runs a leader's batch of requests, on one Redis
// server.
//
// A batch of reads needs no transaction and no versions. For a batch with writes, one transaction
// reads the old versions, and gives the new version to every key that a request may write, except
// the keys that a script lists in `kvf:pending`. That is normally the only round trip. Each of
// these cases adds another:
//
// - FCALL needs the source of its library first, unless the node is known to have that source.
// - The server is about to cache a script whose code it has not yet compiled without the wrapper.
// - The server refuses the transaction, because it is full or forbids a command. A script then
//   stores the versions and the log position, and the commands follow one by one. A client's
//   transaction that could stop halfway is refused. If the cause was a forbidden command and the
//   batch has a client's transaction, the batch is first retried as a transaction.
// - The queued commands of a transaction with many keys fill the server's memory. The requests with
//   few keys are then retried.
// - The wrapper of a script has failed before it could list the script's keys in `kvf:pending`.
// - A script has written an undeclared key whose old version is not in RecentVersions.
// - A write that normally changes its key has failed, so the key must get its old version back. For
//   a write that often changes nothing, that can wait for the next transaction (settlements.h).
// - Scripts have written so many keys that storing their versions would stall the next transaction.
// - The database has lost half of its keys, so the node checks whether the server was flushed.
//
// If the connection ends between two round trips, some keys may have a new version for their old
// value. No key has an old version for a new value once the next Store::open() has processed
// `kvf:pending`.
//
// Lifetime: The constructor's arguments must outlive this object.
// Threads:  Only the thread that runs the node's replication engine uses this code.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "ring/stores/redis_identity/redis_identity.h"
#include "ring/stores/redis_log/redis_recorder.h"
#include "ring/stores/redis_log/redis_work.h"
#include "ring/stores/redis_log/script_report.h"

namespace kvferry::convergence {

class RedisExecute : public RedisWork {
 public:
  RedisExecute(RedisLink& link, RedisIdentity& identity, RedisRecorder& recorder,
               const ClockShift& shift);

  /// Runs the batch `work`. This object must be idle, and is idle again when `done` runs.
  void start(const LogWork& work, Store::Done<LogExecuted> done);
  /// Whether the running batch calls a script or a function. Returns false while the object is
  /// idle.
  bool has_script() const { return std::ranges::any_of(requests_, &Request::is_script); }

 private:
  enum class Mode : std::uint8_t { Transaction, OneByOne, ReadsOnly };
  /// One client request of the batch. Its commands are sent in this order: `switches` SELECT or
  /// HELLO commands, a read of each key's expiry time if `probes_keys` is set, the request itself,
  /// and the read in `probe`. With `probes_destination` (for SMOVE), one SCARD precedes the
  /// request, and another follows `probe`.
  struct Request {
    std::size_t step = 0;
    std::string_view bytes{};
    /// If this is not empty, the request is not sent, and the client gets this error.
    std::string_view refusal{};
    /// The command's entry in the command table, or null for a read that is sent unchanged.
    const redis::Command* command = nullptr;
    std::size_t command_index = 0;  // The index of the request's own command in `commands_`.
    std::uint32_t database = 0;
    std::uint32_t words_begin = 0;  // The index of the request's first word in `words_`.
    std::uint32_t word_count = 0;
    /// The index of the request's first key in `uses_`, whose names have no database prefix.
    std::uint32_t uses_begin = 0;
    std::uint32_t use_count = 0;
    bool is_write = false;
    bool is_joined = false;
    /// Whether the request is a built-in Redis command whose keys were found.
    bool is_understood = false;
    bool is_script = false;
    bool is_wrapped = false;
    /// Whether the request is a script with at least kListedKeysMin keys. If it runs inside the
    /// node's Lua wrapper, its keys do not all get a new version before it runs. Instead, the
    /// wrapper lists the keys that were really written in `kvf:pending`, and only those get a
    /// version.
    bool may_list_keys = false;
    /// Whether the wrapped script was sent with EVAL or EVALSHA, so that the server caches it,
    /// instead of through lua/loader.lua.
    bool is_cached = false;
    bool wants_resp3 = false;
    std::uint32_t switches = 0;
    bool probes_keys = false;
    /// Whether lua/renewal.lua runs before the command, to read the value of a key that is about to
    /// expire.
    bool probes_renewal = false;
    bool probes_destination = false;
    /// Whether the request is a SET that has joined the previous request's MSET, and shares its
    /// reply.
    bool is_merged = false;
    RedisProbe probe = RedisProbe::None;
    WrappedScriptPtr script{};
  };

  struct KeyCount {
    std::uint32_t database = 0;
    /// The number of keys in the database. It is at least 1 if this batch may have added a key.
    std::uint64_t count = 0;
  };

  RedisWords words_of(const Request& request) const noexcept {
    return std::span(words_).subspan(request.words_begin, request.word_count);
  }
  std::span<EffectKey> uses_of(const Request& request) noexcept {
    return std::span(uses_).subspan(request.uses_begin, request.use_count);
  }
  /// Returns the element of `keys_` for `key` in `database`, and adds the element if it is new.
  /// `key` has no database prefix.
  Key& key_of(std::uint32_t database, std::string_view key);
  std::string pending_field(const Request& request) const;

  /// Returns a time on the server's clock. If a command such as EXPIRE extends the life of a key
  /// that would expire before that time, followers get the key's whole value, because their copy
  /// may expire before the command reaches them. Returns 0 if values are never sent for this
  /// reason.
  Expiry restates_before() const;

  // The next functions turn the batch's requests into commands for the server.
  void add_requests();
  void clear_requests();
  void add_request(std::size_t step);
  void add_write(Request& request);
  Wrapper wrapper_for(const Request& request) const;
  bool needs_libraries();
  /// Sets Request::script for each script call, and increments each script's call counter.
  void wrap_scripts();
  void version_script_keys(const Request& request);
  bool has_one_script() const;
  /// Refuses all commands of each client transaction in which one command is refused.
  void discard_transactions();
  /// Sets Request::refusal for the requests that caused the server to abort the transaction.
  /// `queued` has the replies that the server gave while it queued the commands.
  void note_refusals(ReplyList queued, bool is_full);
  bool may_skip_counter_probes() const;
  /// Whether some write of the batch is likely to leave its key unchanged. The batch's transaction
  /// stores the key's new version before the write's result is known, so the old version would have
  /// to be restored afterwards (see Settlement).
  bool expects_settlement() const;
  /// Fills `records_` with the commands that read and store versions. First come the corrections to
  /// stored versions that the previous batch has left unsent (its Settlement).
  void compose_records();
  /// Makes the next command in `commands_` get its reply in RESP3 or in RESP2. Returns whether a
  /// HELLO had to be added for that.
  bool use_resp3(bool is_resp3);
  void compose(Mode mode);
  void add_commands(Request& request, std::uint64_t texts_before);
  void add_expiry_probes(Request& request);
  void add_destination_probe(const Request& request);
  void add_script_call(Request& request, std::uint64_t texts_before);

  // The next functions send the batch's round trips and handle their replies.
  template <void (RedisExecute::*Next)(ReplyList)>
  void then();
  void begin();
  void on_libraries(ReplyList replies);
  void check_scripts();
  void on_scripts_checked(ReplyList replies);
  void run();
  void run_transaction();
  /// Reads the keys' old versions from the replies to `records_`. Returns false if an error has
  /// closed the store.
  bool take_records(ReplyList replies);
  void on_transaction(ReplyList replies);
  void on_aborted(ReplyList replies);
  void on_records_forced(ReplyList replies);
  void reject();
  void run_reads(std::string_view refusal);
  void run_plainly(Mode mode);
  /// Calls derive_results(), at once unless scripts have written very many keys.
  void on_results(ReplyList replies);
  std::size_t weight_of_scripts(ReplyList replies);
  void derive_results(ReplyList replies);
  void settle();
  /// Adds a correction to `owed_` for each key whose version on the server is wrong after the
  /// batch. For example, the key got a new version in advance, but its write then changed nothing.
  void owe_records();
  void on_settled(ReplyList replies);
  void count_keys(std::string_view size_reply, std::string_view keyspace);
  void check_for_flush();
  void on_statistics(ReplyList replies);
  void finish(StoreOutcome outcome);

  // The next functions derive the writes that followers must apply. take_write() and take_script()
  // return the reply for the client.
  std::string_view take_write(const Request& request, Replies& replies);
  std::string_view take_script(const Request& request, std::string_view reply);
  void on_effect(Effect& effect);

  RedisIdentity& identity_;
  RedisRecorder& recorder_;
  const ClockShift& shift_;
  RedisEffects effects_;
  ScriptReport report_;
  Store::Done<LogExecuted> done_;
  /// The result that is being built. Its outcome is reported unless the store closes first.
  LogExecuted executed_;

  LogRequest decoded_;
  std::vector<Request> requests_;
  std::vector<std::string_view> words_;
  std::vector<EffectKey> uses_;
  /// The number of leading elements of `keys_` that the requests name. The other elements are keys
  /// that scripts have written without declaring them.
  std::size_t declared_count_ = 0;
  /// Owns the key names and error texts that the views in `keys_` and `requests_` point to.
  std::deque<std::string> texts_;
  std::string name_;
  /// The number of leading commands in `records_` that are corrections left by the previous batch.
  std::size_t settled_count_ = 0;
  /// The corrections to key versions that the replies to this batch's transaction have shown to be
  /// necessary, such as restoring the old version of a key that did not change.
  Settlement owed_;
  /// Whether the batch's transaction saves a placeholder (LogWork::provisional_state) instead of
  /// the real log position. The real position is saved later, with any corrections to key versions.
  bool is_provisional_ = false;
  /// Whether the node's Lua wrapper around a client's script has failed. The wrapper lists the
  /// script's written keys in `kvf:pending`, so that list may then be incomplete.
  bool has_unlisted_keys_ = false;
  /// The commands that write the corrections to key versions in `owed_`. The list is filled only if
  /// the corrections are sent at once, and not with the next batch.
  CommandList settlement_;
  CommandList lookups_;
  std::string pending_prefix_;
  /// The number that ScriptCatalog::begin_listing() gave to this batch's FUNCTION LIST.
  std::uint64_t listing_number_ = 0;
  /// The scripts whose code the server is compiling as a syntax check.
  std::vector<WrappedScriptPtr> checked_;
  int aborts_ = 0;  // How often the server has refused the transaction.
  /// Whether writes with very many keys are refused, because their queued commands filled the
  /// server's memory on the first attempt.
  bool refuses_wide_writes_ = false;
  /// While `refuses_wide_writes_` is set, the number of keys that the most recently added request
  /// writes, plus those that the earlier commands of the same client transaction write.
  std::size_t joined_keys_ = 0;
  Mode mode_ = Mode::Transaction;
  /// Whether all writes of the batch call the same wrapped script, which the server has cached.
  bool has_one_script_ = false;
  bool skips_counter_probes_ = false;
  std::string_view last_write_reply_;
  bool may_be_flushed_ = false;
  bool asks_for_keyspace_ = false;  // Whether the batch sends INFO keyspace after its DBSIZE.
  std::vector<KeyCount> key_counts_;
  std::uint64_t wipes_ = 0;
  /// The request whose reply is being turned into writes for the followers.
  const Request* request_ = nullptr;
  std::int64_t unix_ms_ = 0;  // An estimate of the server's clock.
};

}  // namespace kvferry::convergence
