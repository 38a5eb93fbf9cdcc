// Keeps a ring node's state in a durable database, and decides whether its replica is intact.
//
// A replica is intact if the database is the very one that saved the state, no command has changed
// a versioned key behind the engine's back, and no restart of the machine can have lost a write.
//
// The engine is the part of the node that versions and repairs keys. The trust record is a marker
// in the database that vouches for those versions.
//
// Threads: the database's, within a job.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "ring/model/store.h"
#include "store/durable/transaction.h"

namespace kvferry::convergence {

/// Describes the database in the directory `path`, and restores its trust record. Returns nothing
/// if its records have an unknown format.
std::optional<StoreOpening> open_disk_state(durable::Transaction& transaction,
                                            const std::string& path);

/// Stores `state`, and declares the replica intact.
void save_disk_state(durable::Transaction& transaction, const std::string& path, std::string state,
                     bool skips_fsync);

/// Brings all writes to the disk, so that the replica stays intact under another mount. The engine
/// must write nothing afterwards.
void sync_disk_state(durable::Transaction& transaction, const std::string& path);

/// Returns whether only the engine has changed versioned keys since open_disk_state().
bool is_disk_trusted(durable::Transaction& transaction);

/// Removes the version of a key that a command has changed outside the engine, or all versions if
/// there is no `key`. This is the durable::Policy::on_command_change of a node's database.
void forget_disk_version(durable::Transaction& transaction, std::optional<std::string_view> key);

}  // namespace kvferry::convergence
