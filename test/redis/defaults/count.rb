# Counts through Sentinel with default options until it is killed. See defaults_clients_test.go.
require "redis"

$stdout.sync = true
nodes = ARGV.map { |addr| addr.split(":") }.map { |host, port| { host: host, port: port.to_i } }
db = Redis.new(url: "redis://mymaster", sentinels: nodes)
loop do
  begin
    puts "redis-rb = #{db.incr("redis-rb")}"
  rescue Redis::BaseError => error
    puts "redis-rb ! #{error}"
  end
  sleep 0.05
end
