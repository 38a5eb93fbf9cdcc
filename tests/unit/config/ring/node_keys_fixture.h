// A fixture that loads a ring node with the given keys.
#pragma once

#include <string>

#include <gtest/gtest.h>

#include "config/server_loader.h"
#include "tests/support/temp_folder.h"

namespace kvferry::config {

class NodeKeysTest : public ::testing::Test {
 protected:
  LoadedServerFiles load_text(const std::string& text) const {
    folder_.write("node.yml", text);
    return load_server_files({folder_.file("node.yml")});
  }
  LoadedServerFiles load(const std::string& keys) const {
    return load_text("ring: {listen: h:1, dyn_listen: h:2, tokens: '0', " + keys + "}\n");
  }
  /// Returns the code and the key of each problem.
  std::string problems(const std::string& keys) const {
    std::string text;
    for (const Problem& problem : load(keys).loaded.problems) {
      text += (text.empty() ? "" : ", ") + problem.code + " " + problem.key;
    }
    return text;
  }

  test::TempFolder folder_;
};

}  // namespace kvferry::config
