"""The Lua fragments from which route functions are built.

A rule lists alternatives, each with an optional weight. `@name` stands for another rule, or for handles, which `Writer` chooses.
Each statement is valid wherever it stands, so the shrinker may remove any of them. The fragments use these variables:

- `t` is the slot's Trace (harness.lua), `req` the request, and `res` the latest result.
- `kept` is a request that the function holds, and `seen` is the latest response that a callback has received.
- `out` and `put` are the slot's reusable requests, and `answer` is its reusable response. memcached cannot reuse a request
  without a value once it has had one, so its fragments keep the two kinds apart.
- `unsent` is a reusable request that the function only reads, because a constant key would belong to no client request.
"""

import random
import re

COMMON = {
    "statement": [(7, "t:enqueue(@request, @unused)"), (4, "t:enqueue(@request, @several)"),
                  (7, "res = t:enqueue_and_wait(@request, @unused, @timeout)"), (4, "res = t:wait_handle(@used, @timeout)"),
                  (7, "t:wait_cond(@count, @mode, @timeout)"), (2, "t:wait_cond(0, mcp.WAIT_ANY)"), "t:sleep()",
                  (3, "res = @result"), (3, "@observation"), (3, "@edit"), (2, "kept = @made"),
                  (3, "res = t:internal(@request)"), (2, "if @condition then @statement end"),
                  (0.7, "if @condition then return t:finish(@return) end"), (0.3, "if @condition then error('drawn') end"),
                  (0.5, "t:enqueue(@request, @used)"), (0.5, "mcp.stat(1, 1)"), (0.5, "t:note('value', 'bucket', bucket(1))"),
                  (0.5, "do local closed <close> = t:internal(@request) end"),
                  (0.5, "if is_response(res) then for_close(t.id, res):close(); res = nil end")],
    "timeout": [(4, "nil"), (3, "SHORT"), "LONG"],
    "count": [(4, "1"), (2, "2"), "3"],
    "mode": ["mcp.WAIT_ANY", "mcp.WAIT_OK", "mcp.WAIT_GOOD", "mcp.WAIT_FASTGOOD"],
    "request": [(5, "req"), (2, "kept"), (4, "@made")],
    "held": [(2, "req"), "kept"],
    "result": ["rctx:@getter"],
    "getter": ["result(@any)", "res_good(@any)", "res_ok(@any)", "res_any(@any)", (2, "best_result(@all)"), "worst_result(@all)"],
    "condition": ["not res", "is_response(res) and res:hit()", "not (is_response(res) and res:ok())", "t.id % 2 == 0"],
    "observation": [(3, "t:response('result', @result)"), "t:response('res', res)", "t:response('seen', seen)",
                    "t:request('held', @held)", (0.5, "t:request('unsent', filled(req, write_constant, unsent))"),
                    (2, "t:note('value', 'request', @request_reader)"),
                    (2, "if is_response(res) then t:note('value', 'response', @response_reader) end"),
                    "t:note('value', 'key', inspect_key(@held))", "mcp.log_req(req, res, 'drawn')",
                    "mcp.log_reqsample(0, 1, true, req, res, 'drawn', rctx:cfd())"],
    "edit": [(4, "@protocol_edit"), "if req:key():find('^.+k%d') then for_edit(req):ltrimkey(1) end",
             "if kept:key():find('z$') then for_edit(kept):rtrimkey(1) end"],
    "return": [(5, "res or @constant"), (5, "rctx:best_result(@all) or @constant"), (2, "rctx:worst_result(@all)"),
               "seen or res", "@constant", (2, "@built"), (0.3, "nil")],
    "callback": [(3, "t:response('callback', res)"), (3, "t:request('callback', req)"),
                 (2, "t:response('other', for_callback(t, res, rctx):@getter)"),
                 (2, "t:response('seen', seen); seen = res"), "mcp.stat(2, 1)", "mcp.log_req(req, res, 'callback')",
                 (2, "t:note('value', 'callback', @response_reader)"), (0.3, "if not res:hit() then error('drawn') end"),
                 (2, "if @outcome then return @verdict end"), "if @outcome then return t:resume(@verdict) end"],
    "outcome": ["res:hit()", "res:ok()", "not res:hit()"],
    "verdict": ["for_callback(t, res, mcp.WAIT_GOOD)", "for_callback(t, res, mcp.WAIT_OK)", "mcp.WAIT_ANY"],
    "size": [(5, "10"), "3000", "70000"],
}

