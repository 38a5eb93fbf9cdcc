// Reader reads YAML mappings by their key tables, and reports invalid keys and values.
//
// Threads: one reader, one thread.
// Lifetime: The Source and the LoadState must outlive the reader, which adds its problems to that
//           state. A Value points into the YAML tree from which it was read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "config/advice/key_advice.h"
#include "config/keys/key_table.h"
#include "config/model.h"
#include "config/problem.h"
#include "config/syntax/address_text.h"
#include "config/syntax/source.h"
#include "config/syntax/yaml_tree.h"
#include "config/tls_reader.h"

namespace kvferry::config {

struct CacheNeed;

/// A pool can be named as the child of a route, as a gutter, or as the store of a ring node.
enum class PoolUse : std::uint8_t { Route, Gutter, Store };

/// The state that all files of one configuration share.
struct LoadState {
  ProblemList problems;
  /// Leaf keys of `kvferry:` ("log.file") and a problem without a message at each.
  std::map<std::string, Problem, std::less<>> process_keys_seen;
  /// A use of a pool's name, with the error to report if no file defines that pool.
  struct PoolReference {
    std::string name;
    Problem problem;
    bool is_redis = false;  // The pool must speak Redis.
    PoolUse use = PoolUse::Route;
    const CacheNeed* need = nullptr;  // If it is set, the pool must be a cache.
  };
  std::vector<PoolReference> pool_references;
  /// Pools without listeners, each with the error to report if no route names it.
  std::vector<PoolReference> pools_without_listener;
  bool has_unread_routes = false;  // Routes that were not read may name any pool.
  /// Codes of notices that are given once.
  std::set<std::string, std::less<>> codes_noted;
  /// The position of `users` or `acl_file`, as a problem without a message.
  std::optional<Problem> users_place;
  /// Every `tls`, in the order of the files.
  std::vector<TlsUse> tls_uses;
  /// True for a table of a Lua script, in which unknown and unused keys are no error.
  bool is_script = false;
  /// True for a translation of mcrouter's JSON, whose routes keep mcrouter's rules.
  bool is_mcrouter = false;
};

/// Describes a mapping for read_mapping() and its messages.
struct MappingShape {
  std::string_view noun;                    // "a nutcracker pool", "'log'".
  std::string_view path{};                  // "log." inside `kvferry: log:`; empty in pools.
  std::span<const ReservedKey> reserved{};  // Refused as not available yet.
  bool is_process = false;                  // A key may appear in only one file.
};

class Reader {
 public:
  Reader(const Source& source, LoadState& state) : source_(source), state_(state) {}

  /// Sets the pool that later messages name. `dialect_is_written` is true if it has the key
  /// `dialect`.
  void enter_pool(std::string name, Dialect dialect, bool dialect_is_written);
  void leave_pool();
  Dialect dialect() const noexcept { return dialect_; }
  bool is_script() const noexcept { return state_.is_script; }
  bool is_mcrouter() const noexcept { return state_.is_mcrouter; }
  const Source& source() const noexcept { return source_; }
  std::size_t error_count() const noexcept { return state_.problems.error_count(); }
  bool is_full() const noexcept { return state_.problems.is_full(); }

  Position position(const Node& node) const;

