//go:build pods

package pods

import (
	"bytes"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

var (
	kubeContext = flag.String("pods.context", "", "the current context of kubectl; the test refuses to run on another cluster")
	image       = flag.String("pods.image", "", "an image of this commit")
	chart       = flag.String("pods.chart", "../../deploy/kubernetes", "the chart")
	fromChart   = flag.String("pods.from-chart", "", "an older chart, which is installed first and then upgraded")
	fromImage   = flag.String("pods.from-image", "", "the image for that chart")
)

const (
	release = "dynamo"
	program = "../../bin/dynamo"

	stepTimeout = 5 * time.Minute
)

// cluster is a namespace with the release.
type cluster struct {
	t         *testing.T
	namespace string
}

// newCluster creates a namespace, which the end of the test deletes.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, namespace: "dynamo-check-" + strings.ToLower(rand.Text()[:8])}
	if current := strings.TrimSpace(c.must(c.run(nil, "kubectl", "config", "current-context"))); *kubeContext == "" || current != *kubeContext {
		t.Fatalf("the current context is %q; if the test may create a namespace in that cluster, name it in CONTEXT", current)
	}
	c.must(c.kubectl("create", "namespace", c.namespace))
	t.Cleanup(func() {
		if t.Failed() {
			pods, _ := c.kubectl("get", "pods", "--output", "wide")
			status, _ := c.dynamo("status")
			t.Log(pods, status)
		}
		c.must(c.kubectl("delete", "namespace", c.namespace))
	})
	return c
}

// run runs a program and returns its standard output. An error has its standard error.
func (c *cluster) run(input io.Reader, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.t.Context()), stepTimeout) // it also runs during the cleanup
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	var said bytes.Buffer
	cmd.Stdin, cmd.Stderr = input, &said
	output, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, &said)
	}
	return string(output), err
}

func (c *cluster) must(output string, err error) string {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err, output)
	}
	return output
}

func (c *cluster) kubectlWith(input io.Reader, args ...string) (string, error) {
	return c.run(input, "kubectl", slices.Concat([]string{"--context", *kubeContext, "--namespace", c.namespace}, args)...)
}

func (c *cluster) kubectl(args ...string) (string, error) { return c.kubectlWith(nil, args...) }

func (c *cluster) helm(args ...string) (string, error) {
	return c.run(nil, "helm", slices.Concat([]string{"--kube-context", *kubeContext, "--namespace", c.namespace}, args)...)
}

// dynamoWith runs a command in one of the nodes' pods.
func (c *cluster) dynamoWith(input io.Reader, args ...string) (string, error) {
	return c.kubectlWith(input, slices.Concat([]string{"exec", "-i", "statefulset/" + release, "--", "/dynamo"}, args)...)
}

func (c *cluster) dynamo(args ...string) (string, error) { return c.dynamoWith(nil, args...) }

// await repeats a step until it succeeds.
func (c *cluster) await(what string, step func() (string, error)) {
	c.t.Helper()
	eventually.SucceedsWithin(c.t, stepTimeout, time.Second/2, what, func() error {
		_, err := step()
		return err
	})
}

// awaitNodes waits until so many pods are ready, and no layout change runs.
func (c *cluster) awaitNodes(nodes int) {
	c.t.Helper()
	for i := range nodes {
		c.await(pod(i)+" is ready", func() (string, error) { return c.kubectl("wait", "--for=condition=Ready", "pod/"+pod(i)) })
	}
	c.await("the layout is stable", func() (string, error) {
		status, err := c.dynamo("status", "--check")
		if err == nil && (!strings.Contains(status, ", stable: ") || strings.Count(status, " alive   active ") != nodes) {
			err = fmt.Errorf("the status is:\n%s", status)
		}
		return status, err
	})
}

// upgrade changes values, and restarts the three nodes.
func (c *cluster) upgrade(values ...string) {
	c.t.Helper()
	c.must(c.helm("upgrade", release, *chart, "--reset-then-reuse-values", "--set", strings.Join(values, ",")))
	began := time.Now()
	for i := range 3 {
		c.await(pod(i)+" may stop", func() (string, error) { return c.dynamo("status", "--may-stop", pod(i), "--wait") })
		c.must(c.kubectl("delete", "pod", pod(i)))
	}
	c.awaitNodes(3)
	c.t.Logf("  three pods have restarted in %.0f s", time.Since(began).Seconds())
}

// evict evicts a pod as soon as the disruption budget allows it, as a drain does. It waits until the pod is gone.
func (c *cluster) evict(name string) {
	c.t.Helper()
	uid := func() (string, error) {
		return c.kubectl("get", "pod", name, "--ignore-not-found", "--output", "jsonpath={.metadata.uid}")
	}
	evicted := c.must(uid())
	eviction := fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, name)
	path := fmt.Sprintf("/api/v1/namespaces/%s/pods/%s/eviction", c.namespace, name)
	c.await("the budget allows the eviction of "+name, func() (string, error) {
		return c.kubectlWith(strings.NewReader(eviction), "create", "--raw", path, "--filename", "-")
	})
	c.await(name+" is gone", func() (string, error) {
		present, err := uid()
		if present == evicted {
			err = fmt.Errorf("%s still runs", name)
		}
		return present, err
	})
}

func pod(number int) string { return fmt.Sprint(release, "-", number) }
