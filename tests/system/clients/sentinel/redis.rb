# redis-rb has the recommended timeouts by default.
require 'redis'

$stdout.sync = true
sentinels = ENV.fetch('SENTINELS').split(',').map { |text| text.split(':') }.map { |host, port| { host: host, port: port.to_i } }
client = Redis.new(url: 'redis://ring', sentinels: sentinels)
(0..).each do |number|
  begin
    client.rpush(ARGV.fetch(0), number)
    puts "acknowledged #{number}"
  rescue Redis::BaseError => e
    puts "failed #{number} #{e.inspect}"
  end
  sleep 0.01
end
