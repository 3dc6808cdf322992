package released

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
)

// Observe runs a program and lists all that users can rely on. It needs an empty folder. If the scripts lack something
// that the program has, there are lists and an error.
func Observe(ctx context.Context, program, folder string) (Features, error) {
	parts := map[string]func(ctx context.Context, program, folder string) (Features, error){
		"commands": Commands, "http": HTTP, "output": Outputs, "redis": Redis, "rights": Rights,
	}
	var (
		wg   sync.WaitGroup
		mu   sync.Mutex // guards the fields below
		all  = Features{}
		errs error
		fail bool // a part has no lists
	)
	for name, list := range parts {
		own := filepath.Join(folder, name)
		if err := os.Mkdir(own, 0o700); err != nil {
			return nil, err
		}
		wg.Go(func() {
			lines, err := list(ctx, program, own)
			mu.Lock()
			defer mu.Unlock()
			all.Merge(lines)
			fail = fail || lines == nil
			if err != nil {
				errs = errors.Join(errs, fmt.Errorf("%s: %w", name, err))
			}
		})
	}
	wg.Wait()
	if fail {
		return nil, errs
	}
	return all, errs
}
