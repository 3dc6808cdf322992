package main

import (
	"context"
	"fmt"
	"path/filepath"
)

// packClients writes the packages of the clients for Python and TypeScript to a folder.
func (s *source) packClients(ctx context.Context, folder string) error {
	progress("the clients for Python and TypeScript; they need pip and npm")
	folder, err := filepath.Abs(folder)
	if err != nil {
		return err
	}
	env := []string{fmt.Sprint("SOURCE_DATE_EPOCH=", s.time.Unix())} // the time of the files in the wheel
	_, err = run(ctx, s.root, env, "sh", "clients/pack", string(s.version), folder)
	return err
}
