-- Each line is one script for test_script_differential.py. It starts with the keys text=hello, number=10 and lease=owner, of which
-- the last has an expiry. KEYS holds 'text' and 'missing', and ARGV holds '5' and three bytes that are not text.

-- Values that a script returns
return
return nil
return true
return false
return 1, 2
return {3.99, -3.99, -0.0, 2^53, 2^53 + 2, -2^63, 1e15}
return {2^63, 1e100, -1e100, math.huge, -math.huge, 0/0}
return {'', 'a\r\nb', '\0\255', string.rep('x', 100000)}
return {1, {2, {3, {}}}, 'x', true, false, 4}
return {1, 2, nil, 4}
return {[2] = 'gap', name = 'ignored'}
return {KEYS, ARGV, #KEYS, #ARGV}
return {type, function() end, coroutine.create(function() end), cjson.null, 'after'}
return {ok = 'fine'}
return {ok = 'two\r\nlines'}
return {ok = ''}
return {ok = 'cut\0here'}
return {ok = 1, 'element'}
return {err = 'MINE failed'}
return {err = 'word'}
return {err = ''}
return {err = '-DASH first'}
return {err = 'two\r\nlines\r\n'}
return {err = 'cut\0here'}
return {err = 1, 'element'}
return {err = 'first', ok = 'second', double = 3}
return {1, {err = 'inner'}, {ok = 'inner'}}
return {{double = 3}, {double = 0.1}, {double = -0.0}, {double = 1e100}, {double = math.huge}, {double = -math.huge}, {double = '1'}}
return {{big_number = '123456789012345678901234567890'}, {big_number = 'a\r\nb'}, {big_number = 1}}
return {verbatim_string = {format = 'txt', string = 'one\r\ntwo'}}
return {{verbatim_string = {format = 'md', string = 'x'}}, {verbatim_string = {format = 'markdown', string = ''}}}
return {{verbatim_string = {format = 'txt'}}, {verbatim_string = {string = 'x'}}, {verbatim_string = 'x'}}
return {map = {a = 1, b = {map = {}}, [3] = false, [true] = {1}}}
return {{set = {a = true, b = false, 'c'}}, {set = {}}, {set = 1}, {map = 'x'}}
return setmetatable({1}, {__index = function() error('a reply ignores metatables') end})
local t = {} for i = 1, 50 do t = {t} end return t
local t = {} for i = 1, 20000 do t[i] = i end return t
return _G
redis.setresp(3) return {true, false, {true}}
redis.setresp(3) return false
redis.setresp(3) return nil
redis.setresp(3) redis.setresp(2) return {true, false}

-- Replies that a script receives
local r = redis.call('GET', KEYS[1]) return {type(r), r}
local r = redis.call('GET', KEYS[2]) return {type(r), tostring(r)}
local r = redis.call('SET', 'a', 'b') return {type(r), r.ok}
local r = redis.call('INCR', 'number') return {type(r), r}
local r = redis.call('MGET', 'text', 'missing', 'number') return {#r, tostring(r[2]), r}
local r = redis.pcall('INCR', 'text') return {type(r), r.err}
return cjson.encode(redis.pcall('INCR', 'text'))
return {redis.call('TYPE', 'text'), redis.call('TYPE', 'missing'), redis.call('PING'), redis.call('PING', 'x')}
redis.setresp(3) local r = redis.call('GET', 'missing') return {type(r), tostring(r)}
redis.setresp(3) return redis.call('MGET', 'text', 'missing', 'number')
redis.setresp(3) return {type(redis.call('INCRBYFLOAT', 'number', 0.5)), redis.call('SET', 'text', 'x', 'NX')}
redis.call('SET', 'a', '9223372036854775806') return {redis.call('INCR', 'a'), redis.pcall('INCR', 'a')}
redis.call('SET', 'a', '9007199254740992') return {redis.call('INCR', 'a'), redis.call('GET', 'a')}
local t = redis.call('TIME') return {#t, type(t[1]), #t[1], tonumber(t[2]) < 1e6}
return {redis.call('PUBLISH', 'channel', 'message'), redis.call('SPUBLISH', 'channel', 'message'), redis.call('ECHO', 10 / 2)}
return {redis.call('SELECT', 0), redis.call('DBSIZE'), redis.pcall('SELECT', 99)}

-- Arguments of a command
return redis.call('MSET', 'a', 10 / 2, 'b', 0.1, 'c', 1e15, 'd', 1e17, 'e', 2^63, 'f', -0.0, 'g', 1 / 3, 'h', math.huge)
return redis.call('SET', 'key:' .. 10 / 2, 2^53 .. ' ' .. 1e15 .. ' ' .. 0.1)
return redis.call('SET', ARGV[2], ARGV[2])
return redis.call('sEt', 12, 34)
return redis.call('INCRBY', 'number', ARGV[1] * 2)
return redis.call('INCRBY', 'number', 1.5)
return redis.call('EXPIRE', 'text', 1e17)
local t = {} for i = 1, 2000 do t[i] = 'text' end return redis.call('EXISTS', unpack(t))
return redis.call()
return redis.pcall()
return redis.call('GET')
return redis.pcall('GET', 'a', 'b')
return redis.call('GET', {})
return redis.pcall('GET', true)
return redis.call('SET', 'a', nil)
return redis.call('SET', 'a', 'b', 'NONSENSE')
return redis.call('NONSENSE')
return redis.pcall('GET\0', 'text')
return redis.pcall('')

-- A script sees its own writes, which remain after its error
redis.call('SET', 'a', 1) redis.call('INCR', 'a') redis.call('RENAME', 'a', 'b') return redis.call('MGET', 'a', 'b')
redis.call('DEL', 'text', 'lease') redis.call('SET', 'a', 1) local keys = redis.call('KEYS', '*') table.sort(keys) return keys
redis.call('DEL', 'text', 'lease', 'number') return {redis.call('DBSIZE'), redis.call('RANDOMKEY'), redis.call('KEYS', '*')}
redis.call('DEL', 'text', 'lease', 'number') redis.call('SET', 'a', 1) return {redis.call('DBSIZE'), redis.call('RANDOMKEY')}
redis.call('SET', 'a', 1) redis.call('INCR', 'text') redis.call('SET', 'b', 1)
redis.call('SET', 'a', 1) redis.call('DEL', 'text') error('late')
redis.call('SET', 'a', 1) return redis.error_reply('late')
for i = 1, 300 do redis.call('SET', 'key:' .. i, i) end return redis.call('DBSIZE')

-- Expiry
redis.call('SET', 'a', 1, 'PX', 100000) return {redis.call('TTL', 'a'), redis.call('PTTL', 'a') > 90000}
redis.call('SET', 'a', 1, 'PXAT', 4102444800123) return {redis.call('PEXPIRETIME', 'a'), redis.call('EXPIRETIME', 'a')}
redis.call('RENAME', 'lease', 'a') redis.call('COPY', 'a', 'b') redis.call('APPEND', 'b', '!') return redis.call('PEXPIRETIME', 'b')
redis.call('SET', 'lease', 'new', 'KEEPTTL') return redis.call('PEXPIRETIME', 'lease')
redis.call('SET', 'lease', 'new') return redis.call('PTTL', 'lease')
return {redis.call('PERSIST', 'lease'), redis.call('PERSIST', 'lease'), redis.call('PEXPIRE', 'text', 500000)}
return {redis.call('PEXPIRE', 'text', 0), redis.call('EXISTS', 'text'), redis.call('EXPIREAT', 'number', 1), redis.call('DBSIZE')}
redis.call('SET', 'a', 1, 'PX', 1) for i = 1, 2e5 do end return {redis.call('GET', 'a'), redis.call('DEL', 'a')}

-- Errors
error('plain')
error('MINE without a position', 0)
error('two\nlines')
error(42)
error(nil)
error()
error(true)
error({err = 'MINE table'})
error(redis.error_reply('MINE reply'))
error(redis.pcall('INCR', 'text'))
assert(false)
assert(nil, 'reason')
local function inner() local t return t.field end return inner()
return 1 + {}
return 'a' < 1
return #5
return string.rep()
return ('x'):nothing()
return undefined
undefined = 1
function undefined() end
return (
return 'unfinished
goto nowhere
return 7 // 2
return {pcall(redis.call, 'INCR', 'text')}
return {pcall(redis.call, 'GET')}
return {pcall(error, {err = 'MINE table'})}
return {pcall(error, 'text')}
return {pcall(function() return 1, 2 end)}
return {xpcall(function() redis.call('INCR', 'text') end, function(e) return type(e) .. e.err end)}
local function f() return 1 + f() end return {pcall(f)}
return redis.call('MULTI')
return redis.call('EXEC')
return redis.pcall('WATCH', 'text')
return redis.pcall('SUBSCRIBE', 'channel')
return redis.pcall('EVAL', 'return 1', 0)
return redis.pcall('SCRIPT', 'FLUSH')
return redis.pcall('AUTH', 'password')
return redis.pcall('HELLO', 3)
return redis.pcall('CLIENT', 'SETNAME', 'name')
return redis.pcall('CONFIG', 'SET', 'maxclients', 1)
return redis.pcall('ACL', 'WHOAMI')
return redis.pcall('MONITOR')
return redis.pcall('QUIT')

-- The table `redis`
return {redis.sha1hex(''), redis.sha1hex('abc'), redis.sha1hex(12), redis.sha1hex(string.rep('x', 1000)), redis.sha1hex({})}
return redis.sha1hex()
return {redis.status_reply('fine'), redis.status_reply(1), redis.status_reply()}
return {redis.error_reply('MINE text'), redis.error_reply('word'), redis.error_reply('-MINE text'), redis.error_reply('')}
return {redis.error_reply(), redis.error_reply(1), redis.error_reply('MINE text\r\n').err}
return redis.setresp(4)
return redis.setresp()
return {redis.LOG_DEBUG, redis.LOG_VERBOSE, redis.LOG_NOTICE, redis.LOG_WARNING, redis.log(redis.LOG_DEBUG, 'a', 1, {})}
return redis.log(redis.LOG_DEBUG)
return redis.log('level', 'text')
return redis.log(9, 'text')
return {redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA, redis.REPL_ALL, redis.replicate_commands()}
redis.set_repl(redis.REPL_ALL) return redis.call('INCR', 'number')
return redis.set_repl(9)
return {redis.acl_check_cmd('GET', 'text'), redis.acl_check_cmd('SET', 'text', 1)}
return redis.acl_check_cmd('NONSENSE')
return {type(redis.REDIS_VERSION), redis.REDIS_VERSION_NUM >= 0x70000}

-- Lua 5.1
return {_VERSION, tostring(10 / 2), 2^53 .. '', 1e15 .. '', 1e14 .. '', -7 % 3, 7 % -3, '10' + 1, 10 .. 20}
return {tonumber('0x10'), tonumber(' 5 '), tonumber('1e2'), tostring(tonumber('')), tonumber('z', 36), tostring(tonumber('inf'))}
return {string.format('%d %5.2f %s %q %x %c %%', 3.9, 1 / 3, 10 / 2, 'a\n"\0', 255, 65), string.format('%d', 2^53)}
return string.format('%y', 1)
return string.format('%d', 'x')
return {unpack({1, 2, 3}, 2), select('#', nil, nil), table.getn({1, 2}), table.maxn({[9] = 1}), math.mod(7, 4), math.pow(2, 10)}
local t = {3, 1, 2} table.sort(t, function(a, b) return a > b end) table.insert(t, 1, 9) return {table.remove(t), table.concat(t, '-')}
local t = {} for k, v in ('a=1, b=2'):gmatch('(%w+)=(%w+)') do t[#t + 1] = k .. v end return t
return {('f(a(b))c'):match('%b()'), ('hello'):match('()ll()'), ('a.b'):find('.', 1, true), ('abc'):gsub('', '-')}
return {pcall(string.find, 'a', '[a'), pcall(string.gsub, 'a', 'a', '%2')}
return string.match('a', '(a')
return {string.rep('ab', 0), string.rep('ab', -1), string.rep('', 5), string.char(0, 255), ('abc'):byte(-1)}
local next_one = coroutine.wrap(function() coroutine.yield(redis.call('INCR', 'number')) return 'end' end) return {next_one(), next_one()}
return {coroutine.resume(coroutine.create(function() error('inside') end))}
return coroutine.yield()
return loadstring('return ARGV[1] + 1')()
return {select(2, loadstring('return ('))}
local function f(...) return arg.n end return f(1, 2)
math.randomseed(7) return {math.random(1000000), math.random(5, 500), tostring(math.random())}
return math.random(0)
return math.random(1, 2, 3)
KEYS[3] = 'more' table.remove(ARGV) return {#KEYS, #ARGV}
local names = {} for name in pairs(string) do names[#names + 1] = name end table.sort(names) return names
return {rawget(redis, 'call') == redis.call, rawget(_G, 'undefined') == nil, _G.KEYS == KEYS, _G._G == _G, type(next(math))}
return 1 -- a comment

-- Libraries are read-only
redis.call = nil
string.rep = nil
cjson.encode = nil
_G.KEYS = {}
rawset(_G, 'undefined', 1)
setmetatable(_G, nil)
table.insert(math, 1)
return print
return dofile
return loadfile
return require
return io
return debug

-- cjson and bit
return cjson.encode({1, 'two', true, false, cjson.null, {}, {a = {b = 1}}, 0.1, 1e15, 2^53, 'a/b\0\127\255"\n'})
return {cjson.encode({[1] = 1, [3] = 3}), cjson.encode({[1.5] = 1}), cjson.encode(nil), cjson.encode({a = 1, b = 2, c = 3})}
return cjson.encode({[1000] = 1})
return cjson.encode(math.huge)
return cjson.encode(type)
local t = {} t[1] = t return cjson.encode(t)
local t = cjson.decode('{"a":[1,2.5,null,true],"b":"\\u00e9\\ud83d\\ude00"}') return {t.a[1], tostring(t.a[2]), t.a[3] == cjson.null, t.b}
return {cjson.decode('1e3'), cjson.decode('"x"'), cjson.decode('[]'), tostring(cjson.decode('0x10')), tostring(cjson.decode('-0'))}
return cjson.decode('{"a":')
return cjson.decode('')
return cjson.decode(string.rep('[', 2000))
return {bit.band(0xff, 15, 7), bit.bor(1, 2), bit.bxor(5, 1), bit.bnot(0), bit.lshift(1, 31), bit.rshift(-1, 28), bit.arshift(-256, 4)}
return {bit.tobit(2^32 + 5), bit.tobit(2.5), bit.rol(1, 33), bit.ror(1, 1), bit.bswap(0x12345678), bit.tohex(255, -4), bit.tohex(-1)}
return bit.tohex(65535, -2147483648)
return bit.band('x')
