package dynamo

import (
	"crypto/tls"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/settings"
)

// options returns the options of a node's service for a configuration.
func options(t *testing.T, c *Config) reflect.Value {
	t.Helper()
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	return reflect.ValueOf(c.serviceOptions("n1", "127.0.0.1:0"))
}

// Every field changes the options of the service, each one another option. The tests of other
// packages check what these do.
func TestEveryFieldIsUsed(t *testing.T) {
	base := func() *Config {
		c := DefaultConfig()
		c.Seeds = []string{"127.0.0.1:5"}                              // Expect needs them
		c.TLSCert, c.TLSKey, c.TLSCA = "cert.pem", "key.pem", "ca.pem" // so do the settings for TLS
		return c
	}
	// Some fields need other settings than the rest.
	prepare := map[string]func(*Config){
		"TLS":          func(c *Config) { c.TLSCert, c.TLSKey, c.TLSCA = "", "", "" }, // it replaces the files
		"SecretFile":   func(c *Config) { c.TLSCert, c.TLSKey, c.TLSCA = "", "", "" },
		"Insecure":     func(c *Config) { c.Users = "users.txt" },
		"PlainClients": func(c *Config) { c.Users, c.NodeCertificates = "users.txt", true },
	}
	users := map[string]string{}
	for _, s := range append(settings.All(), settings.Setting{Field: "TLS"}, settings.Setting{Field: "Logger"}) {
		c := base()
		if prepare[s.Field] != nil {
			prepare[s.Field](c)
		}
		usual := options(t, c.clone())
		change(t, s.Field, reflect.ValueOf(s.In(c)).Elem())
		changed := differences(usual, options(t, c), "")
		if len(changed) == 0 {
			t.Errorf("%s changes nothing", s.Field)
		}
		if len(changed) != 1 || strings.HasSuffix(s.Field, ".Enabled") {
			continue // several parts need it, or it turns off what other fields set
		}
		if other := users[changed[0]]; other != "" {
			t.Errorf("%s and %s both change %s", s.Field, other, changed[0])
		}
		users[changed[0]] = s.Field
	}
}

// change gives a field another valid value.
func change(t *testing.T, name string, v reflect.Value) {
	t.Helper()
	others := map[string]any{
		"N": 4, "R": 3, "W": 3, "Quorum": QuorumStrict, "Partitions": 512, "StorageEngine": "memory", "StoragePath": t.TempDir(), "EncryptionKeyFile": "k",
		"Admission.BytesPerSecond": int64(1 << 20), "RecordCacheBytes": int64(0), "MaxMemoryBytes": int64(1 << 20), "RequestMemoryBytes": int64(16 << 20), "Sync": SyncInterval, "Transport": TransportHTTP,
		"Seeds": []string{"127.0.0.1:1"}, "Expect": 3, "MonitorAddr": "127.0.0.1:4", "RedisAddr": "127.0.0.1:5", "RedisConditions": RedisConditionsLocal, "Users": "users.txt", "AdvertiseAddr": "127.0.0.1:2", "AdvertiseIP": "127.0.0.2", "Zone": "z", "Datacentre": "d", "MoveFrom": "e",
		"CacheLimit": "2=1GiB", "RedisUnordered": "2-15", "AllowedHosts": []string{"db.example"}, "CORSOrigins": []string{"https://shop.example"}, "Read.Fanout": FanoutAll, "Metrics.Buckets": []time.Duration{time.Second}, "Tracing.Endpoint": "http://127.0.0.1:3",
		"SecretFile": "dynamo.secret", "SentinelAddr": "127.0.0.1:7", "SentinelAliases": []string{"cache"},
		"RedisAdvertiseAddr": "127.0.0.1:6", "TLSCert": "other.pem", "TLSKey": "other-key.pem", "TLSCA": "other-ca.pem",
		"TLS": &tls.Config{Certificates: []tls.Certificate{{}}}, "Logger": slog.Default(),
	}
	if other, ok := others[name]; ok {
		v.Set(reflect.ValueOf(other))
		return
	}
	switch p := v.Addr().Interface().(type) {
	case *bool:
		*p = !*p
	case *int:
		*p++
	case *int64:
		*p++
	case *uint32:
		*p++
	case *float64:
		*p += 0.05
	case *time.Duration:
		*p += time.Second
	default:
		t.Fatalf("%s is of the type %v", name, v.Type())
	}
}

// differences returns the paths of the fields that differ. Functions are equal if both are nil or
// both are not.
func differences(a, b reflect.Value, path string) (paths []string) {
	if a.Kind() == reflect.Struct {
		for i := range a.NumField() {
			if field := a.Type().Field(i); field.IsExported() { // this package cannot set the others
				paths = append(paths, differences(a.Field(i), b.Field(i), path+"."+field.Name)...)
			}
		}
		return paths
	}
	same := a.Kind() == reflect.Func && a.IsNil() == b.IsNil()
	if a.Kind() != reflect.Func {
		same = reflect.DeepEqual(a.Interface(), b.Interface())
	}
	if !same {
		paths = append(paths, path)
	}
	return paths
}

func TestOnlyALargeRecordCachePacks(t *testing.T) {
	for mib, want := range map[int]int{0: 0, 1: 1, 32: 32, 128: 32, 2048: 256} {
		if decoded, packed := divideRecordCache(mib << 20); decoded != want<<20 || decoded+packed != mib<<20 {
			t.Errorf("a cache of %d MiB has %d bytes for decoded records and %d for packed ones", mib, decoded, packed)
		}
	}
}
