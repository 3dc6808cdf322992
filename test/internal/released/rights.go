package released

import (
	"context"
	"encoding/base64"
	"path/filepath"
	"strings"
)

// The states of a node in scripts.
const (
	anybody   = "anybody may do everything"
	withUsers = "the node has users"
)

// Rights lists the answers of a node with users to clients with and without rights. The folder is for the file of
// users.
func Rights(ctx context.Context, program, folder string) (Features, error) {
	file := filepath.Join(folder, "users.txt")
	ann, err := Run(ctx, program, "user", "add", "ann", "read=cart/", "write=cart/", "--users", file)
	if err != nil {
		return nil, err
	}
	ann = strings.TrimSpace(ann)
	_, secret, _ := strings.Cut(ann, ":")
	known := map[string]string{"{secret}": secret, "{ann}": ann, "{ann in base64}": base64.StdEncoding.EncodeToString([]byte(ann))}
	requests, err := httpRequests()
	if err != nil {
		return nil, err
	}
	steps, err := redisSteps(withUsers)
	if err != nil {
		return nil, err
	}
	n, err := StartAlone(ctx, program, folder, "--engine", "memory", "--users", file, ordinaryDatabase0)
	if err != nil {
		return nil, err
	}
	defer n.Close()
	o := Features{}
	if err := o.ask(ctx, n.Addr, known, inState(requests, withUsers)); err != nil {
		return nil, err
	}
	replies, err := runRedis(ctx, n.Addr, "2", known, steps)
	if err != nil {
		return nil, err
	}
	for i, s := range steps {
		o.addReply("with users: "+s.name, replies[i])
	}
	return o, nil
}
