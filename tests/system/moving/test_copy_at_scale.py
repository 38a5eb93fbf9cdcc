"""`kvferry copy --follow` moves many keys of all types into a ring under continuous writes, and out again.

KVFERRY_COPY_KEYS sets their number.
"""

import os

import pytest

from support.copy_sides import Sides
from support.copying import FOLLOWS, Copying, Writer, connect
from support.process import IS_SANITIZED
from support.ring import engine_in_turn
from support.ring_backup import fill_all_types

KEYS = int(os.environ.get("KVFERRY_COPY_KEYS", 50_000 if IS_SANITIZED else 1_000_000))
COPY_SECONDS = 3600
PEAK_KB_MAX = 64_000

# Returns a hash of each key's name, type, expiry time and content, in a form that all server versions share.
DIGEST_SCRIPT = """
local function named(words)
  local values = {}
  for at = 1, #words, 2 do values[words[at]] = words[at + 1] end
  return values
end
local reads = {
  string = function(key) return redis.call('GET', key) end,
  list = function(key) return redis.call('LRANGE', key, 0, -1) end,
  set = function(key) local members = redis.call('SMEMBERS', key); table.sort(members); return members end,
  hash = function(key)
    local rows = {}
    for field, value in pairs(named(redis.call('HGETALL', key))) do table.insert(rows, redis.sha1hex(field) .. value) end
    table.sort(rows)
    return rows
  end,
  zset = function(key)
    local words = redis.call('ZRANGE', key, 0, -1, 'WITHSCORES')
    for at = 2, #words, 2 do words[at] = tonumber(words[at]) end
    return words
  end,
  stream = function(key)
    local info = named(redis.call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0))
    local rows = {info['last-generated-id'], info['entries-added'], info['entries']}
    for _, words in ipairs(info['groups']) do
      local group = named(words)
      table.insert(rows, {group['name'], group['last-delivered-id'], group['pel-count']})
    end
    return rows
  end}
local page, digests = redis.call('SCAN', ARGV[1], 'COUNT', 2000), {}
for _, key in ipairs(page[2]) do
  local kind = redis.call('TYPE', key).ok
  table.insert(digests, redis.sha1hex(cmsgpack.pack(key, kind, reads[kind](key), redis.call('PEXPIRETIME', key))))
end
return {page[1], table.concat(digests, ' ')}
"""


def digests_of(server) -> set:
    digests, cursor = set(), None
    with connect(server) as client:
        while cursor != b"0":
            cursor, page = client.value("EVAL", DIGEST_SCRIPT, 0, cursor or 0)
            digests.update(page.split())
    return digests


def move(folder, source, target):
    with Copying(folder, source, target, "--follow", seconds=COPY_SECONDS) as copying:
        with Writer(source, keys=KEYS // 100) as writer:
            copying.wait_output(FOLLOWS)
            writer.wait_rounds(100)
        assert IS_SANITIZED or copying.peak_rss_kb() < PEAK_KB_MAX
        copying.finish()


@pytest.mark.slow
@pytest.mark.parametrize("turn, old, new", [(0, "reference", "redis8"), (1, "redis8", "valkey9"), (2, "valkey9", "reference")])
def test_many_keys_move_into_a_ring_under_writes_and_out_again(tmp_path, turn, old, new):
    with Sides(tmp_path, engine_in_turn(turn)) as sides:
        source, target, ring = sides.server(kind=old), sides.server(kind=new), sides.ring()
        fill_all_types(source, KEYS)
        stores = [node.store for node in ring.nodes]
        for giver, taker, servers in [(source, ring, (source, stores[1])), (ring, target, (stores[2], target))]:
            move(tmp_path, giver, taker)
            for node in ring.nodes:  # A scan through a node lets its store catch up with the leader.
                with ring.client(node) as client:
                    assert client.value("DBSIZE") > KEYS
            one, other = map(digests_of, servers)
            assert len(one) > KEYS and len(one ^ other) == 0
