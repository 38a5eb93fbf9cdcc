#include "runtime/auth_file.h"

#include <fstream>
#include <sstream>
#include <utility>

namespace kvferry::runtime {

base::Result<std::shared_ptr<const front::Credentials>> read_credentials(const std::string& path) {
  const std::ifstream file(path);
  std::stringstream text;
  if (!file || !(text << file.rdbuf())) {
    return base::Error(base::ErrorCode::System, "cannot read the authentication file " + path);
  }
  auto credentials = front::Credentials::parse(text.str());
  if (!credentials) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "authentication file " + path + " must have lines of user:password");
  }
  return std::make_shared<const front::Credentials>(*std::move(credentials));
}

}  // namespace kvferry::runtime
