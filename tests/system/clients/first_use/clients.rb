# The Ruby clients of Redis and memcached.
require "openssl"

def check(condition, what)
  abort "wrong: #{what}" unless condition
end

name = ARGV.fetch(0)
host, port, password, ca = ENV.values_at("HOST", "PORT", "PASSWORD", "CA").map { |value| value.empty? ? nil : value }
text, counter, large = "{#{name}}:text", "{#{name}}:counter", "x" * 200_000

if name == "redis-rb"
  require "redis"
  client = Redis.new(host: host, port: port.to_i, password: password, ssl: !ca.nil?, ssl_params: { ca_file: ca }, timeout: 60)
  check client.set(text, large, ex: 600) == "OK", "set"
  check client.pipelined { |batch| batch.get(text) && batch.incr(counter) } == [large, 1], "pipeline"
  check client.multi { |batch| batch.incr(counter) && batch.get(counter) } == [2, "2"], "transaction"
  check client.del(text, counter) == 2, "del"
  check client.info.key?("redis_version"), "info"
  check client.info("commandstats").key?("set"), "commandstats"
else
  require "dalli"
  context = ca && OpenSSL::SSL::SSLContext.new.tap { |each| each.set_params(ca_file: ca, verify_hostname: false) }
  client = Dalli::Client.new("#{host}:#{port}", ssl_context: context, socket_timeout: 60)
  check client.set(text, large, 600), "set"
  check client.cas(text) { |value| value[0, 5] }, "cas"
  check client.incr(counter, 1, 600, 7) == 7 && client.incr(counter) == 8, "incr"
  # Debian's Dalli fails in get_multi on any TLS connection.
  check (ca ? { text => client.get(text) } : client.get_multi(text, "none")) == { text => "xxxxx" }, "get_multi"
  check client.delete(text) && client.delete(counter), "delete"
  check client.stats.values.first.key?("version"), "stats"
end
