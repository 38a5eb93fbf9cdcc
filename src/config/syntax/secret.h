// Resolves the secrets of a configuration, which may be in files or environment variables.
//
// Threads: control thread; reads files and the environment.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "config/model.h"
#include "core/base/result.h"

namespace kvferry::config {

/// The limit for a secret from a file or a variable. Redis accepts no longer one in a login.
inline constexpr std::size_t kSecretBytesMax = 16384;
/// These prefixes mark a reference to a secret.
inline constexpr std::string_view kFilePrefix = "file:";
inline constexpr std::string_view kEnvironmentPrefix = "env:";

/// This begins the last line of a file that also has the password from before a rotation.
inline constexpr std::string_view kPreviousPrefix = "previous: ";

/// What `config show` prints in place of a secret.
inline constexpr std::string_view kHiddenSecret = "***";

/// Returns the secret itself, which is empty if none is set. Empty lines around the secret of a
/// file are left out, and so is its line end.
/// A file is read only if `files` lacks it.
base::Result<std::string> read_secret(const Secret& secret, const SecretFiles& files = {});

/// A secret, and the one that it replaces while a rotation lasts.
struct Passwords {
  std::string current{};
  std::string previous{};  // Empty unless the secret is in a file that has such a line.

  friend bool operator==(const Passwords&, const Passwords&) = default;
};

/// As read_secret(), which returns only `current`.
base::Result<Passwords> read_passwords(const Secret& secret, const SecretFiles& files = {});

/// Reads each file that holds a secret of `model` once.
SecretFiles read_secret_files(const Model& model);

/// Describes what is legal but almost surely a mistake in `secret`, such as a space at its end.
/// Returns an empty text if there is nothing, or if the secret cannot be read.
std::string find_secret_flaw(const Secret& secret, const SecretFiles& files = {});

/// A secret of a configuration, and the place that names it.
struct SecretUse {
  Secret secret;
  std::string pool{};  // Empty outside pools.
  std::string_view key{};
  Position where{};
};

/// Returns the passwords and tokens of `model`, including those in the entries of `users`.
std::vector<SecretUse> secrets_of(const Model& model);

/// Returns the secret that `text` names: "file:PATH", "env:NAME", or else the secret itself.
Secret parse_secret(std::string_view text);

/// Returns true if `secret` is in a file that users other than its owner may read or write. A file
/// of root may be readable by the process's own group.
bool is_exposed(const Secret& secret);

}  // namespace kvferry::config
