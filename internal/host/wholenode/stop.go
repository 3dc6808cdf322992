package wholenode

import (
	"errors"
	"fmt"
	"time"
)

// The limits of a stop, after Options.StopDelay.
const (
	// hungStopLimit applies if the disk is known to hang. It is enough to answer clients and to tell the peers.
	hungStopLimit = 5 * time.Second
	// slowStopLimit applies otherwise, because a disk may begin to hang during the stop. It is shorter than the two
	// minutes after which our files for systemd and Kubernetes kill the process.
	slowStopLimit = 90 * time.Second
)

// stopInTime is stop with a time limit. Calls that wait for a disk cannot be cancelled, so after the limit the stop
// continues in the background. It releases the data directory when the disk answers.
func (p *Parts) stopInTime() error {
	stopped := make(chan error, 1)
	go func() { stopped <- p.stop() }()
	hung, slow := time.After(p.delay+hungStopLimit), time.After(p.delay+slowStopLimit)
	for {
		select {
		case err := <-stopped:
			return err
		case <-hung:
			if p.Runtime.Status().DiskHangs {
				return errors.New("the storage is not closed, because the disk hangs; check the disk and the kernel log")
			}
		case <-slow:
			return fmt.Errorf("the storage is not closed after %v, probably because the disk hangs; check the disk and the kernel log", slowStopLimit)
		}
	}
}
