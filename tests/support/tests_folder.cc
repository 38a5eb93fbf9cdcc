#include "tests/support/tests_folder.h"

namespace kvferry::test {

std::string tests_folder() {
  return KVF_TESTS_FOLDER;
}

}  // namespace kvferry::test
