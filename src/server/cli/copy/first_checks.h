// The checks that come before a copy's first write. They write no key.
//
// Errors:  Each refusal says what to do. A failed side makes the result meaningless.
// Threads: one.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "server/cli/copy/side.h"
#include "server/cli/copy/survey.h"

namespace kvferry::cli {

struct FirstChecks {
  std::string refusal{};  // It is empty if the copy may begin.
  std::uint64_t libraries = 0;
  std::map<std::string, std::uint64_t> sampled_types{};  // The number of keys of each.
};

/// Checks what the target has, and then whether it can take a sample of the source's keys.
FirstChecks run_first_checks(Side& source, const Survey& of_source, Side& target,
                             const Survey& of_target, bool may_replace);

/// Fails the target if it lacks a database that has keys in the source.
void require_databases(const Survey& of_source, Side& target);

}  // namespace kvferry::cli
