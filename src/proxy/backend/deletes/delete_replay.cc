#include "proxy/backend/deletes/delete_replay.h"

#include <array>
#include <utility>

#include "core/call/server_errors.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::backend {
namespace {

constexpr std::size_t kReplayBatchBytesMax = std::size_t{128} << 10;
static_assert(kReplayBatchBytesMax >= kDeleteOverheadBytes + kDeleteKeyBytesMax);
/// This limit leaves room for an error reply to each command of a batch.
constexpr std::size_t kReplayReplyBytesMax = 32 * kReplayBatchBytesMax;

/// Whether `reply` shows that the server no longer has the key. Some errors do: memcached has no
/// item whose key it rejects, and no binary key if it lacks the meta commands, and a cluster node
/// has no key that it redirects.
bool confirms_delete(std::string_view reply) {
  if (reply.starts_with("ERROR") || reply.starts_with("CLIENT_ERROR")) {
    return !call::is_server_state_error(reply);
  }
  return reply.starts_with(':') || reply == "DELETED\r\n" || reply == "NOT_FOUND\r\n" ||
         reply.starts_with("HD") || reply.starts_with("OK") || reply.starts_with("NF") ||
         reply.starts_with("-MOVED ");
}

}  // namespace

DeleteReplay::DeleteReplay(net::Loop& loop, DeleteLog& log, Setup setup)
    : loop_(loop), log_(log), setup_(std::move(setup)) {}

void DeleteReplay::read_batch() {
  const std::optional<std::string> bytes = log_.read(read_bytes_, kReplayBatchBytesMax);
  if (!bytes) {
    end_as_lost("it cannot be read");
    return;
  }
  if (bytes->empty()) {
    end({});
    return;
  }
  const ParsedDeletes parsed = parse_deletes(*bytes);
  if (parsed.records.empty()) {
    end_as_lost("a record is damaged");
    return;
  }
  if (parsed.records.front().kind == DeleteRecord::Kind::Flush) {
    flush();
    return;
  }
  const bool is_redis = setup_.endpoint.protocol == Protocol::Redis;
  for (const DeleteRecord& record : parsed.records) {
    if (record.kind == DeleteRecord::Kind::Flush ||
        (record.kind == DeleteRecord::Kind::RedisKey) != is_redis) {
      end_as_lost("a record does not belong in it");
      return;
    }
    Commands& commands = batch_[record.database];
    append_delete_command(record, commands.bytes);
    ++commands.count;
  }
  if (reached_end_ && !std::exchange(has_caught_up_, true)) {
    setup_.on_caught_up();
  }
  reached_end_ = bytes->size() < kReplayBatchBytesMax;
  read_bytes_ += parsed.size_bytes;
  send_next();
}

void DeleteReplay::flush() {
  if (!setup_.flush) {
    end_as_lost("it was found marked as lost");
    return;
  }
  const auto on_verdict = [this](bool is_done) {
    if (!is_done) {
      end(base::Error(base::ErrorCode::Refused,
                      "the flush has failed: " + (flusher_->refusal().empty()
                                                      ? std::string("no reply")
                                                      : reply_word(flusher_->refusal()))));
      return;
    }
    setup_.on_flushed();
    read_bytes_ += kDeleteOverheadBytes;
    read_batch();
  };
  flusher_ = std::make_unique<Probe>(loop_, kFlushTimeout, on_verdict, *setup_.flush);
  flusher_->start(setup_.endpoint.address, setup_.endpoint.tls, setup_.endpoint.host);
}

void DeleteReplay::send_next() {
  if (batch_.empty()) {
    read_batch();
    return;
  }
  if (connection_ == nullptr) {
    connection_ = std::make_unique<CommandConnection>(
        loop_, CommandConnection::Setup{
                   .on_failure = CommandConnection::OnFailure::to<&DeleteReplay::on_failure>(this),
                   .timeout = setup_.timeout,
                   .limits_silence = true,
                   .input_bytes_max = kReplayReplyBytesMax});
    connection_->connect(setup_.endpoint);
  }
  const auto& [database, commands] = *batch_.begin();
  if (database == database_) {
    connection_->send(commands.bytes);
    connection_->expect(commands.count, {}, [this](Replies replies) { on_deleted(replies); });
    return;
  }
  // Send SELECT alone, because deletes pipelined behind a refused one would run in the wrong
  // database.
  const std::string number = std::to_string(database);
  std::string select;
  resp::append_request(std::array<std::string_view, 2>{"SELECT", number}, select);
  connection_->send(select);
  connection_->expect(1, {}, [this](Replies replies) { on_selected(replies.next()); });
}

void DeleteReplay::on_selected(std::string_view reply) {
  if (reply.starts_with('+')) {
    database_ = batch_.begin()->first;
  } else if (reply.starts_with("-ERR DB index") || reply.starts_with("-ERR SELECT is not")) {
    batch_.erase(batch_.begin());  // The server has no such database, and so none of its keys.
  } else {
    on_refused(reply);
    return;
  }
  send_next();
}

void DeleteReplay::on_deleted(Replies replies) {
  for (const std::string_view reply : replies.all) {
    if (!confirms_delete(reply)) {
      on_refused(reply);
      return;
    }
  }
  log_.count_replayed(replies.all.size());
  batch_.erase(batch_.begin());
  send_next();
}

void DeleteReplay::on_refused(std::string_view reply) {
  // Give the log up, because one forbidden key would otherwise block the rest of it for ever.
  if (reply.starts_with("-NOPERM")) {
    end_as_lost("the server does not permit one of its deletes");
  } else {
    end(base::Error(base::ErrorCode::Refused, "the server has answered " + reply_word(reply)));
  }
}

void DeleteReplay::on_failure(const base::Error& error) {
  const std::string& reply = connection_->refusal();
  end(base::Error(error.code(),
                  reply.empty() ? error.text() : "the server has answered " + reply_word(reply)));
}

void DeleteReplay::end_as_lost(std::string reason) {
  log_.lose(std::move(reason));
  end(base::Error(base::ErrorCode::InvalidInput, "the delete log is lost"));
}

void DeleteReplay::end(const base::Result<void>& outcome) const {
  const auto on_end = setup_.on_end;  // Call a copy, because the callback may destroy this object.
  on_end(outcome);
}

}  // namespace kvferry::backend
