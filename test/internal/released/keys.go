package released

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// Key describes a key or a row and its copies at the time when the data directories were packed. The file
// KeysFile of an archive has a list of them.
type Key struct {
	Name
	Content
	// Own has each node's replica, as the function Own returns it, and Hint each node's hints, as
	// /v1/explain returns them. Both are indexed by node ID.
	Own  map[string]json.RawMessage `json:"own,omitempty"`
	Hint map[string]json.RawMessage `json:"hint,omitempty"`
}

// ReadKeys reads the list of keys in a folder.
func ReadKeys(folder string) (keys []Key, err error) {
	text, err := os.ReadFile(filepath.Join(folder, KeysFile))
	if err != nil {
		return nil, err
	}
	return keys, json.Unmarshal(text, &keys)
}

// WriteKeys writes a list of keys into a folder.
func WriteKeys(folder string, keys []Key) error {
	text, err := json.MarshalIndent(keys, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, KeysFile), text, 0o600)
}

// String returns the type and the name of the key, such as the map "map/1".
func (k *Key) String() string {
	what := k.Type
	switch {
	case what != Value:
	case len(k.Values) == 0:
		what = "deleted key"
	case len(k.Values) == 1:
		what = "value"
	default:
		what = "sibling set"
	}
	return fmt.Sprintf("the %s %s", what, k.Name)
}

// Describe returns the result of a read of a key, and the copies of the nodes.
func Describe(ctx context.Context, nodes procs.Cluster, typ string, key Name) (k Key, err error) {
	k = Key{Name: key, Own: map[string]json.RawMessage{}, Hint: map[string]json.RawMessage{}}
	if k.Content, err = Read(ctx, nodes[0].Addr, typ, key); err != nil {
		return k, err
	}
	for _, n := range nodes {
		if k.Own[n.ID], err = Own(ctx, n.Addr, key); err != nil {
			return k, err
		}
		hint, err := HintOf(ctx, n.Addr, key)
		if err != nil {
			return k, err
		}
		if hint != nil {
			k.Hint[n.ID] = hint
		}
	}
	return k, nil
}

// Own returns a node's replica of a key, without hints, as /rpc/get returns it. That route knows no rows, so their
// replicas are those of /v1/explain, which have a digest instead of the data.
func Own(ctx context.Context, addr string, key Name) (replica json.RawMessage, err error) {
	if key.IsRow() {
		var own struct{ Copy json.RawMessage }
		err = testclient.At(addr).JSON(ctx, http.MethodGet, key.pathIn("explain", "own=true"), nil, &own)
		return own.Copy, err
	}
	body := fmt.Appendf(nil, `{"key_base64":%q}`, base64.StdEncoding.EncodeToString(key.Key))
	err = testclient.At(addr).JSON(ctx, http.MethodPost, "/rpc/get", body, &replica)
	return replica, err
}

// HintOf returns a node's hint for a key, or nil if there is none.
func HintOf(ctx context.Context, addr string, key Name) (json.RawMessage, error) {
	var own struct{ Hint json.RawMessage }
	err := testclient.At(addr).JSON(ctx, http.MethodGet, key.pathIn("explain", "own=true"), nil, &own)
	return own.Hint, err
}

// Owners returns the IDs of the nodes that own a key in the newest layout.
func Owners(ctx context.Context, addr, key string) ([]string, error) {
	var all struct{ Layouts []struct{ Owners []string } }
	if err := testclient.At(addr).JSON(ctx, http.MethodGet, "/v1/explain/"+url.PathEscape(key), nil, &all); err != nil {
		return nil, err
	}
	if len(all.Layouts) == 0 {
		return nil, fmt.Errorf("%s has no layout", addr)
	}
	return all.Layouts[len(all.Layouts)-1].Owners, nil
}

// LayoutOf returns a node's newest layout.
func LayoutOf(ctx context.Context, addr string) (json.RawMessage, error) {
	var status struct{ Layout json.RawMessage }
	err := testclient.At(addr).JSON(ctx, http.MethodGet, "/v1/status", nil, &status)
	return status.Layout, err
}
