package dynamo

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/machine/membership"
	"github.com/dynamo-kv/dynamo/internal/model/histogram"
)

const (
	maxHostBytes = 253       // the limit of DNS names
	maxBucket    = time.Hour // longer than any request
)

// Validate returns an error that lists all faults of the configuration, or nil. The error wraps
// ErrInvalidConfig.
func (c *Config) Validate() error {
	if c == nil {
		return invalidConfig([]error{errors.New("the Config is nil; start with DefaultConfig")})
	}
	f := faults(settings.Check(c))
	c.checkPairs(&f)
	f.check(!strings.ContainsRune(c.StoragePath, 0), "StoragePath is %q; a path cannot have NUL characters", c.StoragePath)
	f.check(!strings.ContainsRune(c.EncryptionKeyFile, 0), "EncryptionKeyFile is %q; a path cannot have NUL characters", c.EncryptionKeyFile)
	f.check(!strings.ContainsRune(c.Users, 0), "Users is %q; a path cannot have NUL characters", c.Users)
	f.check(!strings.ContainsRune(c.SecretFile, 0), "SecretFile is %q; a path cannot have NUL characters", c.SecretFile)
	f.check(len(c.Seeds) <= membership.MaxSeeds, "Seeds has %d addresses; it must have at most %d, and two or three are enough", len(c.Seeds), membership.MaxSeeds)
	f.check(c.Expect == 0 || len(c.Seeds) > 0, "Expect is %d, but Seeds is empty; give all new nodes the same addresses to join, or one name that leads to any of them", c.Expect)
	if f.lacksPassword("Seeds", strings.Join(c.Seeds, ",")) { // a comma in a password has divided the list
		for _, seed := range trimmed(c.Seeds) {
			f.address("Seeds", seed, false)
		}
	}
	if c.RedisAddr != "" {
		f.listener("RedisAddr", c.RedisAddr)
	}
	if c.RedisAdvertiseAddr != "" {
		f.address("RedisAdvertiseAddr", c.RedisAdvertiseAddr, false)
	}
	if c.MonitorAddr != "" {
		f.listener("MonitorAddr", c.MonitorAddr)
	}
	if c.AdvertiseAddr != "" {
		f.address("AdvertiseAddr", c.AdvertiseAddr, true)
	}
	if c.AdvertiseIP != "" {
		ip, err := netip.ParseAddr(c.AdvertiseIP)
		f.check(err == nil && !ip.IsUnspecified() && ip.Zone() == "", "AdvertiseIP is %q; it must be an IP address without a port, such as 10.0.0.1", c.AdvertiseIP)
	}
	c.checkSentinel(&f)
	c.checkOrigins(&f)
	c.checkHosts(&f)
	c.checkBuckets(&f)
	c.checkEndpoint(&f)
	c.checkTLS(&f)
	c.checkSecret(&f)
	return invalidConfig(f)
}

// ValidateFor is Validate for a node with this ID and listening address. It finds all faults that [NewNode] finds,
// except those in files.
func (c *Config) ValidateFor(id, listenAddr string) error {
	if c == nil {
		return c.Validate()
	}
	_, err := checkNode(id, listenAddr, c)
	return err
}

// trimmed returns a copy of a list without spaces around its items, as they remain from splitting "a, b".
func trimmed(list []string) []string {
	list = slices.Clone(list)
	for i := range list {
		list[i] = strings.TrimSpace(list[i])
	}
	return list
}

