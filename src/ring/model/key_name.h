// The engine knows each key by its name. A command runs in the database of the first name that
// accompanies it, and only the plain key decides the placement.
#pragma once

#include "core/base/key_name.h"

namespace kvferry::convergence {

using base::append_key_name;
using base::database_of;
using base::has_database;
using base::kDatabaseMark;
using base::kDatabaseNumberMax;
using base::key_name;
using base::plain_key_of;

}  // namespace kvferry::convergence
