package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/internal/osutil/safefile"
)

// newOutputFile returns standard output if it is an empty regular file, as the shell makes it for >. Otherwise it
// returns nil.
func newOutputFile(cmd *cobra.Command) *os.File {
	f, ok := cmd.OutOrStdout().(*os.File)
	if !ok {
		return nil
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() || info.Size() > 0 {
		return nil
	}
	return f
}

// PrintSecret calls a function that writes something secret to standard output. If that is a new file, only its owner
// can read it, and it is on the disk when PrintSecret returns.
func PrintSecret(cmd *cobra.Command, emit func() error) error {
	f := newOutputFile(cmd)
	if f == nil {
		return emit()
	}
	if err := f.Chmod(0o600); err != nil {
		cmd.PrintErrf("dynamo: warning: other users may be able to read the output: %v\n", err)
	}
	if err := emit(); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return Exitf(ExitNotDone, "standard output: %w", err)
	}
	_ = safefile.SyncName(f.Name()) // /dev/stdout is a link to the file only on some systems
	return nil
}
