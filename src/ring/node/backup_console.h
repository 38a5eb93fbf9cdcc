// The console paths for `kvferry ring backup` and `restore` (stats_listen). Each takes a POST, and
// the bodies are the messages of ring/model/backup.h. The number is their version.
//
// Errors:  a malformed body gets status 400. Other errors travel in the reply.
// Threads: control.
#pragma once

#include <memory>

#include "core/admin/admin_server.h"

namespace kvferry::convergence {
class Hub;
}  // namespace kvferry::convergence

namespace kvferry::ring {

inline constexpr const char* kProfilePath =
    "/convergence/data/1/profile";                                         // Returns a RingProfile.
inline constexpr const char* kExportPath = "/convergence/data/1/backup";   // Takes an Export.
inline constexpr const char* kImportPath = "/convergence/data/1/restore";  // Takes an Import.

/// The console responds with status 503 if the engine has not answered within this time.
inline constexpr base::Millis kBackupAnswerTimeMax{90'000};

void add_backup_routes(admin::AdminServer& server, const std::shared_ptr<convergence::Hub>& hub,
                       bool is_redis);

}  // namespace kvferry::ring
