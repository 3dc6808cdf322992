# Tries the cache store of Rails, the rate limiter Rack::Attack, and the session store redis-rack.

require "logger"
require "active_support"
require "active_support/cache"
require "active_support/core_ext/numeric/time"
require "rack"
require "rack/attack"
require "rack/session/redis"

def check(want, got)
  raise "got #{got.inspect}, want #{want.inspect}" unless want == got
end

def together(items)
  items.map { |item| Thread.new { yield item } }.map(&:value)
end

url = ARGV[0]
db = Redis.new(url: url)

# Rails ignores a command that takes more than a second, as it can on a busy machine.
def rails_cache(url, **options)
  ActiveSupport::Cache::RedisCacheStore.new(url: url, read_timeout: 60, **options)
end

cache = rails_cache(url, namespace: "app")
check "hello", cache.fetch("greeting", expires_in: 60) { "hello" }
check "hello", cache.fetch("greeting") { "other" }
cache.write_multi({ "a" => 1, "b" => 2 })
check({ "a" => 1, "b" => 2 }, cache.read_multi("a", "b", "absent"))
check [1, 2, 3], Array.new(3) { cache.increment("requests", 1, expires_in: 60) }
check true, db.ttl("app:requests").between?(1, 60)
cache.clear
check nil, cache.read("greeting")

# Without a namespace, clear sends FLUSHDB.
nodes = ARGV.map { |node| rails_cache(node) }
check 1, together(nodes * 4) { |node| node.write("once", 1, unless_exist: true) }.count(true)
check (1..12).to_a, together(nodes * 4) { |node| node.increment("ids", 1, expires_in: 60) }.sort
nodes[0].clear
check nil, nodes[1].read("once")

Rack::Attack.cache.store = cache
Rack::Attack.throttle("by address", limit: 3, period: 2**31, &:ip) # so that no period ends during the test
limited = Rack::MockRequest.new(Rack::Attack.new(->(_) { [200, {}, []] }))
check({ 200 => 3, 429 => 9 }, together(1..12) { limited.get("/", "REMOTE_ADDR" => "192.0.2.1").status }.tally)

visit = ->(env) { [200, {}, [(env["rack.session"]["visits"] = env["rack.session"]["visits"].to_i + 1).to_s]] }
together(ARGV.permutation(2)) do |here, there|
  site = Rack::MockRequest.new(Rack::Session::Redis.new(visit, redis_server: here))
  cookie = site.get("/").headers["Set-Cookie"].split(";").first
  check "2", site.get("/", "HTTP_COOKIE" => cookie).body
  renewing = Rack::MockRequest.new(Rack::Session::Redis.new(visit, redis_server: there, renew: true)) # as at a login
  renewed = renewing.get("/", "HTTP_COOKIE" => cookie).headers["Set-Cookie"].split(";").first
  check %w[4 1], [renewed, cookie].map { |c| site.get("/", "HTTP_COOKIE" => c).body }
end
