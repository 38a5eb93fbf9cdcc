# The Sidekiq producers of ring_jobs.py. Each has its own connection, and enqueues one job at a time for the numbers on standard input.
require 'sidekiq'

# Debian's redis-rb warns about each pipeline of Debian's Sidekiq.
Redis.silence_deprecations = true
Thread.abort_on_exception = true

producers, replicas = %w[PRODUCERS AWAITED_REPLICAS].map { |name| Integer(ENV.fetch(name)) }
Sidekiq.redis = { url: ENV.fetch('REDIS_URL'), size: producers }
numbers = Queue.new

producers.times do
  Thread.new do
    # The push uses the connection that its thread holds, which is the one that WAIT must use.
    Sidekiq.redis do |redis|
      loop do
        Sidekiq::Client.push('class' => 'Record', 'args' => [numbers.pop])
        redis.wait(replicas, 0) if replicas.positive?
      end
    end
  end
end
$stdin.each_line { |line| numbers << Integer(line) }
