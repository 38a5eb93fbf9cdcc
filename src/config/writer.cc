#include "config/writer.h"

#include <fmt/format.h>

#include "config/syntax/scalar.h"
#include "config/syntax/secret.h"
#include "core/base/check.h"
#include "core/base/text.h"

namespace kvferry::config {

YamlValue Writer::value(const std::string& text) const {
  return text.empty() ? YamlValue() : yaml_scalar(text);
}

YamlValue Writer::value(const std::vector<std::string>& texts) const {
  return texts.empty() ? YamlValue() : yaml_flow_list(texts);
}

YamlValue Writer::value(const Secret& secret) const {
  switch (secret.kind) {
    case Secret::Kind::File:
      return yaml_scalar(std::string(kFilePrefix) + secret.text);
    case Secret::Kind::Environment:
      return yaml_scalar(std::string(kEnvironmentPrefix) + secret.text);
    case Secret::Kind::Text:
      return yaml_scalar(secrets_ == Secrets::Kept ? std::string_view(secret.text) : kHiddenSecret);
    case Secret::Kind::None:
      break;
  }
  return {};
}

YamlValue Writer::value(const Endpoint& endpoint) const {
  return yaml_scalar(endpoint.mode ? fmt::format("{} {:04o}", endpoint.path, *endpoint.mode)
                                   : endpoint.to_string());
}

std::string Writer::user_text(const UserLine& line) const {
  const bool hides = secrets_ == Secrets::Hidden;
  std::string out;
  for (const std::string_view rule : base::split_words(line.text)) {
    if (hides && (rule.starts_with('<') || rule.starts_with('!'))) {
      continue;  // The rule removes a password, and all hidden passwords look alike.
    }
    const bool has_password =
        rule.starts_with('>') && !rule.starts_with(">file:") && !rule.starts_with(">env:");
    out += out.empty() ? "" : " ";
    out += hides && has_password ? std::string_view(">***") : rule;
  }
  return out;
}

Writer Writer::for_key(const KeyInfo& info) const {
  Writer writer = *this;
  writer.key_ = &info;
  return writer;
}

const KeyInfo& Writer::key() const {
  KVF_CHECK(key_ != nullptr);
  return *key_;
}

YamlValue Writer::number(std::int64_t number) const {
  switch (key().type) {
    case ValueType::Bool:
      return yaml_plain(number != 0 ? "true" : "false");
    case ValueType::Enum:
      KVF_CHECK(static_cast<std::size_t>(number) < key().choices.size());
      return yaml_plain(key().choices[static_cast<std::size_t>(number)]);
    case ValueType::Millis:
    case ValueType::Duration:
      return yaml_plain(millis_text(number));
    case ValueType::Bytes:
      return yaml_plain(bytes_text(static_cast<std::uint64_t>(number)));
    default:
      return yaml_plain(std::to_string(number));
  }
}

}  // namespace kvferry::config
