#include "ring/node/backup_console.h"

#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <utility>

#include "ring/model/codec.h"
#include "ring/service/engine_runner.h"
#include "ring/service/importer.h"

namespace kvferry::ring {
namespace {

/// Carries an HTTP response from the first worker thread, where the replication engine runs, to the
/// control thread, which serves the HTTP request.
struct DataAnswer {
  std::atomic<bool> is_ready{false};
  http::Response response{};

  void set(http::Response ready) {
    response = std::move(ready);
    is_ready = true;
  }
  template <typename Reply>
  void set_reply(const Reply& reply) {
    set({.content_type = "application/octet-stream", .body = convergence::encode(reply)});
  }
};
using DataAnswerPtr = std::shared_ptr<DataAnswer>;

/// Handles one backup or restore request on the first worker thread. Returns false if `body` is
/// malformed.
using DataWork =
    std::function<bool(convergence::EngineRunner&, std::string_view body, const DataAnswerPtr&)>;

http::Response engine_absent_response() {
  return {.status = 503, .body = "the node is starting, stopping or overloaded\n"};
}

http::Response run_on_engine(convergence::Hub& hub, const DataWork& work, std::string_view body) {
  const auto answer = std::make_shared<DataAnswer>();
  const bool is_posted =
      hub.post([work, answer, held = std::string(body)](convergence::EngineRunner* runner) {
        if (runner == nullptr) {
          answer->set(engine_absent_response());
        } else if (!work(*runner, held, answer)) {
          answer->set({.status = 400, .body = "use `kvferry ring backup` or `restore`\n"});
        }
      });
  if (!is_posted) {
    return engine_absent_response();
  }
  const base::SteadyTime deadline = std::chrono::steady_clock::now() + kBackupAnswerTimeMax;
  return {.complete = [answer, deadline](http::Response& response) {
    const bool is_ready = answer->is_ready;
    response = is_ready ? std::move(answer->response) : engine_absent_response();
    return is_ready || std::chrono::steady_clock::now() >= deadline;
  }};
}

DataWork profile_work(convergence::Hub& hub, bool is_redis) {
  return [&hub, is_redis](convergence::EngineRunner& runner, std::string_view /*body*/,
                          const DataAnswerPtr& answer) {
    runner.engine().profile([&hub, is_redis, answer](convergence::RingProfile&& profile) {
      profile.is_redis = is_redis;
      for (const convergence::Library& library : hub.scripts().libraries.all()) {
        profile.libraries.push_back(library.code);
      }
      // The catalog keeps a deleted function library as an entry with empty code, so drop
      // those.
      std::erase(profile.libraries, "");
      answer->set_reply(profile);
    });
    return true;
  };
}

bool export_work(convergence::EngineRunner& runner, std::string_view body,
                 const DataAnswerPtr& answer) {
  convergence::Export request;
  if (!convergence::decode(body, request)) {
    return false;
  }
  runner.engine().export_page(request, [answer](const convergence::ExportReply* reply) {
    const convergence::ExportReply silence{.error = "it does not answer"};
    answer->set_reply(reply == nullptr ? silence : *reply);
  });
  return true;
}

DataWork import_work(bool is_redis) {
  return [importer = std::make_shared<convergence::Importer>(is_redis)](
             convergence::EngineRunner& runner, std::string_view body,
             const DataAnswerPtr& answer) {
    convergence::Import piece;
    if (!convergence::decode(body, piece) || piece.kind > convergence::Import::Kind::Piece) {
      return false;
    }
    importer->take(runner, piece,
                   [answer](const convergence::ImportReply& reply) { answer->set_reply(reply); });
    return true;
  };
}

}  // namespace

void add_backup_routes(admin::AdminServer& server, const std::shared_ptr<convergence::Hub>& hub,
                       bool is_redis, BackupRecord& record) {
  const auto add = [&](const char* path, DataWork given, const char* help) {
    const auto work = std::make_shared<const DataWork>(std::move(given));
    server.add_data_route(
        path,
        [hub, work](const http::Request& request) {
          return run_on_engine(*hub, *work, request.body);
        },
        help);
  };
  add(kProfilePath, profile_work(*hub, is_redis), "describes the ring for a backup or a restore");
  add(kExportPath, export_work, "reads keys for `kvferry ring backup`");
  add(kImportPath, import_work(is_redis), "writes keys for `kvferry ring restore`");
  server.add_data_route(
      kBackupDonePath,
      [&record](const http::Request& /*request*/) {
        record.note_backup();
        return http::Response{.body = "OK\n"};
      },
      "records that `kvferry ring backup` has finished");
}

}  // namespace kvferry::ring
