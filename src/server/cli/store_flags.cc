#include "server/cli/store_flags.h"

#include <filesystem>
#include <system_error>

#include "config/syntax/yaml_text.h"
#include "server/cli/backend_flags.h"

namespace kvferry::cli {
namespace {

std::string absolute_path_of(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  return error ? path : absolute.string();
}

}  // namespace

FlagConfig describe_store(const ServerFlags& flags) {
  using config::yaml_scalar;
  config::YamlEntries listener = {{"address", yaml_scalar(listener_text(flags.listen))}};
  config::YamlEntries pool = {{"protocol", yaml_scalar("store")}};
  if (!flags.data_directory.empty()) {
    pool.emplace_back("durable", yaml_scalar(absolute_path_of(flags.data_directory)));
    if (flags.store_memory_bytes) {
      pool.emplace_back("durable_memory",
                        config::yaml_plain(std::to_string(*flags.store_memory_bytes)));
    }
  }
  if (!flags.password_file.empty()) {
    // Serve only Redis, because memcached clients cannot log in and would bypass the password.
    listener.emplace_back("protocol", yaml_scalar("redis"));
    pool.emplace_back("redis_auth", yaml_scalar("file:" + absolute_path_of(flags.password_file)));
  }
  pool.emplace_back("listen", config::yaml_block_mapping(listener));
  const FlagConfig::Flag listen{"--listen", flags.listen.to_string()};
  return {.yaml = config::yaml_block_mapping({{"store", config::yaml_block_mapping(pool)}}).text,
          .flags = {{"listen", listen},
                    {"address", listen},
                    {"durable", {"--data-dir", flags.data_directory}},
                    {"durable_memory", {"--memory"}},
                    {"redis_auth", {"--password-file", flags.password_file}}},
          .main_flag = {"the command line"}};
}

}  // namespace kvferry::cli
