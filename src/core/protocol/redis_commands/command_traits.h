// These enumerations declare the words of the columns `traits`, `compare` and `miss_reply` in
// commands.csv. The word `always-writes` stands for the enumerator AlwaysWrites, and an empty field
// for the first enumerator. A word without an enumerator fails the build.
#pragma once

#include <cstdint>

namespace kvferry::redis {

/// A boolean property of a command, which Command::has() tests. To add one, declare it here and add
/// its word to the rows that have it. There can be 32. Commands that are not built in have none.
enum class Trait : std::uint8_t {
  /// The command does not read the bytes of a stored value, although it may use their number.
  IgnoresOldValue,
  /// The command needs only a key's existence and expiry, even in a store that must rewrite the
  /// value to change the expiry.
  NeedsOnlyAttributes,
  /// Without options, the command replaces or deletes its keys, whatever they held.
  Overwrites,
  /// The command modifies its keys whenever it succeeds.
  AlwaysWrites,
  /// The reply depends only on the value of the first argument, so a near cache may keep it.
  Cacheable,
  /// The command is a write that may have different results on equal replicas.
  Nondeterministic,
  /// All further arguments are keys, members, fields or values. A later server cannot add an
  /// option, because it could not distinguish the option from data.
  NoOptions,
  /// The arguments are a key, a TTL and a value.
  SetsWithTtl,
  /// The command takes or returns an expiry in milliseconds, and has a counterpart in seconds.
  Milliseconds,
  /// The command names no key, but reads or changes the whole key space.
  AllKeys,
  /// The command deletes all keys of one or more databases.
  Flushes,
  /// The command sends a message to a channel.
  Publishes,
  /// The command lacks the write flag, but changes a server's state, such as its script cache.
  ChangesServer,
  /// The command changes the state of its connection or gets no ordinary reply, so it must not be
  /// sent on a backend connection that clients share.
  ChangesConnection,
  /// The command changes the client's session although its routing is not Routing::Session.
  ChangesSession,
  /// The command has changed nothing if it returns a null, an empty array, 0 or -1.
  ReportsChange,
  /// The command can give its key an expiry time.
  SetsExpiry,
  /// The command can give hash fields an expiry time.
  SetsFieldExpiry,
  /// The command takes a cursor, which is valid only on the server that has returned it.
  Cursor,
  /// The reply names the keys that its elements come from.
  NamesKeys,
  /// An option can name further keys by a pattern.
  KeyPatterns,
  /// The command, or one of its options, reaches another database than the connection's.
  OtherDatabase,
};

/// How a ring compares the replies of replicas (ring/dynomite/reply_match.h).
enum class ReplyMatch : std::uint8_t {
  Exact,
  ByElement,       // As Exact; when no replies agree as a whole, each element is decided by itself.
  Unordered,       // An array in any order.
  UnorderedPairs,  // An array of fields and values, with the pairs in any order.
  /// The first page of a scan. Complete pages are compared as Unordered. Partial pages agree with
  /// each other, and with a complete page that contains their elements.
  ScanPage,
  ScanPageOfPairs,  // The same for pairs.
  /// An integer or an array of integers, within kExpiryTolerance. Negative codes must be equal.
  ExpirySeconds,
  ExpiryMillis,
  ButForIntegers,  // Integers, such as idle times, may differ at any depth.
  Dump,            // The payload of a string must be equal. Other types are compared as Presence.
  Length,          // As Presence, and arrays must have the same length.
  Presence,        // Both replies are null, or neither is.
  /// A reply of memcached. The CAS value and the access history may differ, and the TTL may differ
  /// by kExpiryTolerance.
  ButForCas,
};

/// The reply that a server gives when the command's keys do not exist.
enum class MissReply : std::uint8_t {
  Null,
  NullArray,
  Zero,
  MinusTwo,
  Ok,
  TypeNone,
  NoSuchKey,
  // These replies are empty.
  Text,
  Array,
  Set,
  Map,
  Cursor,
  // These are arrays with one element for each key, or for each argument after the key.
  NullEachKey,
  NullEachField,
  NullArrayEachField,
  ZeroEachField,
  // These are a null, or an aggregate if the request has a count.
  NullOrArray,
  NullOrSet,
  NullOrNullArray,
};

}  // namespace kvferry::redis
