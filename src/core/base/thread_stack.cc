#include "core/base/thread_stack.h"

#include <algorithm>
#include <pthread.h>

namespace kvferry::base {

Result<void> secure_thread_stacks() {
  pthread_attr_t attributes;
  int error_number = pthread_getattr_default_np(&attributes);
  if (error_number == 0) {
    // The program that embeds the library may have chosen a larger stack.
    std::size_t stack_bytes = 0;
    pthread_attr_getstacksize(&attributes, &stack_bytes);
    pthread_attr_setstacksize(&attributes, std::max(stack_bytes, kThreadStackBytes));
    pthread_attr_setguardsize(&attributes, kStackGuardBytes);
    error_number = pthread_setattr_default_np(&attributes);
    pthread_attr_destroy(&attributes);
  }
  if (error_number != 0) {
    return Error::from_errno("cannot set the stack size of threads", error_number);
  }
  return {};
}

}  // namespace kvferry::base