  /// Adds an error about `node`. `key` appears in the JSON output, and may be empty.
  void fail(const Node& node, std::string_view code, std::string_view key, std::string message,
            std::string_view hint = {});
  /// Acts like fail(), with the given severity.
  void note(Severity severity, const Node& node, std::string_view code, std::string_view key,
            std::string message, std::string_view hint = {});
  /// Calls note(), but only for the first problem with this code.
  void note_once(Severity severity, const Node& node, std::string_view code, std::string_view key,
                 std::string message);
  /// Calls note() with a message about the current pool: "pool 'a' <predicate>".
  void note_about_pool(Severity severity, const Node& node, std::string_view code,
                       std::string_view key, std::string_view predicate,
                       std::string_view hint = {});
  /// Records that `node` names a pool, for clients of Redis or of memcached. The loader checks the
  /// reference when all files are read.
  void refer_to_pool(const Node& node, bool is_redis, PoolUse use = PoolUse::Route);
  /// Returns the references in the order in which they were recorded.
  std::span<LoadState::PoolReference> references() { return state_.pool_references; }
  /// Adds the error that `pool`, whose settings `node` has, must be a cache for `need`.
  void fail_for_data(const Node& node, const CacheNeed& need, const PoolConfig& pool);
  /// Records that the pool `name` has no listener, which is an error unless a route names it.
  void expect_reference(const std::string& name, const Node& node);
  /// Records that a limit has ended the reading of routes.
  void leave_routes_unread() { state_.has_unread_routes = true; }
  /// Returns a problem without a message that points at `node`, for a check that runs later.
  Problem place_of(const Node& node, std::string_view key) const;
  void remember_tls(TlsUse use) { state_.tls_uses.push_back(std::move(use)); }
  /// Records the position of the key `users` or `acl_file`.
  void remember_users(const Node& node) { state_.users_place = place_of(node, node.text); }
  /// Adds an error about a value that has the right type, with the hint of its key.
  void fail_value(const Value& value, std::string_view code, std::string message);

  /// Stores `value` in `fraction` if it is a number from 0 to 1, and reports it otherwise.
  void read_fraction(const Value& value, double& fraction);
  /// Reports "'key' is missing" at `place`, unless `mapping` has the key.
  void require(const Node& mapping, const Node& place, std::string_view key, std::string_view hint);
  /// Returns true if the list or mapping `node` has 1 to `most` entries, and reports it otherwise.
  bool check_count(const Node& node, std::string_view key, std::size_t most,
                   std::string_view hint = {});
  /// Reports `error` about the address in `node`, if it is set. Returns true if it is not.
  bool check_address(const Node& node, std::string_view key, const AddressError& error);

  /// Reads every entry of `node` into `target`. Reports unknown, repeated, empty, reserved keys.
  template <typename Target>
  void read_mapping(const Node& node, std::span<const Key<Target>> keys, const MappingShape& shape,
                    Target& target) {
    read_entries(node, infos_of(keys), shape, [&](std::size_t index, const Value& value) {
      keys[index].binding.read(target, value, *this);
    });
  }

  /// Reports each key of `mapping` that is not among `keys`, for a caller that reads the values
  /// itself.
  void check_keys(const Node& mapping, std::span<const KeyInfo> keys, std::string_view noun);

  /// Checks `value_node` against `info`. Returns nothing after reporting an error.
  std::optional<Value> read_value(const KeyInfo& info, const Node& key_node,
                                  const Node& value_node);

 private:
  Problem make_problem(Severity severity, const Node& node, std::string_view code,
                       std::string_view key, std::string message, std::string_view hint) const;

  using Setter = std::function<void(std::size_t index, const Value& value)>;

  void read_entries(const Node& node, std::span<const KeyInfo* const> infos,
                    const MappingShape& shape, const Setter& set);
  bool check_repeated(const Node& key, bool is_group, const MappingShape& shape,
                      std::map<std::string_view, std::uint32_t>& seen);
  void fail_key(const Node& key, const KeyAdvice& advice);
  bool fail_reserved(const Node& key, const MappingShape& shape);
  bool check_node_kind(const KeyInfo& info, const Node& value_node);
  bool convert(const KeyInfo& info, Value& value);
  bool convert_number(const KeyInfo& info, Value& value);
  bool convert_enum(const KeyInfo& info, Value& value);
  bool convert_secret(Value& value);

  const Source& source_;
  LoadState& state_;
  std::string pool_;
  Dialect dialect_ = Dialect::Nutcracker;
  bool dialect_is_written_ = false;
};

/// Returns the words as "a, b, c".
std::string join(std::span<const std::string_view> words);

}  // namespace kvferry::config
