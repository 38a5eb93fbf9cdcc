#include "server/cli/ring/init/shared_settings.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <set>
#include <utility>

#include "server/cli/ring/init/node_file.h"

namespace kvferry::cli {
namespace {

using Settings = SettingsText::Settings;

constexpr std::string_view kSharedTemplate =
    "# The settings of all nodes. Edit this file, and then run kvferry-deploy on its directory.\n"
    "# Each setting here replaces the one of the same name in every HOST/kvferry.yml.\n"
    "ring:\n"
    "  # timeout: 5000\n"
    "{}"
    "kvferry:\n"
    "  # memory_limit: 1gb\n";
constexpr std::string_view kManagedExample = "  # managed_config: [maxmemory 4gb]\n";
/// In shared.yml, this stands for the directory of each node's files.
constexpr std::string_view kDirectoryMark = "$DIR/";

/// These settings of `ring` belong to one node, or follow from the options of `ring init`.
constexpr auto kUnsharedKeys = std::to_array<std::string_view>(
    {"advertise", "cluster_listen", "datacenter", "dyn_listen", "hash", "hash_tag", "listen",
     "ordering_datacenter", "primary_listen", "rack", "sentinel_listen", "tokens"});

bool is_shareable(const SettingKey& key) {
  return key.section != "ring" || std::ranges::count(kUnsharedKeys, key.name) == 0;
}

std::string with_all_replaced(std::string text, std::string_view old, std::string_view fresh) {
  for (std::size_t at = text.find(old); at != std::string::npos;
       at = text.find(old, at + fresh.size())) {
    text.replace(at, old.size(), fresh);
  }
  return text;
}

/// Returns a node's `setting` as shared.yml would have it. Only the nodes of a trial have
/// directories of their own.
Setting shared_form(const RingSetup& setup, const ring::RingNode& node, Setting setting) {
  if (setup.is_trial()) {
    const std::string directory = node_config_directory(setup, node) + "/";
    setting.lines = with_all_replaced(std::move(setting.lines), directory, kDirectoryMark);
    setting.value = setting.lines;
  }
  return setting;
}

std::optional<std::string> value_in(const Settings& settings, const SettingKey& key) {
  const auto found = settings.find(key);
  return found == settings.end() ? std::nullopt : std::optional(found->second.value);
}

std::set<SettingKey> differing_keys(const Settings& one, const Settings& other) {
  std::set<SettingKey> keys;
  for (const Settings* const settings : {&one, &other}) {
    for (const auto& [key, setting] : *settings) {
      if (value_in(one, key) != value_in(other, key)) {
        keys.insert(key);
      }
    }
  }
  return keys;
}

std::string shown_setting(const SettingKey& key) {
  return fmt::format("'{}'", key.name.empty() ? key.section : key.name);
}

}  // namespace

std::string SharedSettings::path_of(const std::string& host) const {
  return fmt::format("{}/{}/{}", earlier_.directory, host, kNodeFileName);
}

base::Result<SettingsText> SharedSettings::compose(const RingSetup& setup,
                                                   const ring::RingNode& node,
                                                   const std::string& shared) const {
  auto file = SettingsText::parse(std::string(kNodeFileName), node_file_text(setup, node));
  const auto over = SettingsText::parse(
      fmt::format("{}/{}", earlier_.directory, kSharedFileName),
      with_all_replaced(shared, kDirectoryMark, node_config_directory(setup, node) + "/"));
  if (!file || !over) {
    return file ? over.error() : file.error();
  }
  if (over->settings().contains({"kvferry", "acl_file"})) {
    file->erase({"kvferry", "users"});  // The two exclude each other.
  }
  for (const auto& [key, setting] : over->settings()) {
    file->set(key, setting);
  }
  return file;
}

base::Result<void> SharedSettings::prepare() {
  const std::string path = fmt::format("{}/{}", earlier_.directory, kSharedFileName);
  auto shared = SettingsText::parse(
      path, earlier_.shared.value_or(fmt::format(
                kSharedTemplate, setup_.store == SetupStore::Managed ? kManagedExample : "")));
  const auto applied = SettingsText::parse(
      fmt::format("{}/{}", earlier_.directory, kAppliedFileName), earlier_.applied.value_or(""));
  if (!shared || !applied) {
    return shared ? applied.error() : shared.error();
  }
  shared_ = std::move(*shared);
  for (const auto& [key, setting] : shared_.settings()) {
    if (!is_shareable(key)) {
      return base::Error(base::ErrorCode::InvalidInput,
                         fmt::format("{}: {} belongs to one node, or to an option of 'ring init'; "
                                     "remove it from this file",
                                     path, shown_setting(key)));
    }
  }
  if (auto read = read_earlier_nodes(); !read) {
    return read;
  }
  adopt_common_edits(applied->settings());
  // The users are always in shared.yml. A list that the operator began there would otherwise
  // replace the default user, and so remove its password.
  const SettingKey users{"kvferry", "users"};
  const ring::RingNode& first = setup_.nodes.front();
  if (const auto plain = compose(setup_, first, shared_.text());
      plain && !shared_.settings().contains(users)) {
    if (const Settings settings = plain->settings(); settings.contains(users)) {
      shared_.set(users, shared_form(setup_, first, settings.at(users)));
    }
  }
  return {};
}

base::Result<void> SharedSettings::read_earlier_nodes() {
  for (const ring::RingNode& node : earlier_.setup.nodes) {
    const std::string host = peer_address_of(node).host;
    const auto text = earlier_.node_files.find(host);
    if (text == earlier_.node_files.end()) {
      continue;
    }
    auto file = SettingsText::parse(path_of(host), text->second);
    const auto unedited = compose(earlier_.setup, node, earlier_.applied.value_or(""));
    if (!file || !unedited) {
      return file ? unedited.error() : file.error();
    }
    earlier_nodes_.emplace(host, EarlierNode{std::move(*file), unedited->settings()});
  }
  return {};
}

void SharedSettings::adopt_common_edits(const Settings& applied) {
  std::optional<Settings> common;
  for (const ring::RingNode& node : earlier_.setup.nodes) {
    const auto found = earlier_nodes_.find(peer_address_of(node).host);
    if (found == earlier_nodes_.end()) {
      continue;
    }
    Settings edits;
    for (const auto& [key, setting] : found->second.file.settings()) {
      const Setting shared = shared_form(earlier_.setup, node, setting);
      if (is_shareable(key) && value_in(found->second.unedited, key) != setting.value &&
          shared.lines.find(found->first) == std::string::npos &&
          (!common || value_in(*common, key) == shared.value)) {
        edits.emplace(key, shared);
      }
    }
    common = std::move(edits);
  }
  const std::set<SettingKey> changed = differing_keys(applied, shared_.settings());
  for (const auto& [key, setting] : common.value_or(Settings())) {
    if (!changed.contains(key)) {
      shared_.set(key, setting);
    }
  }
  for (const auto& entry : shared_.settings()) {
    const auto lacks_it = [&entry](const auto& node) {
      return !node.second.file.settings().contains(entry.first);
    };
    if (common && !changed.contains(entry.first) && std::ranges::all_of(earlier_nodes_, lacks_it)) {
      shared_.erase(entry.first);
    }
  }
}

base::Result<std::string> SharedSettings::node_text(const ring::RingNode& node) {
  const auto composed = compose(setup_, node, shared_.text());
  if (!composed) {
    return composed.error();
  }
  const std::string host = peer_address_of(node).host;
  const auto found = earlier_nodes_.find(host);
  if (found == earlier_nodes_.end()) {
    return composed->text();
  }
  SettingsText file = found->second.file;
  const Settings present = file.settings();
  const Settings wanted = composed->settings();
  const std::set<SettingKey> edited = differing_keys(found->second.unedited, present);
  for (const SettingKey& key : differing_keys(found->second.unedited, wanted)) {
    if (value_in(present, key) == value_in(wanted, key)) {
      continue;
    }
    if (edited.contains(key)) {
      replaced_edits_.push_back(fmt::format("{} had its own {}, which the new setting replaces",
                                            path_of(host), shown_setting(key)));
    }
    wanted.contains(key) ? file.set(key, wanted.at(key)) : file.erase(key);
  }
  std::vector<std::string> own;
  for (const SettingKey& key : differing_keys(file.settings(), wanted)) {
    own.push_back(shown_setting(key));
  }
  if (!own.empty()) {
    kept_edits_.push_back(
        fmt::format("{} has been edited, and keeps its own {}; new hosts get only what is in {}",
                    path_of(host), fmt::join(own, ", "), kSharedFileName));
  }
  return file.text();
}

}  // namespace kvferry::cli
