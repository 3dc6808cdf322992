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
	if *fromChart == "" {
		client.useSecret()
	}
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
		{"upgrade", client.upgradeAndClose},
		{"helm test", func() { c.must(c.helm("test", release, "--logs")) }},
		{"evict each pod", func() { c.evictAll(false) }},
		{"replace each claim", func() { c.evictAll(true) }},
		{"scale up, and install again", c.scaleUpAndReinstall},
		{"scale down", c.scaleDown},
		{"turn on users", client.addUsers},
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

// createSecrets creates the secrets that the steps give to the nodes.
func (c *cluster) createSecrets() {
	dir := c.t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	c.must("", os.WriteFile(file("secret"), []byte(c.must(c.run(nil, program, "secret", "new"))), 0o600))
	c.must("", os.WriteFile(file("disk.key"), fmt.Appendf(nil, "%x", rand.Text()+rand.Text()[:6]), 0o600))

	for name, key := range map[string]string{"cluster": "secret", "disk-key": "disk.key"} {
		c.must(c.kubectl("create", "secret", "generic", name, "--from-file", file(key)))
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

// upgradeAndClose upgrades the nodes. The cluster of an older chart is open, and moves to a secret.
func (c *client) upgradeAndClose() {
	if *fromChart == "" {
		before := c.must(c.dynamo("secret", "ca"))
		c.upgrade("image="+*image, "settings.log-level=info")
		if c.must(c.dynamo("secret", "ca")) != before {
			c.t.Fatal("the upgrade has changed the secret")
		}
	} else {
		_, err := c.helm("upgrade", release, *chart, "--reset-then-reuse-values", "--set", "image="+*image)
		if err == nil || !strings.Contains(err.Error(), "an upgrade creates none") {
			c.t.Fatalf("an upgrade of an open cluster without settings.insecure: %v", err)
		}
		c.upgrade("image="+*image, "clusterSecret=cluster", "settings.insecure=true")
		c.useSecret()
		c.upgrade("settings.insecure=false")
	}
	c.wantRefusal("--tls-ca", "/client/ca.pem")
	c.wantRefusal("--credentials-file", "/client/credentials")
}

// addUsers gives the nodes a users file, in which the user default keeps its password.
func (c *client) addUsers() {
	dir := c.t.TempDir()
	users, password, credentials := filepath.Join(dir, "users.txt"), filepath.Join(dir, "password"), filepath.Join(dir, "credentials")
	c.must("", os.WriteFile(password, []byte(c.must(c.dynamo("secret", "password"))), 0o600))
	c.must(c.run(nil, program, "user", "add", "default", "read", "write", "--users", users, "--secret-file", password))
	c.must("", os.WriteFile(credentials, []byte(c.must(c.run(nil, program, "user", "add", "ops", "read", "write", "admin", "--users", users))), 0o600))
	c.must(c.kubectl("create", "secret", "generic", "users", "--from-file", users))
	c.must(c.kubectl("create", "secret", "generic", "ops", "--from-file", credentials))
	c.upgrade("usersSecret=users", "credentialsSecret=ops")
	if _, err := c.command(nil, "layout", "set", "--replicas", "2", "--dry-run"); err == nil || !strings.Contains(err.Error(), "needs the right admin") {
		c.t.Fatalf("the user default may still change the layout: %v", err)
	}
}

// wantRefusal fails if a client with only these flags gets the status.
func (c *client) wantRefusal(flags ...string) {
	c.t.Helper()
	status := []string{"exec", "client", "--", "/dynamo", "status", "--addr", release + "." + c.namespace + ".svc:7171"}
	if _, err := c.kubectl(append(status, flags...)...); err == nil {
		c.t.Fatalf("a client with only %q gets the status", flags)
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
