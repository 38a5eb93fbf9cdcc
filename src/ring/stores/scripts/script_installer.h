// ScriptInstaller: keeps the scripts and function libraries of one Redis server equal to the
// node's ScriptCatalog.
//
// The server stores the catalog's libraries, with their times, in `kvf:functions`. A library that
// only the server knows joins the catalog with time 0. For any other, the catalog decides.
//
// Lifetime: the constructor's arguments must outlive this object.
// Threads:  that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/callback.h"

namespace kvferry::convergence {

class RedisRecorder;
class ScriptCatalog;
struct RedisLink;

class ScriptInstaller {
 public:
  using Done = base::Callback<void(bool)>;

  ScriptInstaller(RedisLink& link, RedisRecorder& recorder);
  ~ScriptInstaller();
  ScriptInstaller(const ScriptInstaller&) = delete;
  ScriptInstaller& operator=(const ScriptInstaller&) = delete;

  /// The server may have lost everything since the last connection.
  void on_opened();
  /// Passes RedisLink::scripts on to the catalog.
  void on_measured();
  /// Sends what the server is known to lack. With `is_thorough`, it also looks for changes that
  /// have bypassed the node.
  void review(bool is_thorough);
  /// Reports whether the server has all libraries afterwards, possibly before this returns.
  void install_libraries(Done done);
  /// Deletes the server's libraries, which belong to a history that an operator has given up.
  void discard_libraries();
  /// Runs a client's FUNCTION command, and records its changes in the catalog. `done` receives the
  /// reply, or "" if the connection has ended.
  void run(std::string_view command, base::Callback<void(std::string_view)> done);

 private:
  /// Reads the libraries for the catalog's listing, and changes none.
  void list_libraries();
  void install_scripts();
  void on_listed(std::string_view stored, std::string_view listing, Done done);
  void warn(std::string_view problem);

  RedisLink& link_;
  RedisRecorder& recorder_;
  ScriptCatalog& catalog_;
  std::uint64_t script_cursor_ = 0;
  bool is_loading_scripts_ = false;
  bool is_reviewing_ = false;
  bool has_full_cache_ = false;
  std::optional<std::uint64_t> tried_hash_;  // Of the libraries at the last installation.
  std::string last_problem_;
};

}  // namespace kvferry::convergence
