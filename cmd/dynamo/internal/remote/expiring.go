package remote

import (
	"os"
	"time"

	"github.com/spf13/cobra"
)

// WarnOfExpiry prints a warning if the client certificate of a command expires soon or is not valid. It must run after
// UseProfile. The command itself reports files that it cannot use.
func WarnOfExpiry(cmd *cobra.Command) {
	if cmd.Flag(profileFlag) == nil || cmd.Flag("tls-cert") == nil { // the command is no client
		return
	}
	value := func(flag string) string { return cmd.Flag(flag).Value.String() }
	files := Access{cert: value("tls-cert"), key: value("tls-key"), ca: value("tls-ca")}
	if !files.areRegular() {
		return
	}
	store, err := files.certificates()
	if err != nil {
		return
	}
	switch status := store.Status(); {
	case status.Invalid != "":
		cmd.PrintErrf("warning: %s: %s\n", files.cert, status.Invalid)
	case store.ExpiresSoon(time.Now()):
		cmd.PrintErrf("warning: %s: the certificate or its authority expires at %s; renew it with 'dynamo cert' or your own authority\n",
			files.cert, status.Until.Format(time.RFC3339))
	}
}

// areRegular reports whether all three files for TLS are regular files. A pipe can be read only once, and the command needs it.
func (s *Access) areRegular() bool {
	for _, path := range []string{s.cert, s.key, s.ca} {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			return false
		}
	}
	return true
}
