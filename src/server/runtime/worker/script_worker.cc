#include "server/runtime/worker/script_worker.h"

#include <fmt/format.h>

#include "proxy/pool/mcp/mcp_pool.h"
#include "server/runtime/worker/worker_node.h"

namespace kvferry::runtime {

using watch::Stream;

ScriptWorker::ScriptWorker(const Setup& setup)
    : setup_(setup),
      figures_(*setup.shared.figures[setup.index]),
      backends_(std::make_unique<pool::McpBackends>(backend_context())),
      state_(std::make_unique<lua::WorkerState>(lua::WorkerState::Setup{
          .loop = setup.loop,
          .calls = setup.calls,
          .local = setup.local,
          .pools = *this,
          .events = *this,
          .stats = figures_.stats,
          .names = setup.shared.names,
          .start_argument = setup.shared.start_argument,
          .limits = {},
          .profile_name = setup.shared.profiles_memory ? "worker " + std::to_string(setup.index)
                                                       : std::string(),
          .failing_allocation = setup.shared.failing_allocation,
          .clock = &setup.clock,
          .near_stores = &setup.near_stores,
          .routes = &setup.routes,
          .redis_clients = this})) {}

void ScriptWorker::run_maintenance() {
  state_->run_maintenance();
  setup_.shared.report_profile(state_->take_profile_line());
}

pool::McpContext ScriptWorker::backend_context() {
  pool::McpContext context{.loop = setup_.loop,
                           .events = *this,
                           .stats = figures_.backends,
                           .names = this,
                           .memory = this,
                           .process_mailbox = setup_.shared.mailbox,
                           .is_process_owner = setup_.index == 0,
                           .calls = &setup_.calls};
  return context;
}

ScriptWorker::~ScriptWorker() {
  *is_alive_ = false;
  // The Lua state owns pools that refer to the backends, so it is destroyed first.
  state_.reset();
}

void ScriptWorker::describe_hooks(const std::string& tag, front::ServiceOptions& options) {
  options.has_value_window = true;
  options.hooked = hooks().keyless(tag);
  if (options.allows_admin) {
    options.hooked |= hooks().refused(tag);
  }
  const lua::RedisHooks& redis = hooks().redis_hooks(tag);
  options.resp.is_served = !redis.is_empty() || hooks().has_channels();
  options.resp.streams_values = false;  // Scripts see requests whole.
  options.resp.passes_unknown = true;
  // Accept every database here. A pool or store that has fewer reports the error itself.
  options.resp.databases = front::RespOptions().databases;
  options.resp.gather_bytes_max = front::kGatherBytesMaxDefault;
  options.resp.gather_setting = front::RespOptions().gather_setting;
  options.resp.hooked = redis.taken_from_session();
}

void ScriptWorker::shut() {
  backends_->shut();
  state_->hooks().order().send_due();
}

std::unique_ptr<call::Target> ScriptWorker::make_pool(const lua::ConfigValue::Pool& pool) {
  return std::make_unique<pool::McpPool>(pool, *backends_);
}

call::Target* ScriptWorker::find_ring(const ring::LevelOverride& levels) {
  return &setup_.node.target(levels);
}

bool ScriptWorker::find_text(std::uint64_t id, Text which, std::string& text) const {
  const std::shared_ptr<front::ClientInfo> client_info = setup_.clients.find(id);
  if (client_info == nullptr) {
    return false;
  }
  text = which == Text::User ? client_info->texts().user : client_info->texts().name;
  return true;
}

bool ScriptWorker::append_own_answer(std::uint64_t id, const redis::Command& command,
                                     std::string& reply) const {
  front::OwnAnswer* const own = setup_.redis_host.own_answer();
  return own != nullptr && own->client_id() == id && &own->command() == &command &&
         own->append_to(reply);
}

void ScriptWorker::on_script_error(std::string_view text, std::string_view traceback) {
  if (setup_.watch.wants(Stream::ProxyEvents)) {
    setup_.watch.write(Stream::ProxyEvents, fmt::format("type=proxy_error msg={}", text));
  }
  const base::SteadyTime now = setup_.loop.now();
  const auto known = tracebacks_.find(text);
  if (known != tracebacks_.end() && now < known->second + kTracebackPause) {
    return;
  }
  if (tracebacks_.size() >= kTracebackTextsMax) {
    tracebacks_.clear();
  }
  tracebacks_.insert_or_assign(std::string(text), now);
  setup_.log.write(base::LogLevel::Error, "lua", "a script raised an error",
                   {{"error", traceback}});
}

bool ScriptWorker::wants_messages() const {
  return setup_.watch.wants(Stream::ProxyUser);
}

void ScriptWorker::on_message(std::string_view text) {
  setup_.watch.write(Stream::ProxyUser, fmt::format("type=proxy_user msg={}", text));
}

bool ScriptWorker::wants_requests() const {
  return setup_.watch.wants(Stream::ProxyReqs);
}

void ScriptWorker::on_request(std::string_view line) {
  setup_.watch.write(Stream::ProxyReqs, line);
}

void ScriptWorker::on_backend_error(const pool::McpBackendOptions& backend,
                                    pool::McpFailure failure, std::size_t depth,
                                    std::string_view unread) {
  if (setup_.watch.wants(Stream::ProxyEvents)) {
    setup_.watch.write(
        Stream::ProxyEvents,
        fmt::format("type=proxy_backend error={} name={} port={} label={} depth={} rbuf={}",
                    pool::mcp_failure_word(failure), backend.host, backend.port, backend.label,
                    depth, uri_encode(unread)));
  }
  setup_.log.write(base::LogLevel::Info, "pool", "backend failed",
                   {{"backend", backend.label},
                    {"kind", pool::mcp_failure_word(failure)},
                    {"requests_lost", std::to_string(depth)}});
}

void ScriptWorker::on_marked_bad(const pool::McpBackendOptions& backend, bool is_flapping,
                                 base::Seconds pause) {
  const std::string_view word = is_flapping ? "markedbadflap" : "markedbad";
  if (setup_.watch.wants(Stream::ProxyEvents)) {
    setup_.watch.write(Stream::ProxyEvents,
                       fmt::format("type=proxy_backend error={} name={} port={} label={} retry={}",
                                   word, backend.host, backend.port, backend.label, pause.count()));
  }
  setup_.log.write(base::LogLevel::Warning, "pool", "backend marked bad",
                   {{"backend", backend.label},
                    {"host", backend.host},
                    {"port", backend.port},
                    {"next_try_seconds", std::to_string(pause.count())}});
}

bool ScriptWorker::has_reply_room() {
  return state_->hooks().has_buffer_room();
}

void ScriptWorker::resolve(const std::string& host, std::uint16_t port,
                           const net::TlsContextPtr& tls) {
  Name& name = names_[{host, port}];
  if (std::exchange(name.is_asked, true)) {
    return;  // The answer goes to every backend with this host and port.
  }
  if (name.on_address == nullptr) {
    const auto take = [this, host, port, alive = is_alive_](const auto& address) {
      if (*alive && names_.contains({host, port})) {
        names_.at({host, port}).is_asked = false;
        backends_->on_resolved(host, port, address);
      }
    };
    name.on_address = std::make_shared<ScriptShared::OnAddress>(
        [take, mailbox = setup_.loop.mailbox()](const auto& address) {
          mailbox->post([take, address] { take(address); });
        });
  }
  setup_.shared.resolve(host, port, tls, name.on_address);
}

std::string uri_encode(std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string text;
  for (const char each : bytes) {
    const auto byte = static_cast<unsigned char>(each);
    const bool is_plain = (byte >= '0' && byte <= '9') || (byte >= 'A' && byte <= 'Z') ||
                          (byte >= 'a' && byte <= 'z') || byte == '-' || byte == '.' ||
                          byte == '_' || byte == '~';
    if (is_plain) {
      text.push_back(each);
    } else {
      text.push_back('%');
      text.push_back(kDigits[byte >> 4U]);
      text.push_back(kDigits[byte & 15U]);
    }
  }
  return text;
}

void ScriptShared::report_profile(const std::string& line) const {
  if (!line.empty()) {
    diagnostics(line);
  }
}

}  // namespace kvferry::runtime
