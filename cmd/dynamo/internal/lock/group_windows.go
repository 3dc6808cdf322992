package lock

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

func passedSignals() []os.Signal { return []os.Signal{os.Interrupt, syscall.SIGTERM} }

// group is the job object of a command and its children. Windows kills them when it is closed, also if this process is killed.
type group struct{ job windows.Handle }

// startGroup starts a command in a new job object.
func startGroup(c *exec.Cmd) (g group, err error) {
	if g.job, err = windows.CreateJobObject(nil, nil); err != nil {
		return g, err
	}
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	_, err = windows.SetInformationJobObject(g.job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	if err == nil {
		c.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_SUSPENDED} // so that no child escapes
		err = c.Start()
	}
	if err == nil {
		if err = g.add(c.Process); err != nil {
			_ = c.Process.Kill() // it has not run
		}
	}
	if err != nil {
		g.stop(0)
	}
	return g, err
}

// add adds a suspended process to the job object, and resumes it.
func (g group) add(p *os.Process) (err error) {
	invalid := p.WithHandle(func(handle uintptr) {
		if err = windows.AssignProcessToJobObject(g.job, windows.Handle(handle)); err != nil {
			return
		}
		if status, _, _ := windows.NewLazySystemDLL("ntdll.dll").NewProc("NtResumeProcess").Call(handle); status != 0 {
			err = windows.NTStatus(status)
		}
	})
	return errors.Join(invalid, err)
}

// signal does nothing, because the console sends its events to all its processes.
func (group) signal(os.Signal) {}

// stop kills all processes. Windows has no signal that asks them to exit.
func (g group) stop(time.Duration) { _ = windows.CloseHandle(g.job) }
