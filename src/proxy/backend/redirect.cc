#include "proxy/backend/redirect.h"

#include <algorithm>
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
  return replica_refusal(line).empty() ? Redirect{} : Redirect{.kind = Redirect::Kind::ReadOnly};
}

std::string_view replica_refusal(std::string_view line) noexcept {
  // Redis 6 puts the error of a script's command at the end of its own.
  if (line.starts_with("-ERR Error running script")) {
    line.remove_prefix(std::min(line.find("-READONLY "), line.size()));
  }
  const bool is_of_replica =
      line.starts_with("-READONLY You can't write against a read only ") ||
      line.starts_with("-READONLY Can not run script with write flag on readonly ");
  return is_of_replica ? line : std::string_view();
}

}  // namespace kvferry::backend
