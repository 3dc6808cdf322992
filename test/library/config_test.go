//go:build long || race || simbugs

package library

import (
	"crypto/tls"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
)

func TestDefaultConfigIsValid(t *testing.T) {
	t.Parallel()
	if err := dynamo.DefaultConfig().Validate(); err != nil {
		t.Errorf("the default configuration is refused: %v", err)
	}
	if _, err := dynamo.NewNode("n1", "127.0.0.1:0", nil); err != nil {
		t.Errorf("a nil configuration is refused: %v", err)
	}
}

func TestValidateFindsEachFault(t *testing.T) {
	t.Parallel()
	tests := []struct {
		field  string
		change func(*dynamo.Config)
		says   []string // the value and what is allowed
	}{
		{"N", func(c *dynamo.Config) { c.N, c.R, c.W = 0, 0, 0 }, []string{"N is 0", "between 1 and 16"}},
		{"N", func(c *dynamo.Config) { c.N = 17 }, []string{"N is 17", "between 1 and 16"}},
		{"R", func(c *dynamo.Config) { c.R = 4 }, []string{"R is 4", "which is 3"}},
		{"R", func(c *dynamo.Config) { c.R = 0 }, []string{"R is 0"}},
		{"W", func(c *dynamo.Config) { c.W = -1 }, []string{"W is -1", "at least 1"}},
		{"MinR", func(c *dynamo.Config) { c.MinR = 3 }, []string{"MinR is 3", "at most R, which is 2"}},
		{"MinR", func(c *dynamo.Config) { c.MinR = -1 }, []string{"MinR is -1", "at least 0"}},
		{"MinW", func(c *dynamo.Config) { c.MinW = 3 }, []string{"MinW is 3", "at most W, which is 2"}},
		{"MinW", func(c *dynamo.Config) { c.MinW = -1 }, []string{"MinW is -1", "at least 0"}},
		{"Quorum", func(c *dynamo.Config) { c.Quorum = "loose" }, []string{`"loose"`, "sloppy, strict or each"}},
		{"MaxHintBytes", func(c *dynamo.Config) { c.MaxHintBytes = 0 }, []string{"MaxHintBytes is 0", "1048576"}},
		{"Partitions", func(c *dynamo.Config) { c.Partitions = 1000 }, []string{"Partitions is 1000", "65536"}},
		{"Partitions", func(c *dynamo.Config) { c.Partitions = 1 << 17 }, []string{"131072", "65536"}},
		{"Partitions", func(c *dynamo.Config) { c.Partitions = 0 }, []string{"Partitions is 0"}},
		{"Shards", func(c *dynamo.Config) { c.Shards = -1 }, []string{"Shards is -1", "between 1 and 4095"}},
		{"Shards", func(c *dynamo.Config) { c.Shards = 4096 }, []string{"Shards is 4096"}},
		{"StorageEngine", func(c *dynamo.Config) { c.StorageEngine = "rocks" }, []string{`"rocks"`, "pebble, lss, bolt, badger or memory"}},
		{"StoragePath", func(c *dynamo.Config) { c.StoragePath = "a\x00b" }, []string{"NUL"}},
		{"EncryptionKeyFile", func(c *dynamo.Config) { c.EncryptionKeyFile = "a\x00b" }, []string{"NUL"}},
		{"Users", func(c *dynamo.Config) { c.Users = "a\x00b" }, []string{"NUL"}},
		{"RecordCacheBytes", func(c *dynamo.Config) { c.RecordCacheBytes = 5 }, []string{"RecordCacheBytes is 5", "0", "1048576"}},
		{"CacheBytes", func(c *dynamo.Config) { c.CacheBytes = 10 }, []string{"CacheBytes is 10", "1048576"}},
		{"CacheBytes", func(c *dynamo.Config) { c.CacheBytes = 1 << 62 }, []string{"CacheBytes is 4611686018427387904", "1099511627776"}},
		{"ScrubInterval", func(c *dynamo.Config) { c.ScrubInterval = time.Second }, []string{"ScrubInterval is 1s", "or 0 (off)", "between 1m and 8760h"}},
		{"ScrubInterval", func(c *dynamo.Config) { c.ScrubInterval = -1 }, []string{"ScrubInterval is -1ns"}},
		{"ScrubInterval", func(c *dynamo.Config) { c.ScrubInterval = 8761 * time.Hour }, []string{"ScrubInterval is 8761h"}},
		{"MaxMemoryBytes", func(c *dynamo.Config) { c.MaxMemoryBytes = -1 }, []string{"MaxMemoryBytes is -1", "1048576"}},
		{"MaxMemoryBytes", func(c *dynamo.Config) { c.MaxMemoryBytes = 1000 }, []string{"MaxMemoryBytes is 1000"}},
		{"RequestMemoryBytes", func(c *dynamo.Config) { c.RequestMemoryBytes = 1000 }, []string{"RequestMemoryBytes is 1000", "16777216"}},
		{"Room.LowBytes", func(c *dynamo.Config) { c.Room.LowBytes = 1 }, []string{"Room.FullBytes is 2147483648", "Room.LowBytes, which is 1"}},
		{"Room.LowShare", func(c *dynamo.Config) { c.Room.LowShare = 1 }, []string{"Room.LowShare is 1", "below 1"}},
		{"Room.LowShare", func(c *dynamo.Config) { c.Room.LowShare = math.NaN() }, []string{"NaN"}},
		{"Room.FullBytes", func(c *dynamo.Config) { c.Room.FullBytes = -1 }, []string{"Room.FullBytes is -1"}},
		{"Room.FullShare", func(c *dynamo.Config) { c.Room.FullShare = 0.5 }, []string{"Room.FullShare is 0.5", "which is 0.15"}},
		{"Room.FullShare", func(c *dynamo.Config) { c.Room.FullShare = -1 }, []string{"Room.FullShare is -1"}},
		{"Sync", func(c *dynamo.Config) { c.Sync = "never" }, []string{`"never"`, "always or interval"}},
		{"RequestTimeout", func(c *dynamo.Config) { c.RequestTimeout = 2 * time.Minute }, []string{"2m0s", "between 1ms and 1m"}},
		{"PeerTimeout", func(c *dynamo.Config) { c.PeerTimeout = 3 * time.Second }, []string{"3s", "which is 2s"}},
		{"PeerTimeout", func(c *dynamo.Config) { c.PeerTimeout = 0 }, []string{"PeerTimeout is 0s", "1ms"}},
		{"MaxValueBytes", func(c *dynamo.Config) { c.MaxValueBytes = 1 << 30 }, []string{"1073741824", "between 1 and 16777216"}},
		{"MaxConnections", func(c *dynamo.Config) { c.MaxConnections = -1 }, []string{"MaxConnections is -1", "between 1 and 100000"}},
		{"IdleTimeout", func(c *dynamo.Config) { c.IdleTimeout = time.Millisecond }, []string{"IdleTimeout is 1ms", "or 0 (11m)", "between 1s and 24h"}},
		{"IdleTimeout", func(c *dynamo.Config) { c.IdleTimeout = 25 * time.Hour }, []string{"25h0m0s"}},
		{"StopDelay", func(c *dynamo.Config) { c.StopDelay = -1 }, []string{"StopDelay is -1ns", "between 0s and 5m"}},
		{"StopDelay", func(c *dynamo.Config) { c.StopDelay = time.Hour }, []string{"1h0m0s"}},
		{"Transport", func(c *dynamo.Config) { c.Transport = "udp" }, []string{`"udp"`, "grpc or http"}},
		{"Seeds", func(c *dynamo.Config) { c.Seeds = []string{"host"} }, []string{`"host"`, "host:port"}},
		{"Seeds", func(c *dynamo.Config) { c.Seeds = []string{"host:0"} }, []string{`"host:0"`, "between 1 and 65535"}},
		{"Seeds", func(c *dynamo.Config) { c.Seeds = []string{"host:http"} }, []string{`"host:http"`, "between 1 and 65535"}},
		{"Seeds", func(c *dynamo.Config) { c.Seeds = []string{"0.0.0.0:1"} }, []string{`"0.0.0.0:1"`, "at which other nodes reach"}},
		{"Seeds", func(c *dynamo.Config) { c.Seeds = make([]string, 257) }, []string{"257", "at most 256"}},
		{"AdvertiseIP", func(c *dynamo.Config) { c.AdvertiseIP = "10.0.0.1:7171" }, []string{`"10.0.0.1:7171"`, "without a port"}},
		{"AdvertiseAddr", func(c *dynamo.Config) { c.AdvertiseAddr = "[::]:7171" }, []string{`"[::]:7171"`, "at which other nodes reach"}},
		{"AdvertiseAddr", func(c *dynamo.Config) { c.AdvertiseAddr = strings.Repeat("h", 254) + ":7171" }, []string{"254 bytes", "at most 253"}},
		{"Expect", func(c *dynamo.Config) { c.Expect = 1 }, []string{"Expect is 1", "between 2 and 1024"}},
		{"RedisAddr", func(c *dynamo.Config) { c.RedisAddr = "6379" }, []string{`"6379"`, "host:port"}},
		{"SentinelAddr", func(c *dynamo.Config) { c.SentinelAddr = "26379" }, []string{`"26379"`, "host:port"}},
		{"SentinelAliases", func(c *dynamo.Config) { c.SentinelAliases = []string{"my cache"} }, []string{`"my cache"`, "letters"}},
		{"RedisAdvertiseAddr", func(c *dynamo.Config) { c.RedisAdvertiseAddr = ":6379" }, []string{`":6379"`, "the host must be"}},
		{"MonitorAddr", func(c *dynamo.Config) { c.MonitorAddr = "9090" }, []string{`"9090"`, "host:port"}},
		{"MonitorAddr", func(c *dynamo.Config) { c.MonitorAddr = ":http" }, []string{`":http"`, "between 0 and 65535"}},
		{"Zone", func(c *dynamo.Config) { c.Zone = strings.Repeat("z", 65) }, []string{"64 bytes"}},
		{"Zone", func(c *dynamo.Config) { c.Zone = "\xff" }, []string{"UTF-8"}},
		{"RedisConditions", func(c *dynamo.Config) { c.RedisConditions = "on" }, []string{"local"}},
		{"RedisDatabase0", func(c *dynamo.Config) { c.RedisDatabase0 = 17 }, []string{"RedisDatabase0 is 17", "between 1 and 15"}},
		{"RedisUnordered", func(c *dynamo.Config) { c.RedisUnordered = "0-17" }, []string{"between 0 and 15"}},
		{"CacheLimit", func(c *dynamo.Config) { c.CacheLimit = "1=1GiB" }, []string{"0 and 2 to 15"}},
		{"MoveFrom", func(c *dynamo.Config) { c.MoveFrom = strings.Repeat("d", 65) }, []string{"64 bytes"}},
		{"Datacentre", func(c *dynamo.Config) { c.Datacentre = strings.Repeat("d", 65) }, []string{"64 bytes"}},
		{"Datacentre", func(c *dynamo.Config) { c.Datacentre = "\xff" }, []string{"UTF-8"}},
		{"Tracing.SampleRatio", func(c *dynamo.Config) { c.Tracing.SampleRatio = 1.5 }, []string{"Tracing.SampleRatio is 1.5", "between 0 and 1"}},
		{"Tracing.SampleRatio", func(c *dynamo.Config) { c.Tracing.SampleRatio = math.NaN() }, []string{"NaN"}},
		{"Tracing.Endpoint", func(c *dynamo.Config) { c.Tracing.Endpoint = "127.0.0.1:4317" }, []string{`"127.0.0.1:4317"`, "http://host:port"}},
		{"Tracing.Endpoint", func(c *dynamo.Config) { c.Tracing.Endpoint = "ftp://collector:1" }, []string{`"ftp://collector:1"`}},
		{"Tracing.Endpoint", func(c *dynamo.Config) { c.Tracing.Endpoint = "http://" }, []string{`"http://"`}},
		{"Tracing.Endpoint", func(c *dynamo.Config) { c.Tracing.Endpoint = "http://collector:4317/v1" }, []string{"/v1"}},
		{"Tracing.Endpoint", func(c *dynamo.Config) { c.Tracing.Endpoint = "http://collector" }, []string{`"http://collector"`, "http://host:port"}},
		{"Tracing.Endpoint", func(c *dynamo.Config) { c.Tracing.Endpoint = "http://collector:4317?a=b" }, []string{"a=b"}},
		{"AllowedHosts", func(c *dynamo.Config) { c.AllowedHosts = []string{"db.example:7171"} }, []string{`"db.example:7171"`, "port"}},
		{"CORSOrigins", func(c *dynamo.Config) { c.CORSOrigins = []string{"*"} }, []string{`"*"`, "wildcard"}},
		{"TLSCert", func(c *dynamo.Config) { c.TLSCert = "n1.pem" }, []string{"TLSCert and TLSKey", "set both"}},
		{"TLSKey", func(c *dynamo.Config) { c.TLSKey = "n1-key.pem" }, []string{"TLSCert and TLSKey", "set both"}},
		{"TLSCA", func(c *dynamo.Config) { c.TLSCA = "ca.pem" }, []string{"TLSCA is set", "needs a certificate"}},
		{"TLSOptional", func(c *dynamo.Config) { c.TLSOptional = true }, []string{"without TLS"}},
		{"NodeCertificates", func(c *dynamo.Config) { c.NodeCertificates = true }, []string{"set TLSCert, TLSKey and TLSCA"}},
		{"NodeCertificates", func(c *dynamo.Config) {
			c.NodeCertificates, c.TLS = true, &tls.Config{Certificates: make([]tls.Certificate, 1)}
		}, []string{"ClientAuth"}},
		{"TLS", func(c *dynamo.Config) {
			c.TLSCert, c.TLSKey, c.TLS = "n1.pem", "n1-key.pem", &tls.Config{Certificates: make([]tls.Certificate, 1)}
		}, []string{"only one of them"}},
		{"TLS", func(c *dynamo.Config) { c.TLS = &tls.Config{MinVersion: tls.VersionTLS13} }, []string{"no certificate"}},
		{"TLS", func(c *dynamo.Config) { c.TLS = &tls.Config{MinVersion: tls.VersionTLS13, ServerName: "db"} }, []string{`"db"`, "must be empty"}},
		{"Weight", func(c *dynamo.Config) { c.Weight = 0 }, []string{"Weight is 0", "between 1 and 65536"}},
		{"GossipInterval", func(c *dynamo.Config) { c.GossipInterval = time.Millisecond }, []string{"1ms", "between 10ms and 1m"}},
		{"SuspectPhi", func(c *dynamo.Config) { c.SuspectPhi = 8 }, []string{"SuspectPhi is 8", "DeadPhi, which is 8"}},
		{"SuspectPhi", func(c *dynamo.Config) { c.SuspectPhi = math.NaN() }, []string{"SuspectPhi is NaN"}},
		{"DeadPhi", func(c *dynamo.Config) { c.DeadPhi = 1000 }, []string{"DeadPhi is 1000", "between 0 and 100"}},
		{"AntiEntropyInterval", func(c *dynamo.Config) { c.AntiEntropyInterval = -time.Second }, []string{"-1s", "or 0 (off)", "between 10ms and 24h"}},
		{"AntiEntropyInterval", func(c *dynamo.Config) { c.AntiEntropyInterval = time.Millisecond }, []string{"1ms"}},
		{"AntiEntropyInterval", func(c *dynamo.Config) { c.AntiEntropyInterval = 25 * time.Hour }, []string{"25h0m0s"}},
		{"LayoutDelay", func(c *dynamo.Config) { c.LayoutDelay = -1 }, []string{"-1ns", "between 0s and 1h"}},
		{"TombstoneTTL", func(c *dynamo.Config) { c.TombstoneTTL = 7*time.Minute - 1 }, []string{"6m59.999999999s", "between 7m and"}},
		{"TombstoneTTL", func(c *dynamo.Config) { c.TombstoneTTL = 1 << 62 }, []string{"8760h"}},
		{"TombstoneInterval", func(c *dynamo.Config) { c.TombstoneInterval = 0 }, []string{"between 1s and 24h"}},
		{"CircuitBreaker.FailureThreshold", func(c *dynamo.Config) { c.CircuitBreaker.FailureThreshold = 0 }, []string{" is 0", "between 1 and 1000"}},
		{"CircuitBreaker.ResetTimeout", func(c *dynamo.Config) { c.CircuitBreaker.ResetTimeout = time.Millisecond }, []string{"1ms", "between 100ms and 1h"}},
		{"CircuitBreaker.HalfOpenMaxRequests", func(c *dynamo.Config) { c.CircuitBreaker.HalfOpenMaxRequests = 101 }, []string{"101", "between 1 and 100"}},
		{"CircuitBreaker.SuccessThreshold", func(c *dynamo.Config) { c.CircuitBreaker.SuccessThreshold = 4 }, []string{" is 4", "which is 3"}},
		{"Retry.MaxRetries", func(c *dynamo.Config) { c.Retry.MaxRetries = -1 }, []string{"-1", "between 0 and 10"}},
		{"Retry.InitialDelay", func(c *dynamo.Config) { c.Retry.InitialDelay = 6 * time.Second }, []string{"6s", "which is 5s"}},
		{"Retry.Multiplier", func(c *dynamo.Config) { c.Retry.Multiplier = 0.5 }, []string{"0.5", "between 1 and 10"}},
		{"Retry.Multiplier", func(c *dynamo.Config) { c.Retry.Multiplier = math.NaN() }, []string{"NaN"}},
		{"Retry.Jitter", func(c *dynamo.Config) { c.Retry.Jitter = 1.5 }, []string{"1.5", "between 0 and 1"}},
		{"Retry.MaxDelay", func(c *dynamo.Config) { c.Retry.MaxDelay = time.Hour }, []string{"1h0m0s", "between 1ms and 1m"}},
		{"CoordinatorSelection.Window", func(c *dynamo.Config) { c.CoordinatorSelection.Window = 1 }, []string{" is 1", "between 10 and 1000"}},
		{"CoordinatorSelection.MaxAge", func(c *dynamo.Config) { c.CoordinatorSelection.MaxAge = 0 }, []string{"0s", "between 1s and 24h"}},
		{"CoordinatorSelection.ProbeShare", func(c *dynamo.Config) { c.CoordinatorSelection.ProbeShare = -0.1 }, []string{"-0.1", "between 0 and 1"}},
		{"Read.Fanout", func(c *dynamo.Config) { c.Read.Fanout = "some" }, []string{`"some"`, "quorum or all"}},
		{"Metrics.Buckets", func(c *dynamo.Config) { c.Metrics.Buckets = nil }, []string{"0 bounds", "between 1 and 64"}},
		{"Metrics.Buckets", func(c *dynamo.Config) { c.Metrics.Buckets = make([]time.Duration, 65) }, []string{"65 bounds", "between 1 and 64"}},
		{"Metrics.Buckets", func(c *dynamo.Config) { c.Metrics.Buckets = []time.Duration{0} }, []string{"0s", "1h0m0s"}},
		{"Metrics.Buckets", func(c *dynamo.Config) { c.Metrics.Buckets = []time.Duration{2 * time.Hour} }, []string{"2h0m0s", "1h0m0s"}},
		{"Metrics.Buckets", func(c *dynamo.Config) { c.Metrics.Buckets = []time.Duration{2, 1} }, []string{"1ns after 2ns", "must ascend"}},
		{"Metrics.Buckets", func(c *dynamo.Config) { c.Metrics.Buckets = []time.Duration{1, 1} }, []string{"1ns after 1ns", "must ascend"}},
	}
	tests = append(tests, []struct {
		field  string
		change func(*dynamo.Config)
		says   []string
	}{
		{"Admission.LatencyThreshold", func(c *dynamo.Config) { c.Admission.LatencyThreshold = 0 }, []string{"is 0s", "between 1ms and 1m"}},
		{"Admission.LatencyThreshold", func(c *dynamo.Config) { c.Admission.LatencyThreshold = time.Hour }, []string{"1h0m0s"}},
		{"Admission.MinSlots", func(c *dynamo.Config) { c.Admission.MinSlots = 0 }, []string{"MinSlots is 0", "at least 1"}},
		{"Admission.MinSlots", func(c *dynamo.Config) { c.Admission.MinSlots = 11 }, []string{"MinSlots is 11", "which is 10"}},
		{"Admission.MaxSlots", func(c *dynamo.Config) { c.Admission.MaxSlots = 0 }, []string{"MaxSlots is 0", "between 1 and 1024"}},
		{"Admission.MaxSlots", func(c *dynamo.Config) { c.Admission.MaxSlots = 2000 }, []string{"MaxSlots is 2000"}},
		{"Admission.Window", func(c *dynamo.Config) { c.Admission.Window = 9 }, []string{"Window is 9", "between 10 and 100000"}},
		{"Admission.TimeShare", func(c *dynamo.Config) { c.Admission.TimeShare = 20 }, []string{"is 20", "between 0.01 and 1"}},
		{"Admission.BytesPerSecond", func(c *dynamo.Config) { c.Admission.BytesPerSecond = 1 << 10 }, []string{"is 1024", "at least 65536"}},
	}...)
	checked := map[string]bool{}
	for _, test := range tests {
		checked[test.field] = true
		c := dynamo.DefaultConfig()
		test.change(c)
		err := c.Validate()
		if !errors.Is(err, dynamo.ErrInvalidConfig) {
			t.Errorf("%s: %v is not ErrInvalidConfig", test.field, err)
			continue
		}
		for _, want := range append(test.says, test.field) {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the error does not say %q: %v", test.field, want, err)
			}
		}
	}
	for _, s := range settings.All() {
		if _, ok := s.Default.(bool); !ok && !checked[s.Field] {
			t.Errorf("no test sets %s to an invalid value", s.Field)
		}
	}
}