MEMCACHED = {
    "made": [(2, r"mcp.request('mg m' .. req:key() .. ' v k O7\r\n')"), r"mcp.request('get ' .. req:key() .. '\r\n')",
             r"mcp.request('delete ' .. req:key() .. '\r\n')", (2, "new_write(req, @size)"), "copy_of(req, req)",
             "copy_of(req, for_value(t.id, res))", "filled(req, write_read, out, req)",
             "filled(req, write_other, out, 'md', 'ok' .. t.id)", r"filled(req, write_store, put, req, 'value\r\n')"],
    "protocol_edit": ["edit_meta(@held, 'flag_set', 'O', t.id)", "edit_meta(@held, 'flag_add', 'k')",
                      "edit_meta(@held, 'flag_del', 'k')", "edit_meta(@held, 'flag_replace', 'O', 'O', 'new')",
                      "edit_meta(@held, 'flag_token', 'O', 'Olonger')", "for_edit(req):token(key_token(req), 'e' .. req:key())",
                      "if is_response(res) and res:ok() then @bytes:flag_blank('O') end"],
    "request_reader": ["req:has_flag('v')", "kept:flag_token('O')", "kept:flag_token_int('O')", "req:token_int(3)",
                       "req:token(key_token(req))", "inspect_request(@held)", "rctx:tls_peer_cn()"],
    "response_reader": ["req:match_res(@bytes)", "pcall_values(inspect_response, @bytes)", "res:elapsed() >= 0"],
    "bytes": ["for_bytes(t.id, res)"],
    "constant": [r"'SERVER_ERROR drawn\r\n'"],
    "built": ["filled(res, write_miss, answer, req)", "filled(res, write_error, answer)",
              r"filled(res, write_hit, for_building(t.id, answer), 'built\r\n', t.id)",
              "filled(res, write_copy, for_building(t.id, answer), for_flags(t.id, res))",
              "filled(res, write_code, for_building(t.id, answer), code_of(t.id, res), t.id)"],
}

REDIS = {
    "made": [(2, "mcp.resp_request('GET', 'm' .. req:key())"), "mcp.resp_request('DEL', req:key())",
             "mcp.resp_request({ 'MGET', req:key(), 'm' .. req:key() })",
             (2, "mcp.resp_request('SET', req:key(), string.rep('w', @size))"), "filled(req, write_read, out, req)",
             "filled(req, write_store, out, req, 'value')", "filled(req, fill_set, out, req, value_of(res))",
             "filled(req, copy_into, out, req)", "filled(req, write_other, out, req)",
             "filled(req, write_expiry, out, req, t.id)"],
    "protocol_edit": ["edit_command(@held, 'prefix_key', 'p')", "edit_command(@held, 'set_key', 'ek' .. t.id)",
                      "edit_set(@held, 'set_token', 3, string.rep('e', @size))", "edit_set(@held, 'add_token', 'NX')",
                      "edit_set(@held, 'insert_token', 4, 'GET')", "edit_set(@held, 'del_token', 4)"],
    "request_reader": ["req:command_name(), req:class(), req:is_read(), req:is_write(), req:proto()",
                       "kept:nkeys(), kept:key(2), kept:keytoken()", "kept:token(3), kept:token_len(2), kept:token_int(5)",
                       "kept:find_token('nx')", "inspect_request(@held)", "block_of(req)",
                       "rctx:db(), rctx:resp(), rctx:user(), rctx:client_name()"],
    "response_reader": ["res:type(), res:len(), res:null(), res:err()", "plain(res:value())", "plain(res:at(1))",
                        "inspect_response(res)"],
    "constant": ["mcp.resp_error('DRAWN constant')", r"'+drawn\r\n'", "mcp.resp_null()"],
    "built": ["filled(res, write_miss, answer, req)", "filled(res, write_error, answer)",
              "filled(res, write_hit, answer, 'built')", "filled(res, write_ok, answer)",
              "filled(res, write_number, answer, t.id)", "mcp.resp_ok()", "mcp.resp_simple('drawn')",
              "mcp.resp_bulk(string.rep('b', @size))", "mcp.resp_verbatim('txt', 'drawn')", "mcp.resp_null_array()",
              "mcp.resp_array({ mcp.resp_int(1), mcp.resp_double(1.5), mcp.resp_bool(true), req:key() })",
              "mcp.resp_map({ 'key', mcp.resp_set({ 'a', 'b' }) })"],
}

# A read from flash completes on another thread. A function that reads flash therefore waits for the store at once, and nothing
# may end that wait early, because the read would otherwise race with the function's next steps.
FLASH = {
    "statement": [*COMMON["statement"], (8, "res = t:read_store(@request, hs)")],
    "callback": [each for each in COMMON["callback"] if "t:resume" not in str(each)],
}


def weighted(rule: list) -> list:
    return [each if isinstance(each, tuple) else (1, each) for each in rule]


class DoesNotFit(Exception):
    """The function has no handle or no right that the drawn alternative needs."""


class Writer:
    """Expands the rules for one function, whose handles are named h0, h1 and so on."""

    def __init__(self, chance: random.Random, rules: dict, handle_count: int, may_call_internal: bool):
        self._chance, self._rules, self._may_call_internal = chance, rules, may_call_internal
        self._handles = ["h%d" % number for number in range(handle_count)]
        self._used = []

    def write(self, rule: str) -> str:
        weights, texts = zip(*weighted(self._rules[rule]))
        while True:
            text, used = self._chance.choices(texts, weights)[0], list(self._used)
            try:
                if "t:internal" in text and not self._may_call_internal:
                    raise DoesNotFit
                return re.sub(r"@(\w+)", lambda found: self._expand(found[1]), text)
            except DoesNotFit:
                self._used = used

    def _expand(self, name: str) -> str:
        if name in self._rules:
            return self.write(name)
        unused = [handle for handle in self._handles if handle not in self._used]
        choices = {"unused": unused, "several": unused, "used": self._used}.get(name, self._handles)
        if not choices:
            raise DoesNotFit
        count = {"all": len(choices), "several": self._chance.randint(1, len(choices))}.get(name, 1)
        chosen = self._chance.sample(choices, count)
        if choices is unused:
            self._used += chosen
        return "{ %s }" % ", ".join(chosen) if name in ("all", "several") else chosen[0]
