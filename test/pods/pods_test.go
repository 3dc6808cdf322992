//go:build pods

package pods

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// With these values, the refill of a disk takes longer than the restart of a pod, as it does with real data.
const (
	slowRefill           = "settings.admission-bytes-per-second=1048576"
	smallPods            = "resources.requests.cpu=100m,resources.requests.memory=256Mi,storage.size=1Gi,settings.partitions=64"
	baseKeys, valueBytes = 600, 50_000
)

func TestChartOnPods(t *testing.T) {
	c := newCluster(t)
	c.createSecrets()
	values := fmt.Sprint("image=", cmp.Or(*fromImage, *image), ",", smallPods, ",", slowRefill)
	if *fromChart == "" {
		values += c.ifChartHas("encryptionSecret", ",encryptionSecret=disk-key")
	}
	c.must(c.helm("install", release, cmp.Or(*fromChart, *chart), "--set", values))
	client := c.newClient()
	c.awaitNodes(3)
	c.await("the first keys are written", func() (string, error) { return client.write(baseKeys, valueBytes) })

	stop := make(chan struct{})
	var writing sync.WaitGroup
	writing.Go(func() { client.keepWriting(stop) })
	defer writing.Wait()
	defer close(stop)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"upgrade", func() { c.upgrade("image="+*image, "settings.log-level=info") }},
		{"helm test", func() { c.must(c.helm("test", release)) }},
		{"evict each pod", func() { c.evictAll(false) }},
		{"replace each claim", func() { c.evictAll(true) }},
		{"scale up, and install again", c.scaleUpAndReinstall},
		{"scale down", c.scaleDown},
		{"turn on TLS and users", client.secure},
		{"helm test", func() { c.must(c.helm("test", release)) }},
		{"back up and restore", c.backUpAndRestore},
	} {
		began := time.Now()
		step.run()
		t.Logf("%-28s %3.0f s; %s", step.name, time.Since(began).Seconds(), client.check())
	}
}

// ifChartHas returns a text if the chart has a value. An older chart should fail for what it does, and not for an unknown value.
func (c *cluster) ifChartHas(value, text string) string {
	if strings.Contains(c.must(c.helm("show", "values", *chart)), value+":") {
		return text
	}
	return ""
}

// createSecrets creates the secrets of the nodes and of the client.
func (c *cluster) createSecrets() {
	dir := c.t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	domain := "." + c.namespace + ".svc"
	c.must(c.run(nil, program, "cert", "authority", "--dir", dir))
	c.must(c.run(nil, program, "cert", "node", "--dir", dir, strings.Join([]string{pod(0), pod(1), pod(2), pod(3)}, ","),
		release+domain, release+"-nodes"+domain, "*."+release+"-nodes"+domain))
	c.must(c.run(nil, program, "cert", "client", "--dir", dir, "client"))
	credentials := c.must(c.run(nil, program, "user", "add", "ops", "read", "write", "admin", "--users", file("users.txt")))
	c.must("", os.WriteFile(file("credentials"), []byte(credentials), 0o600))
	c.must("", os.WriteFile(file("disk.key"), fmt.Appendf(nil, "%x", rand.Text()+rand.Text()[:6]), 0o600))

	tls := func(name string) []string {
		return []string{"tls.crt=" + file(name+".pem"), "tls.key=" + file(name+"-key.pem"), "ca.crt=" + file("ca.pem")}
	}
	for name, files := range map[string][]string{
		"tls": tls(pod(0)), "client-tls": tls("client"), "users": {file("users.txt")}, "ops": {file("credentials")}, "disk-key": {file("disk.key")},
	} {
		c.must(c.kubectl("create", "secret", "generic", name, "--from-file", strings.Join(files, ",")))
	}
}

// evictAll drains the pods as fast as Kubernetes allows. With local disks, each pod loses its claim.
func (c *cluster) evictAll(losesClaim bool) {
	for i := range 3 {
		if losesClaim { // it remains while its pod runs
			c.must(c.kubectl("delete", "pvc", "data-"+pod(i), "--wait=false"))
		}
		c.evict(pod(i))
	}
	c.awaitNodes(3)
}

// scaleUpAndReinstall checks that an installation finds the claim of a fourth node.
func (c *cluster) scaleUpAndReinstall() {
	c.must(c.kubectl("scale", "statefulset/"+release, "--replicas", "4"))
	c.awaitNodes(4)
	values := filepath.Join(c.t.TempDir(), "values.yaml")
	c.must("", os.WriteFile(values, []byte(c.must(c.helm("get", "values", release, "--output", "yaml"))), 0o600))
	c.must(c.helm("uninstall", release, "--wait", "--cascade", "foreground"))
	if _, err := c.helm("install", release, *chart, "--values", values); err == nil || !strings.Contains(err.Error(), "data-"+pod(3)) {
		c.t.Fatalf("an installation with three nodes does not name the fourth claim: %v", err)
	}
	c.must(c.helm("install", release, *chart, "--values", values, "--set", "nodes=4"))
	c.awaitNodes(4)
}

func (c *cluster) scaleDown() {
	c.must(c.dynamo("leave", pod(3), "--wait"))
	c.must(c.kubectl("scale", "statefulset/"+release, "--replicas", "3"))
	c.must(c.kubectl("delete", "pvc", "data-"+pod(3)))
	c.awaitNodes(3)
}

// secure moves the nodes and the client to TLS, and then turns users on.
func (c *client) secure() {
	if _, err := c.helm("upgrade", release, *chart, "--reset-then-reuse-values", "--set", "tlsSecret=tls"); err == nil {
		c.t.Fatal("TLS can be turned on without tls-optional")
	}
	c.upgrade("tlsSecret=tls", "settings.tls-optional=true")
	c.addFlags("--tls-ca", "/tls/ca.crt", "--tls-cert", "/tls/tls.crt", "--tls-key", "/tls/tls.key", "--credentials-file", "/ops/credentials")
	c.upgrade("settings.tls-optional=false", "usersSecret=users", "credentialsSecret=ops")
	if _, err := c.kubectl("exec", "client", "--", "/dynamo", "status", "--addr", release+"."+c.namespace+".svc:7171", "--tls-ca", "/tls/ca.crt"); err == nil {
		c.t.Fatal("a client without credentials gets the status")
	}
}

// backUpAndRestore gets deleted keys of both kinds back from a backup.
func (c *cluster) backUpAndRestore() {
	kinds := []string{"--guarded=false", "--guarded"}
	for _, kind := range kinds {
		c.must(c.dynamo("put", "saved", "before the backup", kind))
	}
	backup := c.must(c.dynamo("backup", "-"))
	for _, kind := range kinds {
		c.must(c.dynamo("delete", "saved", kind))
	}
	c.must(c.dynamoWith(strings.NewReader(backup), "restore", "-"))
	for _, kind := range kinds {
		if got := c.must(c.dynamo("get", "saved", kind)); got != "before the backup" {
			c.t.Errorf("with %s, the restored value is %q", kind, got)
		}
	}
}
