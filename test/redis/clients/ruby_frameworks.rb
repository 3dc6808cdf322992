# Tries the cache store of Rails, the rate limiter Rack::Attack, the session store redis-rack, and the job queue Sidekiq.

require "logger"
require "active_support"
require "active_support/cache"
require "active_support/core_ext/numeric/time"
require "rack"
require "rack/attack"
require "rack/session/redis"
require "sidekiq"

def check(want, got)
  raise "got #{got.inspect}, want #{want.inspect}" unless want == got
end

def refused(text)
  yield
rescue Redis::CommandError => e
  raise unless e.message.include?(text)
else
  raise "there was no error with #{text}"
end

url = ARGV[0]
db = Redis.new(url: url)

cache = ActiveSupport::Cache::RedisCacheStore.new(url: url, namespace: "app")
check "hello", cache.fetch("greeting", expires_in: 60) { "hello" }
check "hello", cache.fetch("greeting") { "other" }
cache.write_multi({ "a" => 1, "b" => 2 })
check({ "a" => 1, "b" => 2 }, cache.read_multi("a", "b", "absent"))
check [1, 2, 3], Array.new(3) { cache.increment("requests", 1, expires_in: 60) }
check true, db.ttl("app:requests").between?(1, 60)
cache.clear
check nil, cache.read("greeting")

# The store hides errors, so a write with a condition looks as if the key existed.
check false, cache.write("once", 1, unless_exist: true)
check nil, cache.read("once")

# Database 2 has conditions, and the FLUSHDB that clear sends without a namespace.
guarded = ActiveSupport::Cache::RedisCacheStore.new(url: "#{url}/2")
check [true, false], Array.new(2) { guarded.write("once", 1, unless_exist: true) }
guarded.clear
check nil, guarded.read("once")

Rack::Attack.cache.store = cache
Rack::Attack.throttle("by address", limit: 3, period: 2**31, &:ip) # so that no period ends during the test
limited = Rack::MockRequest.new(Rack::Attack.new(->(_) { [200, {}, []] }))
check [200, 200, 200, 429], Array.new(4) { limited.get("/", "REMOTE_ADDR" => "192.0.2.1").status }

visit = ->(env) { [200, {}, [(env["rack.session"]["visits"] = env["rack.session"]["visits"].to_i + 1).to_s]] }
site = Rack::MockRequest.new(Rack::Session::Redis.new(visit, redis_server: url))
cookie = site.get("/").headers["Set-Cookie"].split(";").first
check "2", site.get("/", "HTTP_COOKIE" => cookie).body
renewing = Rack::MockRequest.new(Rack::Session::Redis.new(visit, redis_server: url, renew: true)) # as at a login
renewed = renewing.get("/", "HTTP_COOKIE" => cookie).headers["Set-Cookie"].split(";").first
check %w[4 1], [renewed, cookie].map { |c| site.get("/", "HTTP_COOKIE" => c).body }

Sidekiq.redis = { url: url }
refused("LPUSH is not supported") { Sidekiq::Client.push("class" => "Greet", "args" => []) }
