package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// cpuSeconds returns the CPU time of some processes, which the kernel counts in ticks of 10 ms.
func cpuSeconds(pids ...int) (total float64, err error) {
	for _, pid := range pids {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return 0, fmt.Errorf("a server has ended: %w", err)
		}
		fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+2:]))
		var user, system float64
		if _, err := fmt.Sscan(fields[11]+" "+fields[12], &user, &system); err != nil {
			return 0, err
		}
		total += (user + system) / 100
	}
	return total, nil
}

// usage is the CPU time so far, in seconds.
type usage struct {
	servers, client float64 // of the servers, and of this process
	processes       float64 // of all processes of the machine
	interrupts      float64 // no process is charged for them
	stolen          float64 // by the host
}

func readUsage(servers []int) (u usage, err error) {
	if u.servers, err = cpuSeconds(servers...); err != nil {
		return u, err
	}
	if u.client, err = cpuSeconds(os.Getpid()); err != nil {
		return u, err
	}
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return u, err
	}
	var user, nice, system, idle, iowait, irq, softirq, steal float64 // in ticks
	_, err = fmt.Sscan(strings.TrimPrefix(string(b), "cpu"), &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal)
	u.processes, u.interrupts, u.stolen = (user+nice+system)/100, (irq+softirq)/100, steal/100
	return u, err
}

// procField returns the value of the first line "name: value" in a file of /proc, or nothing.
func procField(file, name string) string {
	b, _ := os.ReadFile(file) // empty with an error
	for l := range strings.Lines(string(b)) {
		if key, value, _ := strings.Cut(l, ":"); strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// memoryMiB returns the resident memory of a process, or 0 if it cannot be read.
func memoryMiB(pid int) float64 {
	kib, _ := strconv.ParseFloat(strings.TrimSuffix(procField(fmt.Sprintf("/proc/%d/status", pid), "VmRSS"), " kB"), 64)
	return kib / 1024
}

// readBytes returns how much a process has read from files and sockets, also from the kernel's cache.
func readBytes(pid int) float64 {
	n, _ := strconv.ParseFloat(procField(fmt.Sprintf("/proc/%d/io", pid), "rchar"), 64)
	return n
}

// writtenBytes is readBytes for writes.
func writtenBytes(pid int) float64 {
	n, _ := strconv.ParseFloat(procField(fmt.Sprintf("/proc/%d/io", pid), "wchar"), 64)
	return n
}

// deviceBytes returns how much all processes have written to the block device of the data directories below dir, or NaN if there
// is no such device. write_bytes in /proc can be several times too high: it counts a whole folio of the page cache for each sync.
func deviceBytes(dir string) float64 {
	const sectorsField, sectorBytes = 6, 512
	var info unix.Stat_t
	errDir := unix.Stat(cmp.Or(dir, os.TempDir()), &info)
	stat, errDevice := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(info.Dev), unix.Minor(info.Dev)))
	if errDir != nil || errDevice != nil {
		return math.NaN()
	}
	sectors, _ := strconv.ParseFloat(strings.Fields(string(stat))[sectorsField], 64)
	return sectors * sectorBytes
}

// machineName describes the machine for the results.
func machineName() string {
	model := cmp.Or(procField("/proc/cpuinfo", "model name"), runtime.GOARCH)
	return fmt.Sprintf("%d cores of %s, %s, %s", runtime.NumCPU(), model, runtime.GOOS, runtime.Version())
}

// syncTimes writes and syncs small blocks in a file in dir. It returns the times in ascending
// order.
func syncTimes(dir string) ([]time.Duration, error) {
	f, err := os.CreateTemp(dir, "peer-bench-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = errors.Join(f.Close(), os.Remove(f.Name())) }()
	times := make([]time.Duration, 1000)
	for i := range times {
		start := time.Now()
		if _, err := f.Write(make([]byte, 512)); err != nil {
			return nil, err
		}
		if err := fdatasync(f); err != nil {
			return nil, err
		}
		times[i] = time.Since(start)
	}
	slices.Sort(times)
	return times, nil
}

func fdatasync(f *os.File) error { return syscall.Fdatasync(int(f.Fd())) }
