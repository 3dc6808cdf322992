//go:build pods

package pods

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// clientPod has the image, and the secrets of a client. The image has no sleep, so a node of its own keeps it running.
const clientPod = `{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "client"}, "spec": {
  "enableServiceLinks": false, "terminationGracePeriodSeconds": 1,
  "securityContext": {"runAsNonRoot": true, "runAsUser": 65532, "fsGroup": 65532, "seccompProfile": {"type": "RuntimeDefault"}},
  "containers": [{
    "name": "client", "image": %q, "args": ["serve", "--id=idle", "--engine=memory", "--partitions=1", "--listen=127.0.0.1:7171"],
    "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
    "volumeMounts": [{"name": "data", "mountPath": "/data"}, {"name": "client", "mountPath": "/client"}]}],
  "volumes": [
    {"name": "data", "emptyDir": {}}, {"name": "client", "secret": {"secretName": "client", "defaultMode": 288, "optional": true}}]}}`

// line is a key as dynamo import and dynamo export write it.
type line struct {
	Key      string `json:"key"`
	Database int    `json:"db,omitzero"`
	Value    string `json:"value"`
}

// client writes keys through the Service, and remembers those that were acknowledged.
type client struct {
	*cluster

	mu           sync.Mutex
	flags        []string
	acknowledged map[string]string
	batches      int
	failed       int // batches
}

func (c *cluster) newClient() *client {
	c.must(c.kubectlWith(strings.NewReader(fmt.Sprintf(clientPod, *image)), "create", "--filename", "-"))
	c.must(c.kubectl("wait", "--for=condition=Ready", "--timeout=5m", "pod/client"))
	return &client{cluster: c, flags: []string{"--addr", release + "." + c.namespace + ".svc:7171"}, acknowledged: map[string]string{}}
}

// useSecret gives the client the password and the CA, as the notes of the chart say.
func (c *client) useSecret() {
	password, ca := c.must(c.dynamo("secret", "password")), c.must(c.dynamo("secret", "ca"))
	c.must(c.kubectl("create", "secret", "generic", "client", "--from-literal", "credentials=default:"+password, "--from-literal", "ca.pem="+ca))
	c.must(c.kubectl("annotate", "pod", "client", "secret=created")) // the kubelet then mounts it at once
	flags := []string{"--tls-ca", "/client/ca.pem", "--credentials-file", "/client/credentials"}
	c.await("the client has the password", func() (string, error) { return c.command(nil, append([]string{"status"}, flags...)...) })
	c.addFlags(flags...)
}

// addFlags changes how the client connects from now on.
func (c *client) addFlags(flags ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flags = slices.Concat(c.flags, flags)
}

func (c *client) command(input io.Reader, args ...string) (string, error) {
	c.mu.Lock()
	flags := c.flags
	c.mu.Unlock()
	return c.kubectlWith(input, slices.Concat([]string{"exec", "-i", "client", "--", "/dynamo"}, args, flags)...)
}

// write writes new keys. Every tenth one is guarded.
func (c *client) write(keys, valueBytes int) (string, error) {
	var text strings.Builder
	batch := map[string]string{}
	for i := range keys {
		random := make([]byte, valueBytes*3/4)
		_, _ = rand.Read(random)
		l := line{Key: "check/" + rand.Text(), Value: base64.StdEncoding.EncodeToString(random)}
		if i%10 == 0 {
			l.Database = 1
		}
		batch[l.Key] = l.Value
		if err := json.NewEncoder(&text).Encode(l); err != nil {
			return "", err
		}
	}
	output, err := c.command(strings.NewReader(text.String()), "import")
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.batches++; err == nil {
		maps.Copy(c.acknowledged, batch)
	} else {
		c.failed++
	}
	return output, err
}

// keepWriting writes until stop is closed.
func (c *client) keepWriting(stop <-chan struct{}) {
	pace := time.NewTicker(time.Second)
	defer pace.Stop()
	for {
		select {
		case <-stop:
			return
		case <-pace.C:
			_, _ = c.write(20, 100) // a write may fail while pods stop; then it is not acknowledged
		}
	}
}

// check fails if a key that was acknowledged is missing, or has another value. It returns what it has checked.
func (c *client) check() string {
	c.t.Helper()
	c.mu.Lock()
	lost, batches, failed := maps.Clone(c.acknowledged), c.batches, c.failed
	c.mu.Unlock()
	total := len(lost)

	var exported string
	c.await("the keys are exported", func() (_ string, err error) {
		exported, err = c.command(nil, "export", "--prefix", "check/")
		return "", err
	})
	for text := range strings.Lines(exported) {
		var l struct {
			line
			Siblings []line `json:"siblings"` // a repeated write may have left its value twice
		}
		c.must("", json.Unmarshal([]byte(text), &l))
		if slices.ContainsFunc(append(l.Siblings, l.line), func(s line) bool { return s.Value == lost[l.Key] }) {
			delete(lost, l.Key)
		}
	}
	if len(lost) > 0 {
		c.t.Fatalf("%d of %d acknowledged writes are lost", len(lost), total)
	}
	return fmt.Sprintf("all %d acknowledged writes are there; %d of %d batches have failed", total, failed, batches)
}
