# Rails's cache, and Action Cable in database 1, as the generated config/cable.yml has it.

require "logger"
require "timeout"
require "active_support/all"
require "action_cable"

def check(is_true, what)
  abort "failed: #{what}" unless is_true
end

url = ENV.fetch("REDIS_URL").sub(%r{/\d+\z}, "")
cache = ActiveSupport::Cache.lookup_store(:redis_cache_store, url: url)
key = "views/".ljust(1000, "x")
check cache.write(key, "page") && cache.read(key) == "page", "a key of 1,000 bytes is cached"
check cache.fetch(key) { "computed again" } == "page", "fetch finds it"
cache.clear
check cache.read(key).nil?, "clear removes it"

config = ActionCable::Server::Configuration.new
config.cable = { adapter: "redis", url: "#{url}/1", channel_prefix: "app_production" }.with_indifferent_access
config.logger = Logger.new($stderr, level: :warn)
server = ActionCable::Server::Base.new(config: config)
events = Queue.new
Timeout.timeout(60) do
  server.pubsub.subscribe("chat", ->(message) { events << message }, -> { events << :subscribed })
  check events.pop == :subscribed, "Action Cable subscribes"
  server.broadcast("chat", { text: "hello" })
  check events.pop == '{"text":"hello"}', "the broadcast arrives"
end