func TestAllFaultsAtOnce(t *testing.T) {
	t.Parallel()
	_, err := dynamo.NewNode("n~1", ":7171", &dynamo.Config{})
	if !errors.Is(err, dynamo.ErrInvalidConfig) {
		t.Fatalf("%v is not ErrInvalidConfig", err)
	}
	for _, want := range []string{
		"n~1", "AdvertiseAddr", "N is 0", "R is 0", "W is 0", "Partitions is 0", "StorageEngine", "CacheBytes", "Sync",
		"RequestTimeout", "PeerTimeout", "MaxValueBytes", "Weight", "GossipInterval", "SuspectPhi", "DeadPhi",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("the error does not say %q:\n%v", want, err)
		}
	}
	if err := (*dynamo.Config)(nil).Validate(); !errors.Is(err, dynamo.ErrInvalidConfig) {
		t.Errorf("a nil Config: %v", err)
	}
}

func TestListeningAddresses(t *testing.T) {
	t.Parallel()
	tests := []struct {
		listen, advertise string
		ok                bool
	}{
		{"127.0.0.1:0", "", true},
		{"localhost:7171", "", true},
		{"[::1]:7171", "", true},
		{"0.0.0.0:7171", "", false},
		{"[::]:7171", "", false},
		{":7171", "", false},
		{":7171", "db1.example:7171", true},
		{"0.0.0.0:0", "127.0.0.1:0", true},
		{"127.0.0.1", "", false},
		{"127.0.0.1:x", "", false},
		{"127.0.0.1:70000", "", false},
		{"", "", false},
	}
	for _, test := range tests {
		c := dynamo.DefaultConfig()
		c.AdvertiseAddr = test.advertise
		_, err := dynamo.NewNode("n1", test.listen, c)
		if (err == nil) != test.ok || err != nil && !errors.Is(err, dynamo.ErrInvalidConfig) {
			t.Errorf("listening on %q as %q: %v", test.listen, test.advertise, err)
		}
	}
}

