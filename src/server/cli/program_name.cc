#include "server/cli/program_name.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <unistd.h>

#include "server/cli/command_line.h"

namespace kvferry::cli {
namespace {

/// The names are in the order of Program.
constexpr std::array<std::string_view, 5> kProgramNames = {"kvferry", "memcached", "nutcracker",
                                                           "dynomite", "mcrouter"};

/// Packages read /etc/NAME/NAME.yml, and builds from source read conf/NAME.yml. If neither exists,
/// the error names the first.
std::string default_config_path(const std::string& name) {
  const std::string packaged = "/etc/" + name + "/" + name + ".yml";
  const std::string built = "conf/" + name + ".yml";
  return access(packaged.c_str(), F_OK) != 0 && access(built.c_str(), F_OK) == 0 ? built : packaged;
}

/// Returns the path of `file` in `folder`, or nothing if this user cannot write it.
std::string path_if_writable(const std::string& folder, const std::string& file) {
  const std::string path = folder + "/" + file;
  const bool exists = access(path.c_str(), F_OK) == 0;
  return access(exists ? path.c_str() : folder.c_str(), W_OK) == 0 ? path : std::string();
}

}  // namespace

Program program_called(std::string_view path) {
  const auto* const found =
      std::ranges::find(kProgramNames, path.substr(path.find_last_of('/') + 1));
  return found == kProgramNames.end() ? Program::Kvferry
                                      : static_cast<Program>(found - kProgramNames.begin());
}

std::string_view name_of(Program program) {
  return kProgramNames.at(static_cast<std::size_t>(program));
}

void apply_defaults_of(Program program, ServerFlags& flags) {
  if (program != Program::Nutcracker && program != Program::Dynomite) {
    return;
  }
  if (flags.config_paths.empty()) {
    flags.config_paths = {default_config_path(std::string(name_of(program)))};
  }
  // These programs read only one file, so a later -c replaces an earlier one.
  flags.replaced_config_paths.assign(flags.config_paths.begin(), flags.config_paths.end() - 1);
  flags.config_paths.erase(flags.config_paths.begin(), flags.config_paths.end() - 1);
  if (program == Program::Nutcracker) {
    flags.stats_port = flags.stats_port.value_or(kNutcrackerStatsPort);
    flags.stats_host = flags.stats_host.value_or("0.0.0.0");
    // Debian's init script and log rotation rely on these. Without the package the folders are
    // missing, and the defaults are those of a build from source.
    flags.default_log_file = path_if_writable("/var/log/nutcracker", "nutcracker.log");
    if (flags.pid_file.empty()) {
      flags.pid_file = path_if_writable("/run/nutcracker", "nutcracker.pid");
    }
  }
}

}  // namespace kvferry::cli
