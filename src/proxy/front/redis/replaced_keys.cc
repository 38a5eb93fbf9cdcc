#include "proxy/front/redis/replaced_keys.h"

#include <algorithm>

#include "core/base/store_keys.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/set_options.h"
#include "core/protocol/resp/words.h"

namespace kvferry::front {
namespace {

/// A key that is cut to this length is still too long for a store, and so names no other key.
constexpr std::size_t kKeptWordBytesMax = base::kStoreKeyBytesMax + 1;

}  // namespace

void ReplacedKeys::add_run(const resp::RequestRun& run) {
  arg_count_ = run.arg_count;
  for (const std::string_view word : run.args) {
    begin_word(word.size());
    add_piece(word);
  }
  if (run.streamed_bytes != 0) {
    begin_word(run.streamed_bytes);
  }
}

void ReplacedKeys::begin_word(std::uint64_t bytes) {
  wanted_bytes_ = 0;
  if (text_.size() + (begins_.size() * sizeof(std::size_t)) >= bytes_max_) {
    return;
  }
  const std::size_t index = begins_.size();
  const bool is_mset_value = index >= 2 && index % 2 == 0 &&
                             resp::is_word(std::string_view(text_).substr(0, begins_[1]), "mset");
  wanted_bytes_ = is_mset_value ? 0 : std::min<std::uint64_t>(bytes, kKeptWordBytesMax);
  begins_.push_back(text_.size());
}

void ReplacedKeys::add_piece(std::string_view bytes) {
  const std::string_view kept = bytes.substr(0, wanted_bytes_);
  text_.append(kept);
  wanted_bytes_ -= kept.size();
}

std::vector<std::string_view> ReplacedKeys::words() const {
  std::vector<std::string_view> words;
  for (std::size_t i = 0; i < begins_.size(); ++i) {
    const std::size_t end = i + 1 < begins_.size() ? begins_[i + 1] : text_.size();
    words.push_back(std::string_view(text_).substr(begins_[i], end - begins_[i]));
  }
  const redis::Command* const command = words.empty() ? nullptr : redis::find_command(words[0]);
  if (command == nullptr || !redis::has_good_count(*command, arg_count_)) {
    return {};
  }
  if (command->id == redis::Id::Mset && arg_count_ % 2 == 1 && words.size() > 1) {
    words.resize(words.size() | 1U);  // The limit may have cut off the value of the last key.
    return words;
  }
  const bool is_overwrite = command->id == redis::Id::Setex || command->id == redis::Id::Psetex ||
                            (command->id == redis::Id::Set && words.size() == arg_count_ &&
                             redis::set_options_of(words).is_plain());
  return is_overwrite && words.size() == arg_count_ ? words : std::vector<std::string_view>();
}

std::vector<std::string_view> ReplacedKeys::deletion_of(
    const std::vector<std::string_view>& words) {
  std::vector<std::string_view> deletion = {"DEL", words[1]};
  for (std::size_t i = 3; resp::is_word(words[0], "mset") && i < words.size(); i += 2) {
    deletion.push_back(words[i]);
  }
  return deletion;
}

}  // namespace kvferry::front
