// Reads and writes the `tls` mappings, and checks the files that they name.
//
// Threads: one reader, one thread. check_tls_files() reads files.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/keys/key_table.h"
#include "config/problem.h"
#include "core/net/tls_options.h"

namespace kvferry::config {

class Reader;

/// One `tls` mapping, with the positions for errors about its files.
struct TlsUse {
  net::TlsOptions options;
  /// Problems without a message: one for each key that is given, the first for the mapping.
  std::vector<Problem> places;
};

/// Reads the `tls` of a listener (role Server) or of a pool (role Client).
/// `value` must be a mapping. Errors go to `reader`, and a success replaces `out`. If `out` is set,
/// it supplies the keys that the mapping omits.
void read_tls(const Value& value, net::TlsRole role, Reader& reader,
              std::optional<net::TlsOptions>& out);

/// Writes the value of `tls` on one line, or nothing if TLS is off.
YamlValue write_tls(const std::optional<net::TlsOptions>& tls, const Writer& writer);

/// Reports unusable certificates, keys and CAs, and warns (W41) of a certificate or CA that is not
/// valid or expires soon.
void check_tls_files(const TlsUse& use, ProblemList& problems);

}  // namespace kvferry::config
