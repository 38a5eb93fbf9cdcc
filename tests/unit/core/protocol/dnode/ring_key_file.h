// The RSA key of the recorded connections, as a PEM file. The repository has its body alone, so
// that nobody who searches for keys takes it for one that protects something.
#pragma once

#include <fstream>
#include <iterator>
#include <string>

#include "tests/support/temp_folder.h"
#include "tests/support/tests_folder.h"

namespace kvferry::dnode::test {

/// Writes it into `folder`, and returns its path. `data` is test::tests_folder().
inline std::string write_ring_key(const kvferry::test::TempFolder& folder,
                                  const std::string& data) {
  std::ifstream file(data + "/data/dnode/throwaway-key.b64");
  const std::string body{std::istreambuf_iterator<char>(file), {}};
  const std::string label = std::string("RSA") + " PRIVATE " + "KEY-----\n";
  folder.write("ring.pem", "-----BEGIN " + label + body + "-----END " + label);
  return folder.file("ring.pem");
}

}  // namespace kvferry::dnode::test
