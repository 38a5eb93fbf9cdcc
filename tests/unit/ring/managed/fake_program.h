// A shell script that stands in for a server's program.
#pragma once

#include <filesystem>
#include <string>

#include "tests/support/temp_folder.h"

namespace kvferry::test {

/// Returns the path of a program that prints `version` for --version, and otherwise runs `script`.
inline std::string write_fake_server(const TempFolder& folder, const std::string& version,
                                     const std::string& script = "") {
  folder.write("server",
               "#!/bin/sh\n[ $1 != --version ] || exec echo '" + version + "'\n" + script);
  std::filesystem::permissions(folder.file("server"), std::filesystem::perms::owner_all);
  return folder.file("server");
}

}  // namespace kvferry::test
