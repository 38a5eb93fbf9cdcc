// ScriptSlot runs one request at a time through a script's route function.
//
//   Free --send()--> Running --wait--> Waiting --on_wait_over--> Running --return--> Answered
//    ^                                                                                  |
//    +------------- the root and all its sub-functions have nothing in flight ----------+
//
// It owns a coroutine and a route::Context. Each handle whose target is a generator has a child
// slot, which is built with its parent and always belongs to it. The root of such a tree frees all
// its slots together, so their requests and replies live equally long (README.md).
//
// A generator is the object of mcp.funcgen_new, which builds slots. A handle numbers a destination
// of the route function, and a ticket is a script's reference to a request or reply.
//
// Lifetime:  owned by its generator or by its parent slot.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/call.h"
#include "core/call/target.h"
#include "lua/boxes.h"
#include "lua/plain_function.h"
#include "lua/stack.h"
#include "lua/tickets.h"
#include "proxy/route/context.h"
#include "proxy/route/routing_target.h"

namespace kvferry::lua {

class Generator;
class WorkerState;

class ScriptSlot final : public route::RoutingTarget, private route::ContextHost {
 public:
  /// `children` holds a slot for each handle whose target is a generator.
  ScriptSlot(Generator& generator, std::vector<std::unique_ptr<ScriptSlot>> children);
  ~ScriptSlot() override;

  /// Describes the route function if it can run without Lua. plain() computes this for each
  /// request, because the script may change the function's upvalues.
  struct Plain {
    PlainKind kind = PlainKind::None;
    std::uint32_t handle = 0;  // For PlainKind::Forward.
  };
  Plain plain() const;
  /// Answers with the text that a function of kind Text returns.
  void answer_text(call::Call& call);

  /// Runs the generator function to build the slot's Lua objects. On failure it returns false, with
  /// a Lua error value on top of the stack.
  bool build(lua_State* lua);

  using RoutingTarget::send;
  /// Runs a memcached request, which comes from a client or from the parent's handle.
  void send(call::Call& call, const memcache::Request& request) override;
  /// Runs a Redis request.
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;

  /// The generator sets this if the request counts as an active client request.
  bool is_counted = false;

  /// Prefetches the memory that a request or reply needs, apart from the slot itself.
  void prefetch() const override;

  // For bindings.

  route::Context& context() { return context_; }
  /// Returns the current request.
  request::RouteRequest& request() { return *request_; }
  /// Returns the ticket of the current request. Earlier tickets are invalid. Scripts see it only if
  /// this slot is a root, because a sub-function receives the value that its parent has enqueued.
  Ticket ticket() const { return ticket_; }
  /// Returns true if the userdata at `box` is this slot's rctx.
  bool is_context(const void* box) const { return box == context_box_; }
  lua_State* thread() const { return thread_; }
  Generator& generator() { return generator_; }
  WorkerState& state() { return state_; }
  bool is_sub_function() const { return parent_ != nullptr; }
  /// Returns true if a request is being served on the coroutine `lua`.
  bool is_running_on(const lua_State* lua) const { return call_ != nullptr && lua == thread_; }
  /// Pushes the result of `handle`: a response, a script's text, or nil.
  void push_result(lua_State* lua, std::uint32_t handle);

  // These methods of rctx expect it in argument 1.

  /// Returns the request in argument 2, for enqueue(). A ticket of another client's request could
  /// end before this request does, so it is replaced with a copy.
  request::RouteRequest& take_request_argument(lua_State* lua);
  /// Queues that request on `handle`, and keeps it alive until this slot is free.
  void enqueue(lua_State* lua, std::uint32_t handle, request::RouteRequest& request);
  /// Sets the function at the top of the stack as callback of `handle`, and pops it.
  void set_callback(lua_State* lua, std::uint32_t handle);
  /// Push a new, empty object, which is emptied after each request. They return false if the slot
  /// has too many.
  bool push_new_request(lua_State* lua) { return push_made(lua, made_requests_); }
  bool push_new_reply(lua_State* lua) { return push_made(lua, made_replies_); }

  /// Copies the reply that has resumed the function, whose source may reuse its buffer for another
  /// request. It must be called before anything is sent.
  void keep_arrival() {
    if (arrival_ != kNoHandle) {
      keep_arrived_reply();
    }
  }

  /// What a yielding coroutine waits for. This decides the values that resume it.
  enum class Waiting : std::uint8_t { None, Handle, Count, Sleep, Local, Passing };
  void set_waiting(Waiting waiting) { waiting_ = waiting; }
  /// For enqueue_and_wait() with three arguments. Returns true if that call is the route function's
  /// last act, and the slot has nothing to do for the reply. The binding must then return nothing.
  /// The client's call goes to `handle` once the function has returned, and the slot is free.
  bool passes_on(lua_State* lua, std::uint32_t handle, request::RouteRequest& request);
  /// Returns the handle that mcp.internal uses.
  std::uint32_t local_handle() const { return context_.handle_count() - 1; }
  /// Pushes the reply of mcp.internal as a separate object, and frees the handle for the next call.
  void push_local_result(lua_State* lua);

