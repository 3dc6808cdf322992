//go:build upgrade

package cluster

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"
)

// TestUpgradeToGuardedKeys checks that guarded keys are refused while a member cannot read their messages, and that they
// work as soon as all can. The first release never will.
func TestUpgradeToGuardedKeys(t *testing.T) {
	t.Parallel()
	both := build(t, firstProgram, presentProgram)
	u := newUpgrade(t, 3, both[0])
	upgrade := func(i int) {
		u.end(i, false)
		u.start(i, both[1])
		u.awaitStable()
	}
	await := func(path string, status int, text string) {
		u.until(fmt.Sprint("the status ", status), func() error {
			a, err := u.all[0].request(patientRequest, http.MethodPut, path, []byte("mine"), nil)
			if err == nil && a.Status == http.StatusNoContent && status != a.Status {
				t.Fatalf("with %s, %s was written", u.mix(), path)
			}
			if err == nil && (a.Status != status || !bytes.Contains(a.Body, []byte(text))) {
				err = fmt.Errorf("status %d: %s", a.Status, a.Body)
			}
			return err
		})
	}
	upgrade(0)
	upgrade(1)
	await("/v1/guarded/lock", http.StatusNotImplemented, `"unsupported"`)
	await("/v1/rows/inbox?row=1", http.StatusNotImplemented, `"unsupported"`)
	upgrade(2)
	await("/v1/guarded/lock", http.StatusNoContent, "")
	await("/v1/rows/inbox?row=1", http.StatusNoContent, "")
}
