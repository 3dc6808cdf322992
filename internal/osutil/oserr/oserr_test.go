package oserr

import (
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestUsedPortOnUnixAndWindows(t *testing.T) {
	var config net.ListenConfig
	first, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = first.Close() }()
	_, err = config.Listen(t.Context(), "tcp", first.Addr().String())
	if !Is(err, syscall.EADDRINUSE) || !InText(err.Error(), syscall.EADDRINUSE) || Is(err, syscall.ENOSPC) {
		t.Errorf("the error is not recognized: %v", err)
	}
}

func TestRetry(t *testing.T) {
	for name, c := range map[string]struct {
		failure, want error
		lasts, wait   time.Duration
	}{
		"busy for a while": {syscall.EBUSY, nil, time.Second, time.Second},
		"busy for good":    {syscall.EBUSY, syscall.EBUSY, time.Hour, busyLimit},
		"another error":    {syscall.EIO, syscall.EIO, time.Second, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := retry(func() error {
				if time.Since(began) < c.lasts {
					return fmt.Errorf("rename: %w", c.failure)
				}
				return nil
			}, []syscall.Errno{syscall.EBUSY})
			if waited := time.Since(began); !errors.Is(err, c.want) || waited != c.wait {
				t.Errorf("%s: %v after %v, want %v after %v", name, err, waited, c.want, c.wait)
			}
		})
	}
}
