# Sidekiq, which reads REDIS_URL by itself. Its worker loads this file again to find the job classes.
exec('sidekiq', '-r', File.expand_path(__FILE__)) if ARGV == ['work']

require 'sidekiq'
require 'sidekiq/api'

# Debian's redis-rb warns about each pipeline of Debian's Sidekiq.
Redis.silence_deprecations = true

if ENV['SENTINELS']
  sentinels = ENV['SENTINELS'].split(',').map { |text| text.split(':') }.map { |host, port| { host: host, port: port.to_i } }
  Sidekiq.redis = { url: ENV.fetch('REDIS_URL'), sentinels: sentinels }
end

class Record
  include Sidekiq::Worker

  def perform(number)
    sleep File.read("#{ENV.fetch('JOB_LOG')}.seconds").to_f
    File.write(ENV.fetch('JOB_LOG'), "#{Integer(number)}\n", mode: 'a')
  end
end

def enqueue
  $stdout.sync = true
  $stdin.each_line do |line|
    numbers = line.split.map(&:to_i)
    numbers.one? ? Record.perform_async(*numbers) : Sidekiq::Client.push_bulk('class' => Record, 'args' => numbers.zip)
    puts(numbers.map { |number| "acknowledged #{number}" })
  rescue Redis::BaseError => e
    puts(numbers.map { |number| "failed #{number} #{e.inspect}" })
    sleep 0.1
  end
end

def wait_until
  sleep 0.02 until yield
end

def check
  require 'sidekiq/scheduled'
  Sidekiq::Client.push_bulk('class' => Record, 'args' => [[1], [2], ['no number']])
  Record.perform_in(0.1, 3)
  later = Record.perform_in(3600, 4)
  wait_until do
    # The worker's own scheduler starts only after ten seconds.
    Sidekiq::Scheduled::Enq.new.enqueue_jobs(['schedule'])
    File.read(ENV.fetch('JOB_LOG')).split.sort == %w[1 2 3]
  end
  wait_until { Sidekiq::RetrySet.new.map { |job| job['error_class'] } == ['ArgumentError'] }
  wait_until { Sidekiq::ProcessSet.new.size == 1 }
  Sidekiq::RetrySet.new.kill_all
  raise 'the scheduled job is missing' unless Sidekiq::ScheduledSet.new.find_job(later).args == [4]

  stats = Sidekiq::Stats.new
  raise stats.inspect unless [stats.enqueued, stats.scheduled_size, stats.dead_size] == [0, 1, 1]
end

send(ARGV.fetch(0)) unless Sidekiq.server?
