#include "durable/engine/rocksdb_api.h"

#include <dlfcn.h>
#include <memory>
#include <mutex>
#include <optional>
#include <rocksdb/status.h>
#include <string>

namespace rocksdb {
class Env;
class Logger;
}  // namespace rocksdb

namespace kvferry::durable {
namespace {

base::Error missing_rocksdb() {
  const char* const reason = dlerror();  // NOLINT(concurrency-mt-unsafe): glibc's is per thread
  return {base::ErrorCode::Unsupported,
          std::string("cannot load RocksDB (") + (reason == nullptr ? "unknown error" : reason) +
              "); install the package that provides " KVF_ROCKSDB_LIBRARY};
}

template <typename Function>
void find_function(void* library, const char* name, Function& function, bool& has_all) {
  if (has_all) {
    function = reinterpret_cast<Function>(dlsym(library, name));
    has_all = function != nullptr;
  }
}

/// The C interface accepts a logger but cannot create one, so this calls two C++ functions. A
/// rocksdb_logger_t consists of the shared pointer, and a rocksdb_env_t starts with the Env's.
base::Result<rocksdb_logger_t*> make_null_logger(void* library) {
  using LoggerPtr = std::shared_ptr<rocksdb::Logger>;
  rocksdb::Env** (*create_memory_env)() = nullptr;
  void (*set_level)(rocksdb::Logger*, unsigned char) = nullptr;
  rocksdb::Status (*new_env_logger)(const std::string&, rocksdb::Env*, LoggerPtr*) = nullptr;
  bool has_all = true;
  find_function(library, "rocksdb_create_mem_env", create_memory_env, has_all);
  find_function(library, "_ZN7rocksdb6Logger15SetInfoLogLevelENS_12InfoLogLevelE", set_level,
                has_all);
  find_function(library,
                "_ZN7rocksdb12NewEnvLoggerERKNSt7__cxx1112basic_stringIcSt11char_traits"
                "IcESaIcEEEPNS_3EnvEPSt10shared_ptrINS_6LoggerEE",
                new_env_logger, has_all);
  if (!has_all) {
    return missing_rocksdb();
  }
  auto logger = std::make_unique<LoggerPtr>();
  static rocksdb::Env** const kMemoryEnv = create_memory_env();
  if (!new_env_logger("/log", *kMemoryEnv, logger.get()).ok()) {
    return base::Error(base::ErrorCode::System, "RocksDB cannot create its logger");
  }
  constexpr unsigned char kAboveAllLevels = 6;
  set_level(logger->get(), kAboveAllLevels);
  return reinterpret_cast<rocksdb_logger_t*>(logger.release());  // It lives as long as the library.
}

}  // namespace

base::Result<const RocksApi*> load_rocksdb() {
  static std::mutex mutex;
  static std::optional<RocksApi> loaded;
  const std::lock_guard lock(mutex);
  if (!loaded) {
    void* const library = dlopen(KVF_ROCKSDB_LIBRARY, RTLD_NOW | RTLD_LOCAL);
    bool has_all = library != nullptr;
    RocksApi api;
#define KVF_ROCKSDB_FIND(name) find_function(library, "rocksdb_" #name, api.name, has_all);
    KVF_ROCKSDB_FUNCTIONS(KVF_ROCKSDB_FIND)
#undef KVF_ROCKSDB_FIND
    if (!has_all) {
      return missing_rocksdb();
    }
    auto logger = make_null_logger(library);
    if (!logger) {
      return std::move(logger).error();
    }
    api.null_logger = *logger;
    loaded = api;
  }
  return &*loaded;
}

}  // namespace kvferry::durable

#if defined(__SANITIZE_THREAD__)
/// RocksDB is not instrumented, so ThreadSanitizer sees its calls of the C library but not the
/// atomic operations that order them.
// NOLINTNEXTLINE(bugprone-reserved-identifier,readability-identifier-naming): the runtime's name
extern "C" const char* __tsan_default_suppressions() {
  return "race:librocksdb.so\nmutex:librocksdb.so\ndeadlock:librocksdb.so\n";
}
#endif