// checkTLS checks the settings for TLS, but does not read the files.
func (c *Config) checkTLS(f *faults) {
	if c.SecretFile != "" {
		return // checkSecret refuses certificates
	}
	f.check((c.TLSCert == "") == (c.TLSKey == ""), "TLSCert and TLSKey must be used together; set both")
	f.check(c.TLSCA == "" || c.TLSCert != "" || c.TLSKey != "", "TLSCA is set, but a node with TLS also needs a certificate; set TLSCert and TLSKey")
	f.check(!c.TLSOptional || c.TLSCert != "" || c.TLS != nil, "TLSOptional is set without TLS; set TLSCert, TLSKey and TLSCA")
	if c.TLS == nil {
		f.check(!c.NodeCertificates || c.TLSCA != "", "NodeCertificates needs the authorities of the nodes; set TLSCert, TLSKey and TLSCA")
		return
	}
	f.check(c.TLSCert == "" && c.TLSKey == "" && c.TLSCA == "", "both TLS and certificate file names are set; use only one of them")
	f.check(len(c.TLS.Certificates) > 0 || c.TLS.GetCertificate != nil, "TLS has no certificate; a node needs one as a server")
	f.check(c.TLS.ServerName == "", "TLS has the ServerName %q; it must be empty, because each node's certificate is for the host of its address", c.TLS.ServerName)
	f.check(!c.NodeCertificates || c.TLS.ClientAuth >= tls.VerifyClientCertIfGiven || c.TLS.GetConfigForClient != nil,
		"NodeCertificates needs a TLS configuration that checks client certificates; set its ClientAuth and ClientCAs")
}

// checkPairs checks the limits that depend on another field.
func (c *Config) checkPairs(f *faults) {
	atMost(f, "R", c.R, "N", c.N)
	atMost(f, "W", c.W, "N", c.N)
	atMost(f, "MinR", c.MinR, "R", c.R)
	atMost(f, "MinW", c.MinW, "W", c.W)
	atMost(f, "PeerTimeout", c.PeerTimeout, "RequestTimeout", c.RequestTimeout)
	atMost(f, "Admission.MinSlots", c.Admission.MinSlots, "Admission.MaxSlots", c.Admission.MaxSlots)
	atMost(f, "Room.FullBytes", c.Room.FullBytes, "Room.LowBytes", c.Room.LowBytes)
	atMost(f, "Room.FullShare", c.Room.FullShare, "Room.LowShare", c.Room.LowShare)
	atMost(f, "CircuitBreaker.SuccessThreshold", c.CircuitBreaker.SuccessThreshold, "CircuitBreaker.HalfOpenMaxRequests", c.CircuitBreaker.HalfOpenMaxRequests)
	atMost(f, "Retry.InitialDelay", c.Retry.InitialDelay, "Retry.MaxDelay", c.Retry.MaxDelay)

	f.check(c.SuspectPhi > 0 && c.SuspectPhi < c.DeadPhi, "SuspectPhi is %v; it must be above 0 and below DeadPhi, which is %v", c.SuspectPhi, c.DeadPhi)
	f.check(c.Room.LowShare < 1, "Room.LowShare is %v; it must be below 1", c.Room.LowShare)
	a := &c.Admission
	f.check(a.BytesPerSecond == 0 || a.BytesPerSecond/settings.MinSlotBytes >= int64(a.MaxSlots),
		"Admission.BytesPerSecond is %d; it must be at least %d for each of Admission.MaxSlots, which is %d", a.BytesPerSecond, settings.MinSlotBytes, a.MaxSlots)
}

// checkOrigins checks that each origin is written as a browser sends it. Another one would never match.
func (c *Config) checkOrigins(f *faults) {
	for _, origin := range c.CORSOrigins {
		u, err := url.Parse(origin)
		f.check(err == nil && u.Hostname() != "" && origin == strings.ToLower(u.Scheme+"://"+u.Host) &&
			!strings.ContainsFunc(origin, func(r rune) bool { return r == '*' || r > unicode.MaxASCII }) &&
			!strings.HasSuffix(origin, ":") && !slices.Contains([]string{"http:80", "https:443"}, u.Scheme+":"+u.Port()),
			"CORSOrigins has %q; an origin must be like https://shop.example or http://localhost:3000: "+
				"in lower-case ASCII, and without a path, a wildcard or the default port", origin)
	}
}

// checkSentinel checks the Sentinel port, and that the aliases fit into Sentinel's events and into INFO.
func (c *Config) checkSentinel(f *faults) {
	if c.SentinelAddr != "" {
		f.listener("SentinelAddr", c.SentinelAddr)
	}
	name := regexp.MustCompile(`^[A-Za-z0-9._-]{1,128}$`)
	for _, alias := range trimmed(c.SentinelAliases) {
		f.check(name.MatchString(alias), "SentinelAliases has %q; a master name must have 1 to 128 letters, digits, dots, hyphens or underscores", alias)
	}
}

