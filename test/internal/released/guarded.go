package released

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// Guarded describes the guarded keys of an archive. It is in the file GuardedFile.
type Guarded struct {
	Keys []GuardedKey `json:"keys"`
	// Transactions has further keys, whose outcomes are still open. Only ClusterTransactionsArchive has some.
	Transactions []Transaction `json:"transactions,omitempty"`
	// Stored is what `dynamo doctor` has found in the data directory of n1: the name of the guard, and the numbers of
	// records. Backups do not have it.
	Stored json.RawMessage `json:"stored,omitempty"`
}

// GuardedKey describes a guarded key at the time when the archive was packed.
type GuardedKey struct {
	Database int    `json:"database"`
	Key      []byte `json:"key"`
	Content
	Version uint64 `json:"version,string"` // 0 if the key does not exist
	// Highest is the highest version that a client has got for the key, also if it does not exist any more.
	Highest uint64 `json:"highest,string"`
	// Voters are the nodes that vote on the key, each with its disk.
	Voters []string `json:"voters,omitempty"`
}

// HasGuarded reports whether a release, named by its short commit, has guarded keys.
func HasGuarded(release string) bool {
	return release != Short(FirstCommit) && release != Short(SecondCommit)
}

// ReadGuarded reads the description of the guarded keys in a folder.
func ReadGuarded(folder string) (g Guarded, err error) {
	text, err := os.ReadFile(filepath.Join(folder, GuardedFile))
	if err != nil {
		return g, err
	}
	err = json.Unmarshal(text, &g)
	return g, err
}

// Write writes the description into a folder.
func (g *Guarded) Write(folder string) error {
	text, err := json.MarshalIndent(g, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, GuardedFile), text, 0o600)
}

// String returns the name and the database of the key.
func (k *GuardedKey) String() string {
	return fmt.Sprintf("the guarded key %s in database %d", quote(k.Key), k.Database)
}

// Read returns the key with the content and the version that it has now. It uses commands of Redis, because other
// clients cannot read guarded sets and maps.
func (k *GuardedKey) Read(ctx context.Context, addr string) (now GuardedKey, err error) {
	now = *k
	now.Content, now.Version = Content{Values: [][]byte{}}, 0
	key := string(k.Key)
	replies, err := inDatabase(ctx, addr, k.Database, []string{"GUARD.VERSION", key}, []string{"TYPE", key}, []string{"PEXPIRETIME", key})
	if err != nil || replies[0].kind == '_' {
		return now, err
	}
	if len(replies[0].elements) != 2 {
		return now, fmt.Errorf("the reply to GUARD.VERSION for %s is %s", k, replies[0])
	}
	if now.Version, err = strconv.ParseUint(replies[0].elements[1].text, 10, 64); err != nil {
		return now, err
	}
	now.Highest = max(now.Highest, now.Version)
	ms, err := strconv.ParseInt(replies[2].text, 10, 64)
	if err != nil {
		return now, err
	}
	if ms > 0 {
		now.Expires = time.UnixMilli(ms).UTC().Format(time.RFC3339Nano)
	}
	switch typ := replies[1].text; typ {
	case "string":
		now.Values = append(now.Values, []byte(replies[0].elements[0].text))
	case List:
		err = now.readList(ctx, addr)
	case Stream:
		err = now.readStream(ctx, addr)
	default:
		err = now.readFields(ctx, addr, typ)
	}
	return now, err
}

func (k *GuardedKey) readList(ctx context.Context, addr string) error {
	replies, err := inDatabase(ctx, addr, k.Database, []string{"LRANGE", string(k.Key), "0", "-1"})
	if err != nil {
		return err
	}
	k.Type = List
	for i, e := range replies[0].elements {
		k.Fields = append(k.Fields, Field{Name: []byte(strconv.Itoa(i)), Value: []byte(e.text)})
	}
	return nil
}

func (k *GuardedKey) readStream(ctx context.Context, addr string) error {
	replies, err := inDatabase(ctx, addr, k.Database, []string{"XINFO", "STREAM", string(k.Key), "FULL", "COUNT", "0"})
	if err == nil {
		k.Type, k.Fields = Stream, []Field{{Name: []byte("XINFO"), Value: []byte(replies[0].String())}}
	}
	return err
}

// readFields reads the members of a set or sorted set, or the fields of a map. typ is the reply to TYPE.
func (k *GuardedKey) readFields(ctx context.Context, addr, typ string) error {
	var command []string
	switch key := string(k.Key); typ {
	case "hash":
		k.Type = Map
		command = []string{"HGETALL", key}
	case "zset":
		k.Type = SortedSet
		command = []string{"ZRANGE", key, "0", "-1", "WITHSCORES"}
	default:
		k.Type = Set
		command = []string{"SMEMBERS", key}
	}
	replies, err := inDatabase(ctx, addr, k.Database, command)
	if err != nil {
		return err
	}
	for i, e := range replies[0].elements {
		if k.Type == Set {
			k.Values = append(k.Values, []byte(e.text))
		} else if i%2 == 1 {
			k.Fields = append(k.Fields, Field{Name: []byte(replies[0].elements[i-1].text), Value: []byte(e.text)})
		}
	}
	k.Sort()
	return nil
}

