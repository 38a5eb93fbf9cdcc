#include "proxy/front/redis/resp_parts.h"

#include <string>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::front {

using redis::Command;
using redis::Id;
using resp::Version;

namespace {

constexpr std::string_view kAborted = "EXECABORT Transaction discarded because of: ";

}  // namespace

RespTransaction& RespParts::make_transaction() {
  if (transaction == nullptr) {
    transaction = std::make_unique<RespTransaction>(*this, host_.scratch().keys);
  }
  return *transaction;
}

void RespParts::set_version(Version version) {
  if (version != version_) {
    hold_later_requests();
    if (transaction != nullptr) {
      transaction->abandon_pin();  // Its connection speaks the old version.
    }
  }
  version_ = version;
  if (subscriber != nullptr) {
    subscriber->set_version(version);
  }
  client_info_->note_version(static_cast<std::uint8_t>(version_));
}

redis::Request RespParts::request_of(const Command& command, Args args, std::string_view bytes) {
  if (bytes.empty()) {  // An inline command must be encoded as RESP.
    std::string& scratch = host_.scratch().text;
    scratch.clear();
    resp::append_request(args, scratch);
    bytes = scratch;
  }
  return {.command = command,
          .args = args,
          .arg_count = static_cast<std::uint32_t>(args.size()),
          .bytes = bytes,
          .version = version_,
          .database = database_,
          .client_id = client_info_->id()};
}

void RespParts::note_rejection(const Command& command) {
  stats().resp.of(command.id).rejected.add(1);
  if (transaction != nullptr) {
    transaction->fail();
  }
}

void RespParts::reject(const Command& command, std::string_view error) {
  note_rejection(command);
  // As in Redis, a refused EXEC ends its transaction. Later commands would otherwise be queued.
  std::string aborted;
  if (command.id == Id::Exec) {
    error = error.starts_with(kAborted) ? error : aborted.append(kAborted).append(error);
    make_transaction().reset();
  }
  std::string& text = host_.scratch().reply;
  text.clear();
  resp::ReplyWriter(version_, text).error(error);
  answer(text);
}

}  // namespace kvferry::front