func TestConfigIsCopied(t *testing.T) {
	t.Parallel()
	c := dynamo.DefaultConfig()
	c.Seeds = []string{"127.0.0.1:1"}
	n, err := dynamo.NewNode("n1", "127.0.0.1:0", c)
	if err != nil {
		t.Fatal(err)
	}
	c.N, c.Seeds[0] = 7, "changed"
	if replicas, seeds := n.Status().Layout.Replicas, testaccess.Options(n).Seeds; replicas != 3 || seeds[0] != "127.0.0.1:1" {
		t.Errorf("the node uses what its caller changed later: N is %d, and the seeds are %q", replicas, seeds)
	}
}

// Spaces around seeds are ignored. Hosts that nobody can find are refused, because the node would wait for ever.
func TestSpacesInAddresses(t *testing.T) {
	t.Parallel()
	c := dynamo.DefaultConfig()
	c.Seeds = strings.Split("a:1, b:2\n", ",")
	n, err := dynamo.NewNode("n1", "127.0.0.1:0", c)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(testaccess.Options(n).Seeds, ","); got != "a:1,b:2" {
		t.Errorf("the seeds are %q", got)
	}
	for _, addr := range []string{"a b:1", "a,b:1", "'a:1", "$(POD_NAME).db:1", "a\u200b:1"} {
		c.Seeds, c.AdvertiseAddr = []string{addr}, addr
		if err := c.Validate(); err == nil || strings.Count(err.Error(), "a host cannot have") != 2 {
			t.Errorf("%q: %v", addr, err)
		}
	}
}

// An origin that no browser sends is refused.
func TestOrigins(t *testing.T) {
	t.Parallel()
	for origin, valid := range map[string]bool{
		"https://shop.example": true, "http://localhost:3000": true, "http://[::1]:8080": true, "capacitor://localhost": true,
		"*": false, "null": false, "": false, "shop.example": false, "https://shop.example/": false, "https://*.example": false,
		"https://Shop.example": false, "https://shop.example:443": false, "https://ann@shop.example": false, "https://zürich.example": false,
	} {
		c := dynamo.DefaultConfig()
		c.CORSOrigins = []string{origin}
		if err := c.Validate(); (err == nil) != valid {
			t.Errorf("%q: %v", origin, err)
		}
	}
}
