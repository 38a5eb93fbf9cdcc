#include "proxy/backend/redirect.h"

#include <array>
#include <utility>

#include "core/base/number_text.h"
#include "proxy/placement/key_hash.h"

namespace kvferry::backend {
namespace {

constexpr std::array<std::pair<std::string_view, Redirect::Kind>, 7> kRedirectWords = {{
    {"-MOVED ", Redirect::Kind::Moved},
    {"-ASK ", Redirect::Kind::Ask},
    {"-TRYAGAIN ", Redirect::Kind::TryAgain},
    {"-CLUSTERDOWN ", Redirect::Kind::ClusterDown},
    {"-READONLY ", Redirect::Kind::ReadOnly},
    {"-LOADING ", Redirect::Kind::Loading},
    {"-MASTERDOWN ", Redirect::Kind::MasterDown},
}};

/// Reads "SLOT HOST:PORT". An IPv6 address may come with or without brackets.
void read_redirect_target(std::string_view text, Redirect& redirect) {
  const std::size_t blank = text.find(' ');
  const std::size_t colon = text.rfind(':');
  std::uint16_t slot = 0;
  std::uint16_t port = 0;
  if (colon == std::string_view::npos || blank > colon ||
      !base::read_number(text.substr(0, blank), slot) || slot >= placement::kSlotCount ||
      !base::read_number(text.substr(colon + 1), port)) {
    return;
  }
  const std::string_view host = text.substr(blank + 1, colon - blank - 1);
  const bool has_brackets = host.starts_with('[') && host.ends_with(']');
  redirect.slot = slot;
  redirect.port = port;
  redirect.host = has_brackets ? host.substr(1, host.size() - 2) : host;
}

}  // namespace

Redirect parse_redirect(std::string_view line) noexcept {
  for (const auto& [word, kind] : kRedirectWords) {
    if (line.starts_with(word)) {
      Redirect redirect{.kind = kind};
      if (redirect.names_node()) {
        line.remove_prefix(word.size());
        read_redirect_target(line.substr(0, line.find('\r')), redirect);
      }
      return redirect;
    }
  }
  return {};
}

}  // namespace kvferry::backend
