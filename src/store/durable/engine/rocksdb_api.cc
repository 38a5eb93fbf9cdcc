#include "store/durable/engine/rocksdb_api.h"

#include <dlfcn.h>
#include <mutex>
#include <optional>
#include <string>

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

void* open_library() {
  if (dlsym(RTLD_DEFAULT, "rocksdb_open") != nullptr) {
    return dlopen(nullptr, RTLD_NOW);  // The program itself contains RocksDB.
  }
  void* const library = dlopen(KVF_ROCKSDB_LIBRARY, RTLD_NOW);
  return library != nullptr ? library
                            : dlopen(KVF_ROCKSDB_FOLDER "/" KVF_ROCKSDB_LIBRARY, RTLD_NOW);
}

}  // namespace

base::Result<const RocksApi*> load_rocksdb() {
  static std::mutex mutex;
  static std::optional<RocksApi> loaded;
  const std::lock_guard lock(mutex);
  if (!loaded) {
    void* const library = open_library();
    bool has_all = library != nullptr;
    RocksApi api;
#define KVF_ROCKSDB_FIND(name) find_function(library, "rocksdb_" #name, api.name, has_all);
    KVF_ROCKSDB_FUNCTIONS(KVF_ROCKSDB_FIND)
#undef KVF_ROCKSDB_FIND
    if (!has_all) {
      return missing_rocksdb();
    }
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
