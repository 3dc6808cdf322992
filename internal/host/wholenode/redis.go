package wholenode

import (
	"cmp"
	"errors"
	"fmt"
	"net"

	"github.com/dynamo-kv/dynamo/internal/server/redis"
)

// redisAddrs has a host:port for each optional port for Redis clients, or "" if the node does not have that port.
type redisAddrs struct{ data, sentinel string }

// redisPorts has the listeners of these ports. Each may be nil.
type redisPorts struct{ data, sentinel net.Listener }

// openWithRedisPorts calls open, and opens the optional ports. If it returns an error, none of them is open.
func (s *Service) openWithRedisPorts(p *Parts, addrs redisAddrs, seeds []string) (ports redisPorts, err error) {
	if ports.data, p.forRedis.data, err = s.listenIfSet("the address for Redis clients", addrs.data); err != nil {
		return redisPorts{}, err
	}
	// The Sentinel port is only tried at first. While the storage opens, a client must be refused, so that it asks the next
	// sentinel instead of waiting here.
	trial, _, err := s.listenIfSet("the Sentinel port", addrs.sentinel)
	if err = errors.Join(err, closeIfOpen(trial)); err == nil {
		err = s.open(p, seeds)
	}
	if err != nil {
		return redisPorts{}, errors.Join(err, closeIfOpen(ports.data))
	}
	if ports.sentinel, p.forRedis.sentinel, err = s.listenIfSet("the Sentinel port", addrs.sentinel); err != nil {
		p.Fail(err) // the runtime already runs, so the node must stop in the usual way
	}
	return ports, nil
}

// listenIfSet returns a listener and its address, or nothing if addr is empty.
func (s *Service) listenIfSet(what, addr string) (net.Listener, string, error) {
	if addr == "" {
		return nil, "", nil
	}
	listener, err := s.listen(addr)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", what, err)
	}
	return listener, listener.Addr().String(), nil
}

func closeIfOpen(listener net.Listener) error {
	if listener == nil {
		return nil
	}
	return listener.Close()
}

// serveRedisPorts starts the servers of the optional ports. The mux takes over their listeners.
func (s *Service) serveRedisPorts(p *Parts, ports redisPorts) {
	if ports.data != nil {
		only := p.Mux.Add(s.withTLS(ports.data))
		p.run("Redis on its own address", func() error { return p.redis.Serve(only) })
		s.logger.Info("clients of Redis are served", "addr", p.forRedis.data)
	}
	if ports.sentinel != nil {
		only := p.Mux.Add(s.withTLS(ports.sentinel))
		p.run("the Sentinel port", func() error { return p.redis.ServeSentinel(only) })
		s.logger.Info("the Sentinel port is open", "addr", p.forRedis.sentinel)
	}
}

func (s *Service) sentinelOptions(p *Parts) redis.SentinelOptions {
	addrs := p.announced(&s.options)
	return redis.SentinelOptions{
		Gossip: p.Runtime, Addr: addrs.data, SentinelAddr: addrs.sentinel, Aliases: s.options.MasterAliases, Policy: s.Policy(), TLS: s.TLS,
	}
}

// announced returns the addresses that Sentinel gives to clients. That for data is "" if it is the node's main address.
func (p *Parts) announced(o *Options) redisAddrs {
	data := cmp.Or(o.RedisAdvertise, addrOfPort(o.RedisAddr, p.forRedis.data, p.addr))
	return redisAddrs{data: data, sentinel: addrOfPort(cmp.Or(o.RedisAdvertise, o.SentinelAddr), p.forRedis.sentinel, cmp.Or(data, p.addr))}
}

// addrOfPort joins the port of bound with the host of configured, or with that of fallback if configured stands for all interfaces.
// It returns "" if bound is empty. All three addresses were checked.
func addrOfPort(configured, bound, fallback string) string {
	if bound == "" {
		return ""
	}
	host, _, _ := net.SplitHostPort(configured)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host, _, _ = net.SplitHostPort(fallback)
	}
	_, port, _ := net.SplitHostPort(bound)
	return net.JoinHostPort(host, port)
}

// checkAnnouncedHosts warns if Sentinel clients will refuse the certificate. Otherwise that would show only at a failover.
func (s *Service) checkAnnouncedHosts(addrs redisAddrs) {
	for _, addr := range []string{addrs.data, addrs.sentinel} {
		if s.certs == nil || addr == "" {
			continue
		}
		if err := s.certs.CheckHost(addr); err != nil {
			s.logger.Warn("the certificate lacks the host that Sentinel announces, so Redis clients refuse it; add the host, or set --redis-advertise-addr",
				"addr", addr, "error", err)
		}
	}
}