// checkHosts checks that each of AllowedHosts is a name that a browser can send.
func (c *Config) checkHosts(f *faults) {
	name := regexp.MustCompile(`^(\*\.)?[\w-]+(\.[\w-]+)*\.?$`)
	for _, host := range trimmed(c.AllowedHosts) {
		f.check(name.MatchString(host), "AllowedHosts has %q; a host name must be like db.example or *.db.example: "+
			"in ASCII, and without a scheme, a port or a path", host)
	}
}

func (c *Config) checkBuckets(f *faults) {
	buckets := c.Metrics.Buckets
	f.check(len(buckets) >= 1 && len(buckets) <= histogram.MaxBounds,
		"Metrics.Buckets has %d bounds; it must have between 1 and %d", len(buckets), histogram.MaxBounds)
	for i, b := range buckets {
		f.check(b > 0 && b <= maxBucket, "Metrics.Buckets has %v; bounds must be above 0s and at most %v", b, maxBucket)
		f.check(i == 0 || b > buckets[i-1], "Metrics.Buckets has %v after %v; bounds must ascend", b, buckets[max(0, i-1)])
	}
}

func (c *Config) checkEndpoint(f *faults) {
	endpoint := c.Tracing.Endpoint
	if endpoint == "" {
		return
	}
	u, err := url.Parse(endpoint)
	f.check(err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && u.Port() != "" &&
		endpoint == u.Scheme+"://"+u.Host, // a path or query would be ignored
		"Tracing.Endpoint is %q; it must be http://host:port or https://host:port, or empty", endpoint)
}

// invalidConfig returns an error with the faults, or nil if there are none.
func invalidConfig(faults []error) error {
	if len(faults) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrInvalidConfig, errors.Join(faults...))
}

// faults collects errors.
type faults []error

// check adds an error unless ok is true.
func (f *faults) check(ok bool, format string, args ...any) {
	if !ok {
		*f = append(*f, fmt.Errorf(format, args...))
	}
}

// atMost adds an error if the value of a field is above that of another one.
func atMost[T cmp.Ordered](f *faults, field string, value T, other string, limit T) {
	f.check(value <= limit, "%s is %v; it must be at most %s, which is %v", field, value, other, limit)
}

// lacksPassword checks that an address has no user name or password, and reports whether other errors may show it.
func (f *faults) lacksPassword(field, addr string) bool {
	ok := !credentials.InAddress(addr)
	f.check(ok, "%s has a user name or password; an address must be host:port, such as 10.0.0.1:7171", field)
	return ok
}

// address checks an address at which other nodes reach a node.
func (f *faults) address(field, addr string, zeroPort bool) {
	if !f.lacksPassword(field, addr) {
		return
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		f.check(false, "%s has %q; an address must be host:port, such as 10.0.0.1:7171", field, addr)
		return
	}
	n, err := strconv.ParseUint(port, 10, 16)
	f.check(err == nil && (n > 0 || zeroPort), "%s has %q; the port must be between 1 and 65535", field, addr)
	f.check(len(host) <= maxHostBytes, "%s has a host of %d bytes; it must have at most %d", field, len(host), maxHostBytes)
	f.check(!strings.ContainsFunc(host, isForeignToHosts), "%s has %q; a host cannot have spaces or any of %s", field, addr, foreignToHosts)
	f.check(!unspecified(host), "%s has %q; the host must be a name or an IP address at which other nodes reach the node", field, addr)
}

// foreignToHosts are characters of lists, URLs and shells. A host with one of them is never found.
const foreignToHosts = `,;/@"'$`

func isForeignToHosts(r rune) bool {
	return unicode.IsSpace(r) || !unicode.IsGraphic(r) || strings.ContainsRune(foreignToHosts, r)
}

// listener checks an address to listen on, and returns its host.
func (f *faults) listener(field, addr string) (host string) {
	if !f.lacksPassword(field, addr) {
		return ""
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		f.check(false, "%s is %q; it must be host:port, such as 127.0.0.1:7171", field, addr)
		return ""
	}
	_, err = strconv.ParseUint(port, 10, 16)
	f.check(err == nil, "%s is %q; its port must be between 0 and 65535", field, addr)
	return host
}

// unspecified reports whether a host stands for all interfaces.
func unspecified(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}