 private:
  // route::ContextHost
  route::Verdict on_arrival(std::uint32_t handle, request::ResultClass natural) override;
  void on_wait_over(bool has_timed_out) override;
  void on_settled() override;

  route::Verdict run_callback(std::uint32_t handle, request::ResultClass natural);
  void keep_arrived_reply();
  const request::RouteRequest* take(call::Call& call);
  void start();

  static int build_protected(lua_State* lua);
  void read_route_function(lua_State* lua);
  void make_context(lua_State* lua);
  lua_State* make_thread(lua_State* lua);
  void prepare_thread();
  void resume(int arguments);
  void fail(bool is_used_up);
  bool is_in_tail_call(lua_State* lua) const;
  void pass_on();
  void finish();
  void finish_redis(const request::RouteReply* reply);
  void answer_with(const request::RouteReply& reply);
  void pass_to_parent(const request::RouteReply& reply);
  void answer_redis(std::string_view reply, call::Failure failure = {});
  void answer_script_error();
  /// Reports that the function failed or returned no usable reply. Only clients see `line`.
  void answer_unusable(std::string_view line);
  void answer_failure(std::string_view line, call::Failure failure);
  void answer(std::string_view bytes, memcache::ReplyCode code, call::ReplyOrigin origin,
              call::Failure failure = {});
  void end();
  void settle_if_done();
  bool may_run_script() const { return call_ != nullptr || may_run_callback(); }
  bool may_run_callback() const;
  void drop_unread_replies();
  void drop_replies();
  void reset();
  void reset_objects();
  void charge(std::size_t& total, std::size_t bytes);
  /// Returns the slot of the sub-function behind `handle`, or null.
  ScriptSlot* child_of(std::uint32_t handle) const {
    return has_children_ && handle < children_.size() ? children_[handle].get() : nullptr;
  }
  ScriptSlot& root() { return parent_ == nullptr ? *this : parent_->root(); }
  void push_context(lua_State* lua) const;
  void push_callback(lua_State* lua, std::uint32_t handle) const;
  void push_sent_request(lua_State* lua, std::uint32_t handle) const;
  void release_values();
  template <typename Object>
  bool push_made(lua_State* lua, std::vector<Box<Object>*>& made);

  // These values lie at the bottom of the coroutine's stack. They can be reached only while no
  // function is running on it, because Lua counts from the frame of the innermost one.
  static constexpr int kContextPlace = 1;
  static constexpr int kFunctionPlace = 2;
  static constexpr int kResultPlace = 3;  // It stays until the slot is free.
  static constexpr std::uint32_t kNoHandle = UINT32_MAX;

  // The members that a reply needs come first, to share cache lines.
  route::Context context_;
  call::Call* call_ = nullptr;  // Until it is answered.
  request::RouteRequest* request_ = nullptr;
  lua_State* thread_ = nullptr;
  const void* stack_ = nullptr;     // The coroutine's initial stack, for prefetching.
  const void* function_ = nullptr;  // The route function, for prefetching.
  WorkerState& state_;
  Generator& generator_;
  ScriptSlot* parent_ = nullptr;
  ScriptSlot** context_box_ = nullptr;  // The content of rctx's userdata.
  Ticket ticket_;
  // ScriptStats::buffer_bytes counts the request's value and the replies.
  std::size_t value_bytes_ = 0;
  std::size_t reply_bytes_ = 0;
  std::uint32_t busy_children_ = 0;    // The sub-functions that have not settled.
  std::uint32_t arrival_ = kNoHandle;  // Its reply may still be borrowed.
  // These are set for Waiting::Passing. The request is queued, which keeps it alive.
  request::RouteRequest* passed_request_ = nullptr;
  std::uint32_t passed_handle_ = 0;
  Waiting waiting_ = Waiting::None;
  PlainKind plain_kind_ = PlainKind::None;
  bool is_busy_ = false;         // From send() until the root frees its tree.
  bool is_settled_ = true;       // The context has ended and nothing of it is in flight.
  bool is_unread_ = false;       // No script can read its replies any more.
  bool holds_requests_ = false;  // The context keeps enqueued requests alive.
  bool has_callbacks_ = false;
  bool has_made_objects_ = false;
  bool has_children_ = false;
  std::vector<int> tail_call_lines_;  // See FunctionDump.
  request::RouteRequest own_request_;
  /// The class of the response at kResultPlace that this sub-function has returned, or None.
  request::ResultClass result_class_ = request::ResultClass::None;
  std::string name_;                // A copy of the generator's, which may be collected first.
  std::vector<bool> has_callback_;  // By handle.
  std::vector<std::unique_ptr<ScriptSlot>> children_;  // By handle; null where it is no generator.
  // The context keeps these boxes alive.
  std::vector<RequestBox*> made_requests_;
  std::vector<ReplyBox*> made_replies_;
};

/// Adds the type of rctx.
void define_context(lua_State* lua);

}  // namespace kvferry::lua
