require 'redis'

$stdout.sync = true
sentinels = ENV.fetch('SENTINELS').split(',').map { |text| text.split(':') }.map { |host, port| { host: host, port: port.to_i } }
timeouts = ENV.fetch('TIMEOUTS', '').empty? ? {} : { timeout: 3 }
client = Redis.new(url: 'redis://ring', sentinels: sentinels, **timeouts)
(0..).each do |number|
  begin
    client.set("#{ARGV.fetch(0)}:#{number}", number)
    puts "acknowledged #{number}"
  rescue Redis::BaseError => e
    puts "failed #{number} #{e.inspect}"
  end
  sleep 0.05
end
