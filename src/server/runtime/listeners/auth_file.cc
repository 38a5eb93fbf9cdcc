#include "server/runtime/listeners/auth_file.h"

#include <cstddef>
#include <utility>

#include "core/base/text_file.h"

namespace kvferry::runtime {
namespace {

constexpr std::size_t kAuthFileBytesMax = std::size_t{1} << 20;

}  // namespace

base::Result<std::shared_ptr<const front::Credentials>> read_credentials(const std::string& path) {
  const auto text = base::read_text_file(path, kAuthFileBytesMax);
  if (!text) {
    return base::Error(text.error().code(), "authentication file: " + text.error().text());
  }
  auto credentials = front::Credentials::parse(*text);
  if (!credentials) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "authentication file " + path + ": " + credentials.error().text());
  }
  return std::make_shared<const front::Credentials>(std::move(credentials).value());
}

}  // namespace kvferry::runtime
