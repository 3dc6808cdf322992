package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// recordUsers records a file of users, their secrets, and what each of them may do. The secrets protect
// nothing.
func recordUsers(ctx context.Context, program, scratch, folder string) error {
	if err := os.Mkdir(folder, 0o755); err != nil {
		return err
	}
	path := filepath.Join(folder, released.UsersFile)
	if err := os.WriteFile(path, []byte("# Users of a test. Their secrets are in secrets.txt.\n"), 0o600); err != nil {
		return err
	}
	secrets := filepath.Join(folder, released.SecretsFile)
	if err := os.WriteFile(secrets, []byte("a-secret-of-ann"), 0o600); err != nil {
		return err
	}
	add := func(args ...string) (string, error) {
		return released.Run(ctx, program, append([]string{"user", "add", "--users", path}, args...)...)
	}
	_, err := add("ann", "read=cart/", "write=cart/", "--secret-file", secrets)
	random, opsErr := add("ops", "read", "write", "admin")
	_, robotErr := add("robot", "read=user/,a%20b%2Cc%25/", "--no-secret")
	_, cacheErr := add("cache", "read@2", "write@0,2-3,100=user/", "--no-secret")
	if err := errors.Join(err, opsErr, robotErr, cacheErr); err != nil {
		return err
	}
	if err := os.WriteFile(secrets, []byte("ann:a-secret-of-ann\n"+random+"robot\ncache\nops:a-wrong-secret\nstranger:a-secret\n"), 0o600); err != nil {
		return err
	}
	lines, err := released.Access(ctx, program, folder, scratch)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, released.AccessFile), []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}