// Command executes a command of Redis for the key. The arguments follow the key.
func (k *GuardedKey) Command(ctx context.Context, addr, name string, args ...string) error {
	_, err := inDatabase(ctx, addr, k.Database, append([]string{name, string(k.Key)}, args...))
	return err
}

// Script runs a script with the key.
func (k *GuardedKey) Script(ctx context.Context, addr, source string) error {
	_, err := inDatabase(ctx, addr, k.Database, []string{"EVAL", source, "1", string(k.Key)})
	return err
}

// CommandForAll executes a Redis command for several keys of one database, in one transaction.
func CommandForAll(ctx context.Context, addr string, keys []GuardedKey, name string, args ...string) error {
	const script = "for _, key in ipairs(KEYS) do redis.call(ARGV[1], key, unpack(ARGV, 2)) end"
	eval := []string{"EVAL", script, strconv.Itoa(len(keys))}
	for i := range keys {
		eval = append(eval, string(keys[i].Key))
	}
	_, err := inDatabase(ctx, addr, keys[0].Database, slices.Concat(eval, []string{name}, args))
	return err
}

// WriteIf sends a PUT or a DELETE that wins only if the key has a version, where 0 means that it does not exist. It
// returns the new version, or 0 if the write has lost. Each further parameter begins with an ampersand.
func (k *GuardedKey) WriteIf(ctx context.Context, addr string, version uint64, method, parameters string, value []byte) (uint64, error) {
	header := map[string]string{"If-None-Match": "*"}
	if version != 0 {
		header = map[string]string{"If-Match": fmt.Sprintf(`"%d"`, version)}
	}
	path := fmt.Sprintf("/v1/guarded/%s?db=%d%s", url.PathEscape(string(k.Key)), k.Database, parameters)
	a, err := testclient.At(addr).Want(ctx, http.StatusNoContent, method, path, value, header)
	if a.Status == http.StatusPreconditionFailed {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(strings.Trim(a.Header.Get("ETag"), `"`), 10, 64)
}

// ReadVoters returns the nodes that vote on the key, such as "n1 with disk 00000000000000a1". It reads the key.
func (k *GuardedKey) ReadVoters(ctx context.Context, addr string) (voters []string, err error) {
	var explained struct {
		Groups []struct {
			Owners []struct {
				ID, Disk string
				DiskLost bool `json:"disk_lost"`
			}
		}
	}
	path := fmt.Sprintf("/v1/explain/%s?db=%d", url.PathEscape(string(k.Key)), k.Database)
	if err := testclient.At(addr).JSON(ctx, http.MethodGet, path, nil, &explained); err != nil {
		return nil, err
	}
	for _, g := range explained.Groups {
		for _, o := range g.Owners {
			if !o.DiskLost {
				voters = append(voters, o.ID+" with disk "+o.Disk)
			}
		}
	}
	return voters, nil
}

// ListGuarded returns the guarded keys that exist in a database, in any order.
func ListGuarded(ctx context.Context, addr string, database int) (keys []string, err error) {
	replies, err := inDatabase(ctx, addr, database, []string{"KEYS", "*"})
	if err != nil {
		return nil, err
	}
	for _, e := range replies[0].elements {
		keys = append(keys, e.text)
	}
	return keys, nil
}

// RedisCommand executes a Redis command in the database of ordinary keys.
func RedisCommand(ctx context.Context, addr string, args ...string) error {
	database := int(kvstore.RedisOrdinary)
	if _, err := inDatabase(ctx, addr, database); err != nil { // release 0.9 has these keys only in database 0
		database = 0
	}
	_, err := inDatabase(ctx, addr, database, args)
	return err
}

// inDatabase executes commands of Redis in a database, one after the other, and returns their replies. None may be an error.
func inDatabase(ctx context.Context, addr string, database int, commands ...[]string) (replies []redisReply, err error) {
	c, err := dialRedis(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for _, args := range append([][]string{{"SELECT", strconv.Itoa(database)}}, commands...) {
		r, err := c.do(args...)
		if err == nil && r.kind == '-' {
			err = fmt.Errorf("the reply to %s %s in database %d is %s", args[0], quote([]byte(args[1])), database, r)
		}
		if err != nil {
			return nil, err
		}
		replies = append(replies, r)
	}
	return replies[1:], nil
}
