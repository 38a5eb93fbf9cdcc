// Writes a model as YAML in our own dialect, for `config show` and `config convert`.
//
// The key tables drive the output (key_table.h). Loading the result gives an equal model, except
// for passwords that were hidden.
// Threads: pure functions.
#pragma once

#include <string>

#include "config/model.h"
#include "config/syntax/yaml_text.h"

namespace kvferry::config {

/// Returns an entry of `users` with *** in place of its passwords.
std::string shown_user(const UserLine& line);

/// Returns the text of a whole file. `form` selects whether keys with their defaults are included.
std::string to_yaml(const Model& model, YamlForm form, Secrets secrets = Secrets::Hidden);

}  // namespace kvferry::config
