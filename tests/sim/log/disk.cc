#include "tests/sim/log/disk.h"

#include "base/check.h"
#include "convergence/model/codec.h"

namespace kvferry::convergence::log::sim {

Disk::Item Disk::find(const std::string& key) const {
  const auto version = versions_.find(key);
  const auto value = data_.find(key);
  return {.version = version == versions_.end() ? Version{} : version->second,
          .value = value == data_.end() ? std::vector<std::string>() : value->second};
}

std::uint64_t Disk::digest_of(const std::string& key) const {
  const Item item = find(key);
  return item.version.is_zero() ? 0 : hash_bytes(encode(item), hash_bytes(key));
}

void Disk::install(const std::string& key, const Item& item) {
  digest_ ^= digest_of(key);
  versions_[key] = item.version;
  if (item.value.empty()) {
    data_.erase(key);
  } else {
    data_[key] = item.value;
  }
  digest_ ^= digest_of(key);
}

std::string Disk::run(const Command& command, const Version& version,
                      std::vector<std::string>& changed) {
  const history::CommandKeys keys = history::keys_of(command);
  history::Keyspace part;
  for (const auto* const list : {&keys.written, &keys.read}) {
    for (const std::string& key : *list) {
      if (const auto found = data_.find(key); found != data_.end()) {
        part.insert(*found);
      }
    }
  }
  const history::Keyspace before = part;
  std::string reply = history::execute(part, command);
  if (part != before) {
    changed = keys.written;
  }
  for (const std::string& key : changed) {
    install(key, {.version = version, .value = part[key]});
  }
  return reply;
}

StorageResult Disk::execute(std::string_view requests, const Version& version) {
  std::vector<Command> commands;
  KVF_CHECK(requests.empty() || decode(requests, commands));
  StorageResult result;
  for (const Command& command : commands) {
    Effect effect;
    result.replies += run(command, version, effect.written);
    if (!effect.written.empty()) {
      effect.read = history::keys_of(command).read;
      effect.command = encode(command);
      Encoder(result.effects).put(effect);
    }
  }
  return result;
}

void Disk::apply(const Entry& entry) {
  for (Effect& effect : parse_effects(entry.effects).value_or(std::vector<Effect>())) {
    Command command;
    KVF_CHECK(decode(effect.command, command));
    run(command, entry.version(), effect.written);
  }
}

}  // namespace kvferry::convergence::log::sim
