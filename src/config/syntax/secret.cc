#include "config/syntax/secret.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <fmt/format.h>
#include <optional>
#include <string_view>
#include <sys/stat.h>
#include <unistd.h>

#include "config/syntax/scalar.h"
#include "core/base/text.h"
#include "core/base/text_file.h"

namespace kvferry::config {
namespace {

/// The limit leaves room for UTF-16 and for empty lines.
constexpr std::size_t kSecretFileBytesMax = 8 * kSecretBytesMax;

constexpr std::string_view kSpaces = " \t\r\n";

/// Removes empty and blank lines from both ends, and the last line end. Spaces on the lines of the
/// secret stay, because a password may have them.
std::string_view without_empty_lines(std::string_view text) {
  const std::size_t first = text.find_first_not_of(kSpaces);
  if (first == std::string_view::npos) {
    return {};
  }
  text = text.substr(0, text.find_first_of("\r\n", text.find_last_not_of(kSpaces)));
  const std::size_t line_end = text.rfind('\n', first);
  return line_end == std::string_view::npos ? text : text.substr(line_end + 1);
}

base::Result<std::string> checked(std::string text, std::string_view from) {
  if (text.empty() || text.size() > kSecretBytesMax) {
    return base::Error(base::ErrorCode::InvalidInput,
                       fmt::format("the secret from {} must have 1 to {} bytes, found {}", from,
                                   kSecretBytesMax, text.size()));
  }
  return text;
}

std::string_view find_literal_flaw(const std::string& password) {
  if (password == kHiddenSecret) {
    return "the password is ***, which `config show` prints in place of a password";
  }
  if (is_switch_word(password)) {
    return "this word becomes the password, and switches nothing; to have none, remove the key";
  }
  struct stat status{};
  if (password.starts_with('/') && ::stat(password.c_str(), &status) == 0) {
    return "the password is the path of a file; to use the file's content, write file: before it";
  }
  return {};
}

const base::Result<std::string>* find_secret_file(const SecretFiles& files,
                                                  const std::string& path) {
  const auto found =
      std::ranges::find_if(files.by_path, [&](const auto& file) { return file.first == path; });
  return found == files.by_path.end() ? nullptr : &found->second;
}

/// Returns both passwords of a file as one text.
base::Result<std::string> read_secret_text(const Secret& secret, const SecretFiles& files) {
  switch (secret.kind) {
    case Secret::Kind::None:
      return std::string();
    case Secret::Kind::Text:
      return secret.text;
    case Secret::Kind::Environment: {
      const char* value = std::getenv(secret.text.c_str());
      return checked(value == nullptr ? "" : value, "env:" + secret.text);
    }
    case Secret::Kind::File:
      break;
  }
  if (const base::Result<std::string>* const known = find_secret_file(files, secret.text)) {
    return *known;
  }
  base::Result<std::string> text =
      base::read_text_file(secret.text, kSecretFileBytesMax, base::BareCr::IsText);
  if (!text) {
    return std::move(text).error();
  }
  return checked(std::string(without_empty_lines(*text)), "file:" + secret.text);
}

std::string_view find_text_flaw(std::string_view text) {
  if (text.empty()) {
    return {};
  }
  if (text.find_first_of("\r\n") != std::string_view::npos) {
    return "a line break";
  }
  if (kSpaces.find(text.front()) != std::string_view::npos) {
    return "a space at its start";
  }
  if (kSpaces.find(text.back()) != std::string_view::npos) {
    return "a space at its end";
  }
  const std::optional<base::Lookalike> lookalike = base::find_lookalike(text);
  return lookalike ? lookalike->name : std::string_view();
}

}  // namespace

base::Result<Passwords> read_passwords(const Secret& secret, const SecretFiles& files) {
  base::Result<std::string> read = read_secret_text(secret, files);
  if (!read) {
    return std::move(read).error();
  }
  const std::string_view text = *read;
  const std::size_t line_end = text.rfind('\n');
  if (secret.kind != Secret::Kind::File || line_end == std::string_view::npos ||
      !text.substr(line_end + 1).starts_with(kPreviousPrefix)) {
    return Passwords{.current = std::string(text)};
  }
  return Passwords{.current = std::string(without_empty_lines(text.substr(0, line_end))),
                   .previous = std::string(text.substr(line_end + 1 + kPreviousPrefix.size()))};
}

base::Result<std::string> read_secret(const Secret& secret, const SecretFiles& files) {
  base::Result<Passwords> passwords = read_passwords(secret, files);
  if (!passwords) {
    return std::move(passwords).error();
  }
  return std::move(passwords->current);
}

SecretFiles read_secret_files(const Model& model) {
  SecretFiles files;
  for (const SecretUse& use : secrets_of(model)) {
    const Secret& secret = use.secret;
    if (secret.kind == Secret::Kind::File && find_secret_file(files, secret.text) == nullptr) {
      files.by_path.emplace_back(secret.text, read_secret_text(secret, {}));
    }
  }
  return files;
}

std::string find_secret_flaw(const Secret& secret, const SecretFiles& files) {
  if (secret.kind == Secret::Kind::Text) {
    return std::string(find_literal_flaw(secret.text));
  }
  const base::Result<Passwords> passwords = read_passwords(secret, files);
  if (!passwords) {
    return {};
  }
  std::string_view flaw = find_text_flaw(passwords->current);
  if (flaw.empty()) {
    flaw = find_text_flaw(passwords->previous);
  }
  if (flaw.empty()) {
    return {};
  }
  return fmt::format("the secret from {}{} has {}, which counts as part of it",
                     secret.kind == Secret::Kind::File ? kFilePrefix : kEnvironmentPrefix,
                     secret.text, flaw);
}

std::vector<SecretUse> secrets_of(const Model& model) {
  std::vector<SecretUse> uses;
  if (model.process.admin) {
    uses.push_back({.secret = model.process.admin->token, .key = "token"});
  }
  for (const PoolConfig& pool : model.pools) {
    uses.push_back({.secret = pool.redis_auth,
                    .pool = pool.name,
                    .key = pool.is_ring() ? "redis_requirepass" : "redis_auth",
                    .where = pool.where});
    uses.push_back({.secret = pool.sentinel_auth,
                    .pool = pool.name,
                    .key = "sentinel_auth",
                    .where = pool.where});
    uses.push_back(
        {.secret = pool.server_auth, .pool = pool.name, .key = "server_auth", .where = pool.where});
    for (const CredentialsConfig& entry : pool.credentials) {
      uses.push_back({.secret = entry.password,
                      .pool = pool.name,
                      .key = "server_credentials",
                      .where = pool.where});
    }
  }
  for (const RouteConfig& entry : model.process.routes) {
    uses.push_back({.secret = entry.redis_auth, .key = "redis_auth", .where = entry.where});
  }
  for (const UserLine& line : model.process.users) {
    for (const std::string_view rule : base::split_words(line.text)) {
      if (rule.starts_with('>')) {
        uses.push_back(
            {.secret = parse_secret(rule.substr(1)), .key = "users", .where = line.where});
      }
    }
  }
  std::erase_if(uses, [](const SecretUse& use) { return !use.secret.is_set(); });
  return uses;
}

Secret parse_secret(std::string_view text) {
  if (text.starts_with(kFilePrefix)) {
    return {Secret::Kind::File, std::string(text.substr(kFilePrefix.size()))};
  }
  if (text.starts_with(kEnvironmentPrefix)) {
    return {Secret::Kind::Environment, std::string(text.substr(kEnvironmentPrefix.size()))};
  }
  return {Secret::Kind::Text, std::string(text)};
}

bool is_exposed(const Secret& secret) {
  struct stat status{};
  if (secret.kind != Secret::Kind::File || ::stat(secret.text.c_str(), &status) != 0) {
    return false;
  }
  // Kubernetes mounts a secret as a file of root, which the process can read only through its
  // group. No stricter mode would work there.
  const bool needs_group = status.st_uid == 0 && ::geteuid() != 0 && status.st_gid == ::getegid();
  const mode_t harmless = S_IRWXU | (needs_group ? S_IRGRP : 0);
  return (status.st_mode & ACCESSPERMS & ~harmless) != 0;
}

}  // namespace kvferry::config
