// Where unit tests find the files that they read.
#pragma once

#include <string>

namespace kvferry::test {

/// The path of `tests/` in this clone. One source alone knows it, so that all others compile alike
/// in every clone.
std::string tests_folder();

}  // namespace kvferry::test
