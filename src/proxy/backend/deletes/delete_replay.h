// DeleteReplay: one attempt to send a delete log to its server, on a connection of its own. It
// sends the log in batches, and ends when the server has confirmed all of them and the log is
// empty.
//
// Lifetime: `on_end` runs once, possibly within start(), and may destroy the replay.
// Threads:  that of the loop, which in practice is the control thread's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "proxy/backend/command_connection.h"
#include "proxy/backend/deletes/delete_format.h"
#include "proxy/backend/deletes/delete_log.h"
#include "proxy/backend/probe.h"

namespace kvferry::backend {

class DeleteReplay {
 public:
  struct Setup {
    Endpoint endpoint;                   // Its greeting must select no database.
    base::Millis timeout{0};             // For the server's silence.
    std::optional<ProbeQuestion> flush;  // None if the server must not be flushed.
    std::function<void()> on_flushed;
    /// Only recent records remain. They may keep coming until the server is in use again.
    std::function<void()> on_caught_up;
    std::function<void(const base::Result<void>&)> on_end;
  };

  /// Takes over the caller's claim on `log`. `loop` and `log` must outlive the replay.
  DeleteReplay(net::Loop& loop, DeleteLog& log, Setup setup);
  DeleteReplay(const DeleteReplay&) = delete;
  DeleteReplay& operator=(const DeleteReplay&) = delete;
  ~DeleteReplay() { log_.release(); }

  void start() { read_batch(); }

 private:
  struct Commands {
    std::string bytes;
    std::size_t count = 0;
  };

  void read_batch();
  void flush();
  void send_next();
  void on_selected(std::string_view reply);
  void on_deleted(Replies replies);
  void on_refused(std::string_view reply);
  void on_failure(const base::Error& error);
  void end_as_lost(std::string reason);
  void end(const base::Result<void>& outcome) const;

  net::Loop& loop_;
  DeleteLog& log_;
  Setup setup_;
  std::unique_ptr<CommandConnection> connection_;
  std::unique_ptr<Probe> flusher_;
  std::map<std::uint32_t, Commands> batch_;  // Its unconfirmed part, by database.
  std::uint64_t read_bytes_ = 0;             // The records up to the end of the batch.
  std::uint32_t database_ = 0;               // The one that the connection has selected.
  bool reached_end_ = false;                 // The batch was the last one when it was read.
  bool has_caught_up_ = false;
};

}  // namespace kvferry::backend
