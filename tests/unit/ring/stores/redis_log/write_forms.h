// One call for each write command of Redis 7.0, Redis 8.8 and Valkey 9.1, and for each option.
//
// A word that begins with @ is a key of kKeys, or a missing one. A server ignores the forms that it
// does not know. A form that begins with ! makes followers copy its keys.
#pragma once

namespace kvferry::convergence::write_forms {

/// These commands create the keys that each form finds.
inline constexpr const char* kKeys[] = {
    // clang-format off
    "SET @s 10", "RPUSH @l 3 1 2", "HSET @h a 0 b 0", "HSET @mixed a 0 kept 0", "SADD @t a b c", "ZADD @z 1 a 2 b 3 c",
    "GEOADD @g 13 38 p 15 37 q", "PFADD @p a", "XADD @x 1 f 1", "XADD @x 2 f 2", "XADD @x 3 f 3", "XGROUP CREATE @x g 0",
    "XREADGROUP GROUP g c COUNT 2 STREAMS @x >", "ARSET @r 0 a b c", "VADD @v VALUES 2 1 0 a NOQUANT"
    // clang-format on
};

/// No log runs these commands. A ring refuses them, or passes them to all nodes in another way.
inline constexpr const char* kUnlogged[] = {
    // clang-format off
    "cluster|flushslot", "flushall", "flushdb", "function|delete", "function|flush", "function|load", "function|restore", "migrate",
    "move", "swapdb", "trimslots", "pfdebug", "restore-asking", "copy DB", "xreadgroup BLOCK"
    // clang-format on
};

inline constexpr const char* kForms[] = {
    // clang-format off
    // Strings
    "APPEND @s x", "SETRANGE @s 1 y", "SETBIT @s 9 1", "INCR @s", "DECR @s", "INCRBY @s 2", "DECRBY @s 2", "INCRBYFLOAT @s 0.1",
    "BITFIELD @s GET u8 0 SET u8 0 7 OVERFLOW SAT INCRBY u8 0 1 OVERFLOW WRAP INCRBY u8 0 1 OVERFLOW FAIL INCRBY u8 0 1",
    "BITOP AND @d @s @s", "BITOP OR @d @s @e", "BITOP XOR @d @s @e", "BITOP NOT @d @s", "BITOP ANDOR @d @s @s", "BITOP DIFF @d @s @e",
    "BITOP DIFF1 @d @e @s", "BITOP ONE @d @s @e", "GETDEL @s", "GETSET @s 1", "GETEX @s EX 900", "GETEX @s PX 900000",
    "GETEX @s EXAT 4000000000", "GETEX @s PXAT 4000000000000", "GETEX @s PERSIST", "SET @s 1 XX GET EX 900", "SET @d 1 NX PX 900000",
    "SET @s 1 EXAT 4000000000", "SET @s 1 PXAT 4000000000000", "SET @s 1 KEEPTTL", "SET @s 1 IFEQ 10", "SET @s 1 IFNE 9",
    "SET @s 1 IFDEQ 0000000000000000", "SET @s 1 IFDNE 0000000000000000", "!SET @s 1 IFEQ 10 GET", "SETEX @s 900 1", "PSETEX @s 900000 1",
    "SETNX @d 1", "MSET @s 1 @d 2", "MSETNX @d 1 @e 2", "!MSETEX 2 @d 1 @e 2 NX EX 900", "!MSETEX 1 @s 1 XX PX 900000",
    "!MSETEX 1 @s 1 EXAT 4000000000", "!MSETEX 1 @s 1 PXAT 4000000000000", "!MSETEX 1 @s 1 KEEPTTL", "DELEX @s IFEQ 10",
    "DELEX @s IFNE 9", "DELEX @s IFDEQ 0000000000000000", "DELEX @s IFDNE 0000000000000000", "DELIFEQ @s 10",
    "!INCREX @s BYINT 5 LBOUND 0 UBOUND 12 SATURATE EX 900 ENX", "!INCREX @s BYFLOAT 0.5 PX 900000", "!INCREX @s EXAT 4000000000",
    "!INCREX @s PXAT 4000000000000", "!INCREX @s PERSIST", "PFADD @p b", "PFMERGE @d @p",
    // Keys
    "DEL @s @l", "UNLINK @s", "COPY @l @s REPLACE", "COPY @h @s REPLACE", "COPY @mixed @d", "RENAME @l @s", "RENAME @h @s",
    "RENAMENX @h @d", "PERSIST @l", "EXPIRE @l 900 NX", "EXPIRE @l 900 XX GT", "EXPIRE @l 900 LT", "PEXPIRE @l 900000 NX",
    "PEXPIRE @l 900000 XX GT", "PEXPIRE @l 900000 LT", "EXPIREAT @l 4000000000 NX", "EXPIREAT @l 4000000000 XX GT",
    "EXPIREAT @l 4000000000 LT", "PEXPIREAT @l 4000000000000 NX", "PEXPIREAT @l 4000000000000 XX GT", "PEXPIREAT @l 4000000000000 LT",
    "RESTORE @s 4000000000000 PAYLOAD REPLACE ABSTTL IDLETIME 5", "RESTORE @d 900000 PAYLOAD FREQ 5", "SORT @l ASC LIMIT 0 2 STORE @d",
    "SORT @t ALPHA DESC STORE @d", "!SORT @l BY nosort GET # STORE @d",
    // Lists
    "LPUSH @l 4", "RPUSH @l 4", "LPUSHX @l 4", "RPUSHX @l 4", "LPOP @l", "RPOP @l 2", "LINSERT @l BEFORE 1 4", "LINSERT @l AFTER 1 4",
    "LSET @l 0 4", "LREM @l 1 1", "LTRIM @l 0 1", "LMOVE @l @d LEFT RIGHT", "RPOPLPUSH @l @d", "LMPOP 2 @d @l LEFT COUNT 2",
    "LMPOP 1 @l RIGHT", "BLPOP @d @l 1", "BRPOP @l 1", "BLMOVE @l @d LEFT RIGHT 1", "BRPOPLPUSH @l @d 1", "BLMPOP 1 2 @d @l LEFT COUNT 2",
    "BLMPOP 1 1 @l RIGHT",
    // Hashes
    "HSET @h a 1", "HMSET @h c 1", "HSETNX @h c 1", "HDEL @h a", "HINCRBY @h a 1", "HINCRBY @mixed a 1", "HINCRBY @h c 1",
    "HINCRBYFLOAT @mixed a 0.1", "HEXPIRE @h 900 NX FIELDS 1 a", "HEXPIRE @h 900 XX FIELDS 1 a", "HEXPIRE @h 900 GT FIELDS 1 a",
    "HEXPIRE @h 900 LT FIELDS 1 a", "HPEXPIRE @h 900000 NX FIELDS 1 a", "HPEXPIRE @h 900000 XX FIELDS 1 a",
    "HPEXPIRE @h 900000 GT FIELDS 1 a", "HPEXPIRE @h 900000 LT FIELDS 1 a", "HEXPIREAT @h 4000000000 NX FIELDS 1 a",
    "HEXPIREAT @h 4000000000 XX FIELDS 1 a", "HEXPIREAT @h 4000000000 GT FIELDS 1 a", "HEXPIREAT @h 4000000000 LT FIELDS 1 a",
    "HPEXPIREAT @h 4000000000000 NX FIELDS 1 a", "HPEXPIREAT @h 4000000000000 XX FIELDS 1 a", "HPEXPIREAT @h 4000000000000 GT FIELDS 1 a",
    "HPEXPIREAT @h 4000000000000 LT FIELDS 1 a", "HPERSIST @h FIELDS 1 a", "HGETDEL @h FIELDS 1 a", "HGETEX @h EX 900 FIELDS 1 a",
    "HGETEX @h PX 900000 FIELDS 1 a", "HGETEX @h EXAT 4000000000 FIELDS 1 a", "HGETEX @h PXAT 4000000000000 FIELDS 1 a",
    "HGETEX @h PERSIST FIELDS 1 a", "HSETEX @h FNX EX 900 FIELDS 1 c 1", "HSETEX @h FXX PX 900000 FIELDS 1 a 1",
    "HSETEX @h EXAT 4000000000 FIELDS 1 a 1", "HSETEX @h PXAT 4000000000000 FIELDS 1 a 1", "!HSETEX @mixed KEEPTTL FIELDS 1 a 1",
    "HSETEX @d NX FIELDS 1 a 1", "HSETEX @h XX FIELDS 1 a 1",
    // Sets
    "SADD @t d", "SREM @t a", "SPOP @t 2", "SMOVE @t @d a", "SDIFFSTORE @d @t @e", "SINTERSTORE @d @t @t", "SUNIONSTORE @d @t @e",
    // Sorted sets
    "ZADD @z NX CH 4 d", "ZADD @z XX GT 9 a", "ZADD @z LT INCR -1 a", "ZINCRBY @z 0.1 a", "ZREM @z a", "ZPOPMIN @z", "ZPOPMAX @z 2",
    "ZMPOP 2 @d @z MIN COUNT 2", "ZMPOP 1 @z MAX", "BZPOPMIN @d @z 1", "BZPOPMAX @z 1", "BZMPOP 1 2 @d @z MIN COUNT 2", "BZMPOP 1 1 @z MAX",
    "ZREMRANGEBYRANK @z 0 0", "ZREMRANGEBYSCORE @z 1 2", "ZREMRANGEBYLEX @z - +", "ZDIFFSTORE @d 2 @z @e",
    "ZINTERSTORE @d 2 @z @t WEIGHTS 2 3 AGGREGATE SUM", "ZINTERSTORE @d 1 @z AGGREGATE MIN", "ZINTERSTORE @d 1 @z AGGREGATE MAX",
    "ZINTERSTORE @d 1 @z AGGREGATE COUNT", "ZUNIONSTORE @d 2 @z @t WEIGHTS 2 3 AGGREGATE SUM", "ZUNIONSTORE @d 1 @z AGGREGATE MIN",
    "ZUNIONSTORE @d 1 @z AGGREGATE MAX", "ZUNIONSTORE @d 1 @z AGGREGATE COUNT", "ZRANGESTORE @d @z 3 1 BYSCORE REV LIMIT 0 2",
    "ZRANGESTORE @d @z - + BYLEX",
    // Places
    "GEOADD @g NX CH 14 37 r", "GEOADD @g XX 14 37 p", "GEORADIUS @g 15 37 900 KM COUNT 1 ANY ASC STORE @d",
    "GEORADIUS @g 15 37 900 MI DESC STOREDIST @d", "GEORADIUS @g 15 37 9 M WITHCOORD WITHDIST WITHHASH", "GEORADIUS @g 15 37 9 FT STORE @d",
    "GEORADIUSBYMEMBER @g p 900 KM COUNT 1 ANY ASC STORE @d", "GEORADIUSBYMEMBER @g p 900 MI DESC STOREDIST @d",
    "GEORADIUSBYMEMBER @g p 9 M WITHCOORD WITHDIST WITHHASH", "GEORADIUSBYMEMBER @g p 9 FT STORE @d",
    "GEOSEARCHSTORE @d @g FROMMEMBER p BYRADIUS 900 KM ASC COUNT 1 ANY", "GEOSEARCHSTORE @d @g FROMLONLAT 15 37 BYBOX 900 900 MI DESC STOREDIST",
    "GEOSEARCHSTORE @d @g FROMMEMBER p BYRADIUS 9 M", "GEOSEARCHSTORE @d @g FROMMEMBER p BYRADIUS 9 FT",
    "GEOSEARCHSTORE @d @g BYPOLYGON 3 10 30 20 30 15 45",
    // Streams
    "XADD @x NOMKSTREAM MAXLEN = 2 * f 4", "XADD @x MINID ~ 2 LIMIT 9 * f 4", "XADD @x KEEPREF MAXLEN 1 * f 4", "XADD @x DELREF MAXLEN 1 * f 4",
    "XADD @x ACKED MAXLEN 1 * f 4", "XADD @x IDMP producer 1 * f 4", "XADD @x IDMPAUTO producer * f 4",
    "XADD @d IDMPAUTO producer * f 4 g 5", "XADD @x ACKED MAXLEN ~ 1 LIMIT 9 * f 4", "XTRIM @x MINID ~ 9 ACKED", "XTRIM @x MAXLEN = 1",
    "XTRIM @x MINID ~ 9 LIMIT 9", "XTRIM @x MAXLEN 1 KEEPREF", "XTRIM @x MAXLEN 1 DELREF", "XTRIM @x MAXLEN 1 ACKED", "XDEL @x 1", "XACK @x g 1",
    "XDELEX @x KEEPREF IDS 1 1", "XDELEX @x DELREF IDS 1 1", "XDELEX @x ACKED IDS 1 1", "XACKDEL @x g KEEPREF IDS 1 1",
    "XACKDEL @x g DELREF IDS 1 1", "XACKDEL @x g ACKED IDS 1 1", "XNACK @x g SILENT IDS 1 1", "XNACK @x g FAIL IDS 1 1 RETRYCOUNT 3",
    "XNACK @x g FATAL IDS 1 3 FORCE", "XSETID @x 9 ENTRIESADDED 7 MAXDELETEDID 4", "XCFGSET @x IDMP-DURATION 50 IDMP-MAXSIZE 50",
    "XIDMPRECORD @x producer 1 1-0", "XGROUP CREATE @d g $ MKSTREAM ENTRIESREAD 0", "XGROUP SETID @x g $ ENTRIESREAD 3",
    "XGROUP CREATECONSUMER @x g other", "XGROUP DELCONSUMER @x g c", "XGROUP DESTROY @x g", "XREADGROUP GROUP g c COUNT 1 STREAMS @x >",
    "XREADGROUP GROUP g c NOACK STREAMS @x >", "XREADGROUP GROUP g other CLAIM 0 STREAMS @x >", "XAUTOCLAIM @x g other 0 0 COUNT 1 JUSTID",
    "XREADGROUP GROUP g other CLAIM 0 NOACK STREAMS @x >",
    "XCLAIM @x g other 0 1 3 IDLE 5 RETRYCOUNT 4 FORCE JUSTID LASTID 3", "XCLAIM @x g other 0 1 TIME 5",
    // Arrays
    "ARSET @r 1 x", "ARMSET @r 0 x 9 y", "ARINSERT @r x", "ARRING @r 2 x y z", "ARSEEK @r 7", "ARDEL @r 1", "ARDELRANGE @r 0 1",
    // Vector sets
    "VADD @v VALUES 2 0 1 b CAS NOQUANT EF 50 SETATTR {}", "VADD @d REDUCE 1 FP32 aaaabbbb b Q8 M 8", "VADD @d VALUES 2 0 1 b BIN",
    "VSETATTR @v a {}", "VREM @v a"
    // clang-format on
};

}  // namespace kvferry::convergence::write_forms
